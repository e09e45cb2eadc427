#include "tests/unit/support/link_world.h"

#include "net/route/session.h"
#include "partition/record/batch.h"
#include "schema/alter_link.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/find_coordinator.h"
#include "schema/incremental_alter_configs.h"
#include "schema/join_group.h"
#include "schema/list_offsets.h"
#include "schema/offset_commit.h"
#include "schema/produce.h"

#define TIMEOUT_MS 20000

struct sim *link_sim;
static struct arena arena;

void link_world_begin(void)
{
    link_sim = sim_new(1);
}

void link_world_end(void)
{
    sim_free(link_sim);
    arena_free(&arena);
}

/* ---- brokers ------------------------------------------------------------- */
static void await_ready(struct site *site)
{
    sim_run_for(link_sim, SIM_S);
    for (int i = 0; i < site->n; i++) {
        EVENTUALLY(site->units[i].ready);
    }
}

void site_start(struct site *site, const char *name, int n,
                const char *properties)
{
    const char *seeds =
        n == 1 ? ""
               : arena_printf(&arena, "seeds=%s0:9093,%s1:9093,%s2:9093\n",
                              name, name, name);
    site->n = n;
    for (int i = 0; i < n; i++) {
        const char *host = arena_printf(&arena, "%s%d", name, i);
        site->units[i] = (struct unit_broker){
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://%s:9092\nlog.dirs=/data\n"
                "peer.listener=%s:9093\noffsets.topic.num.partitions=3\n"
                "offsets.topic.replication.factor=%d\n%s%s",
                i + 1, host, host, n, seeds, properties),
            .levels = site->levels,
            .n_shards = 2};
        unit_broker_start(link_sim, host, &site->units[i]);
    }
    await_ready(site);
}

void site_kill(struct site *site)
{
    for (int i = 0; i < site->n; i++) {
        sim_node_crash(site->units[i].node, SIM_KILL);
    }
}

void site_restart(struct site *site)
{
    for (int i = 0; i < site->n; i++) {
        if (!sim_node_up(site->units[i].node)) {
            sim_node_restart(site->units[i].node);
        }
    }
    await_ready(site);
}

static struct unit_broker *entry(struct site *site)
{
    int i = site->n - 1;
    while (i > 0 && !sim_node_up(site->units[i].node)) {
        i--;
    }
    return &site->units[i];
}

struct unit_broker *site_controller(struct site *site)
{
    return &site->units[broker_controller(entry(site)->broker) - 1];
}

const struct image *site_image(struct site *site)
{
    return broker_shard(entry(site)->broker, 0)->image;
}

const struct image_topic *site_topic(struct site *site, const char *name)
{
    return image_topic(site_image(site), name, strlen(name));
}

/* ---- requests ------------------------------------------------------------ */
struct exchange {
    struct route_call call;
    struct route_session *session;
    struct broker *broker;
    const void *request;
    bool as_broker;
    size_t size; /* the response's size */
};

/* The response is copied here, because a broker's memory is freed when the
 * broker stops. */
static uint8_t response_bytes[1 << 20];

static void on_response(struct route_call *call,
                        struct route_response *response)
{
    struct exchange *e = call->arg;
    struct wire_writer w;
    ck_assert_msg(response->body != NULL, "%s", response->why);
    wire_writer_init(&w, 0);
    codec_encode(codec_api_find(call->api_key)->response, &w, response->body,
                 call->version);
    ck_assert_uint_le(w.size, sizeof response_bytes);
    wire_writer_copy(&w, response_bytes);
    e->size = w.size;
    wire_writer_free(&w);
    route_session_close(e->session);
}

static void submit(struct env *env, void *arg)
{
    struct exchange *e = arg;
    const struct route_identity admin = {
        .principal = "admin", .host = "192.0.2.7", .internal = e->as_broker};
    (void)env;
    e->session = route_session_open(broker_shard(e->broker, 1), &admin);
    route_submit(e->session, &e->call, e->request);
}

static bool has_response(void *arg)
{
    return ((struct exchange *)arg)->size > 0;
}

void *site_request(struct site *site, int16_t api, int16_t version,
                   const void *request)
{
    struct exchange e = {.call = {api, version, on_response, &e, NULL},
                         .broker = entry(site)->broker,
                         .request = request,
                         .as_broker = site->as_broker};
    const struct codec_message *message = codec_api_find(api)->response;
    void *body = arena_alloc(&arena, message->body->size);
    struct wire_reader r;
    sim_node_call(entry(site)->node, 1, submit, &e);
    ck_assert(sim_run_while_not(link_sim, has_response, &e, 30 * SIM_S));
    wire_reader_init(&r, arena_copy(&arena, response_bytes, e.size), e.size);
    codec_decode(message, &r, version, &arena, body);
    return body;
}

void site_create(struct site *site, const char *topic, int32_t partitions)
{
    struct create_topics_request_topic t = {
        .name = wire_str_of(topic),
        .num_partitions = partitions,
        .replication_factor = (int16_t)site->n};
    const struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    const struct create_topics_response *r =
        site_request(site, API_CREATE_TOPICS, 4, &q);
    ck_assert_int_eq(r->topics->error_code, KAFKA_NONE);
}

void site_delete(struct site *site, const char *topic)
{
    struct wire_str name = wire_str_of(topic);
    const struct delete_topics_request q = {
        .topic_names = &name, .n_topic_names = 1, .timeout_ms = TIMEOUT_MS};
    const struct delete_topics_response *r =
        site_request(site, API_DELETE_TOPICS, 5, &q);
    ck_assert_int_eq(r->responses->error_code, KAFKA_NONE);
}

int16_t site_grow(struct site *site, const char *topic, int32_t partitions)
{
    struct create_partitions_request_topic t = {
        .name = wire_str_of(topic), .count = partitions, .n_assignments = -1};
    const struct create_partitions_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = TIMEOUT_MS};
    const struct create_partitions_response *r =
        site_request(site, API_CREATE_PARTITIONS, 3, &q);
    return r->results->error_code;
}

void site_configure(struct site *site, const char *topic, const char *key,
                    const char *value)
{
    struct incremental_alter_configs_request_config c = {
        .name = wire_str_of(key),
        .config_operation = (int8_t)(value == NULL),
        .value = wire_str_of(value)};
    struct incremental_alter_configs_request_resource t = {
        .resource_type = 2,
        .resource_name = wire_str_of(topic),
        .configs = &c,
        .n_configs = 1};
    const struct incremental_alter_configs_request q = {.resources = &t,
                                                        .n_resources = 1};
    const struct incremental_alter_configs_response *r =
        site_request(site, API_INCREMENTAL_ALTER_CONFIGS, 1, &q);
    ck_assert_int_eq(r->responses->error_code, KAFKA_NONE);
}

int16_t site_produce(struct site *site, const char *topic, int records)
{
    return site_write(site, topic, records, "k", "v");
}

int16_t site_write(struct site *site, const char *topic, int records,
                   const char *key, const char *value)
{
    struct batch_builder b;
    struct produce_request_partition p = {0};
    struct produce_request_topic t = {.name = wire_str_of(topic),
                                      .partition_data = &p,
                                      .n_partition_data = 1};
    const struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                      .acks = -1,
                                      .timeout_ms = TIMEOUT_MS,
                                      .topic_data = &t,
                                      .n_topic_data = 1};
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    for (int i = 0; i < records; i++) {
        batch_builder_add(&b, env_wall_ms(sim_env(entry(site)->node, 0)), key,
                          (int32_t)strlen(key), value, (int32_t)strlen(value),
                          NULL, 0);
    }
    ck_assert_int_eq(batch_builder_finish(&b, &p.records.p, &size), ERR_OK);
    p.records.n = (int32_t)size;
    const struct produce_response *r = site_request(site, API_PRODUCE, 9, &q);
    batch_builder_free(&b);
    return r->responses->partition_responses->error_code;
}

int64_t site_end(struct site *site, const char *topic)
{
    struct list_offsets_request_partition p = {.timestamp = -1};
    struct list_offsets_request_topic t = {
        .name = wire_str_of(topic), .partitions = &p, .n_partitions = 1};
    const struct list_offsets_request q = {
        .replica_id = -1, .topics = &t, .n_topics = 1};
    const struct list_offsets_response *r =
        site_request(site, API_LIST_OFFSETS, 2, &q);
    return r->topics->partitions->offset;
}

/* ---- groups -------------------------------------------------------------- */
int16_t site_try_commit(struct site *site, const char *group, const char *topic,
                        int64_t offset, int32_t epoch)
{
    struct offset_commit_request_partition p = {
        .committed_offset = offset,
        .committed_leader_epoch = epoch,
        .committed_metadata = WIRE_STR("note")};
    struct offset_commit_request_topic t = {
        .name = wire_str_of(topic), .partitions = &p, .n_partitions = 1};
    const struct offset_commit_request q = {.group_id = wire_str_of(group),
                                            .generation_id_or_member_epoch = -1,
                                            .topics = &t,
                                            .n_topics = 1};
    const struct find_coordinator_request find = {.key = q.group_id};
    (void)site_request(site, API_FIND_COORDINATOR, 3, &find);
    const struct offset_commit_response *r =
        site_request(site, API_OFFSET_COMMIT, 6, &q);
    return r->topics->partitions->error_code;
}

void site_commit(struct site *site, const char *group, const char *topic,
                 int64_t offset, int32_t epoch)
{
    EVENTUALLY(site_try_commit(site, group, topic, offset, epoch) ==
               KAFKA_NONE);
}

struct offset_fetch_response_partition site_committed(struct site *site,
                                                      const char *group,
                                                      const char *topic)
{
    int32_t first = 0;
    struct offset_fetch_request_topic t = {.name = wire_str_of(topic),
                                           .partition_indexes = &first,
                                           .n_partition_indexes = 1};
    const struct offset_fetch_request q = {
        .group_id = wire_str_of(group), .topics = &t, .n_topics = 1};
    const struct offset_fetch_response *r =
        site_request(site, API_OFFSET_FETCH, 7, &q);
    return r->error_code == KAFKA_NONE
               ? *r->topics->partitions
               : (struct offset_fetch_response_partition){.committed_offset =
                                                              -1};
}

void site_join(struct site *site, const char *group, int32_t ms)
{
    struct join_group_request_protocol p = {.name = WIRE_STR("range")};
    const struct join_group_request q = {.group_id = wire_str_of(group),
                                         .session_timeout_ms = ms,
                                         .rebalance_timeout_ms = ms,
                                         .protocol_type = WIRE_STR("consumer"),
                                         .protocols = &p,
                                         .n_protocols = 1};
    const struct join_group_response *r =
        site_request(site, API_JOIN_GROUP, 2, &q);
    ck_assert_int_eq(r->error_code, KAFKA_NONE);
}

/* ---- the link ------------------------------------------------------------ */
int16_t site_try_link(struct site *site, enum link_action action,
                      const char *words)
{
    struct alter_link_request_config configs[16];
    struct wire_str topics[16];
    struct alter_link_request q = {.name = WIRE_STR("dr"),
                                   .action = (int8_t)action,
                                   .configs = configs,
                                   .topics = topics,
                                   .timeout_ms = TIMEOUT_MS};
    char *rest = arena_strdup(&arena, words), *word;
    while ((word = strtok_r(rest, " ", &rest)) != NULL) {
        struct wire_str name = wire_str_of(strsep(&word, "="));
        if (word == NULL) {
            topics[q.n_topics++] = name;
        } else {
            configs[q.n_configs].name = name;
            configs[q.n_configs++].value = wire_str_of(word);
        }
    }
    const struct alter_link_response *r =
        site_request(site, API_ALTER_LINK, 0, &q);
    ck_assert((r->error_code != KAFKA_NONE) == (r->error_message.n > 0));
    return r->error_code;
}

const struct describe_links_response_link *site_status(struct site *site)
{
    const struct describe_links_request q = {
        .name = WIRE_STR("dr"), .n_topics = -1, .include_partitions = true};
    const struct describe_links_response *r =
        site_request(site, API_DESCRIBE_LINKS, 0, &q);
    ck_assert_int_eq(r->n_links, 1);
    return r->links;
}

static bool contains(struct wire_str text, const char *part)
{
    return part[0] == '\0' ||
           (text.n > 0 &&
            memmem(text.p, (size_t)text.n, part, strlen(part)) != NULL);
}

bool site_link_is(struct site *site, const char *state, const char *text)
{
    const struct describe_links_response_link *link = site_status(site);
    return wire_str_is(link->state, state) && contains(link->error, text);
}

bool site_mirror_is(struct site *site, const char *topic, const char *state,
                    const char *text)
{
    const struct describe_links_response_link *link = site_status(site);
    for (int i = 0; i < link->n_topics; i++) {
        if (wire_str_is(link->topics[i].name, topic)) {
            return wire_str_is(link->topics[i].state, state) &&
                   contains(link->topics[i].detail, text);
        }
    }
    return false;
}

bool site_has_notice(struct site *site, const char *resource, const char *text)
{
    const struct describe_links_response_link *link = site_status(site);
    for (int i = 0; i < link->n_notices; i++) {
        if (wire_str_is(link->notices[i].resource, resource) &&
            contains(link->notices[i].message, text)) {
            return true;
        }
    }
    return false;
}

#include "tests/unit/support/share/share_world.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/share/share_calls.h"
#include "schema/alter_partition_reassignments.h"
#include "schema/create_topics.h"
#include "schema/delete_topics.h"
#include "schema/delete_records.h"
#include "schema/end_txn.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/incremental_alter_configs.h"
#include "schema/produce.h"
#include "schema/share_acknowledge.h"
#include "schema/undelete_topic.h"

#define SHARDS 2
#define MEMBERS 32

struct share_world world;
static struct sim_node *host;
static struct uuid topic_id;
static struct share_member members[MEMBERS];
static int n_members;

/* ---- brokers ------------------------------------------------------------- */
void world_run_ms(uint64_t ms)
{
    sim_run_for(world.sim, ms * SIM_MS);
}

static bool is_up(int broker)
{
    return sim_node_up(world.brokers[broker].node) &&
           world.brokers[broker].ready;
}

static const char *address_of(int broker)
{
    return arena_printf(&world.arena, "b%d:9092", broker);
}

struct partition *world_replica(int broker, const char *topic,
                                int32_t partition)
{
    if (!is_up(broker)) {
        return NULL;
    }
    struct broker_shard *s = broker_shard(world.brokers[broker].broker, 0);
    const struct image_topic *t = image_topic(s->image, topic, strlen(topic));
    if (t == NULL) {
        return NULL;
    }
    struct partition_id id = {t->id, partition};
    return shard_find_partition(shard_owner(s, &id), &id);
}

static int leader_now(const char *topic, int32_t partition)
{
    for (int i = WORLD_BROKERS - 1; i >= 0; i--) {
        const struct partition *p = world_replica(i, topic, partition);
        if (p != NULL && partition_role(p).ready) {
            return i;
        }
    }
    return -1;
}

int world_leader(const char *topic, int32_t partition)
{
    WORLD_AWAIT(leader_now(topic, partition) >= 0);
    return leader_now(topic, partition);
}

void world_kill(int broker)
{
    sim_node_crash(world.brokers[broker].node, SIM_RANDOM);
    world.brokers[broker].ready = false;
}

void world_restart(int broker)
{
    sim_node_restart(world.brokers[broker].node);
}

void world_begin(void)
{
    world_begin_at(NULL);
}

static void begin(const struct levels *levels, const char *tier_settings)
{
    world = (struct share_world){
        .sim = sim_new(1), .value_bytes = 10, .producer_id = -1};
    sim_set_verbose(world.sim, getenv("SIM_VERBOSE") != NULL);
    arena_init(&world.arena, 0);
    world.bucket = sim_bucket_new(world.sim);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world.brokers[i].n_shards = SHARDS;
        world.brokers[i].levels = levels;
        world.brokers[i].store =
            tier_settings[0] != '\0' ? &world.bucket->store : NULL;
        world.brokers[i].properties = arena_printf(
            &world.arena,
            "node.id=%d\npeer.listener=b%d:9093\ngateway.listeners=GATE\n"
            "listeners=PLAINTEXT://b%d:9092,GATE://b%d:9094\n"
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATE:"
            "PLAINTEXT\n"
            "authorizer.class.name="
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
            "allow.everyone.if.no.acl.found=true\nlog.scrub.interval.ms=0\n"
            "log.dirs=/data\nshards=%d\nseeds=b0:9093,b1:9093,b2:9093\n"
            "offsets.topic.num.partitions=1\nclock.jump.pause.ms=0\n"
            "transaction.state.log.num.partitions=1\n"
            "errors.deadletterqueue.auto.create.topics.enable=true\n"
            "group.share.max.share.sessions=%d\n%s",
            i + 1, i, i, i, SHARDS, WORLD_SESSIONS, tier_settings);
        unit_broker_start(world.sim, arena_printf(&world.arena, "b%d", i),
                          &world.brokers[i]);
    }
    WORLD_AWAIT(is_up(0) && is_up(1) && is_up(2));
    host = sim_node_add(world.sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    world_create("t", WORLD_PARTITIONS);
    topic_id = group_id(partition_group(world_replica(0, "t", 0)))->topic;
    ck_assert_int_eq(world_call(SHARE_CALL_INITIALIZE, "g", 0, 1, 0),
                     KAFKA_NONE);
}

void world_begin_at(const struct levels *levels)
{
    begin(levels, "");
}

void world_begin_with_store(const char *settings)
{
    begin(NULL, settings);
}

void world_end(void)
{
    for (int i = 0; i < WORLD_BROKERS; i++) {
        if (is_up(i)) {
            unit_broker_stop(&world.brokers[i]);
            WORLD_AWAIT(world.brokers[i].stopped);
            unit_broker_free(&world.brokers[i]);
            world_kill(i);
        }
    }
    while (n_members > 0) {
        buffer_free(&members[--n_members].client.in);
    }
    sim_free(world.sim);
    sim_bucket_free(world.bucket);
    arena_free(&world.arena);
}

/* ---- administration ------------------------------------------------------ */
void world_request(int broker, int16_t key, int version, const void *request,
                   void *response)
{
    struct unit_client c;
    unit_client_connect(&c, world.sim, host, address_of(broker), &world.arena);
    unit_client_call(&c, key, version, request, response);
    unit_client_close(&c);
}

void world_create(const char *topic, int32_t n_partitions)
{
    int32_t nodes[] = {1, 2, 3};
    struct create_topics_request_assignment places[WORLD_PARTITIONS];
    for (int32_t i = 0; i < n_partitions; i++) {
        places[i] = (struct create_topics_request_assignment){i, nodes, 3};
    }
    struct create_topics_request_topic t = {.name = wire_str_of(topic),
                                            .num_partitions = -1,
                                            .replication_factor = -1,
                                            .assignments = places,
                                            .n_assignments = n_partitions};
    struct create_topics_request q = {&t, 1, 10000, false};
    struct create_topics_response a;
    world_request(0, API_CREATE_TOPICS, 7, &q, &a);
    ck_assert_int_eq(a.topics[0].error_code, KAFKA_NONE);
}

enum kafka_error world_try_set(bool of_group, const char *name, const char *key,
                               const char *value)
{
    struct incremental_alter_configs_request_config c = {wire_str_of(key), 0,
                                                         wire_str_of(value)};
    struct incremental_alter_configs_request_resource r = {
        of_group ? 32 : 2, wire_str_of(name), &c, 1};
    struct incremental_alter_configs_request q = {&r, 1, false};
    struct incremental_alter_configs_response a;
    world_request(world_leader("t", 0), API_INCREMENTAL_ALTER_CONFIGS, 1, &q,
                  &a);
    return (enum kafka_error)a.responses[0].error_code;
}

void world_set_cluster(const char *key, const char *value)
{
    struct incremental_alter_configs_request_config c = {wire_str_of(key), 0,
                                                         wire_str_of(value)};
    struct incremental_alter_configs_request_resource r = {4, WIRE_STR(""), &c,
                                                           1};
    struct incremental_alter_configs_request q = {&r, 1, false};
    struct incremental_alter_configs_response a;
    world_request(0, API_INCREMENTAL_ALTER_CONFIGS, 1, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
}

struct uuid world_delete_topic(const char *name)
{
    struct delete_topics_request_topic t = {.name = wire_str_of(name)};
    struct delete_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 10000};
    struct delete_topics_response a;
    world_request(0, API_DELETE_TOPICS, 6, &q, &a);
    ck_assert_int_eq(a.responses[0].error_code, KAFKA_NONE);
    return a.responses[0].topic_id;
}

int world_undelete_topic(struct uuid id, const char *name)
{
    struct undelete_topic_request q = {id, wire_str_of(name), false, 10000};
    struct undelete_topic_response a;
    world_request(0, API_UNDELETE_TOPIC, 0, &q, &a);
    return a.error_code;
}

void world_set_group(const char *key, const char *value)
{
    ck_assert_int_eq(world_try_set(true, "g", key, value), KAFKA_NONE);
}

void world_set_topic(const char *topic, const char *key, const char *value)
{
    ck_assert_int_eq(world_try_set(false, topic, key, value), KAFKA_NONE);
}

static struct wire_records make_batch(int n_records)
{
    struct batch_builder b;
    const char *at =
        arena_printf(&world.arena, "%lld", (long long)world.deliver_at);
    struct record_header header = {(const uint8_t *)"at", 2,
                                   (const uint8_t *)at, (int32_t)strlen(at)};
    const void *value = arena_zalloc(&world.arena, (size_t)world.value_bytes);
    const uint8_t *bytes;
    size_t size;
    batch_builder_init(&b, world.deliver_at > 0 ? CODEC_LZ4 : CODEC_NONE);
    if (world.producer_id >= 0) {
        b.producer_id = world.producer_id;
        b.producer_epoch = world.producer_epoch;
        b.base_sequence = 0;
        b.attributes = BATCH_TRANSACTIONAL;
    }
    for (int i = 0; i < n_records; i++) {
        const char *key = arena_printf(&world.arena, "%d", world.next_key++);
        batch_builder_add(&b, env_wall_ms(sim_env(host, 0)), key,
                          (int32_t)strlen(key), value, world.value_bytes,
                          &header, i == 0 && world.deliver_at > 0);
    }
    ck_assert_int_eq(batch_builder_finish(&b, &bytes, &size), ERR_OK);
    bytes = arena_copy(&world.arena, bytes, size);
    batch_builder_free(&b);
    return (struct wire_records){.p = bytes, .n = (int32_t)size};
}

void world_append(int32_t partition, struct wire_records batch)
{
    struct produce_request_partition p = {.index = partition, .records = batch};
    struct produce_request_topic t = {WIRE_STR("t"), topic_id, &p, 1};
    struct produce_request q = {
        world.producer_id >= 0 ? WIRE_STR("x") : WIRE_NULL_STR, -1, 10000, &t,
        1};
    struct produce_response a;
    world_request(world_leader("t", partition), API_PRODUCE, 12, &q, &a);
    ck_assert_int_eq(a.responses[0].partition_responses[0].error_code,
                     KAFKA_NONE);
}

void world_produce(int32_t partition, int n_batches, int n_records)
{
    for (int i = 0; i < n_batches; i++) {
        world_append(partition, make_batch(n_records));
    }
}

bool world_init_producer(void)
{
    struct find_coordinator_request find = {.key = WIRE_STR("x"),
                                            .key_type = 1};
    struct find_coordinator_response found;
    struct init_producer_id_request q = {WIRE_STR("x"), 60000, -1, -1,
                                         false,         false};
    struct init_producer_id_response a;
    world_request(0, API_FIND_COORDINATOR, 3, &find, &found);
    world_request(world_leader("__transaction_state", 0), API_INIT_PRODUCER_ID,
                  5, &q, &a);
    world.producer_id = a.producer_id;
    world.producer_epoch = a.producer_epoch;
    return a.error_code == KAFKA_NONE;
}

void world_end_transaction(bool commits)
{
    struct end_txn_request q = {WIRE_STR("x"), world.producer_id,
                                world.producer_epoch, commits, false};
    struct end_txn_response a;
    world_request(world_leader("__transaction_state", 0), API_END_TXN, 5, &q,
                  &a);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    world.producer_epoch = a.producer_epoch;
}

void world_move_to(int broker)
{
    int32_t node = broker + 1;
    struct alter_partition_reassignments_request_partition p = {0, &node, 1};
    struct alter_partition_reassignments_request_topic t = {WIRE_STR("t"), &p,
                                                            1};
    struct alter_partition_reassignments_request q = {10000, true, &t, 1};
    struct alter_partition_reassignments_response a;
    WORLD_AWAIT(world.brokers[broker].ready);
    world_request(broker, API_ALTER_PARTITION_REASSIGNMENTS, 1, &q, &a);
    ck_assert_int_eq(a.responses[0].partitions[0].error_code, KAFKA_NONE);
    WORLD_AWAIT(world_replica((broker + 1) % 3, "t", 0) == NULL &&
                world_replica((broker + 2) % 3, "t", 0) == NULL);
}

void world_delete_records(int64_t before)
{
    struct delete_records_request_partition p = {0, before};
    struct delete_records_request_topic t = {WIRE_STR("t"), &p, 1};
    struct delete_records_request q = {&t, 1, 10000};
    struct delete_records_response a;
    world_request(world_leader("t", 0), API_DELETE_RECORDS, 2, &q, &a);
    ck_assert_int_eq(a.topics[0].partitions[0].error_code, KAFKA_NONE);
}

static void call_done(struct share_call *call)
{
    call->arg = NULL;
}

static void call_begin(struct env *env, void *arg)
{
    struct share_call *call = arg;
    (void)env;
    share_call_start(call->arg, call);
}

static enum kafka_error run_call(struct share_call *call)
{
    int from = world_leader("t", call->partition.partition);
    do {
        from = (from + 1) % WORLD_BROKERS;
    } while (!is_up(from));
    call->partition.topic = topic_id;
    call->timeout_ms = 10000;
    call->cb = call_done;
    call->arg = broker_shard(world.brokers[from].broker, 1);
    sim_node_call(world.brokers[from].node, 1, call_begin, call);
    WORLD_AWAIT(call->arg == NULL);
    return call->error;
}

enum kafka_error world_call(enum share_call_kind kind, const char *group,
                            int32_t partition, int64_t epoch, int64_t start)
{
    struct share_call call = {.kind = kind,
                              .group = wire_str_of(group),
                              .partition.partition = partition,
                              .state_epoch = epoch,
                              .start_offset = start};
    return run_call(&call);
}

struct share_stats world_stats(void)
{
    struct share_call call = {.kind = SHARE_CALL_DESCRIBE,
                              .group = WIRE_STR("g")};
    ck_assert_int_eq(run_call(&call), KAFKA_NONE);
    return call.stats;
}

/* ---- members ------------------------------------------------------------- */
struct share_member *member_at(const char *id, const char *address)
{
    ck_assert_int_lt(n_members, MEMBERS);
    struct share_member *m = &members[n_members++];
    *m = (struct share_member){.request = {.group_id = WIRE_STR("g"),
                                           .member_id = wire_str_of(id),
                                           .max_bytes = INT32_MAX,
                                           .share_acquire_mode = 1,
                                           .topics = &m->topic,
                                           .n_topics = 1},
                               .topic = {topic_id, m->partitions, 1}};
    for (int32_t i = 0; i < WORLD_PARTITIONS; i++) {
        m->partitions[i].partition_index = i;
    }
    unit_client_connect(&m->client, world.sim, host, address, &world.arena);
    return m;
}

struct share_member *member_new(const char *id)
{
    return member_at(id, address_of(world_leader("t", 0)));
}

void member_piggyback(struct share_member *m, int64_t first, int64_t last,
                      int8_t type)
{
    m->ack_type = type;
    m->ack = (struct share_fetch_request_acknowledgement_batch){
        first, last, &m->ack_type, 1};
    m->partitions[0].acknowledgement_batches = &m->ack;
    m->partitions[0].n_acknowledgement_batches = 1;
}

void member_send(struct share_member *m, int32_t max_records, int32_t wait_ms)
{
    m->request.max_records = m->request.batch_size = max_records;
    m->request.max_wait_ms = wait_ms;
    unit_client_send(&m->client, API_SHARE_FETCH, 2, &m->request);
    m->partitions[0].n_acknowledgement_batches = 0;
}

static void check_covered(struct wire_records records, int64_t next,
                          int64_t last)
{
    struct batch_header h;
    for (size_t at = 0; next <= last; at += batch_size(&h)) {
        ck_assert_int_eq(
            batch_header_read(records.p + at, (size_t)records.n - at, &h),
            ERR_OK);
        ck_assert(batch_is_whole(records.p + at, batch_size(&h)));
        ck_assert_int_le(h.base_offset.v, next);
        next = share_max(next, batch_last_offset(&h).v + 1);
    }
}

const char *member_receive(struct share_member *m)
{
    const struct share_fetch_response *a = &m->response;
    const char *text = "";
    unit_client_receive(&m->client, API_SHARE_FETCH, 2, &m->response);
    if (a->error_code != KAFKA_NONE) {
        return kafka_error_name(a->error_code);
    }
    m->request.share_session_epoch++;
    for (int i = 0; a->n_responses > 0 && i < a->responses[0].n_partitions;
         i++) {
        const struct share_fetch_response_partition *p =
            &a->responses[0].partitions[i];
        if (p->acknowledge_error_code != KAFKA_NONE) {
            return kafka_error_name(p->acknowledge_error_code);
        }
        if (p->error_code != KAFKA_NONE) {
            return kafka_error_name(p->error_code);
        }
        for (int k = 0; k < p->n_acquired_records; k++) {
            const struct share_fetch_response_acquired_record *r =
                &p->acquired_records[k];
            check_covered(p->records, r->first_offset, r->last_offset);
            text = arena_printf(
                &world.arena, "%s%s%d-%d:%d", text, text[0] != '\0' ? " " : "",
                (int)r->first_offset, (int)r->last_offset, r->delivery_count);
        }
    }
    return text;
}

const char *member_fetch(struct share_member *m, int32_t max_records)
{
    member_send(m, max_records, 100);
    return member_receive(m);
}

enum kafka_error member_try_ack(struct share_member *m, int64_t first,
                                int64_t last, int8_t type)
{
    struct share_acknowledge_request_acknowledgement_batch b = {first, last,
                                                                &type, 1};
    struct share_acknowledge_request_partition p = {0, &b, 1};
    struct share_acknowledge_request_topic t = {topic_id, &p, 1};
    struct share_acknowledge_request q = {m->request.group_id,
                                          m->request.member_id,
                                          m->request.share_session_epoch,
                                          type == SHARE_ACK_RENEW,
                                          &t,
                                          1};
    struct share_acknowledge_response a;
    unit_client_call(&m->client, API_SHARE_ACKNOWLEDGE, 2, &q, &a);
    if (a.error_code != KAFKA_NONE) {
        return (enum kafka_error)a.error_code;
    }
    m->request.share_session_epoch++;
    return (enum kafka_error)a.responses[0].partitions[0].error_code;
}

void member_ack(struct share_member *m, int64_t first, int64_t last,
                int8_t type)
{
    ck_assert_int_eq(member_try_ack(m, first, last, type), KAFKA_NONE);
}

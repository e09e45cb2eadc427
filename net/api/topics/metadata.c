/* Metadata: answered from this shard's copy of the image and the newest
 * leaders known here. A topic that may be created on the fly is created and
 * waited for; a topic unknown here is looked up once at the metadata leader
 * before it is called unknown. Many topics are gone through in pieces
 * (net/api/walk.h): each is told as it is when its turn comes. */
#include "base/hash.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/limits.h"
#include "net/api/api.h"
#include "net/api/redirect.h"
#include "net/api/walk.h"
#include "schema/metadata.h"

#define AUTO_CREATE_WAIT_MS 1000
#define SYNC_WAIT_MS 1000
#define ELECTION_WAIT_MS 1000 /* for a whole request */
#define ELECTION_POLL_MS 5

/* A name that nothing is known of, however often it was asked for. */
struct missing {
    const char *name; /* key */
    int place;        /* among those to be created */
    enum kafka_error error;
    UT_hash_handle hh;
};

struct asked {
    struct wire_str name;
    struct uuid id;
    enum kafka_error error;  /* it may not be created */
    struct missing *missing; /* NULL: it is known, or is not created */
};

struct topics_call {
    struct request *rq;
    struct metadata_request in;
    struct metadata_response out;
    struct api_metadata_step step;
    struct api_walk walk;
    struct asked *asked;
    int n_asked, next;
    bool all;     /* all topics, not named ones */
    bool refused; /* they are named in a way that this version has not */
    bool synced;
    bool predicts_leaders;
    int n_unknown;
    struct missing *missing; /* uthash */
    struct metadata_new_topic *creating;
    int n_creating;
    /* the topic being answered */
    const struct image_topic *topic;
    struct metadata_response_topic *to;
    int32_t n_partitions;           /* it may get more meanwhile */
    uint64_t election_deadline_ms;  /* 0: it has not waited for one */
    node_id leaders[LIMIT_BROKERS]; /* named in the response */
    int n_leaders;
};

static bool names_leader(const struct topics_call *call, node_id node)
{
    for (int i = 0; i < call->n_leaders; i++) {
        if (call->leaders[i] == node) {
            return true;
        }
    }
    return false;
}

static void note_leader(struct topics_call *call, node_id node)
{
    if (node >= 0 && call->n_leaders < LIMIT_BROKERS &&
        !names_leader(call, node)) {
        call->leaders[call->n_leaders++] = node;
    }
}

static bool is_listed(const struct request *rq, node_id node)
{
    const struct topics_call *call = rq->handler_data;
    const struct broker_shard *s = rq->shard;
    if (rq->client->view == VIEW_GATEWAY || names_leader(call, node)) {
        return true;
    }
    if (call->all) {
        return shard_broker_is_up(s, node);
    }
    if (call->n_asked == 0) {
        return shard_broker_is_up(s, node) ||
               api_awaits_paused_broker(rq, node);
    }
    if (api_omits_broker(rq, node)) {
        return false;
    }
    return shard_broker_is_up(s, node) || api_reaches_demoted(s, node) ||
           api_awaits_broker(rq, node);
}

/* kafka-reassign-partitions.sh sends a throttle to each broker of a partition,
 * and gives up when one is down (KAFKA-13392). Any broker can set it, so this
 * one stands in for those, to that tool alone. */
static bool stands_in(const struct request *rq)
{
    const struct topics_call *call = rq->handler_data;
    return !call->all && call->n_asked == 0 &&
           wire_str_is(rq->client_id, "reassign-partitions-tool");
}

static void answer_brokers(struct request *rq, struct metadata_response *out)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(rq->shard->image, &brokers);
    out->brokers = api_alloc(rq, (size_t)n, sizeof *out->brokers);
    for (int i = 0; i < n; i++) {
        const struct image_broker *at = brokers[i];
        if (is_dedicated_controller(at) || api_hides_broker(rq, at->node)) {
            continue;
        }
        if (!is_listed(rq, at->node) &&
            !(stands_in(rq) &&
              api_endpoint(rq->shard, broker_node(rq->shard->broker), &at))) {
            continue;
        }
        struct api_address address = api_address_of(rq, at);
        out->brokers[out->n_brokers++] = (struct metadata_response_broker){
            .node_id = api_shown_id(rq, brokers[i]->node),
            .host = address.host,
            .port = address.port,
            .rack = api_shown_rack(rq, brokers[i]),
        };
    }
}

static void answer_partition(struct request *rq,
                             const struct image_topic *topic, int32_t index,
                             struct metadata_response_partition *out)
{
    struct api_partition_state state;
    const struct topics_call *call = rq->handler_data;
    api_partition_state(rq, topic, index, &state);
    if (state.leader < 0 && call->predicts_leaders) {
        state.leader = api_likely_leader(rq->shard, &topic->partitions[index]);
        state.error = state.leader < 0 ? state.error : KAFKA_NONE;
    }
    out->partition_index = index;
    out->leader_id = state.leader;
    note_leader(rq->handler_data, state.leader);
    out->leader_epoch = state.leader_epoch;
    out->error_code = (int16_t)state.error;
    out->replica_nodes = state.replicas;
    out->n_replica_nodes = state.n_replicas;
    out->isr_nodes = state.isr;
    out->n_isr_nodes = state.n_isr;
    out->offline_replicas = state.offline;
    out->n_offline_replicas = state.n_offline;
}

/* ---- the answer, a partition at a time ----------------------------------- */
static void respond(struct api_walk *walk)
{
    struct topics_call *call = walk->rq->handler_data;
    struct request *rq = walk->rq;
    struct metadata_response *out = &call->out;
    char id[UUID_TEXT_SIZE];
    if (api_ends_outgrown(rq)) {
        return;
    }
    answer_brokers(rq, out);
    if (!call->all && call->n_asked > 0 &&
        !names_leader(call, broker_node(rq->shard->broker))) {
        api_end_stale_metadata(rq);
    }
    uuid_format(image_cluster_id(rq->shard->image), id);
    out->cluster_id = api_copy(rq, id);
    /* Monitoring tools request all topics, and must see that there is none. */
    out->controller_id = call->all && api_controller_id(rq->shard) < 0
                             ? api_shown_id(rq, -1)
                             : api_shown_controller(rq);
    if (call->in.include_cluster_authorized_operations) {
        out->cluster_authorized_operations = access_cluster_operations(rq);
    }
    request_respond(rq, &metadata_response_message, out);
}

static enum kafka_error unknown_error(const struct asked *asked)
{
    const struct missing *m = asked->missing;
    if (!api_topic_name_valid(asked->name)) {
        return KAFKA_INVALID_TOPIC_EXCEPTION;
    }
    if (m == NULL) {
        return asked->error != KAFKA_NONE ? asked->error
                                          : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return m->error == KAFKA_NONE || m->error == KAFKA_REQUEST_TIMED_OUT ||
                   m->error == KAFKA_NOT_CONTROLLER ||
                   m->error == KAFKA_TOPIC_ALREADY_EXISTS
               ? KAFKA_LEADER_NOT_AVAILABLE
               : m->error;
}

static void answer_error(const struct topics_call *call,
                         const struct asked *asked, enum kafka_error e,
                         struct metadata_response_topic *out)
{
    *out = (struct metadata_response_topic){
        .name = asked->name,
        .topic_id = asked->id,
        .topic_authorized_operations = INT32_MIN,
    };
    /* that there is none: the client may know of it */
    bool known = e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !call->refused;
    if (call->refused) {
        out->name = asked->name.n < 0 ? WIRE_STR("") : asked->name;
        e = KAFKA_INVALID_REQUEST;
    } else if (e == KAFKA_UNKNOWN_TOPIC_ID) {
        out->name = WIRE_NULL_STR;
    } else if (e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        e = unknown_error(asked);
    }
    out->error_code = (int16_t)e;
    if (known && e != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
        call->in.include_topic_authorized_operations) {
        out->topic_authorized_operations =
            access_topic_operations(call->rq, asked->name);
    }
}

static void answer_topic(struct topics_call *call)
{
    struct request *rq = call->rq;
    const struct image_topic *topic = call->topic;
    struct metadata_response_topic *out = call->to;
    *out = (struct metadata_response_topic){
        .name = api_copy(rq, topic->name),
        .topic_id = topic->id,
        .is_internal = topic->internal,
        .topic_authorized_operations = INT32_MIN,
    };
    if (call->in.include_topic_authorized_operations) {
        out->topic_authorized_operations =
            access_topic_operations(rq, out->name);
    }
    call->n_partitions = topic->n_partitions;
}

/* Finds the topic whose turn it is, or again the one being answered: it may be
 * gone by now. False: there is nothing to say of its partitions. */
static bool find_topic(struct topics_call *call)
{
    const struct asked *asked = &call->asked[call->next];
    bool begun = call->to != NULL;
    enum kafka_error e = access_topic(call->rq, ACCESS_DESCRIBE, asked->name,
                                      &asked->id, &call->topic);
    if (!begun) {
        call->to = &call->out.topics[call->out.n_topics++];
    }
    if (e == KAFKA_NONE && !call->refused) {
        if (!begun || !uuid_equal(&call->to->topic_id, &call->topic->id)) {
            answer_topic(call);
        }
        return true;
    }
    answer_error(call, asked, e, call->to);
    call->out.n_topics -= call->all; /* deleted meanwhile */
    return false;
}

/* Kafka names the old leader until it names the next one, so some clients
 * fail their sends when they see none. An election takes a fraction of a
 * second: the response waits for it. */
static bool waits_for_election(struct topics_call *call, int32_t partition)
{
    const struct broker_shard *s = call->rq->shard;
    if (!shard_expects_leader(s, call->topic, partition, 0)) {
        return false;
    }
    if (call->election_deadline_ms == 0) {
        call->election_deadline_ms = env_now_ms(s->env) + ELECTION_WAIT_MS;
    }
    return env_now_ms(s->env) < call->election_deadline_ms;
}

static int answer_step(struct api_walk *walk)
{
    struct topics_call *call = walk->rq->handler_data;
    if (call->next == call->n_asked || request_is_outgrown(walk->rq)) {
        return 0;
    }
    if (!api_walk_may_gather(walk, 0)) {
        return API_WALK_PAUSED;
    }
    bool has = true;
    if (call->to == NULL || walk->fresh) {
        has = find_topic(call);
    }
    struct metadata_response_topic *to = call->to;
    if (has && to->partitions == NULL) {
        size_t n = (size_t)call->n_partitions;
        if (!api_walk_may_gather(walk, n * sizeof *to->partitions)) {
            return API_WALK_PAUSED;
        }
        to->partitions = api_alloc(walk->rq, n, sizeof *to->partitions);
    }
    if (has && to->n_partitions < call->n_partitions) {
        if (waits_for_election(call, to->n_partitions)) {
            return api_walk_pause(walk, ELECTION_POLL_MS);
        }
        int32_t p = to->n_partitions++;
        answer_partition(walk->rq, call->topic, p, &to->partitions[p]);
    }
    if (!has || to->n_partitions == call->n_partitions) {
        call->to = NULL;
        call->next++;
    }
    return 1;
}

static void answer(struct topics_call *call)
{
    /* Clients that see no leader would only ask this broker again. */
    call->predicts_leaders = !call->all && api_redirects(call->rq);
    HASH_CLEAR(hh, call->missing);
    call->next = 0;
    call->out.topics =
        api_alloc(call->rq, (size_t)call->n_asked, sizeof *call->out.topics);
    api_walk_begin(&call->walk, call->rq, answer_step, respond);
}

/* ---- topics that are not known ------------------------------------------- */
static void create_start(struct api_metadata_step *step, struct metadata *m)
{
    struct topics_call *call = step->rq->handler_data;
    metadata_create_topics(m, call->creating, call->n_creating, false,
                           AUTO_CREATE_WAIT_MS, &step->call);
}

static void create_back(struct api_metadata_step *step)
{
    struct topics_call *call = step->rq->handler_data;
    for (struct missing *m = call->missing; m != NULL; m = m->hh.next) {
        m->error = m->place < step->n_results ? step->results[m->place].error
                                              : KAFKA_LEADER_NOT_AVAILABLE;
    }
    answer(call);
}

static void find_missing(struct topics_call *call);

static void sync_start(struct api_metadata_step *step, struct metadata *m)
{
    metadata_sync(m, SYNC_WAIT_MS, &step->call);
}

static void sync_back(struct api_metadata_step *step)
{
    struct topics_call *call = step->rq->handler_data;
    call->synced = true;
    find_missing(call);
}

static bool may_create(const struct topics_call *call)
{
    const struct broker_config *c =
        broker_static_config(call->rq->shard->broker);
    return (call->rq->api_version < 4 || call->in.allow_auto_topic_creation) &&
           broker_config_bool(c, "auto.create.topics.enable");
}

static struct missing *missing_get(struct topics_call *call,
                                   struct wire_str name)
{
    struct missing *m = NULL;
    HASH_FIND(hh, call->missing, name.p, (size_t)name.n, m);
    if (m == NULL) {
        m = api_alloc(call->rq, 1, sizeof *m);
        m->name = api_cstr(call->rq, name);
        m->place = (int)HASH_COUNT(call->missing);
        HASH_ADD_KEYPTR(hh, call->missing, m->name, (size_t)name.n, m);
    }
    return m;
}

static int find_step(struct api_walk *walk)
{
    struct topics_call *call = walk->rq->handler_data;
    const struct image_topic *topic = NULL;
    if (call->next == call->n_asked) {
        return 0;
    }
    struct asked *asked = &call->asked[call->next++];
    enum kafka_error e = access_topic(walk->rq, ACCESS_DESCRIBE, asked->name,
                                      &asked->id, &topic);
    bool unknown = e == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    call->n_unknown += unknown || e == KAFKA_UNKNOWN_TOPIC_ID;
    if (unknown && call->synced && may_create(call) &&
        api_topic_name_valid(asked->name) &&
        !wire_str_is(asked->name, OFFSETS_TOPIC) &&
        !wire_str_is(asked->name, TRANSACTIONS_TOPIC)) {
        asked->error = access_create_topic(walk->rq, asked->name);
        if (asked->error == KAFKA_NONE) {
            asked->missing = missing_get(call, asked->name);
        }
    }
    return 1;
}

static void create(struct topics_call *call)
{
    unsigned n = HASH_COUNT(call->missing);
    call->creating = api_alloc(call->rq, n, sizeof *call->creating);
    for (struct missing *m = call->missing; m != NULL; m = m->hh.next) {
        call->creating[call->n_creating++] = (struct metadata_new_topic){
            .name = m->name, .n_partitions = -1, .replication_factor = -1};
    }
    call->step =
        (struct api_metadata_step){.then = create_start, .back = create_back};
    api_metadata_begin(call->rq, &call->step);
}

static void found(struct api_walk *walk)
{
    struct topics_call *call = walk->rq->handler_data;
    if (call->n_unknown > 0 && !call->synced) {
        call->step =
            (struct api_metadata_step){.then = sync_start, .back = sync_back};
        api_metadata_begin(call->rq, &call->step);
    } else if (call->missing != NULL) {
        create(call);
    } else {
        answer(call);
    }
}

static void find_missing(struct topics_call *call)
{
    call->next = 0;
    call->n_unknown = 0;
    api_walk_begin(&call->walk, call->rq, find_step, found);
}

/* ---- the request --------------------------------------------------------- */
/* Versions 10 and 11 have the field, but no search by it. */
static bool id_too_early(const struct topics_call *call)
{
    bool early = call->rq->api_version >= 10 && call->rq->api_version < 12;
    for (int i = 0; early && i < call->in.n_topics; i++) {
        if (call->in.topics[i].name.n < 0 ||
            !uuid_is_zero(&call->in.topics[i].topic_id)) {
            return true;
        }
    }
    return false;
}

static void ask_all(struct topics_call *call)
{
    const struct image_topic *const *topics = NULL;
    call->n_asked = access_topics(call->rq, ACCESS_DESCRIBE, &topics);
    call->asked =
        api_alloc(call->rq, (size_t)call->n_asked, sizeof *call->asked);
    for (int i = 0; i < call->n_asked; i++) {
        call->asked[i] =
            (struct asked){.name = WIRE_NULL_STR, .id = topics[i]->id};
    }
}

static void ask_named(struct topics_call *call)
{
    call->n_asked = call->in.n_topics;
    call->asked =
        api_alloc(call->rq, (size_t)call->n_asked, sizeof *call->asked);
    for (int i = 0; i < call->n_asked; i++) {
        call->asked[i] = (struct asked){.name = call->in.topics[i].name,
                                        .id = call->in.topics[i].topic_id};
    }
}

void api_metadata(struct request *rq)
{
    struct topics_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    rq->handler_data = call;
    if (!request_decode(rq, &metadata_request_message, &call->in)) {
        return;
    }
    metadata_response_init(&call->out);
    int n = call->in.n_topics;
    call->all = n < 0 || (rq->api_version == 0 && n == 0);
    call->refused = id_too_early(call);
    if (call->all) {
        ask_all(call);
        answer(call);
        return;
    }
    ask_named(call);
    if (call->refused) {
        answer(call);
    } else {
        find_missing(call);
    }
}

#include "broker/peers/transaction_calls.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/codec/le.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/peers/fitness_monitor.h"
#include "broker/peers/marker_targets.h"

#define FORMAT 1
enum call_kind { CALL_MARKER = 1, CALL_ASK = 2 };

#define CALL_MS 5000 /* timeout of one attempt */
#define AGAIN_MS 20  /* delay between attempts */
/* How long a batch waits for its transaction's coordinator. */
#define BEGIN_MS 10000

struct call;

/* A metadata sync with the controller, which distinguishes a deleted topic from
 * a topic that this broker has not seen yet. The lookup may outlive its struct
 * call. */
struct lookup {
    struct shard_task task;
    struct metadata_call call;
    struct call *asks; /* NULL: the call has ended */
};

/* One request in flight. */
struct call {
    struct rpc_call rpc;
    struct env_timer timer; /* schedules the next attempt or the callback */
    struct transaction_calls *owner;
    /* Exactly one of `marker` and `ask` is set. */
    struct transaction_marker *marker;
    struct transaction_query *ask;
    struct uuid topic; /* id of the topic that the request was sent to */
    enum kafka_error error;
    uint64_t deadline_ms;
    bool over, sent;
    struct lookup *lookup; /* the metadata sync in flight, or NULL */
    bool looked;           /* the image was synced after the request began */
    struct call *prev, *next;
};

struct transaction_calls {
    struct broker_shard *shard;
    struct call *calls;
    bool stopped;
};

/* ---- sending requests ---------------------------------------------------- */
/* Converts the error for the client. INVALID_TXN_STATE is fatal to a producer,
 * so clients that support TRANSACTION_ABORTABLE get that instead. */
static enum kafka_error query_error(const struct transaction_query *ask,
                                    enum kafka_error error)
{
    return error == KAFKA_PRODUCER_FENCED ? KAFKA_INVALID_PRODUCER_EPOCH
           : error == KAFKA_INVALID_TXN_STATE && ask->aborts
               ? KAFKA_TRANSACTION_ABORTABLE
               : error;
}

static void call_end(struct call *c)
{
    struct transaction_marker *marker = c->marker;
    struct transaction_query *ask = c->ask;
    enum kafka_error error = c->error;
    ASSERT(env_is_current(c->owner->shard->env));
    ASSERT(!c->sent); /* the transport must no longer refer to `c` */
    ASSERT((marker == NULL) != (ask == NULL));
    DL_DELETE(c->owner->calls, c);
    if (c->lookup != NULL) {
        c->lookup->asks = NULL;
    }
    env_timer_stop(&c->timer);
    mem_free(c);
    if (marker != NULL) {
        transactions_marked(marker, error);
    } else {
        ask->error = query_error(ask, error);
        ask->cb(ask);
    }
}

static bool is_retriable(enum kafka_error error)
{
    return error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_CONCURRENT_TRANSACTIONS;
}

/* Records an attempt's result, and schedules a retry or the callback. Markers
 * are not retried here, because the coordinator retries them. */
static void call_set_result(struct call *c, enum kafka_error error)
{
    struct broker_shard *s = c->owner->shard;
    c->error = error;
    c->over = c->marker != NULL || !is_retriable(error) || c->owner->stopped ||
              env_now_ms(s->env) >= c->deadline_ms;
    env_timer_start(&c->timer, c->over ? 0 : AGAIN_MS);
}

/* Records the response to a marker. Returns true if another topic that had the
 * same name also needs the marker (marker_targets.h). */
static bool marker_continues(struct call *c)
{
    if (c->error != KAFKA_NONE && c->error != KAFKA_INVALID_PRODUCER_EPOCH &&
        c->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        c->error != KAFKA_TRANSACTION_COORDINATOR_FENCED) {
        return false;
    }
    c->marker->last_marked = c->topic;
    return marker_next_target(c->owner->shard, c->marker) != NULL;
}

static void on_response(struct rpc_call *rpc, enum err status,
                        const uint8_t *body, size_t size)
{
    struct call *c = rpc->arg;
    struct reader r = codec_reader(body, size);
    uint16_t error = codec_get_u16(&r);
    ASSERT(c->sent && c->lookup == NULL);
    c->sent = false;
    if (status != ERR_OK || !codec_ok(&r)) {
        call_set_result(c, KAFKA_NOT_COORDINATOR);
        return;
    }
    c->error = (enum kafka_error)(int16_t)error;
    if (c->marker != NULL && marker_continues(c)) {
        env_timer_start(&c->timer, 0);
    } else if (c->marker != NULL || !is_retriable(c->error)) {
        call_end(c);
    } else {
        call_set_result(c, c->error);
    }
}

static void put_marker(struct buffer *b, const struct transaction_marker *m)
{
    codec_put_u64(b, (uint64_t)m->producer.id);
    codec_put_u16(b, (uint16_t)m->producer.epoch);
    codec_put_i32(b, m->coordinator_epoch);
    codec_put_bool(b, m->commits);
    codec_put_bool(b, m->bumps);
}

static void put_query(struct buffer *b, const struct transaction_query *ask)
{
    codec_put_bool(b, ask->adds);
    codec_put_blob(b, ask->transactional_id.p,
                   (uint32_t)ask->transactional_id.n);
    codec_put_u64(b, (uint64_t)ask->producer.id);
    codec_put_u16(b, (uint16_t)ask->producer.epoch);
    codec_put_blob(b, ask->topic.p, (uint32_t)ask->topic.n);
    codec_put_i32(b, ask->partition);
}

/* Finds the target partition and its leader, or returns why there is none. */
static enum kafka_error find_target(const struct call *c,
                                    struct partition_id *id, node_id *leader)
{
    const struct broker_shard *s = c->owner->shard;
    const char *name =
        c->marker != NULL ? c->marker->topic : TRANSACTIONS_TOPIC;
    const struct image_topic *topic = image_topic(s->image, name, strlen(name));
    int32_t epoch;
    if (c->owner->stopped) {
        return KAFKA_NOT_COORDINATOR;
    }
    /* Choose the next topic that needs the marker (marker_targets.h) only if
     * the metadata has the partition or was just synced. Stale metadata could
     * omit a topic. */
    if (c->marker != NULL &&
        (c->looked ||
         (topic != NULL && c->marker->partition < topic->n_partitions))) {
        topic = marker_next_target(s, c->marker);
    }
    if (topic == NULL && c->marker != NULL) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    if (topic == NULL) {
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    id->topic = topic->id;
    id->partition = c->marker != NULL
                        ? c->marker->partition
                        : coordinator_partition_of(c->ask->transactional_id,
                                                   topic->n_partitions);
    if (id->partition < 0 || id->partition >= topic->n_partitions) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    shard_leader_of(s, topic, id->partition, leader, &epoch);
    /* Treat an isolated leader as no leader, because a call to it would hang
     * until long after a successor is elected. That needs at least three
     * replicas, or no successor can be elected. */
    if (topic->partitions[id->partition].n_replicas > 2 &&
        fitness_is_isolated(s, *leader) &&
        !fitness_is_isolated(s, broker_node(s->broker))) {
        *leader = -1;
    }
    return *leader < 0 ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE;
}

static void call_send(struct call *c);

static void lookup_done(struct metadata_call *call)
{
    struct lookup *l = call->arg;
    shard_task_end(&l->task);
}

static void lookup_start(struct shard_task *task)
{
    struct lookup *l = task->arg;
    l->call = (struct metadata_call){.cb = lookup_done, .arg = l};
    metadata_sync(broker_metadata(task->to->broker), CALL_MS, &l->call);
}

static void lookup_back(struct shard_task *task)
{
    struct lookup *l = task->arg;
    struct call *c = l->asks;
    enum kafka_error error = l->call.error;
    mem_free(l);
    if (c == NULL) {
        return;
    }
    c->lookup = NULL;
    c->looked = error == KAFKA_NONE;
    if (c->looked) {
        call_send(c);
    } else {
        call_set_result(c, KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
}

static void look_up(struct call *c)
{
    struct broker_shard *s = c->owner->shard;
    ASSERT(c->lookup == NULL && !c->sent);
    c->lookup = mem_zalloc(sizeof *c->lookup);
    c->lookup->asks = c;
    c->lookup->task = (struct shard_task){
        .start = lookup_start, .finish = lookup_back, .arg = c->lookup};
    shard_task_begin(&c->lookup->task, s, broker_shard(s->broker, 0));
}

static void call_send(struct call *c)
{
    struct partition_id id;
    node_id leader = -1;
    struct buffer b = {0};
    enum kafka_error error = find_target(c, &id, &leader);
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !c->looked) {
        /* Sync the metadata before concluding that the topic is gone. Skipping
         * a marker by mistake would leave the transaction open forever. */
        look_up(c);
        return;
    }
    if (error != KAFKA_NONE) {
        call_set_result(c, error);
        return;
    }
    uint8_t partition[4];
    le_put32(partition, (uint32_t)id.partition);
    buffer_append(&b, id.topic.b, sizeof id.topic.b);
    buffer_append(&b, partition, sizeof partition);
    codec_put_u8(&b, FORMAT);
    codec_put_u8(&b, c->marker != NULL ? CALL_MARKER : CALL_ASK);
    if (c->marker != NULL) {
        put_marker(&b, c->marker);
    } else {
        put_query(&b, c->ask);
    }
    c->sent = true;
    c->topic = id.topic;
    c->rpc = (struct rpc_call){.cb = on_response, .arg = c};
    transport_call(c->owner->shard->transport, leader, RPC_COORDINATOR, b.data,
                   b.size, CALL_MS, &c->rpc);
    buffer_free(&b);
}

static void call_timer(struct env_timer *timer)
{
    struct call *c = timer->arg;
    if (c->over) {
        call_end(c);
    } else {
        call_send(c);
    }
}

static struct call *call_new(struct transaction_calls *owner,
                             uint32_t timeout_ms)
{
    struct call *c = mem_zalloc(sizeof *c);
    ASSERT(env_is_current(owner->shard->env));
    c->owner = owner;
    c->deadline_ms = env_now_ms(owner->shard->env) + timeout_ms;
    env_timer_init(owner->shard->env, &c->timer, call_timer, c);
    DL_APPEND(owner->calls, c);
    return c;
}

void transaction_query(struct broker_shard *s, struct transaction_query *ask)
{
    struct call *c = call_new(s->transaction_calls, ask->timeout_ms);
    c->ask = ask;
    call_send(c);
}

void transaction_mark(void *shard, struct transaction_marker *marker)
{
    struct broker_shard *s = shard;
    struct call *c = call_new(s->transaction_calls, 0);
    c->marker = marker;
    call_send(c);
}

/* ---- a batch that waits for its transaction ------------------------------ */
struct beginning {
    struct transaction_query ask;
    struct partition_begin *begin;
    char topic[];
};

/* The Produce versions from which the broker adds the partition to the
 * transaction, and from which clients know TRANSACTION_ABORTABLE. */
#define PRODUCE_ADDS 12
#define PRODUCE_ABORTS 11

static void begin_done(struct transaction_query *ask)
{
    struct beginning *b = ask->arg;
    struct partition_begin *begin = b->begin;
    /* Report retriable errors as NOT_ENOUGH_REPLICAS, which every client
     * retries. */
    enum kafka_error error =
        is_retriable(ask->error) ? KAFKA_NOT_ENOUGH_REPLICAS : ask->error;
    mem_free(b);
    partition_began(begin, error);
}

void transaction_begins(struct broker_shard *s, const char *topic,
                        int32_t partition, struct partition_begin *begin)
{
    size_t n = strlen(topic);
    struct beginning *b = mem_zalloc(sizeof *b + n + 1);
    memcpy(b->topic, topic, n);
    b->begin = begin;
    b->ask = (struct transaction_query){
        .transactional_id = {.p = begin->transactional_id,
                             .n = (int32_t)begin->transactional_id_size},
        .producer = {begin->producer_id, begin->producer_epoch},
        .topic = {.p = b->topic, .n = (int32_t)n},
        .partition = partition,
        .adds = begin->api_version >= PRODUCE_ADDS,
        .aborts = begin->api_version >= PRODUCE_ABORTS,
        .timeout_ms = BEGIN_MS,
        .cb = begin_done,
        .arg = b,
    };
    transaction_query(s, &b->ask);
}

/* ---- serving requests ---------------------------------------------------- */
static void respond(struct rpc_request *request, enum kafka_error error)
{
    struct buffer b = {0};
    codec_put_u16(&b, (uint16_t)error);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

struct marking {
    struct partition_end end;
    struct rpc_request *request;
};

static void marked(struct partition_end *end)
{
    struct marking *m = end->arg;
    /* A mirror topic rejects markers with POLICY_VIOLATION, because the source
     * cluster decides its transactions. Report success, or the coordinator
     * would retry forever. */
    respond(m->request,
            end->error == KAFKA_POLICY_VIOLATION ? KAFKA_NONE : end->error);
    mem_free(m);
}

static void serve_marker(struct broker_shard *s, struct rpc_request *request,
                         const struct partition_id *id, struct reader *r)
{
    struct partition *p = shard_find_partition(s, id);
    struct marking *m = mem_zalloc(sizeof *m);
    m->request = request;
    m->end.producer_id = (int64_t)codec_get_u64(r);
    m->end.producer_epoch = (int16_t)codec_get_u16(r);
    m->end.control.coordinator_epoch = codec_get_i32(r);
    m->end.control.type = codec_get_bool(r) ? CONTROL_COMMIT : CONTROL_ABORT;
    m->end.bumps = codec_get_bool(r);
    m->end.cb = marked;
    m->end.arg = m;
    if (!codec_ok(r) || p == NULL) {
        respond(request, codec_ok(r) ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                     : KAFKA_INVALID_REQUEST);
        mem_free(m);
        return;
    }
    partition_end_transaction(p, &m->end);
}

struct asked {
    struct transaction_request req;
    struct transaction_partition partition;
    struct rpc_request *request;
    char text[]; /* transactional id and topic */
};

static void decided(struct transaction_request *req)
{
    struct asked *a = req->arg;
    respond(a->request, req->error);
    mem_free(a);
}

static void serve_query(struct broker_shard *s, struct rpc_request *request,
                        const struct partition_id *id, struct reader *r)
{
    uint32_t id_size, topic_size;
    bool adds = codec_get_bool(r);
    const uint8_t *name = codec_get_blob(r, &id_size);
    struct producer_identity producer;
    producer.id = (int64_t)codec_get_u64(r);
    producer.epoch = (int16_t)codec_get_u16(r);
    const uint8_t *topic = codec_get_blob(r, &topic_size);
    int32_t partition = codec_get_i32(r);
    if (!codec_ok(r)) {
        respond(request, KAFKA_INVALID_REQUEST);
        return;
    }
    struct asked *a = mem_zalloc(sizeof *a + id_size + topic_size);
    memcpy(a->text, name, id_size);
    memcpy(a->text + id_size, topic, topic_size);
    a->request = request;
    a->partition = (struct transaction_partition){
        {.p = a->text + id_size, .n = (int32_t)topic_size}, partition};
    a->req = (struct transaction_request){
        .kind = adds ? TRANSACTION_ADD : TRANSACTION_VERIFY,
        .index = id->partition,
        .transactional_id = {.p = a->text, .n = (int32_t)id_size},
        .producer = producer,
        .spare_id = -1,
        .bumps = adds,
        .n_partitions = 1,
        .partitions = &a->partition,
        .cb = decided,
        .arg = a,
    };
    transactions_request(s->transactions, &a->req);
}

static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct broker_shard *s = arg;
    struct reader r = codec_reader(body, size);
    struct partition_id id = {.topic = codec_get_uuid(&r)};
    const uint8_t *partition = codec_take(&r, 4);
    (void)from;
    id.partition = partition != NULL ? (int32_t)le_get32(partition) : 0;
    r.bad = r.bad || codec_get_u8(&r) != FORMAT;
    uint8_t kind = codec_get_u8(&r);
    if (!codec_ok(&r) || s->transaction_calls->stopped) {
        rpc_respond(request, codec_ok(&r) ? ERR_NOT_READY : ERR_INVALID, NULL,
                    0);
    } else if (kind == CALL_MARKER) {
        serve_marker(s, request, &id, &r);
    } else if (kind == CALL_ASK) {
        serve_query(s, request, &id, &r);
    } else {
        rpc_respond(request, ERR_INVALID, NULL, 0);
    }
}

/* ---- lifecycle ----------------------------------------------------------- */
void transaction_calls_open(struct broker_shard *s)
{
    s->transaction_calls = mem_zalloc(sizeof *s->transaction_calls);
    s->transaction_calls->shard = s;
    transport_serve(s->transport, RPC_COORDINATOR, serve, s);
}

void transaction_calls_stop(struct broker_shard *s)
{
    struct transaction_calls *calls = s->transaction_calls;
    calls->stopped = true;
    while (calls->calls != NULL) {
        struct call *c = calls->calls;
        if (c->sent) {
            transport_cancel(s->transport, &c->rpc);
            c->sent = false;
        }
        c->error = KAFKA_NOT_COORDINATOR;
        call_end(c);
    }
}

void transaction_calls_free(struct broker_shard *s)
{
    mem_free(s->transaction_calls);
    s->transaction_calls = NULL;
}

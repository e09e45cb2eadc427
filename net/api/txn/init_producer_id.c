/* InitProducerId. Without a transactional id any broker answers from its block
 * of ids, granted by the metadata group; each shard has one. With it the
 * transaction's coordinator does, who may need such an id too. */
#include "base/assert.h"
#include "base/mem.h"
#include "net/api/redirect.h"
#include "net/api/audit_event.h"
#include "net/route/transaction_api.h"
#include "net/front.h"
#include "schema/init_producer_id.h"

#define BLOCK_WAIT_MS 5000

struct producer_id_wait {
    struct request *rq;
    void (*then)(struct request *rq, enum kafka_error error, int64_t id);
    struct producer_id_wait *next;
};

/* A shard's call for a new block; it is not the request's, as many wait. */
struct block_call {
    struct shard_task task;
    struct metadata_call call;
    int64_t first;
    int32_t size;
    enum kafka_error error;
};

static const struct init_producer_id_response *response_of(
    struct request *rq, enum kafka_error error,
    struct producer_identity producer)
{
    struct init_producer_id_response *out = api_alloc(rq, 1, sizeof *out);
    init_producer_id_response_init(out);
    out->error_code = (int16_t)error;
    out->producer_id = error == KAFKA_NONE ? producer.id : -1;
    out->producer_epoch = error == KAFKA_NONE ? producer.epoch : -1;
    return out;
}

static void respond(struct request *rq, enum kafka_error error, int64_t id)
{
    if (error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
        api_send_client_elsewhere(rq);
    }
    request_respond(rq, &init_producer_id_response_message,
                    response_of(rq, error, (struct producer_identity){id, 0}));
}

static void ask_block(struct broker_shard *s);

static void serve_waits(struct broker_shard *s, enum kafka_error error)
{
    while (s->clients->producer_id_waits != NULL &&
           (error != KAFKA_NONE ||
            s->clients->producer_id_next < s->clients->producer_id_end)) {
        struct producer_id_wait *w = s->clients->producer_id_waits;
        ASSERT(w->rq->shard == s && request_is_active(w->rq));
        s->clients->producer_id_waits = w->next;
        w->then(w->rq, error,
                error == KAFKA_NONE ? s->clients->producer_id_next++ : -1);
    }
    if (s->clients->producer_id_waits != NULL) {
        ask_block(s);
    }
}

static void block_back(struct shard_task *task)
{
    struct block_call *b = task->arg;
    struct broker_shard *s = task->home;
    enum kafka_error error = b->error;
    if (error == KAFKA_NONE) {
        /* Id 0 is never issued: see transaction_claimed. */
        s->clients->producer_id_next = b->first == 0 ? 1 : b->first;
        s->clients->producer_id_end = b->first + b->size;
    }
    mem_free(b);
    serve_waits(s, error);
}

static void block_granted(struct metadata_call *call)
{
    struct block_call *b = call->arg;
    b->first = call->first_id;
    b->size = 1000;
    /* Clients retry this. After COORDINATOR_NOT_AVAILABLE, a Java producer
     * without a transactional id would look for a coordinator. */
    b->error = call->error == KAFKA_NONE ? KAFKA_NONE
                                         : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    shard_task_end(&b->task);
}

static void block_start(struct shard_task *task)
{
    struct block_call *b = task->arg;
    b->call.cb = block_granted;
    b->call.arg = b;
    metadata_allocate_producer_ids(broker_metadata(task->to->broker),
                                   BLOCK_WAIT_MS, &b->call);
}

static void ask_block(struct broker_shard *s)
{
    struct block_call *b = mem_zalloc(sizeof *b);
    b->task = (struct shard_task){
        .start = block_start, .finish = block_back, .arg = b};
    shard_task_begin(&b->task, s, broker_shard(s->broker, 0));
}

void api_producer_id(struct request *rq,
                     void (*then)(struct request *rq, enum kafka_error error,
                                  int64_t id))
{
    struct broker_shard *s = rq->shard;
    /* A block from before the first link may have the ids of its source. */
    if (s->clients->producer_id_next <
        image_producer_ranges(s->image).high_start) {
        s->clients->producer_id_next = s->clients->producer_id_end;
    }
    if (s->clients->producer_id_waits == NULL &&
        s->clients->producer_id_next < s->clients->producer_id_end) {
        then(rq, KAFKA_NONE, s->clients->producer_id_next++);
        return;
    }
    bool first = s->clients->producer_id_waits == NULL;
    struct producer_id_wait *w = api_alloc(rq, 1, sizeof *w);
    w->rq = rq;
    w->then = then;
    struct producer_id_wait **end = &s->clients->producer_id_waits;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = w;
    if (first) {
        ask_block(s);
    }
}

/* ---- with a transactional id --------------------------------------------- */
/* From this version on a producer that another one has taken the place of is
 * told so. */
#define FENCED_VERSION 4

static void begun(struct transaction_step *step)
{
    struct request *rq = step->rq;
    enum kafka_error error = step->req.error;
    struct request_audit *audit = api_alloc(rq, 1, sizeof *audit);
    if (error == KAFKA_PRODUCER_FENCED && rq->api_version < FENCED_VERSION) {
        error = KAFKA_INVALID_PRODUCER_EPOCH;
    }
    if (step->req.aborted && step->req.producer.id == -1) { /* not its own */
        audit_event_add(rq, audit, AUDIT_ABORT, ACL_TRANSACTIONAL_ID,
                        step->req.transactional_id, "%s", "");
    }
    audit_event_respond(rq, audit, &init_producer_id_response_message,
                        response_of(rq, error, step->req.next));
}

static void begin(struct request *rq, enum kafka_error error, int64_t id)
{
    struct transaction_step *step = rq->handler_data;
    step->req.spare_id = id;
    if (error != KAFKA_NONE) {
        step->req.error = error;
        begun(step);
        return;
    }
    transaction_api_run(rq, step, ACCESS_WRITE);
}

static void begin_transactions(struct request *rq,
                               const struct init_producer_id_request *in)
{
    struct transaction_step *step = api_alloc(rq, 1, sizeof *step);
    step->req = (struct transaction_request){
        .kind = TRANSACTION_BEGIN,
        .transactional_id = in->transactional_id,
        .producer = transaction_claimed(
            (struct producer_identity){in->producer_id, in->producer_epoch}),
        .timeout_ms = in->transaction_timeout_ms,
    };
    step->back = begun;
    transaction_api_guard(rq, step);
    api_producer_id(rq, begin);
}

void api_init_producer_id(struct request *rq)
{
    struct init_producer_id_request in;
    if (!request_decode(rq, &init_producer_id_request_message, &in)) {
        return;
    }
    if (in.transactional_id.n == 0 ||
        (in.producer_id == -1) != (in.producer_epoch == -1)) {
        respond(rq, KAFKA_INVALID_REQUEST, -1);
        return;
    }
    if (in.transactional_id.n > 0) {
        begin_transactions(rq, &in);
        return;
    }
    enum kafka_error e = access_producer(rq);
    if (e != KAFKA_NONE) {
        respond(rq, e, -1);
        return;
    }
    api_producer_id(rq, respond);
}

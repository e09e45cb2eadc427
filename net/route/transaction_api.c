#include "net/route/transaction_api.h"

#include "base/assert.h"
#include "coordinator/txn/copied_commit.h"
#include "net/route/group_api.h"

enum kafka_error transaction_api_locate(const struct request *rq,
                                        struct wire_str id, int32_t *index,
                                        struct broker_shard **owner)
{
    const struct image_topic *topic = access_transactions_topic(rq);
    if (topic == NULL) {
        return group_api_no_coordinator(rq);
    }
    *index = coordinator_partition_of(api_text(id), topic->n_partitions);
    struct partition_id partition = {.topic = topic->id, .partition = *index};
    *owner = shard_owner(rq->shard, &partition);
    return KAFKA_NONE;
}

static void decided(struct transaction_request *req)
{
    struct transaction_step *step = req->arg;
    shard_task_end(&step->task);
}

static void start(struct shard_task *task)
{
    struct transaction_step *step = task->arg;
    if (step->copies) {
        transactions_copy_commit(task->to->transactions, &step->req);
    } else {
        transactions_request(task->to->transactions, &step->req);
    }
}

static void finish(struct shard_task *task)
{
    struct transaction_step *step = task->arg;
    step->back(step);
}

/* ---- delayed requests ---------------------------------------------------- */
static void abandoned(struct request *rq)
{
    struct transaction_step *step = rq->handler_data;
    atomic_store_explicit(&step->req.gone, true, memory_order_relaxed);
}

void transaction_api_guard(struct request *rq, struct transaction_step *step)
{
    step->rq = rq;
    rq->handler_data = step;
    rq->abandoned = abandoned;
}

static void turn_over(struct env_deferred *d)
{
    struct transaction_step *step = d->arg;
    ASSERT(request_is_active(step->rq) && step->rq->n_tasks == 0);
    if (atomic_load_explicit(&step->req.gone, memory_order_relaxed)) {
        step->req.error = KAFKA_REQUEST_TIMED_OUT; /* the client is gone */
        step->back(step);
        return;
    }
    request_task_begin(step->rq, &step->task, step->owner);
}

/* By the next event loop iteration, everything that arrived with the request
 * has been read, including a close of the connection. */
static void turn_begun(struct env_post *post)
{
    struct transaction_step *step = post->arg;
    step->turn = (struct env_deferred){.cb = turn_over, .arg = step};
    env_defer(step->rq->shard->env, &step->turn);
}

/* A message that is posted earlier may be delivered in the same iteration. */
static void await_next_turn(struct env_deferred *d)
{
    struct transaction_step *step = d->arg;
    step->post = (struct env_post){.cb = turn_begun, .arg = step};
    env_post(step->rq->shard->env, &step->post);
}

void transaction_api_run(struct request *rq, struct transaction_step *step,
                         enum access op)
{
    struct transaction_request *req = &step->req;
    struct broker_shard *owner = NULL;
    step->rq = rq;
    req->error = access_transactional_id(rq, op, req->transactional_id);
    if (req->error == KAFKA_NONE) {
        req->error = transaction_api_locate(rq, req->transactional_id,
                                            &req->index, &owner);
    }
    if (req->error != KAFKA_NONE) {
        step->back(step);
        return;
    }
    req->origin = (struct end_guard_origin){rq->client->connection,
                                            rq->client->opened_ms};
    req->cb = decided;
    req->arg = step;
    step->task =
        (struct shard_task){.start = start, .finish = finish, .arg = step};
    if (rq->abandoned == abandoned) {
        step->owner = owner;
        step->turn = (struct env_deferred){.cb = await_next_turn, .arg = step};
        env_defer(rq->shard->env, &step->turn);
    } else {
        request_task_begin(rq, &step->task, owner);
    }
}

int16_t transaction_api_error(const struct request *rq, enum kafka_error error,
                              int16_t version)
{
    return (int16_t)(error == KAFKA_PRODUCER_FENCED && rq->api_version < version
                         ? KAFKA_INVALID_PRODUCER_EPOCH
                         : error);
}

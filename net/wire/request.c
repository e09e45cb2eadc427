#include "net/wire/request.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "net/wire/connection_impl.h"
#include "net/wire/stats.h"
#include "broker/shard/shard.h"
#include "net/quota/throttle.h"
#include "raft/limits.h"

#define OUTGROWN                                                             \
    "the response would exceed response.memory.bytes; raise it, or request " \
    "fewer items at once"

/* An answer that takes more than a turn of the loop to write. */
struct long_answer {
    struct request *rq;
    struct codec_encoding encoding;
    const void *in;
    struct wire_writer w;
    struct env_timer timer;
};

bool request_is_active(const struct request *rq)
{
    return env_is_current(rq->env) &&
           (rq->state == REQUEST_HANDLING || rq->state == REQUEST_RESPONDING);
}

void request_task_begin(struct request *rq, struct shard_task *task,
                        struct broker_shard *to)
{
    ASSERT(request_is_active(rq));
    struct slot *slot = rq->origin;
    if (slot != NULL) {
        slot->task_shards |= (uint64_t)1 << to->index;
        slot->c->all->task_envs[to->index] = to->env;
    }
    task->in_flight = &rq->n_tasks;
    shard_task_begin(task, rq->shard, to);
}

/* The handler ends its part exactly once, with nothing left in flight. */
static void handler_done(struct request *rq)
{
    ASSERT(env_is_current(rq->env));
    ASSERT(rq->state == REQUEST_HANDLING);
    ASSERT(rq->n_tasks == 0 && !rq->in_pieces);
    rq->state = REQUEST_RESPONDING;
}

static void answer_written(struct request *rq,
                           const struct codec_message *message, const void *in,
                           struct wire_writer *w)
{
    wire_patch_i32(w, 0, (int32_t)(w->size - 4));
    if (!throttle_answer(rq, message, in, w)) {
        rq->deliver(rq, w, NULL);
    }
}

static void write_resumed(void *arg)
{
    struct long_answer *a = arg;
    env_timer_start(&a->timer, 0);
}

/* The encoding can be larger than the arena, as it repeats static strings.
 * False: it has paused, or the request was closed. */
static bool may_write_on(struct long_answer *a)
{
    struct request *rq = a->rq;
    if (!rq->gathers || rq->may_gather == NULL) {
        return true;
    }
    if (rq->unwanted || rq->arena.held + a->w.size > rq->response_max) {
        wire_writer_free(&a->w);
        rq->deliver(rq, NULL, OUTGROWN);
        return false;
    }
    return rq->may_gather(rq, a->w.size, write_resumed, a);
}

static void write_on(struct env_timer *timer)
{
    struct long_answer *a = timer->arg;
    struct request *rq = a->rq;
    ASSERT(rq->state == REQUEST_RESPONDING);
    if (!may_write_on(a)) {
        return;
    }
    throttle_begin(rq);
    if (codec_encode_some(&a->encoding, &a->w, LIMIT_TURN_STRUCTS)) {
        throttle_end(rq);
        work_budget_spend(rq->env, LIMIT_TURN_STEPS);
        env_timer_start(timer, 0);
        return;
    }
    answer_written(rq, a->encoding.message, a->in, &a->w);
}

static void write_later(struct request *rq, const struct codec_encoding *e,
                        const void *in, struct wire_writer *w)
{
    struct long_answer *a = arena_zalloc(&rq->arena, sizeof *a);
    a->rq = rq;
    a->in = arena_copy(&rq->arena, in, e->message->body->size);
    a->encoding = *e;
    codec_encode_moved(&a->encoding, a->in);
    a->w = *w;
    rq->abandoned = NULL; /* the handler has done its part */
    env_timer_init(rq->env, &a->timer, write_on, a);
    env_timer_start(&a->timer, 0);
}

void request_respond(struct request *rq, const struct codec_message *message,
                     const void *in)
{
    const struct codec_api *api = codec_api_find(rq->api_key);
    struct codec_encoding e;
    struct wire_writer w;
    if (rq->intercept != NULL) {
        __typeof__(rq->intercept) intercept = rq->intercept;
        rq->intercept = NULL;
        intercept(rq, message, in, rq->intercept_arg);
        return;
    }
    handler_done(rq);
    if (rq->numbers != NULL) {
        api_stats_errors(rq->numbers, message, in, rq->api_version);
    }
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0); /* size, known at the end */
    wire_write_i32(&w, rq->correlation_id);
    if (codec_response_header(api, rq->api_version) == 1) {
        wire_write_uvarint(&w, 0); /* no tagged fields */
    }
    codec_encode_begin(&e, message, in, rq->api_version);
    if (codec_encode_some(&e, &w, LIMIT_TURN_STRUCTS)) {
        work_budget_spend(rq->env, LIMIT_TURN_STEPS);
        write_later(rq, &e, in, &w);
    } else {
        answer_written(rq, message, in, &w);
    }
}

bool request_may_gather(struct request *rq, size_t more,
                        void (*resume)(void *arg), void *arg)
{
    ASSERT(request_is_active(rq));
    if (rq->may_gather == NULL) {
        return true;
    }
    rq->gathers = true;
    rq->outgrown = rq->outgrown || rq->arena.held + more > rq->response_max / 2;
    return rq->outgrown || rq->may_gather(rq, more, resume, arg);
}

bool request_is_outgrown(const struct request *rq)
{
    return rq->outgrown || rq->unwanted ||
           (rq->may_gather != NULL && rq->arena.held > rq->response_max / 2);
}

void request_close_outgrown(struct request *rq)
{
    request_close(rq, OUTGROWN);
}

void request_in_pieces(struct request *rq, bool in_pieces)
{
    ASSERT(request_is_active(rq) && rq->state == REQUEST_HANDLING);
    bool ends = rq->in_pieces && !in_pieces;
    rq->in_pieces = in_pieces;
    if (ends) {
        rq->begun(rq);
    }
}

bool request_decode(struct request *rq, const struct codec_message *message,
                    void *out)
{
    struct wire_reader r;
    ASSERT(request_is_active(rq));
    wire_reader_init(&r, rq->body, rq->body_size);
    codec_decode(message, &r, rq->api_version, &rq->arena, out);
    if (r.err != ERR_OK) {
        request_close(rq, r.err == ERR_TOO_LARGE
                              ? "the decoded request is larger than "
                                "request.decoded.max.bytes"
                              : "malformed request body");
        return false;
    }
    return true;
}

void request_respond_raw(struct request *rq, struct wire_writer *frame)
{
    ASSERT(rq->raw);
    handler_done(rq);
    rq->deliver(rq, frame, NULL);
}

void request_no_response(struct request *rq)
{
    handler_done(rq);
    if (!throttle_answer(rq, NULL, NULL, NULL)) {
        rq->deliver(rq, NULL, NULL);
    }
}

void request_close(struct request *rq, const char *why)
{
    handler_done(rq);
    rq->deliver(rq, NULL, why);
}

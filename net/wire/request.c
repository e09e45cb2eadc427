#include "net/wire/request.h"

#include "net/wire/stats.h"
#include "broker/shard/shard.h"
#include "net/quota/throttle.h"
#include "raft/limits.h"

/* An answer that takes more than a turn of the loop to write. */
struct long_answer {
    struct request *rq;
    struct codec_encoding encoding;
    const void *in;
    struct wire_writer w;
    struct env_timer timer;
};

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
        request_close_outgrown(rq);
        return false;
    }
    return rq->may_gather(rq, a->w.size, write_resumed, a);
}

static void write_on(struct env_timer *timer)
{
    struct long_answer *a = timer->arg;
    struct request *rq = a->rq;
    if (!may_write_on(a)) {
        return;
    }
    throttle_begin(rq);
    if (codec_encode_some(&a->encoding, &a->w, LIMIT_TURN_STRUCTS)) {
        throttle_end(rq);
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
    env_timer_init(rq->shard->env, &a->timer, write_on, a);
    env_timer_start(&a->timer, 0);
}

void request_respond(struct request *rq, const struct codec_message *message,
                     const void *in)
{
    const struct codec_api *api = codec_api_find(rq->api_key);
    struct codec_encoding e;
    struct wire_writer w;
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
        write_later(rq, &e, in, &w);
    } else {
        answer_written(rq, message, in, &w);
    }
}

bool request_may_gather(struct request *rq, size_t more,
                        void (*resume)(void *arg), void *arg)
{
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
    request_close(rq,
                  "the response would exceed response.memory.bytes; raise "
                  "it, or request fewer items at once");
}

void request_in_pieces(struct request *rq, bool in_pieces)
{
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
    wire_reader_init(&r, rq->body, rq->body_size);
    codec_decode(message, &r, rq->api_version, &rq->arena, out);
    if (r.err != ERR_OK) {
        request_close(rq, "malformed request body");
        return false;
    }
    return true;
}

void request_no_response(struct request *rq)
{
    if (!throttle_answer(rq, NULL, NULL, NULL)) {
        rq->deliver(rq, NULL, NULL);
    }
}

void request_close(struct request *rq, const char *why)
{
    rq->deliver(rq, NULL, why);
}

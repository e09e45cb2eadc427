/* Requests of a connection in their order: begun, answered, written. */
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/loop/work_budget.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "net/limits.h"
#include "net/wire/admission.h"
#include "net/wire/connection_impl.h"
#include "net/wire/frame.h"
#include "auth/sasl.h"
#include "schema/apis.h"
#include "schema/policies.h"

static void slot_deliver(struct request *rq, struct wire_writer *frame,
                         const char *why);
static void slot_begun(struct request *rq);

static struct slot *slot_new(struct connection *c)
{
    struct slot *s = mem_zalloc(sizeof *s);
    s->c = c;
    s->charged = sizeof *s;
    c->all->memory += s->charged;
    arena_init(&s->rq.arena, c->all->options.decoded_max);
    s->rq.shard = c->all->options.shard;
    s->rq.env = c->all->env;
    s->rq.client = &c->client;
    s->rq.pipeline = &c->pipeline;
    s->rq.deliver = slot_deliver;
    s->rq.begun = slot_begun;
    s->rq.may_gather = gathering_may_continue;
    s->rq.response_max = c->all->options.response_max;
    s->rq.origin = s;
    s->rq.target = -1;
    return s;
}

/* The slot is in no list any more. */
static void slot_free(struct slot *s)
{
    struct connection *c = s->c;
    ASSERT(s->rq.state == REQUEST_QUEUED || s->rq.state == REQUEST_DELIVERED);
    ASSERT(s->rq.n_tasks == 0 && s->parked == 0 && s->building == 0);
    if (s->rq.release != NULL) {
        s->rq.release(&s->rq);
    }
    if (gathering_is_exempt(s)) {
        /* Another shard may be next to use response.memory.bytes. */
        arena_discard(&s->rq.arena);
        mem_discard(s->out.own);
    }
    gathering_end(s);
    c->out_bytes -= s->out.size;
    connections_return_answer(c->all, s->answer);
    c->n_slots--;
    wire_writer_free(&s->out);
    mem_free(s->iov);
    arena_free(&s->rq.arena);
    mem_free(s->frame);
    connections_return_memory(c->all, s->charged);
    mem_free(s);
}

static void slot_append(struct slot *s)
{
    struct connection *c = s->c;
    DL_APPEND(c->slots, s);
    c->n_slots++;
    if (c->waiting == NULL && s->state == SLOT_WAITING) {
        c->waiting = s;
    }
}

void connection_add_close(struct connection *c, const char *why)
{
    struct slot *s = slot_new(c);
    s->state = SLOT_CLOSING;
    s->why = why;
    c->doomed = true;
    slot_append(s);
    connection_turn_soon(c);
}

void connection_add_request(struct connection *c, uint8_t *frame, size_t size,
                            size_t charged)
{
    struct slot *s = slot_new(c);
    s->frame = frame;
    s->charged += charged;
    s->read_ns = env_now_ns(c->all->env);
    s->position = c->position;
    if (c->client.sasl != NULL && sasl_is_raw(c->client.sasl)) {
        s->rq.raw = true;
        s->rq.api_key = API_SASL_AUTHENTICATE;
        s->rq.body = frame;
        s->rq.body_size = size;
    } else if (frame_parse(&s->rq, frame, size) != ERR_OK) {
        s->state = SLOT_CLOSING;
        s->why = "malformed request header";
        c->doomed = true;
        connection_turn_soon(c);
    }
    if (!c->client.forwarded) {
        s->rq.numbers = net_stats_of(c->all->numbers, s->rq.api_key);
    }
    slot_append(s);
}

/* ---- beginning ---------------------------------------------------------- */
static bool may_answer_with_much(const struct request *rq)
{
    return rq->api_key == API_FETCH || rq->api_key == API_SHARE_FETCH;
}

#define PARKED_TOLD_MS 10000

static void tell_parked(struct connections *all)
{
    uint64_t now = env_now_ms(all->env);
    if (now >= all->parked_tell_ms) {
        all->parked_tell_ms = now + PARKED_TOLD_MS;
        log_warn("net",
                 "rejecting JoinGroup and SyncGroup requests: members that are "
                 "waiting for a rebalance hold too much of "
                 "request.memory.bytes bytes=%zu",
                 all->parked);
    }
}

/* JoinGroup and SyncGroup wait for other clients as long as those like, also
 * when their connection is gone. Joins may hold five eighths of the memory; one
 * more is for SyncGroup, whose leader's ends the waiting. */
static void slot_park(struct slot *s)
{
    struct connections *all = s->c->all;
    bool joins = s->rq.api_key == API_JOIN_GROUP;
    if (!joins && s->rq.api_key != API_SYNC_GROUP) {
        return;
    }
    size_t most = all->options.memory_max / 8 * (joins ? 5 : 6);
    most = most > LIMIT_PARKED_LEAST ? most : LIMIT_PARKED_LEAST;
    s->rq.must_not_wait = all->parked + s->charged > most;
    if (s->rq.must_not_wait) {
        tell_parked(all);
        return;
    }
    s->parked = s->charged;
    all->parked += s->parked;
}

void slot_charge(struct slot *s, size_t more)
{
    struct connections *all = s->c->all;
    size_t total = s->rq.arena.used + more;
    if (total <= s->decoded || gathering_is_exempt(s)) {
        return;
    }
    size_t added = total - s->decoded;
    s->decoded = total;
    s->charged += added;
    all->memory += added;
    if (s->parked > 0) {
        s->parked += added;
        all->parked += added;
    } else if (s->state == SLOT_BEGUN && s->produce.window_bytes > 0) {
        all->producing += added;
    } else if (s->state == SLOT_BEGUN && !request_is_answered_shortly(&s->rq)) {
        s->building += added;
        all->building += added;
    }
}

/* The requests behind one that was begun in pieces can be begun. */
static void slot_begun(struct request *rq)
{
    struct slot *s = rq->origin;
    slot_charge(s, 0);
    if (!s->c->ended) {
        connection_turn_soon(s->c);
    }
}

static bool window_is_full(const struct connection *c)
{
    const struct slot *s = c->waiting;
    return s != NULL && s->rq.api_key == API_PRODUCE &&
           !produce_window_admits(&c->produce_window, s->charged);
}

/* Records are only copied; the bytes of other requests are decoded. */
static size_t steps_to_begin(const struct request *rq)
{
    return 1 + rq->body_size / (rq->api_key == API_PRODUCE
                                    ? LIMIT_RECORDS_STEP_BYTES
                                    : LIMIT_REQUEST_STEP_BYTES);
}

static void produce_begun(struct slot *s)
{
    struct connection *c = s->c;
    c->all->n_producing++;
    s->produce =
        produce_window_begin(&c->produce_window, s->charged, s->begun_ms);
    s->rq.is_light = s->produce.is_light;
    if (c->input_age != NULL) {
        s->rq.age_ms = input_age_ms(c->input_age, s->position, s->begun_ms);
    }
}

/* As in Kafka, a read sees the effect of the connection's earlier requests, and
 * is not older than their responses. Reads of one API may run side by side.
 * EndTxn follows earlier writes, because librdkafka aborts a transaction
 * without waiting for the request that begins it. */
static bool must_follow(const struct slot *s)
{
    int16_t key = s->rq.api_key, before = s->prev->rq.api_key;
    return before != key && (api_only_reads(key) ||
                             (key == API_END_TXN && !api_only_reads(before)));
}

static bool may_begin(const struct connection *c, const struct slot *s)
{
    if ((s != c->slots && s->prev->rq.in_pieces) || window_is_full(c) ||
        (c->n_begun > 0 && must_follow(s))) {
        return false;
    }
    if (c->no_more || c->muted || c->n_begun >= LIMIT_REQUESTS_IN_FLIGHT ||
        c->out_bytes >= LIMIT_CONNECTION_OUTPUT ||
        (c->n_begun > 0 && c->all->options.is_costly != NULL &&
         c->all->options.is_costly(&s->rq))) {
        return false;
    }
    return !may_answer_with_much(&s->rq) || (s == c->slots && !c->writing);
}

/* What was read while a login without headers was under way seems to be part of
 * it. But nothing answers the last message of Kerberos, so that clients do not
 * wait there: what they sent behind it has a header. False: a malformed one. */
static bool take_header(const struct connection *c, struct request *rq)
{
    if (!rq->raw || sasl_is_raw(c->client.sasl)) {
        return true;
    }
    rq->raw = false;
    enum err status = frame_parse(rq, rq->body, rq->body_size);
    rq->numbers = net_stats_of(c->all->numbers, rq->api_key);
    return status == ERR_OK;
}

/* False: it was answered, or its connection is being closed. */
static bool may_dispatch(const struct connection *c, struct request *rq)
{
    if (!take_header(c, rq)) {
        request_close(rq, "malformed request header");
        return false;
    }
    if (!admission_allows(c->place, rq->client_id)) {
        request_close(rq, "the broker is at its connection limit");
        return false;
    }
    if (c->client.sasl != NULL &&
        !sasl_allows(c->client.sasl, rq->api_key, env_now_ms(c->all->env))) {
        request_close(rq, sasl_is_inside(c->client.sasl)
                              ? "the SASL session expired, and the client did "
                                "not reauthenticate"
                              : "the client sent a request before completing "
                                "SASL authentication");
        return false;
    }
    return rq->raw || frame_check(rq, c->all->options.has_handler);
}

void connection_begin_requests(struct connection *c)
{
    struct connections *all = c->all;
    while (c->waiting != NULL && may_begin(c, c->waiting)) {
        struct slot *s = c->waiting;
        /* nobody can say how long an answer will be */
        if (!connection_may_answer(c)) {
            return;
        }
        /* only such that wait for their turn can follow one that waits */
        c->waiting =
            s->next != NULL && s->next->state == SLOT_WAITING ? s->next : NULL;
        ASSERT(s->state == SLOT_WAITING && s->rq.state == REQUEST_QUEUED);
        s->state = SLOT_BEGUN;
        s->rq.state = REQUEST_HANDLING;
        s->begun_ms = env_now_ms(all->env);
        c->n_begun++;
        work_budget_spend(all->env, steps_to_begin(&s->rq));
        if (s->rq.api_key == API_PRODUCE) {
            produce_begun(s);
        }
        if (may_dispatch(c, &s->rq)) {
            c->has_share_fetch |= s->rq.api_key == API_SHARE_FETCH;
            slot_park(s);
            all->options.dispatch(&s->rq);
        }
        if (s->hurried && s->state == SLOT_BEGUN && s->rq.abandoned != NULL) {
            s->rq.abandoned(&s->rq);
        }
        if (s->state == SLOT_BEGUN) {
            s->pipelined_bytes = s->rq.body_size;
            s->pipelined_ns = s->rq.spent_ns;
            c->pipeline.bytes.in_flight += s->pipelined_bytes;
            c->pipeline.time.in_flight += s->pipelined_ns;
        }
        /* answered or not, it is freed at the end of the turn at the
         * earliest */
        slot_charge(s, 0);
    }
}

/* ---- answering ---------------------------------------------------------- */
static void count(const struct slot *s)
{
    struct net_stats *n = s->c->all->numbers;
    if (s->rq.numbers != NULL) {
        histogram_add(&s->rq.numbers->seconds,
                      env_now_ns(s->c->all->env) - s->read_ns);
    }
    n->throttled += s->rq.throttle_ms > 0;
    n->throttled_ms += s->rq.throttle_ms;
}

static void slot_deliver(struct request *rq, struct wire_writer *frame,
                         const char *why)
{
    struct slot *s = rq->origin;
    struct connection *c = s->c;
    ASSERT(env_is_current(rq->env));
    ASSERT(s->state == SLOT_BEGUN && rq->state == REQUEST_RESPONDING);
    ASSERT(rq->n_tasks == 0 && !rq->in_pieces && s->paused_prev == NULL);
    rq->state = REQUEST_DELIVERED;
    c->n_begun--;
    if (s->produce.window_bytes > 0) {
        produce_window_end(&c->produce_window, &s->produce,
                           env_now_ms(c->all->env));
        connections_produce_ended(c->all, s->decoded);
    }
    c->pipeline.bytes.in_flight -= s->pipelined_bytes;
    c->pipeline.time.in_flight -= s->pipelined_ns;
    c->all->parked -= s->parked;
    s->parked = 0;
    connections_return_building(c->all, s->building);
    s->building = 0;
    s->answered_ms = env_now_ms(c->all->env);
    count(s);
    if (rq->throttle_ms > 0) {
        connection_mute(c, rq->throttle_ms);
    }
    if (why != NULL) {
        s->state = SLOT_CLOSING;
        s->why = why;
        c->doomed = true;
        c->no_more = true;
    } else if (frame == NULL) {
        s->state = SLOT_SILENT;
    } else {
        s->state = SLOT_ANSWERED;
        s->out = *frame;
        *frame = (struct wire_writer){0};
        if (c->out_bytes == 0) { /* the client's time to read starts now */
            c->output_ms = s->answered_ms;
            c->unsent = 0;
        }
        c->out_bytes += s->out.size;
        s->answer = gathering_is_exempt(s) ? 0 : s->out.cap_own;
        s->charged += s->answer;
        c->all->memory += s->answer;
        connections_answered(c->all, s->answer);
        if (rq->closes != NULL) {
            connection_add_close(c, rq->closes);
        }
    }
    if (c->ended) {
        if (!c->ending) {
            connection_turn_soon(c); /* dropped there */
        }
    } else {
        connection_turn_soon(c);
    }
}

void connection_drop_requests(struct connection *c)
{
    ASSERT(c->ended);
    struct slot *s, *tmp;
    DL_FOREACH_SAFE(c->slots, s, tmp)
    {
        if (s->state == SLOT_BEGUN) {
            continue;
        }
        DL_DELETE(c->slots, s);
        if (c->writing && s->n_sent > 0) {
            DL_APPEND(c->sent, s); /* some of it is being written */
        } else {
            slot_free(s);
        }
    }
    c->waiting = NULL;
}

/* ---- writing ------------------------------------------------------------ */
/* An answer without references needs nothing any more of what it was made
 * from: until it is taken it holds its own bytes alone. */
static void slot_shrink(struct slot *s)
{
    if (s->state != SLOT_ANSWERED || s->rq.release != NULL ||
        s->out.n_refs > 0 || s->frame == NULL) {
        return;
    }
    size_t keeps = sizeof *s + s->answer;
    if (gathering_is_exempt(s)) {
        arena_discard(&s->rq.arena);
    } else {
        arena_free(&s->rq.arena);
    }
    mem_free(s->frame);
    s->frame = NULL;
    s->rq.body = NULL;
    s->rq.client_id = (struct wire_str){0};
    connections_return_memory(s->c->all, s->charged - keeps);
    s->charged = keeps;
    gathering_keep(s, s->out.cap_own);
}

static void free_sent(struct connection *c)
{
    struct slot *s, *tmp;
    DL_FOREACH_SAFE(c->sent, s, tmp)
    {
        DL_DELETE(c->sent, s);
        c->taken_bytes += s->out.size;
        c->all->numbers->bytes_out += s->out.size;
        slot_free(s);
    }
}

static void on_written(struct env_write *req, enum err status)
{
    struct connection *c = req->arg;
    c->writing = false;
    c->output_ms = env_now_ms(c->all->env);
    free_sent(c);
    if (c->ended) {
        connection_turn_soon(c);
    } else if (status != ERR_OK) {
        connection_end(c);
    } else {
        c->active_ms = env_now_ms(c->all->env);
        connection_turn_soon(c);
    }
}

/* Puts as many pieces of the answer as fit into `iov`; true when all did, then
 * or in earlier writes. */
static bool gather(struct slot *s, struct iovec *iov, int *n)
{
    int room = ENV_IOV_MAX - *n;
    int most = 2 * s->out.n_refs + 1;
    if (s->iov == NULL && most <= room) {
        *n += wire_writer_iov(&s->out, iov + *n, room);
        return true;
    }
    if (s->iov == NULL) {
        if (*n > 0) {
            return false; /* it gets a write of its own */
        }
        s->iov = mem_alloc((size_t)most * sizeof *s->iov);
        s->n_iov = wire_writer_iov(&s->out, s->iov, most);
    }
    while (s->n_sent < s->n_iov && *n < ENV_IOV_MAX) {
        iov[(*n)++] = s->iov[s->n_sent++];
    }
    return s->n_sent == s->n_iov;
}

/* Gathers answers from the front of the queue; gives the number of pieces. */
static int gather_answers(struct connection *c, struct iovec *iov)
{
    int n = 0;
    while (c->slots != NULL && n < ENV_IOV_MAX) {
        struct slot *s = c->slots;
        if (s->state == SLOT_SILENT) {
            DL_DELETE(c->slots, s);
            slot_free(s);
            continue;
        }
        if (s->state != SLOT_ANSWERED || !gather(s, iov, &n)) {
            break;
        }
        DL_DELETE(c->slots, s);
        DL_APPEND(c->sent, s);
    }
    return n;
}

/* While the broker stops: nothing is left that was begun. */
static bool is_done(const struct connection *c)
{
    return c->all->stopping &&
           (c->slots == NULL || c->slots->state == SLOT_WAITING);
}

/* An inner connection's owner takes each response at once. */
static void hand_over(struct connection *c)
{
    struct slot *s;
    while ((s = c->slots) != NULL &&
           (s->state == SLOT_ANSWERED || s->state == SLOT_SILENT)) {
        DL_DELETE(c->slots, s);
        c->inner.ops->response(c->inner.arg, &s->out, s->rq.throttle_ms);
        slot_free(s);
    }
}

static void flush(struct connection *c)
{
    struct iovec iov[ENV_IOV_MAX];
    if (c->stream == NULL) {
        hand_over(c);
    }
    int n = gather_answers(c, iov);
    if (n > 0) {
        c->writing = true;
        c->write = (struct env_write){.cb = on_written, .arg = c};
        env_stream_write(c->stream, &c->write, iov, n);
    } else if (c->slots != NULL && c->slots->state == SLOT_CLOSING) {
        connection_complain(c, &c->slots->rq, c->slots->why);
        c->inner.why = c->slots->why;
        connection_end(c);
    } else if (is_done(c)) {
        connection_end(c);
    }
}

void connection_turn_soon(struct connection *c)
{
    c->turn_pending = true;
    env_defer(c->all->env, &c->turn);
}

/* Once at the end of a turn in which something was answered or written. */
void connection_turn(struct env_deferred *d)
{
    struct connection *c = d->arg;
    c->turn_pending = false;
    if (c->ended) {
        inner_report_end(c);
        connection_drop_requests(c);
        connection_maybe_free(c);
        return;
    }
    if (!c->writing) {
        flush(c);
    }
    struct slot *s;
    DL_FOREACH(c->slots, s)
    {
        slot_shrink(s);
    }
    DL_FOREACH(c->sent, s)
    {
        slot_shrink(s);
    }
    if (!c->ended) {
        connection_begin_requests(c);
        connection_maybe_resume(c);
    }
    connection_check(c);
}

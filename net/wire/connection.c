/* Life of a connection, and reading.
 *
 * Happy path: adopted, read, its requests begun as their frames are whole;
 * everything else happens at the ends of turns (connection_out.c). Failure
 * modes: the peer closes or resets, a frame is malformed, a handler asks for
 * the end, nothing moves for connections.max.idle.ms: the stream is closed and
 * what is with a handler is abandoned; the memory goes when the stream is gone
 * and the last handler has answered. */
#include "net/wire/connection.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/loop/watchdog.h"
#include "base/env/loop/work_budget.h"
#include "base/env/env_peer.h"
#include "base/env/env_thread.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "base/tls/env_tls.h"
#include "coordinator/limits.h"
#include "net/limits.h"
#include "net/wire/admission.h"
#include "net/wire/connection_impl.h"
#include "net/wire/frame.h"
#include "auth/sasl.h"
#include "schema/apis.h"

/* From this many missing bytes on, a frame is read straight to its place;
 * below, copying costs less than one more read for the frames behind it. */
#define DIRECT_MIN ((size_t)16 << 10)
#define SMALL_PRODUCE_BYTES 4096
#define PRODUCING_BYTES_MIN ((size_t)8 << 20)
#define ITERATION_READ_BYTES ((size_t)8 << 20)
#define TICK_MS 1000
#define STUCK_MS 10000
#define CROWDED_PART 100

/* ---- memory ------------------------------------------------------------- */
static void wake_soon(struct connections *all)
{
    if (all->starved != NULL) {
        all->woken_before = all->tickets;
        env_defer(all->env, &all->wake);
    }
}

void connections_take_memory(struct connections *all, size_t size)
{
    all->memory += size;
}

void connections_return_memory(struct connections *all, size_t size)
{
    ASSERT(all->memory >= size);
    all->memory -= size;
    if (all->memory < all->options.memory_max) {
        wake_soon(all);
    }
}

static void starve(struct connection *c, enum want want, size_t bytes)
{
    if (!c->starved) {
        c->starved = true;
        c->ticket = c->all->tickets++;
        c->want = want;
        c->want_bytes = bytes;
        c->all->n_short += want == WANT_READ || want == WANT_ANSWER;
        DL_APPEND2(c->all->starved, c, starved_prev, starved_next);
    }
}

static void unstarve(struct connection *c)
{
    if (c->starved) {
        DL_DELETE2(c->all->starved, c, starved_prev, starved_next);
        c->all->n_short -= c->want == WANT_READ || c->want == WANT_ANSWER;
        c->starved = false;
    }
}

/* What those in the middle of a frame may take together. The last eighth is
 * left to the beginnings of frames, which are kept small once it is begun:
 * small requests pass when large ones wait. */
static size_t middle_max(const struct connections *all)
{
    return all->options.memory_max - all->options.memory_max / 8;
}

static bool is_scarce(const struct connections *all)
{
    return all->memory >= middle_max(all);
}

/* Answers about as long as their requests, whatever there is in the cluster.
 * (What a Fetch answers with has bounds of its own.) */
bool request_is_answered_shortly(const struct request *rq)
{
    switch (rq->api_key) {
        case API_PRODUCE:
        case API_FETCH:
        case API_SHARE_FETCH:
        case API_SHARE_ACKNOWLEDGE:
        case API_LIST_OFFSETS:
        case API_OFFSET_COMMIT:
        case API_FIND_COORDINATOR:
        case API_HEARTBEAT:
        case API_LEAVE_GROUP:
        case API_API_VERSIONS:
        case API_INIT_PRODUCER_ID:
        case API_OFFSET_FOR_LEADER_EPOCH:
            return true;
        default:
            return false;
    }
}

/* Has it shown that it takes what it asks for, and has no answer to take? */
static bool is_taker(const struct connection *c)
{
    return c->out_bytes == 0 && c->taken_bytes >= LIMIT_TAKER_BYTES;
}

/* Bytes of answers that are not taken, from which on `c` has to wait: half of
 * all memory, and a sixteenth more where the answer is short. Where it may be
 * long, that is less for connections with answers of their own among them, and
 * for those of which nobody knows that they take what they ask for: clients
 * that take nothing wait for each other, and the others pass them. */
static size_t answers_max(const struct connection *c)
{
    size_t half = c->all->options.memory_max / 2;
    if (request_is_answered_shortly(&c->waiting->rq)) {
        return half + half / 8;
    }
    return is_taker(c) ? half : c->out_bytes > 0 ? half / 2 : half - half / 4;
}

/* A Produce for many partitions needs ten times its size while it is in
 * progress. Further ones wait, and small ones pass them. */
static bool has_too_many_batches(const struct connection *c)
{
    const struct request *rq = &c->waiting->rq;
    size_t most = c->all->options.memory_max / 8;
    return rq->api_key == API_PRODUCE && rq->body_size > SMALL_PRODUCE_BYTES &&
           c->all->producing >
               (most > PRODUCING_BYTES_MIN ? most : PRODUCING_BYTES_MIN);
}

/* Whether there is memory for the next answer. */
static bool is_answer_room(const struct connection *c)
{
    const struct connections *all = c->all;
    if (all->answers >= answers_max(c) || has_too_many_batches(c)) {
        return false;
    }
    /* The requests that hold the memory may be waiting for a forwarded one. */
    if (request_is_answered_shortly(&c->waiting->rq) || c->client.forwarded) {
        return true;
    }
    /* the last eighth is left to takers; a sixteenth is always for answers,
     * or waiting requests that hold the rest would never get on */
    return all->memory <
               (is_taker(c) ? all->options.memory_max : middle_max(all)) ||
           all->answers + all->building < all->options.memory_max / 16;
}

/* Whether the iteration has time for the next request. Those that may have
 * long responses also wait for the ones in progress, so that few are built at a
 * time. */
static bool is_turn_room(const struct connection *c)
{
    const struct connections *all = c->all;
    const struct request *rq = &c->waiting->rq;
    if (request_is_answered_shortly(rq)) {
        return rq->body_size <= LIMIT_TINY_REQUEST ||
               !work_budget_is_spent(all->env);
    }
    return !work_budget_is_spent(all->env) &&
           (all->may_begin_one || !work_budget_has_backlog(all->env));
}

/* A restart would lose the timer's place in the queue. */
static void await_next_turn(struct connections *all)
{
    if (!env_timer_running(&all->next_turn)) {
        env_timer_start(&all->next_turn, 0);
    }
}

/* Enough of the frame came to keep its memory while others wait. */
static void frame_progressed(struct connection *c)
{
    c->progress_ms = env_now_ms(c->all->env);
    c->progress_have = c->frame_have;
}

/* Reading may have stopped too, whatever the connection first waited for. */
static void end_wait(struct connection *c)
{
    unstarve(c);
    frame_progressed(c);
    if (c->stream != NULL) {
        env_stream_resume(c->stream);
    }
}

bool connection_may_answer(struct connection *c)
{
    if (!is_answer_room(c)) {
        starve(c, WANT_ANSWER, 0);
        return false;
    }
    if (!is_turn_room(c)) {
        starve(c, WANT_TURN, 0);
        await_next_turn(c->all);
        return false;
    }
    if (c->starved && c->want != WANT_READ) {
        end_wait(c);
    }
    c->all->may_begin_one &= request_is_answered_shortly(&c->waiting->rq);
    return true;
}

void connections_answered(struct connections *all, size_t size)
{
    work_budget_spend(all->env, size / LIMIT_RESPONSE_STEP_BYTES);
    all->answers += size;
}

void connections_return_answer(struct connections *all, size_t size)
{
    ASSERT(all->answers >= size);
    all->answers -= size;
    if (size > 0) {
        wake_soon(all);
    }
}

void connections_return_building(struct connections *all, size_t size)
{
    ASSERT(all->building >= size);
    all->building -= size;
    if (size > 0) {
        wake_soon(all);
    }
}

/* Is there so much, for one that is, or is not, in the middle of a frame? Nor
 * does the last eighth serve those whose requests hold some already. */
static bool is_room(const struct connection *c, size_t size)
{
    const struct connections *all = c->all;
    size_t most = c->frame != NULL || c->n_slots > 0 ? middle_max(all)
                                                     : all->options.memory_max;
    return size <= most && all->memory <= most - size;
}

/* A complete Produce keeps its memory while it waits for its partition, and
 * returns it without any help from other clients. So no further frame may
 * exceed the limit until then. */
static bool is_overdrawn(const struct connections *all)
{
    return all->n_producing > 0 &&
           all->memory > all->options.memory_max + LIMIT_READ_PIECE;
}

void connections_produce_ended(struct connections *all, size_t decoded)
{
    ASSERT(all->n_producing > 0 && all->producing >= decoded);
    bool others_wait =
        is_overdrawn(all) || all->producing > PRODUCING_BYTES_MIN;
    all->n_producing--;
    all->producing -= decoded;
    if (others_wait) {
        wake_soon(all);
    }
}

static bool may_hold(const struct connection *c)
{
    return c->frame != NULL &&
           (c->all->holder == c ||
            (c->all->holder == NULL && !is_overdrawn(c->all)));
}

/* Whether `c` may take memory; otherwise it waits until there is some. Of those
 * in the middle of a frame one may go on beyond the limit, or else halves of
 * frames could hold all memory with none able to get whole. */
static bool may_take(struct connection *c, size_t size)
{
    if (is_room(c, size)) {
        return true;
    }
    if (may_hold(c)) {
        c->all->holder = c;
        return true;
    }
    starve(c, WANT_READ, size);
    return false;
}

/* Might one that waits get on now? */
static bool is_worth_waking(const struct connection *c)
{
    if (c->want == WANT_READ_TURN) {
        return true;
    }
    if (c->want == WANT_READ && (may_hold(c) || is_room(c, c->want_bytes))) {
        return true;
    }
    if (c->waiting == NULL || !is_answer_room(c)) {
        return false;
    }
    if (!is_turn_room(c)) {
        await_next_turn(c->all);
        return false;
    }
    return true;
}

/* Those that wait ask again, in the order of waiting, as far as there is
 * something for them. */
static void wake(struct env_deferred *d)
{
    struct connections *all = d->arg;
    struct connection *c = NULL, *next = NULL;
    DL_FOREACH_SAFE2(all->starved, c, next, starved_next)
    {
        if (c->ticket >= all->woken_before) {
            return; /* it asked after this began */
        }
        if (is_worth_waking(c)) {
            connection_turn_soon(c);
            end_wait(c);
        }
    }
}

static void next_turn(struct env_timer *timer)
{
    struct connections *all = timer->arg;
    all->may_begin_one = true;
    all->read_bytes = 0;
    wake_soon(all);
}

static void release_holder(struct connection *c)
{
    if (c->all->holder == c) {
        c->all->holder = NULL;
        wake_soon(c->all);
    }
}

/* ---- the frame being read ----------------------------------------------- */
static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Room for `need` bytes, and then some: fourfold each time, and all of it when
 * what is missing then is less than what there is: a client's batch of 16 KiB
 * comes with a head. */
static size_t frame_next_room(const struct connection *c, size_t need)
{
    size_t first = is_scarce(c->all) ? LIMIT_FRAME_SCARCE : LIMIT_FRAME_FIRST;
    size_t next = c->frame_room == 0 ? first : c->frame_room * 4;
    next = next > need ? next : need;
    return c->frame_size <= 2 * next ? c->frame_size : next;
}

static void frame_grow(struct connection *c, size_t room)
{
    ASSERT(room > c->frame_room && room <= c->frame_size);
    c->frame = mem_realloc(c->frame, room);
    c->all->memory += room - c->frame_room;
    c->frame_room = room;
}

/* What stands where a size should: mostly a client that is set up wrongly. */
static const char *too_large(const uint8_t head[4], size_t max)
{
    static const char http[][5] = {"GET ", "HEAD", "POST", "PUT ", "OPTI"};
    if (head[0] == 0x16 && head[1] == 0x03) { /* a handshake, version 3.x */
        return "received a TLS handshake, but this listener is PLAINTEXT: "
               "check the client's security.protocol";
    }
    if (head[0] == 'F' && head[1] == 'L') { /* raft/peer/peer_frame.h */
        return "another broker connected to this client listener: its seeds "
               "must use the port of peer.listener";
    }
    for (size_t i = 0; i < sizeof http / sizeof http[0]; i++) {
        if (memcmp(head, http[i], 4) == 0) {
            return "received an HTTP request, but this port serves the Kafka "
                   "protocol";
        }
    }
    return max == LIMIT_SASL_REQUEST
               ? "the request is larger than 512 KiB, the limit before "
                 "authentication"
               : "the request is larger than socket.request.max.bytes";
}

static size_t request_max(const struct connection *c)
{
    const struct sasl *sasl = c->client.sasl;
    return sasl != NULL && !sasl_is_inside(sasl)
               ? LIMIT_SASL_REQUEST
               : c->all->options.request_max_bytes;
}

/* A message of SASL without header has any length, also none. */
static int32_t request_min(const struct connection *c)
{
    const struct sasl *sasl = c->client.sasl;
    return sasl != NULL && sasl_is_raw(sasl) ? 0 : FRAME_MIN;
}

/* The four bytes of the size are there. False: it cannot be. */
static bool frame_begin(struct connection *c)
{
    struct wire_reader r;
    wire_reader_init(&r, c->head, sizeof c->head);
    int32_t size = wire_read_i32(&r);
    c->n_head = 0;
    if (size < request_min(c) || (uint32_t)size > request_max(c)) {
        connection_add_close(c,
                             size < request_min(c)
                                 ? "received data that is not a Kafka request"
                                 : too_large(c->head, request_max(c)));
        return false;
    }
    if (size == 0) {
        connection_add_request(c, mem_zalloc(1), 0, 0);
        return true;
    }
    c->frame_size = (size_t)size;
    c->frame_have = 0;
    c->frame_room = 0;
    frame_progressed(c);
    frame_grow(c, frame_next_room(c, 0));
    return true;
}

static void frame_added(struct connection *c, size_t size)
{
    c->frame_have += size;
    c->position += size;
    if (c->frame_have - c->progress_have >= LIMIT_FRAME_PROGRESS) {
        frame_progressed(c);
    }
    if (c->frame_have < c->frame_size) {
        return;
    }
    ASSERT(c->frame_have == c->frame_size);
    uint8_t *frame = c->frame;
    c->frame = NULL;
    release_holder(c);
    connection_add_request(c, frame, c->frame_size, c->frame_room);
}

static void frame_drop(struct connection *c)
{
    if (c->frame != NULL) {
        mem_free(c->frame);
        c->frame = NULL;
        connections_return_memory(c->all, c->frame_room);
    }
    release_holder(c);
}

/* Bytes that came into the shared piece. */
static void feed(struct connection *c, const uint8_t *p, size_t n)
{
    while (n > 0 && !c->doomed) {
        size_t take;
        if (c->frame == NULL) {
            take = least(n, sizeof c->head - c->n_head);
            memcpy(c->head + c->n_head, p, take);
            c->n_head += take;
            c->position += take;
            if (c->n_head == sizeof c->head && !frame_begin(c)) {
                return;
            }
        } else {
            take = least(n, c->frame_size - c->frame_have);
            if (c->frame_room - c->frame_have < take) {
                frame_grow(c, frame_next_room(c, c->frame_have + take));
            }
            memcpy(c->frame + c->frame_have, p, take);
            frame_added(c, take);
        }
        p += take;
        n -= take;
    }
}

/* ---- the stream --------------------------------------------------------- */
/* Nothing more is read then: the connection's end would drop it, and a producer
 * with acks=0 closes as soon as it has sent. */
static bool waits_for_pieces(const struct connection *c)
{
    return c->waiting != NULL && c->waiting != c->slots &&
           c->waiting->prev->rq.in_pieces;
}

/* The same for a Produce that waits for its turn, the window or memory. */
static bool has_waiting_produce(const struct connection *c)
{
    return c->waiting != NULL && c->waiting->rq.api_key == API_PRODUCE;
}

static bool has_room(const struct connection *c)
{
    return c->n_slots < LIMIT_REQUESTS_IN_FLIGHT &&
           c->out_bytes < LIMIT_CONNECTION_OUTPUT && !waits_for_pieces(c) &&
           !has_waiting_produce(c);
}

static bool is_muted(const struct connection *c)
{
    return c->muted && c->frame == NULL;
}

void connection_maybe_resume(struct connection *c)
{
    if (c->paused && !c->doomed && has_room(c) && !is_muted(c)) {
        c->paused = false;
        frame_progressed(c);
        env_stream_resume(c->stream);
    }
}

void connection_mute(struct connection *c, uint32_t ms)
{
    uint64_t until = env_now_ms(c->all->env) + ms;
    if (c->ended || (c->muted && c->muted_until_ms >= until)) {
        return;
    }
    c->muted = true;
    c->muted_until_ms = until;
    env_timer_start(&c->unmute, ms);
}

static void unmute(struct env_timer *timer)
{
    struct connection *c = timer->arg;
    c->muted = false;
    c->active_ms = env_now_ms(c->all->env);
    connection_turn_soon(c);
}

/* Hundreds of large frames at once would take the event loop too long. */
static bool may_read_now(struct connection *c)
{
    struct connections *all = c->all;
    if (all->read_bytes < ITERATION_READ_BYTES) {
        return true;
    }
    starve(c, WANT_READ_TURN, 0);
    return false;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    static const struct iovec not_now = {NULL, 0};
    struct connection *c = env_stream_arg(stream);
    c->direct = false;
    if (c->doomed || !has_room(c) || is_muted(c)) {
        c->paused = true;
        return not_now;
    }
    if (!may_read_now(c)) {
        return not_now;
    }
    if (c->frame == NULL) {
        if (!may_take(c, 1)) {
            return not_now;
        }
        if (is_scarce(c->all)) {
            return (struct iovec){c->all->piece, LIMIT_FRAME_SCARCE};
        }
    } else {
        if (c->frame_have == c->frame_room) {
            size_t room = frame_next_room(c, 0);
            if (!may_take(c, room - c->frame_room)) {
                return not_now;
            }
            frame_grow(c, room);
        }
        if (c->frame_size - c->frame_have >= DIRECT_MIN) {
            c->direct = true;
            return (struct iovec){c->frame + c->frame_have,
                                  c->frame_room - c->frame_have};
        }
    }
    return (struct iovec){c->all->piece, sizeof c->all->piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct connection *c = env_stream_arg(stream);
    if (c->ended) {
        return;
    }
    if (status != ERR_OK) {
        connection_end(c);
        return;
    }
    c->active_ms = env_now_ms(c->all->env);
    c->all->numbers->bytes_in += size;
    c->all->read_bytes += size;
    if (c->all->read_bytes >= ITERATION_READ_BYTES / 2) {
        await_next_turn(c->all);
    }
    if (c->direct) {
        frame_added(c, size);
    } else {
        feed(c, c->all->piece, size);
    }
    connection_begin_requests(c);
}

static void on_closed(struct env_stream *stream)
{
    struct connection *c = env_stream_arg(stream);
    c->stream_gone = true;
    connection_maybe_free(c);
}

static const struct env_stream_ops stream_ops = {
    .alloc = on_alloc,
    .read = on_read,
    .closed = on_closed,
};

bool connection_is_in_request(struct env_stream *stream)
{
    const struct connection *c = env_stream_arg(stream);
    return c->frame != NULL;
}

void connection_tls_stalled(struct env_stream *stream)
{
    connection_complain(
        env_stream_arg(stream), NULL,
        "the client stalled in the middle of a request, which holds a TLS "
        "buffer that other clients need (request.memory.bytes)");
}

/* ---- life --------------------------------------------------------------- */
bool connections_may_complain(struct connections *all)
{
    uint64_t now = env_now_ms(all->env);
    if (now - all->log_from_ms >= 1000) {
        if (all->log_left_out > 0) {
            log_warn("net",
                     "suppressed further log lines about client connections "
                     "left_out=%u",
                     all->log_left_out);
        }
        all->log_from_ms = now;
        all->log_lines = 0;
        all->log_left_out = 0;
    }
    if (all->log_lines >= LIMIT_CLIENT_LOG_LINES) {
        all->log_left_out++;
        return false;
    }
    all->log_lines++;
    return true;
}

void connection_complain(struct connection *c, const struct request *rq,
                         const char *why)
{
    c->all->numbers->faults++;
    admission_count_close(c->place, client_limit_of_reason(why),
                          env_now_ms(c->all->env));
    if (!connections_may_complain(c->all)) {
        return;
    }
    if (rq == NULL || rq->body == NULL) {
        log_warn("net", "connection closed: %s client=%s", why, c->client.host);
        return;
    }
    char id[65] = "";
    if (rq->client_id.n > 0) {
        snprintf(id, sizeof id, "%.*s", (int)rq->client_id.n, rq->client_id.p);
    }
    const struct codec_api *api = codec_api_find(rq->api_key);
    char supported[16] = "none";
    if (api != NULL && api->now && c->all->options.has_handler(api->key)) {
        snprintf(
            supported, sizeof supported, "%d-%d",
            api->offer_min > api->serve_min ? api->offer_min : api->serve_min,
            api->offer_max);
    }
    log_warn("net",
             "connection closed: %s client=%s client_id=%s api_key=%d "
             "api_version=%d api=%s supported_versions=%s",
             why, c->client.host, LOG_VALUE(id), rq->api_key, rq->api_version,
             api != NULL ? api->name : "unknown", supported);
}

void connections_complain(struct connections *all, const char *client,
                          const char *why)
{
    all->numbers->faults++;
    if (connections_may_complain(all)) {
        log_warn("net", "connection rejected: %s client=%s", why, client);
    }
}

static void leave(struct admission_place *place)
{
    if (place != NULL) {
        admission_leave(place);
    }
}

void connection_end(struct connection *c)
{
    if (c->ended) {
        return;
    }
    c->ended = true;
    c->doomed = true;
    c->no_more = true;
    unstarve(c);
    env_timer_stop(&c->unmute);
    frame_drop(c);
    if (c->stream != NULL) {
        env_stream_close(c->stream);
    } else {
        c->stream_gone = true;
    }
    leave(c->place);
    c->place = NULL;
    c->ending = true;
    for (struct slot *s = c->slots; s != NULL; s = s->next) {
        atomic_store(&s->rq.client_gone, true);
        if (s->state == SLOT_BEGUN && s->rq.abandoned != NULL) {
            s->rq.abandoned(&s->rq);
        }
    }
    if (c->client.route != NULL) {
        c->all->options.route_ended(c->client.route);
    }
    c->ending = false;
    gathering_resume(c->all);
    /* the caller may be in the middle of something: free at the turn's end */
    connection_turn_soon(c);
}

static void finish_when_empty(struct connections *all)
{
    if (all->stopping && all->list == NULL) {
        env_timer_stop(&all->stop_timer);
        env_defer(all->env, &all->finish);
    }
}

void connection_maybe_free(struct connection *c)
{
    struct connections *all = c->all;
    if (!c->stream_gone || c->turn_pending || c->n_slots > 0) {
        return;
    }
    ASSERT(c->ended && c->frame == NULL && !c->writing);
    if (c->has_share_fetch && all->options.share_ended != NULL) {
        all->options.share_ended(all->options.shard, c->client.connection);
    }
    DL_DELETE(all->list, c);
    all->n--;
    all->numbers->connections -= c->stream != NULL;
    if (c->client.route != NULL) {
        all->options.route_free(c->client.route);
    }
    mem_free(c->inner.listener);
    mem_free(c->input_age);
    if (c->client.sasl != NULL) {
        sasl_free(c->client.sasl);
        mem_free(c->client.sasl);
    }
    mem_free(c->principal);
    mem_free(c->groups);
    role_cache_clear(&c->roles);
    mem_free(c);
    finish_when_empty(all);
}

/* "10.0.0.1:5" and "[::1]:5" without port and brackets. */
static void host_of(const char *peer, char *host, size_t size)
{
    const char *colon = strrchr(peer, ':');
    size_t n = colon == NULL ? strlen(peer) : (size_t)(colon - peer);
    if (n >= 2 && peer[0] == '[' && peer[n - 1] == ']') {
        peer++;
        n -= 2;
    }
    snprintf(host, size, "%.*s", (int)least(n, size - 1), peer);
}

static void set_principal(void *arg, const char *user)
{
    struct connection *c = arg;
    mem_free(c->principal);
    c->principal = mem_strdup(user);
    c->client.principal = wire_str_of(c->principal);
    role_cache_clear(&c->roles);
}

void connection_set_groups(struct connection *c, struct name_list groups)
{
    if (name_list_equal(groups, c->client.groups)) {
        return;
    }
    mem_free(c->groups);
    c->groups = groups.size == 0
                    ? NULL
                    : memcpy(mem_alloc(groups.size), groups.p, groups.size);
    c->client.groups = (struct name_list){c->groups, groups.size};
    c->client.groups_version++;
    role_cache_clear(&c->roles);
}

static void set_groups(void *arg, struct name_list groups)
{
    connection_set_groups(arg, groups);
}

struct request_client *connection_client(struct request *rq)
{
    return &((struct slot *)rq->origin)->c->client;
}

struct connection *connection_new(struct connections *all, const char *listener)
{
    ASSERT(env_is_current(all->env));
    if (all->stopping || all->n >= all->options.connections_max) {
        return NULL;
    }
    struct connection *c = mem_zalloc(sizeof *c);
    c->all = all;
    c->active_ms = env_now_ms(all->env);
    c->turn = (struct env_deferred){.cb = connection_turn, .arg = c};
    env_timer_init(all->env, &c->unmute, unmute, c);
    c->client = (struct request_client){
        .principal = CLIENT_ANONYMOUS,
        .roles = &c->roles,
        .listener = listener,
        .connection = all->options.connection_first + all->n_adopted++,
        .opened_ms = c->active_ms,
    };
    DL_APPEND(all->list, c);
    all->n++;
    return c;
}

void connections_adopt(struct connections *all, struct env_stream *stream,
                       const struct connection_origin *origin)
{
    struct connection *c = connection_new(all, origin->listener);
    if (c == NULL) {
        admission_count_close(
            origin->place, all->stopping ? CLIENT_LIMITS : CLIENT_LIMIT_SHARD,
            env_now_ms(all->env));
        leave(origin->place);
        env_stream_close(stream);
        return;
    }
    c->stream = stream;
    c->place = origin->place;
    c->client.routed = origin->gateway;
    c->client.view = origin->gateway ? VIEW_GATEWAY : VIEW_DIRECT;
    if (origin->principal != NULL) {
        set_principal(c, origin->principal);
    }
    if (origin->sasl != NULL) {
        c->client.sasl = mem_alloc(sizeof *c->client.sasl);
        sasl_init(c->client.sasl, origin->sasl, set_principal, c);
        c->client.sasl->set_groups = set_groups;
    }
    host_of(env_stream_peer(stream), c->client.host, sizeof c->client.host);
    all->numbers->connections++;
    all->numbers->opened++;
    env_stream_start(stream, &stream_ops, c);
}

/* ---- all of them -------------------------------------------------------- */
/* Whether the client chooses how long the request waits. */
static bool waits_for_client(const struct slot *s)
{
    return s->rq.api_key == API_FETCH || s->rq.api_key == API_SHARE_FETCH ||
           s->parked > 0;
}

/* Whether the broker owes the next response. The client is then not to blame
 * for the responses behind it, or for a request that is not read. */
static bool is_held_up(const struct connection *c)
{
    const struct slot *first = c->slots;
    return !c->writing && first != NULL && first->state == SLOT_BEGUN &&
           !waits_for_client(first);
}

/* A frame of which nothing, or next to nothing, comes any more must not hold
 * what others wait for. */
static bool has_stalled(const struct connection *c, uint64_t now)
{
    return c->all->n_short > 0 && c->frame != NULL && !c->starved &&
           !(c->paused && is_held_up(c)) &&
           now - c->progress_ms >= LIMIT_FRAME_STALL_MS;
}

/* Nor must an answer of which next to nothing is taken, or answers behind one
 * that is not there yet. */
static bool is_not_taking(struct connection *c, uint64_t now, bool wanted)
{
    if (c->out_bytes == 0) {
        return false;
    }
    size_t unsent = c->stream != NULL ? env_stream_unsent(c->stream) : 0;
    if (unsent + LIMIT_FRAME_PROGRESS <= c->unsent || unsent > c->unsent ||
        is_held_up(c)) {
        c->unsent = unsent;
        c->output_ms = now;
    }
    return wanted && now - c->output_ms >= LIMIT_FRAME_STALL_MS;
}

/* Nor must requests that wait as long as their client likes, or what stands
 * behind them: so much does this connection hold that way. */
static size_t held_by_waiting(const struct connection *c)
{
    const struct slot *first = c->slots;
    size_t bytes = 0;
    if (c->ended || first == NULL || first->state != SLOT_BEGUN ||
        !waits_for_client(first) ||
        env_now_ms(c->all->env) - first->begun_ms < LIMIT_FRAME_STALL_MS) {
        return 0;
    }
    for (const struct slot *s = first; s != NULL; s = s->next) {
        bytes += s->charged - s->parked; /* that would not be given back */
    }
    return bytes;
}

/* Where they hold an eighth of the memory while others wait for it, those go
 * that hold their mean or more. */
static void end_who_waits_with_much(struct connections *all)
{
    struct connection *c, *tmp;
    size_t sum = 0, n = 0;
    DL_FOREACH(all->list, c)
    {
        size_t bytes = held_by_waiting(c);
        sum += bytes;
        n += bytes > 0;
    }
    if (n == 0 || sum < all->options.memory_max / 8) {
        return;
    }
    DL_FOREACH_SAFE(all->list, c, tmp)
    {
        if (held_by_waiting(c) >= sum / n) {
            connection_complain(
                c, NULL,
                "the client's large pending requests hold memory that other "
                "clients need (request.memory.bytes)");
            connection_end(c);
        }
    }
}

void inner_evict_waiting(struct connections *all)
{
    end_who_waits_with_much(all);
}

static bool is_outside(const struct connection *c)
{
    return c->client.sasl != NULL && !sasl_is_inside(c->client.sasl);
}

/* A login that waits for the broker's worker is not the client's delay. */
static bool is_late_to_log_in(const struct connection *c, uint64_t now)
{
    bool queued = c->slots != NULL && c->slots->rq.in_pieces &&
                  c->slots->rq.api_key == API_SASL_AUTHENTICATE;
    return is_outside(c) && !queued &&
           now - c->client.opened_ms >= LIMIT_LOGIN_MS;
}

static bool is_idle(const struct connection *c, uint64_t now, bool crowded)
{
    uint32_t most = c->all->options.idle_max_ms;
    crowded = crowded || is_outside(c);
    if (crowded && (most == 0 || most > LIMIT_CONNECTION_IDLE_MS)) {
        most = LIMIT_CONNECTION_IDLE_MS;
    }
    return most > 0 && c->stream != NULL && c->n_begun == 0 && !c->muted &&
           !c->starved && now - c->active_ms >= most &&
           !env_tls_is_waiting(c->stream);
}

/* Whether the connection has long been silent in the middle of a request, or
 * while TCP kept resending a response. Each silence costs two system calls. */
static bool is_stuck(struct connection *c, uint64_t now)
{
    if (c->stream == NULL || now - c->active_ms < TICK_MS) {
        return false;
    }
    if (c->silence.since_ms != c->active_ms) {
        c->silence.since_ms = c->active_ms;
        c->silence.resent = env_stream_resent(c->stream);
        c->silence.checked = false;
    }
    if (now - c->active_ms < STUCK_MS) {
        return false;
    }
    if (!c->silence.checked) {
        c->silence.checked = true;
        c->silence.resends =
            env_stream_resent(c->stream) - c->silence.resent > 1;
    }
    return c->silence.resends ||
           (c->frame != NULL && !c->paused && !c->starved && !c->muted);
}

static void note_unread_input(struct connection *c, uint64_t now)
{
    if (c->stream != NULL && (c->paused || c->starved) && !c->muted) {
        if (c->input_age == NULL) {
            c->input_age = mem_zalloc(sizeof *c->input_age);
        }
        input_age_note(c->input_age, c->position + env_stream_unread(c->stream),
                       now);
    } else if (c->input_age != NULL && c->n_slots == 0 && c->frame == NULL) {
        mem_free(c->input_age);
        c->input_age = NULL;
    }
}

/* A bit for each shard that this one's requests have used, and that is stuck.
 */
static uint64_t stuck_shards(const struct connections *all)
{
    uint64_t stuck = 0;
    for (unsigned i = 0; i < BROKER_SHARDS_MAX; i++) {
        if (all->task_envs[i] != NULL && env_is_stuck(all->task_envs[i])) {
            stuck |= (uint64_t)1 << i;
        }
    }
    return stuck;
}

static bool waits_for_shard(const struct connection *c, uint64_t shards)
{
    for (const struct slot *s = c->slots; s != NULL; s = s->next) {
        if (s->rq.n_tasks > 0 && (s->task_shards & shards) != 0) {
            return true;
        }
    }
    return false;
}

static void tick(struct env_timer *timer)
{
    struct connections *all = timer->arg;
    uint64_t now = env_now_ms(all->env);
    struct connection *c, *tmp;
    /* A few at a time, because their clients will connect again. */
    unsigned to_close =
        env_is_crowded(all->env) ? 1 + all->n / CROWDED_PART : 0;
    /* Without connections other shards may not even be open. */
    bool wanted =
        all->list != NULL &&
        (all->n_short > 0 || (all->options.is_short != NULL &&
                              all->options.is_short(all->options.shard)));
    uint64_t stuck = stuck_shards(all);
    all->numbers->stuck = 0;
    DL_FOREACH_SAFE(all->list, c, tmp)
    {
        if (c->ended) {
            continue;
        }
        all->numbers->stuck += is_stuck(c, now);
        note_unread_input(c, now);
        /* Only a response that is being written can keep others paused. */
        bool may_block = all->gathering.paused != NULL && c->writing;
        if (has_stalled(c, now)) {
            connection_complain(
                c, NULL,
                "the client stalled in the middle of a request, which holds "
                "memory that other clients need (request.memory.bytes)");
            connection_end(c);
        } else if (is_not_taking(c, now, wanted || may_block)) {
            connection_complain(
                c, NULL,
                "the client is not reading its response, which holds memory "
                "that other clients need (request.memory.bytes)");
            connection_end(c);
        } else if (stuck != 0 && waits_for_shard(c, stuck)) {
            connection_complain(
                c, NULL,
                "a request waits for a shard whose event loop is stuck");
            connection_end(c);
        } else if (is_idle(c, now, false) || is_late_to_log_in(c, now) ||
                   admission_is_overdue(c->place, now - c->client.opened_ms)) {
            connection_end(c);
        } else if (to_close > 0 && is_idle(c, now, true)) {
            connection_complain(c, NULL,
                                "the client is idle, and the broker has no "
                                "space for new connections");
            connection_end(c);
            to_close--;
        }
    }
    gathering_tick(all);
    if (all->n_short > 0) {
        end_who_waits_with_much(all);
    }
    uint32_t quarter = all->options.idle_max_ms / 4;
    env_timer_start(timer,
                    quarter > 0 && quarter < TICK_MS ? quarter : TICK_MS);
}

static void stop_now(struct env_timer *timer)
{
    struct connections *all = timer->arg;
    struct connection *c, *tmp;
    DL_FOREACH_SAFE(all->list, c, tmp)
    {
        connection_end(c);
    }
}

static void finish(struct env_deferred *d)
{
    struct connections *all = d->arg;
    void (*closed)(void *arg) = all->closed;
    all->closed = NULL;
    if (closed != NULL) {
        closed(all->closed_arg); /* may free `all` */
    }
}

struct connections *connections_new_with(
    const struct connections_options *options)
{
    struct connections *all = mem_zalloc(sizeof *all);
    all->options = *options;
    if (all->options.decoded_max == 0) {
        all->options.decoded_max = LIMIT_REQUEST_DECODED;
    }
    if (all->options.response_max == 0) {
        all->options.response_max = SIZE_MAX / 4;
    }
    all->numbers = net_stats_new();
    all->env = options->env;
    all->wake = (struct env_deferred){.cb = wake, .arg = all};
    all->finish = (struct env_deferred){.cb = finish, .arg = all};
    env_timer_init(all->env, &all->stop_timer, stop_now, all);
    env_timer_init(all->env, &all->next_turn, next_turn, all);
    env_timer_init(all->env, &all->tick, tick, all);
    env_timer_start(&all->tick, 1);
    gathering_init(all);
    return all;
}

void connections_close(struct connections *all, uint32_t ms,
                       void (*closed)(void *arg), void *arg)
{
    ASSERT(!all->stopping);
    all->stopping = true;
    all->closed = closed;
    all->closed_arg = arg;
    env_timer_stop(&all->tick);
    struct connection *c;
    DL_FOREACH(all->list, c)
    {
        c->doomed = true;
        c->no_more = true;
        connection_turn_soon(c);
    }
    env_timer_start(&all->stop_timer, ms);
    finish_when_empty(all);
}

void connections_free(struct connections *all)
{
    ASSERT(all->list == NULL && all->memory == 0);
    ASSERT(all->answers == 0 && all->building == 0 && all->parked == 0);
    gathering_close(all);
    env_timer_stop(&all->tick);
    env_timer_stop(&all->next_turn);
    env_timer_stop(&all->stop_timer);
    net_stats_free(all->numbers);
    mem_free(all);
}

void connections_count_failed_login(struct connections *c)
{
    c->numbers->failed_logins++;
}

const struct net_stats *connections_stats(struct connections *all)
{
    all->numbers->memory = all->memory;
    all->numbers->memory_max = all->options.memory_max;
    return all->numbers;
}

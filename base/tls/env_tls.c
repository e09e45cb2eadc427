#include "base/tls/env_tls.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "base/env/env_impl.h"
#include "base/env/env_peer.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/tls/tls_hellos.h"
#include "base/tls/tls_inputs.h"
#include "base/tls/tls_session.h"

/* Plaintext bytes per TLS record, and a record's maximum overhead. */
#define RECORD_BYTES ((size_t)16 << 10)
#define RECORD_EXTRA ((size_t)256)

/* The reads and writes of a client that need no budget. */
#define SMALL_READ ((size_t)2 << 10)
#define SMALL_WRITE ((size_t)1 << 10)
/* What the budget is charged for a handshake, and for an input buffer:
 * OpenSSL's copy of a record, and a small read behind it. */
#define HANDSHAKE_BYTES ((size_t)64 << 10)
#define INPUT_BYTES ((size_t)20 << 10)

/* Send buffers kept for reuse. An event loop iteration needs one per peer. */
#define SPARES 4

/* The part of a queued write that is not encrypted yet. */
struct plain_write {
    struct env_write *user;
    struct plain_write *next;
    int n, at;   /* length of `iov`, and the current element */
    size_t done; /* bytes of iov[at] already encrypted */
    struct iovec iov[];
};

struct tls_stream {
    struct env_stream base;
    struct env_tls *all;
    struct env_stream *inner;
    struct tls_session *session; /* NULL: on a worker, or moved */

    bool is_client; /* it is a stream of env_tls_accept */
    bool connected; /* an outgoing stream's TCP connection */
    bool shaking;
    struct tls_stream *prev, *next; /* links in env_tls.shaking */
    bool queued; /* the handshake waits for a later loop iteration */
    struct tls_stream *queue_prev, *queue_next;
    /* The deadline stands still while the handshake waits for this side. */
    struct env_timer deadline;
    uint64_t left_ms, resumed_ms;
    bool answered;     /* an incoming stream's hello has been answered */
    bool awaits_hello; /* a client's stream on which nothing was sent yet */
    struct tls_hello hello;
    size_t hello_bytes; /* read since the hello was queued */
    /* The callback of env_tls_accept. NULL for an outgoing stream. */
    env_tls_cb cb;
    void *cb_arg;

    struct env_deferred turn; /* delivers buffered input */
    bool started, paused, read_ended, closing;
    bool failed; /* nothing can be encrypted any more */
    /* Reading is paused until the remote side reads the replies that OpenSSL
     * generated. */
    bool held;

    struct plain_write *writes; /* writes that are not fully encrypted yet */
    struct env_write *sent;     /* encrypted writes that are being sent */
    size_t plain_bytes;         /* unencrypted bytes left in `writes` */
    struct env_write write;     /* the write to the inner stream */
    struct buffer sending;
    bool writing;

    bool shares; /* it uses the shard's budget */
    struct tls_input input;
    size_t charged; /* its part of env_tls.buffered */
};

struct env_tls {
    struct env *env;
    struct tls_stream *shaking, *queue;
    unsigned n_shaking, n_streams;
    uint64_t turn_ms; /* loop time of the current iteration */
    unsigned n_turn;  /* handshake steps in the current iteration */
    struct env_timer next_turn;
    struct tls_hellos hellos;
    struct env_tls_budget budget;
    struct tls_inputs inputs;
    size_t buffered, buffered_max; /* by the streams that share the budget */
    void (*closed)(void *arg);
    void *closed_arg;
    struct env_deferred finish;
    bool stopping;
    /* free send buffers, most recently used last */
    struct buffer spare[SPARES];
    unsigned n_spare;
    uint8_t record[RECORD_BYTES]; /* gathers small writes into one record */
    uint8_t piece[LIMIT_TLS_PEER_PIECE];
};

static struct tls_stream *tls_of(struct env_stream *stream)
{
    return (struct tls_stream *)stream;
}

static bool is_to_broker(const struct tls_stream *s)
{
    return !s->shaking && tls_session_is_broker(s->session);
}

/* ---- the budget ---------------------------------------------------------- */
static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* The size of the next read or write. It shrinks as the budget is used up. */
static size_t piece_bytes(const struct tls_stream *s, size_t small)
{
    const struct env_tls *all = s->all;
    if (!s->shares) {
        return is_to_broker(s) ? LIMIT_TLS_PEER_PIECE : LIMIT_TLS_PIECE;
    }
    if (all->buffered + LIMIT_TLS_PIECE <= all->buffered_max / 2) {
        return LIMIT_TLS_PIECE;
    }
    return all->buffered + RECORD_BYTES + RECORD_EXTRA <= all->buffered_max
               ? RECORD_BYTES
               : small;
}

static size_t read_bytes(const struct tls_stream *s)
{
    if (s->shaking && s->is_client) {
        return SMALL_READ;
    }
    size_t n = piece_bytes(s, SMALL_READ);
    /* Stop at the end of a record, where the buffer can pass to a waiter. */
    return s->shares && tls_inputs_are_wanted(&s->all->inputs)
               ? least(n, tls_session_record_left(s->session))
               : n;
}

static void charge(struct tls_stream *s, size_t bytes)
{
    ASSERT(s->all->buffered >= s->charged);
    s->all->buffered = s->all->buffered - s->charged + bytes;
    s->charged = bytes;
}

static void charge_buffers(struct tls_stream *s)
{
    if (s->shares) {
        charge(s, tls_session_buffered(s->session) + s->sending.capacity);
    }
}

/* Returns to the budget what the stream no longer uses. */
static void input_done(struct tls_stream *s)
{
    charge_buffers(s);
    if (s->input.holds && !s->closing && !tls_session_has_input(s->session) &&
        !s->all->budget.is_in_request(&s->base)) {
        tls_inputs_release(&s->all->inputs, &s->input);
    }
}

/* ---- writing ------------------------------------------------------------- */
/* Uses env_write's private storage as a list link. */
static struct env_write **write_next(struct env_write *req)
{
    return (struct env_write **)&req->impl[0];
}

/* Moves the first write, which is now fully encrypted, to the `sent` list. */
static void finish_first_write(struct tls_stream *s)
{
    struct plain_write *w = s->writes;
    struct env_write **last = &s->sent;
    while (*last != NULL) {
        last = write_next(*last);
    }
    *write_next(w->user) = NULL;
    *last = w->user;
    s->writes = w->next;
    mem_free(w);
}

/* Advances the first write by `size` bytes within its current iovec. */
static void advance_first_write(struct tls_stream *s, size_t size)
{
    struct plain_write *w = s->writes;
    w->done += size;
    s->plain_bytes -= size;
    if (w->done == w->iov[w->at].iov_len) {
        w->done = 0;
        w->at++;
    }
    if (w->at == w->n) {
        finish_first_write(s);
    }
}

/* Returns the plaintext of the next record: in place if one iovec fills it, or
 * else gathered from several. */
static size_t next_record(struct tls_stream *s, size_t most, const void **from)
{
    struct plain_write *w = s->writes;
    size_t left = w->at == w->n ? 0 : w->iov[w->at].iov_len - w->done;
    if (left >= most) {
        *from = (const uint8_t *)w->iov[w->at].iov_base + w->done;
        advance_first_write(s, most);
        return most;
    }
    size_t n = 0;
    *from = s->all->record;
    while ((w = s->writes) != NULL && n < most) {
        if (w->at == w->n) { /* an empty write */
            finish_first_write(s);
            continue;
        }
        size_t take = w->iov[w->at].iov_len - w->done;
        take = take < most - n ? take : most - n;
        memcpy(s->all->record + n,
               (const uint8_t *)w->iov[w->at].iov_base + w->done, take);
        n += take;
        advance_first_write(s, take);
    }
    return n;
}

static void on_written(struct env_write *req, enum err status);

/* Writes the session's encrypted output to the inner stream, unless a write is
 * already in flight. */
static void send_out(struct tls_stream *s)
{
    struct buffer *out = tls_session_out(s->session);
    if (s->writing || (out->size == 0 && s->sent == NULL)) {
        return;
    }
    s->sending = *out;
    *out = (struct buffer){0};
    s->writing = true;
    s->write = (struct env_write){.cb = on_written, .arg = s};
    struct iovec all = {s->sending.data, s->sending.size};
    env_stream_write(s->inner, &s->write, &all, 1);
}

/* Encrypts and sends a bounded part of the queued writes. The remaining
 * plaintext stays in the callers' buffers. */
static void flush(struct tls_stream *s)
{
    if (s->writing) {
        return;
    }
    if (s->shaking) { /* queued writes wait until the handshake ends */
        send_out(s);
        return;
    }
    size_t piece = piece_bytes(s, SMALL_WRITE);
    size_t record = least(piece, RECORD_BYTES), records = piece / record;
    if (s->writes != NULL && !s->failed) {
        size_t n = s->plain_bytes < piece ? s->plain_bytes : piece;
        struct buffer *out = tls_session_out(s->session);
        if (is_to_broker(s) && out->data == NULL && s->all->n_spare > 0) {
            *out = s->all->spare[--s->all->n_spare];
        }
        n += (n / RECORD_BYTES + 1) * RECORD_EXTRA;
        if (s->shares && out->data == NULL) { /* not rounded up */
            *out = (struct buffer){.data = mem_alloc(n), .capacity = n};
        }
        (void)buffer_reserve(out, n);
    }
    for (size_t i = 0; i < records && s->writes != NULL && !s->failed; i++) {
        const void *from;
        size_t n = next_record(s, record, &from);
        if (n > 0 && !tls_session_write(s->session, from, n)) {
            s->failed = true;
            env_defer(s->base.env, &s->turn);
        }
    }
    send_out(s);
    charge_buffers(s);
}

static void call_back(struct env_write **list, enum err status)
{
    while (*list != NULL) {
        struct env_write *req = *list;
        *list = *write_next(req);
        req->cb(req, status);
    }
}

static void on_written(struct env_write *req, enum err status)
{
    struct tls_stream *s = req->arg;
    struct env_write *sent = s->sent;
    s->writing = false;
    s->sent = NULL;
    if (!s->closing && is_to_broker(s) && s->all->n_spare < SPARES) {
        buffer_clear(&s->sending);
        s->all->spare[s->all->n_spare++] = s->sending;
        buffer_init(&s->sending);
    }
    buffer_free(&s->sending);
    call_back(&sent, status);
    if (s->closing) {
        return;
    }
    if (status == ERR_OK) {
        flush(s);
    } else {
        /* Fail the stream, because its owner may be waiting for writes without
         * reading, and would not see a read error. */
        s->failed = true;
        env_defer(s->base.env, &s->turn);
    }
    if (s->held) {
        s->held = false;
        env_stream_resume(s->inner);
    }
}

static void tls_write(struct env_stream *stream, struct env_write *req,
                      const struct iovec *iov, int n_iov)
{
    struct tls_stream *s = tls_of(stream);
    struct plain_write *w =
        mem_alloc(sizeof *w + (size_t)n_iov * sizeof w->iov[0]);
    *w = (struct plain_write){.user = req};
    for (int i = 0; i < n_iov; i++) {
        if (iov[i].iov_len > 0) {
            w->iov[w->n++] = iov[i];
            s->plain_bytes += iov[i].iov_len;
        }
    }
    LL_APPEND(s->writes, w);
    if (!s->closing) {
        flush(s);
    }
}

static size_t tls_unsent(const struct env_stream *stream)
{
    const struct tls_stream *s = (const struct tls_stream *)stream;
    return s->plain_bytes + env_stream_unsent(s->inner);
}

static uint64_t tls_unread(const struct env_stream *stream)
{
    return env_stream_unread(((const struct tls_stream *)stream)->inner);
}

static uint32_t tls_resent(const struct env_stream *stream)
{
    return env_stream_resent(((const struct tls_stream *)stream)->inner);
}

/* ---- reading ------------------------------------------------------------- */
static void read_end(struct tls_stream *s, enum err status)
{
    s->read_ended = true;
    s->base.ops->read(&s->base, 0, status);
}

/* Delivers decrypted data for as long as the owner accepts it. */
static void deliver(struct tls_stream *s)
{
    while (s->started && !s->paused && !s->read_ended && !s->closing) {
        size_t got = 0;
        struct iovec room = s->base.ops->alloc(&s->base);
        if (room.iov_len == 0) {
            s->paused = true;
            return;
        }
        enum tls_result r =
            tls_session_read(s->session, room.iov_base, room.iov_len, &got);
        if (r == TLS_DONE) {
            s->base.ops->read(&s->base, got, ERR_OK);
            continue;
        }
        flush(s); /* send any output that the read produced */
        if (r == TLS_WANTS_MORE) {
            return;
        }
        read_end(s, r == TLS_ENDED ? ERR_CLOSED : ERR_IO);
    }
}

/* Delivers buffered input before reading more. */
static void deliver_buffered(struct env_deferred *d)
{
    struct tls_stream *s = d->arg;
    if (!s->shares || s->closing || s->input.holds) {
        deliver(s);
    } else if (tls_session_has_input(s->session) &&
               tls_inputs_may_take(&s->all->inputs, &s->input)) {
        /* The input arrived together with the end of the handshake. */
        tls_inputs_take(&s->all->inputs, &s->input, 0);
        deliver(s);
    }
    input_done(s);
    if (s->failed && s->started && !s->read_ended && !s->closing) {
        read_end(s, ERR_IO);
    }
    if (!s->paused && !s->read_ended && !s->closing) {
        env_stream_resume(s->inner);
    }
}

static void tls_start(struct env_stream *stream)
{
    struct tls_stream *s = tls_of(stream);
    ASSERT(!s->shaking && !s->started);
    s->started = true;
    env_defer(s->base.env, &s->turn);
}

static void tls_resume(struct env_stream *stream)
{
    struct tls_stream *s = tls_of(stream);
    if (s->paused && !s->closing) {
        s->paused = false;
        tls_inputs_resumed(&s->all->inputs, &s->input);
        env_defer(s->base.env, &s->turn);
    }
}

static void input_wake(void *arg)
{
    struct tls_stream *s = arg;
    env_defer(s->base.env, &s->turn);
}

static bool input_is_paused(void *arg)
{
    const struct tls_stream *s = arg;
    return s->paused || s->read_ended || s->closing;
}

static void input_stalled(void *arg)
{
    struct tls_stream *s = arg;
    s->all->budget.stalled(&s->base);
    read_end(s, ERR_TIMEOUT);
}

static const struct tls_inputs_ops input_ops = {
    .wake = input_wake, .is_paused = input_is_paused, .stalled = input_stalled};

/* ---- closing ------------------------------------------------------------- */
static void end(struct tls_stream *s)
{
    if (s->closing) {
        return;
    }
    s->closing = true;
    tls_inputs_release(&s->all->inputs, &s->input);
    if (!s->shaking) {
        tls_session_end(s->session);
    }
    if (s->session != NULL) {
        send_out(s); /* sends close_notify, unless a write is in flight */
    }
    env_stream_close(s->inner);
}

/* ---- handshakes ---------------------------------------------------------- */
static void finish_when_empty(struct env_tls *all)
{
    if (all->stopping && all->n_streams == 0 &&
        !tls_hellos_are_running(&all->hellos)) {
        env_defer(all->env, &all->finish);
    }
}

static void unqueue(struct tls_stream *s)
{
    if (s->queued) {
        DL_DELETE2(s->all->queue, s, queue_prev, queue_next);
        s->queued = false;
    }
}

static void deadline_pause(struct tls_stream *s)
{
    uint64_t used_ms = env_now_ms(s->base.env) - s->resumed_ms;
    if (env_timer_running(&s->deadline)) {
        s->left_ms -= used_ms < s->left_ms ? used_ms : s->left_ms;
        env_timer_stop(&s->deadline);
    }
}

static void deadline_resume(struct tls_stream *s)
{
    if (!env_timer_running(&s->deadline)) {
        s->resumed_ms = env_now_ms(s->base.env);
        env_timer_start(&s->deadline, s->left_ms);
    }
}

static void handshake_end(struct tls_stream *s)
{
    unqueue(s);
    tls_hellos_cancel(&s->all->hellos, &s->hello);
    if (tls_hellos_are_queued(&s->all->hellos) &&
        !env_timer_running(&s->all->next_turn)) {
        env_timer_start(&s->all->next_turn, 1);
    }
    env_timer_stop(&s->deadline);
    DL_DELETE(s->all->shaking, s);
    s->all->n_shaking--;
    s->shaking = false;
}

/* Aborts the handshake and notifies its caller. `why` is as in env_tls_cb. */
static void handshake_fail(struct tls_stream *s, enum err status,
                           const char *why)
{
    end(s);
    handshake_end(s);
    if (s->cb != NULL) {
        s->cb(s->cb_arg, NULL, why);
    } else {
        s->base.ops->connected(&s->base, status);
    }
}

static void on_deadline(struct env_timer *timer)
{
    handshake_fail(timer->arg, ERR_TIMEOUT, "the TLS handshake timed out");
}

static void handshake_succeeded(struct tls_stream *s)
{
    handshake_end(s);
    if (s->cb != NULL) {
        s->cb(s->cb_arg, &s->base, "");
        return;
    }
    s->base.ops->connected(&s->base, ERR_OK);
    if (!s->closing) {
        s->started = true;
        flush(s);
        env_defer(s->base.env, &s->turn);
    }
}

/* Counts a handshake step. False if this loop iteration has reached its
 * limit. */
static bool take_handshake_budget(struct env_tls *all)
{
    uint64_t now = env_now_ms(all->env);
    if (now != all->turn_ms) {
        all->turn_ms = now;
        all->n_turn = 0;
    }
    return all->n_turn++ < LIMIT_TURN_HANDSHAKES;
}

static void handshake_stepped(struct tls_stream *s, enum tls_result result)
{
    char why[256];
    /* Do not waste the signature on a client or a broker that is late. */
    if (s->cb != NULL && !s->answered &&
        tls_session_out(s->session)->size > 0) {
        s->answered = true;
        deadline_pause(s);
        s->left_ms = LIMIT_HANDSHAKE_MS;
    }
    deadline_resume(s);
    switch (result) {
        case TLS_WANTS_MORE:
            flush(s);
            return;
        case TLS_DONE:
            flush(s);
            handshake_succeeded(s);
            return;
        case TLS_ENDED:
        case TLS_FAILED:
            tls_session_why(s->session, why, sizeof why);
            handshake_fail(s, ERR_REFUSED, why);
            return;
    }
}

static void handshake_step(struct tls_stream *s)
{
    if (take_handshake_budget(s->all)) {
        handshake_stepped(s, tls_session_handshake(s->session));
        return;
    }
    deadline_pause(s);
    s->queued = true;
    DL_APPEND2(s->all->queue, s, queue_prev, queue_next);
    if (!env_timer_running(&s->all->next_turn)) {
        env_timer_start(&s->all->next_turn, 1);
    }
}

/* Handshakes that have had their signature go before new ones. */
static void run_hellos(void *arg)
{
    struct env_tls *all = arg;
    if (all->queue == NULL) {
        tls_hellos_run(&all->hellos);
    }
    finish_when_empty(all);
}

static void hello_done(struct tls_hello *hello, enum tls_result result)
{
    struct tls_stream *s = hello->arg;
    s->awaits_hello = tls_session_out(s->session)->size == 0;
    handshake_stepped(s, result);
    if (!s->closing) {
        env_stream_resume(s->inner);
    }
}

static void hello_read(struct tls_stream *s, size_t size)
{
    tls_session_keep(s->session);
    if (tls_hello_is_queued(&s->hello)) {
        s->hello_bytes += size;
        return;
    }
    s->hello_bytes = size;
    deadline_pause(s);
    tls_hellos_add(&s->all->hellos, &s->hello);
    run_hellos(s->all);
}

static void resume_handshakes(struct env_timer *timer)
{
    struct env_tls *all = timer->arg;
    for (int i = 0; i < LIMIT_TURN_HANDSHAKES && all->queue != NULL; i++) {
        struct tls_stream *s = all->queue;
        unqueue(s);
        handshake_step(s);
        if (!s->queued && !s->closing) {
            env_stream_resume(s->inner);
        }
    }
    if (all->queue != NULL) {
        env_timer_start(timer, 1);
    }
    run_hellos(all);
}

/* ---- callbacks of the inner stream --------------------------------------- */
/* Whether reading must pause because too much output is unsent. OpenSSL replies
 * automatically to some input (key updates, renegotiation attempts), and the
 * remote side may never read the replies. */
static bool has_output_backlog(const struct tls_stream *s)
{
    return s->writing && tls_session_out(s->session)->size >=
                             (s->shares ? RECORD_EXTRA : RECORD_BYTES);
}

/* A stream is still read while its hello is queued, so that a client that
 * disconnects costs no signature. */
static bool handshake_reads(const struct tls_stream *s)
{
    return tls_hello_is_queued(&s->hello) ? s->hello_bytes <= SMALL_READ
                                          : !s->queued && s->session != NULL;
}

static struct iovec inner_alloc(struct env_stream *inner)
{
    struct tls_stream *s = env_stream_arg(inner);
    bool reads = s->shaking ? handshake_reads(s)
                            : s->started && !s->paused && !s->read_ended;
    s->held = has_output_backlog(s);
    reads = reads && !s->closing && !s->held &&
            (!s->shares || tls_inputs_may_take(&s->all->inputs, &s->input));
    return reads ? (struct iovec){s->all->piece, read_bytes(s)}
                 : (struct iovec){NULL, 0};
}

static void inner_read(struct env_stream *inner, size_t size, enum err status)
{
    struct tls_stream *s = env_stream_arg(inner);
    if (s->closing) {
        return;
    }
    if (status != ERR_OK) {
        if (s->shaking) {
            if (!s->awaits_hello) {
                tls_session_cut(s->session);
            }
            /* Report ERR_CLOSED, not a connect error: the TCP connection was
             * established. */
            handshake_fail(s, ERR_CLOSED, "");
        } else {
            read_end(s, status);
        }
        return;
    }
    if (s->shares) {
        tls_inputs_take(&s->all->inputs, &s->input, size);
    }
    tls_session_feed(s->session, s->all->piece, size);
    if (s->awaits_hello) {
        hello_read(s, size);
    } else if (s->shaking) {
        handshake_step(s);
    } else {
        deliver(s);
    }
    if (s->session != NULL) {
        tls_session_keep(s->session);
        input_done(s);
    }
}

static void inner_connected(struct env_stream *inner, enum err status)
{
    struct tls_stream *s = env_stream_arg(inner);
    if (s->closing) {
        return;
    }
    if (status != ERR_OK) {
        handshake_fail(s, status, "");
    } else {
        s->connected = true;
        handshake_step(s);
    }
}

static void inner_closed(struct env_stream *inner)
{
    struct tls_stream *s = env_stream_arg(inner);
    struct env_tls *all = s->all;
    ASSERT(!s->writing && !s->shaking && !s->turn.queued);
    while (s->writes != NULL) {
        finish_first_write(s);
    }
    struct env_write *left = s->sent;
    s->sent = NULL;
    call_back(&left, ERR_CANCELED);
    if (s->base.ops != NULL) {
        s->base.ops->closed(&s->base);
    }
    if (s->session != NULL) {
        tls_session_free(s->session);
    }
    charge(s, 0);
    mem_free(s);
    all->n_streams--;
    finish_when_empty(all);
}

static const struct env_stream_ops inner_ops = {
    .connected = inner_connected,
    .alloc = inner_alloc,
    .read = inner_read,
    .closed = inner_closed,
};

/* ---- stream operations --------------------------------------------------- */
static void tls_close(struct env_stream *stream)
{
    struct tls_stream *s = tls_of(stream);
    bool dialling = s->shaking && !s->closing;
    end(s);
    if (dialling) {
        handshake_end(s);
    }
}

static void tls_move(struct env_stream *stream, struct env *to,
                     env_accept_cb accept, void *arg)
{
    (void)stream, (void)to, (void)accept, (void)arg;
    UNREACHABLE("a TLS stream must be moved with env_tls_move");
}

static const struct env_stream_impl tls_impl = {
    .start = tls_start,
    .resume = tls_resume,
    .unsent = tls_unsent,
    .resent = tls_resent,
    .unread = tls_unread,
    .write = tls_write,
    .close = tls_close,
    .move = tls_move,
};

/* ---- accepting and connecting -------------------------------------------- */
static struct tls_stream *stream_new(struct env_tls *all,
                                     struct tls_session *session,
                                     const char *peer)
{
    struct tls_stream *s = mem_zalloc(sizeof *s);
    s->base.env = all->env;
    s->base.impl = &tls_impl;
    snprintf(s->base.peer, sizeof s->base.peer, "%s", peer);
    s->all = all;
    s->session = session;
    s->input.arg = s;
    s->turn = (struct env_deferred){.cb = deliver_buffered, .arg = s};
    env_timer_init(all->env, &s->deadline, on_deadline, s);
    all->n_streams++;
    return s;
}

static void handshake_begin(struct tls_stream *s, uint64_t ms)
{
    s->shaking = true;
    DL_APPEND(s->all->shaking, s);
    s->all->n_shaking++;
    s->left_ms = ms;
    deadline_resume(s);
}

static void accept_with_session(struct env_tls *all, struct env_stream *inner,
                                struct tls_session *session, uint64_t ms,
                                env_tls_cb cb, void *arg)
{
    struct tls_stream *s = stream_new(all, session, env_stream_peer(inner));
    s->inner = inner;
    s->cb = cb;
    s->cb_arg = arg;
    s->is_client = s->awaits_hello = !tls_session_is_broker(session);
    s->hello = (struct tls_hello){
        .session = &s->session, .done = hello_done, .arg = s};
    handshake_begin(s, ms);
    env_stream_start(inner, &inner_ops, s);
}

void env_tls_accept(struct env_tls *all, struct env_stream *inner,
                    struct tls_context *context, env_tls_cb cb, void *arg)
{
    if (all->stopping) {
        env_stream_close(inner);
        cb(arg, NULL, "");
        return;
    }
    accept_with_session(all, inner,
                        tls_session_new(context, env_machine_ms(all->env)),
                        LIMIT_HANDSHAKE_MS, cb, arg);
}

void env_tls_accept_any(struct env_tls *all, struct env_stream *inner,
                        struct tls_context *context, env_tls_cb cb, void *arg)
{
    ASSERT(!all->stopping);
    accept_with_session(
        all, inner, tls_session_accept_peer(context, env_machine_ms(all->env)),
        LIMIT_PEER_HANDSHAKE_MS, cb, arg);
}

struct env_stream *env_tls_connect(struct env_tls *all, const char *address,
                                   struct tls_context *context,
                                   const struct env_stream_ops *ops, void *arg)
{
    char host[LIMIT_ADDRESS] = "";
    uint16_t port;
    ASSERT(!all->stopping);
    /* Ignore an invalid address here, because connecting fails below. */
    (void)env_address_split(address, host, &port);
    struct tls_stream *s = stream_new(
        all, tls_session_connect(context, host, env_machine_ms(all->env)),
        address);
    s->base.ops = ops;
    s->base.arg = arg;
    handshake_begin(s, LIMIT_HANDSHAKE_MS);
    s->inner = env_stream_connect(all->env, address, &inner_ops, s);
    return &s->base;
}

/* ---- moving to another shard --------------------------------------------- */
struct moving {
    struct env_tls *to;
    struct tls_session *session;
    char peer[LIMIT_ADDRESS];
    env_accept_cb accept;
    void *arg;
};

static void moved(void *arg, struct env_stream *inner)
{
    struct moving *m = arg;
    struct env_stream *stream = NULL;
    if (inner == NULL || m->session == NULL || m->to->stopping) {
        if (inner != NULL) {
            env_stream_close(inner);
        }
        if (m->session != NULL) {
            tls_session_free(m->session);
        }
    } else {
        struct tls_stream *s = stream_new(m->to, m->session, m->peer);
        s->inner = inner;
        /* The inner stream reads nothing until the TLS stream is started. */
        env_stream_start(inner, &inner_ops, s);
        stream = &s->base;
    }
    m->accept(m->arg, stream);
    mem_free(m);
}

void env_tls_move(struct env_stream *stream, struct env_tls *to,
                  env_accept_cb accept, void *arg)
{
    struct tls_stream *s = tls_of(stream);
    ASSERT(stream->impl == &tls_impl && !s->shaking && !s->closing);
    ASSERT(!s->shares);
    struct moving *m = mem_zalloc(sizeof *m);
    *m = (struct moving){.to = to, .accept = accept, .arg = arg};
    snprintf(m->peer, sizeof m->peer, "%s", stream->peer);
    /* Hand over the TLS session only if it is healthy and has no unsent output.
     * Otherwise the connection is closed, and `accept` gets NULL. */
    if (!s->writing && !s->failed && tls_session_out(s->session)->size == 0) {
        tls_session_keep(s->session);
        m->session = s->session;
        s->session = NULL;
    }
    s->closing = true;
    env_stream_move(s->inner, to->env, moved, m);
}

/* ---- the other side's identity ------------------------------------------- */
static const struct tls_session *session_of(const struct env_stream *stream)
{
    ASSERT(stream->impl == &tls_impl);
    return ((const struct tls_stream *)stream)->session;
}

bool env_tls_subject(const struct env_stream *stream, char **out)
{
    return tls_session_subject(session_of(stream), out);
}

bool env_tls_is_plain(const struct env_stream *stream)
{
    return tls_session_is_plain(session_of(stream));
}

bool env_tls_is_host(const struct env_stream *stream, const char *host)
{
    return tls_session_is_host(session_of(stream), host);
}

void env_tls_why(const struct env_stream *stream, char *out, size_t size)
{
    tls_session_why(session_of(stream), out, size);
}

bool env_tls_is_connected(const struct env_stream *stream)
{
    ASSERT(stream->impl == &tls_impl);
    return ((const struct tls_stream *)stream)->connected;
}

bool env_tls_is_corrupt(const struct env_stream *stream)
{
    return stream->impl == &tls_impl &&
           tls_session_is_corrupt(session_of(stream));
}

/* ---- per-shard state ----------------------------------------------------- */
static void finish(struct env_deferred *d)
{
    struct env_tls *all = d->arg;
    void (*closed)(void *arg) = all->closed;
    all->closed = NULL;
    if (closed != NULL) {
        closed(all->closed_arg); /* may free `all` */
    }
}

struct env_tls *env_tls_new(struct env *env)
{
    struct env_tls *all = mem_zalloc(sizeof *all);
    all->env = env;
    all->finish = (struct env_deferred){.cb = finish, .arg = all};
    env_timer_init(env, &all->next_turn, resume_handshakes, all);
    all->hellos = (struct tls_hellos){
        .env = env, .job_ended = run_hellos, .arg = all, .begun_max = SIZE_MAX};
    tls_inputs_init(&all->inputs, env, &input_ops);
    return all;
}

void env_tls_set_budget(struct env_tls *all,
                        const struct env_tls_budget *budget)
{
    size_t third = budget->bytes / 3;
    ASSERT(all->n_streams == 0 && third >= HANDSHAKE_BYTES);
    all->budget = *budget;
    all->hellos.begun_max = third / HANDSHAKE_BYTES;
    all->inputs.max = third / INPUT_BYTES;
    all->buffered_max = third;
}

void env_tls_share(struct env_stream *stream)
{
    struct tls_stream *s = tls_of(stream);
    ASSERT(stream->impl == &tls_impl && s->is_client && !s->started);
    ASSERT(s->all->budget.bytes > 0);
    s->shares = true;
}

bool env_tls_is_waiting(const struct env_stream *stream)
{
    return stream->impl == &tls_impl &&
           ((const struct tls_stream *)stream)->input.waits;
}

void env_tls_close(struct env_tls *all, void (*closed)(void *arg), void *arg)
{
    ASSERT(!all->stopping);
    all->stopping = true;
    all->closed = closed;
    all->closed_arg = arg;
    while (all->shaking != NULL) {
        handshake_fail(all->shaking, ERR_CANCELED, "");
    }
    finish_when_empty(all);
}

void env_tls_free(struct env_tls *all)
{
    ASSERT(all->n_streams == 0 && !tls_hellos_are_running(&all->hellos));
    ASSERT(all->buffered == 0);
    env_timer_stop(&all->next_turn);
    tls_inputs_stop(&all->inputs);
    while (all->n_spare > 0) {
        buffer_free(&all->spare[--all->n_spare]);
    }
    mem_free(all);
}

unsigned env_tls_handshake_count(const struct env_tls *all)
{
    return all->n_shaking;
}

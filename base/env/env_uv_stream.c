/* Streams of the libuv environment.
 *
 * Happy path of a write: what the kernel takes at once is written at once, the
 * rest is libuv's; either way the request goes to the stream's list of ended
 * writes, which the end of the turn calls back in order. Failure modes: a name
 * that does not resolve (ERR_NOT_FOUND) and a refused connection are told by
 * `connected`; a reset is told by `read` and by every write that was waiting.
 * Closing cancels what waits, calls it back, then calls `closed` and frees the
 * stream. */
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/env/loop/client_sockets.h"
#include "base/limits.h"
#include "base/mem.h"

/* What is not yet written of a request; its pieces are copied here. */
struct tcp_write {
    uv_write_t req;
    struct env_write *user;
    struct tcp_stream *stream;
    struct tcp_write *next;
    unsigned int n;
    uv_buf_t bufs[];
};

struct tcp_stream {
    struct env_stream base;
    uv_tcp_t tcp;
    uv_connect_t connect;
    struct uv_lookup *lookup;                 /* of its name, under way */
    struct env_deferred turn;                 /* ends of writes, failure, end */
    struct env_write *ended, **ended_end;     /* writes to call back */
    struct tcp_write *waiting, **waiting_end; /* until connected */
    enum err failure;                         /* of connecting, to be told */
    int client_fd; /* in client_sockets.h, if `is_client` */
    bool is_client;
    bool connected;
    bool reading; /* libuv reads */
    bool read_ended;
    bool closing;
    bool handle_closed;
    bool reopening; /* its handle closes, to try another address */
    unsigned n_reopened;
    enum err first_failure;
    struct tcp_stream *prev, *next;
};

static struct tcp_stream *tcp_stream_of(struct env_stream *stream)
{
    return (struct tcp_stream *)stream;
}

static const struct env_stream_impl tcp_impl;
static void uv_stream_close(struct env_stream *base);
static void uv_stream_start(struct env_stream *base);

static struct uv_env *env_of(const struct tcp_stream *s)
{
    return uv_env_of(s->base.env);
}

/* ---- the ends of writes -------------------------------------------------- */
/* env_write's private words. */
static struct env_write **write_next(struct env_write *req)
{
    return (struct env_write **)&req->impl[0];
}

static void write_ended(struct tcp_stream *s, struct env_write *req,
                        enum err status)
{
    if (env_of(s)->dying) {
        return; /* nobody waits any more */
    }
    *write_next(req) = NULL;
    req->impl[1] = (void *)(uintptr_t)status;
    *s->ended_end = req;
    s->ended_end = write_next(req);
    env_defer(s->base.env, &s->turn);
}

static void call_ended_writes(struct tcp_stream *s)
{
    while (s->ended != NULL) {
        struct env_write *req = s->ended;
        s->ended = *write_next(req);
        if (s->ended == NULL) {
            s->ended_end = &s->ended;
        }
        req->cb(req, (enum err)(uintptr_t)req->impl[1]);
    }
}

atomic_uint uv_n_streams;

static void stream_destroy(struct tcp_stream *s)
{
    atomic_fetch_sub(&uv_n_streams, 1);
    DL_DELETE(env_of(s)->streams, s);
    mem_free(s);
}

/* At the end of a turn in which something ended. */
static void stream_turn(struct env_deferred *d)
{
    struct tcp_stream *s = d->arg;
    enum err failure = s->failure;
    if (failure != ERR_OK) {
        s->failure = ERR_OK;
        if (!s->closing) {
            s->base.ops->connected(&s->base, failure);
            uv_stream_close(&s->base);
        }
    }
    call_ended_writes(s);
    if (!s->handle_closed || s->turn.queued) {
        return;
    }
    if (s->base.ops != NULL) {
        s->base.ops->closed(&s->base);
    }
    stream_destroy(s);
}

static struct tcp_stream *stream_new(struct uv_env *env)
{
    struct tcp_stream *s = mem_zalloc(sizeof *s);
    atomic_fetch_add(&uv_n_streams, 1);
    s->base.env = &env->base;
    s->base.impl = &tcp_impl;
    s->turn.cb = stream_turn;
    s->turn.arg = s;
    s->ended_end = &s->ended;
    s->waiting_end = &s->waiting;
    int status = uv_tcp_init(&env->loop, &s->tcp);
    ASSERT(status == 0); /* opens no socket yet */
    s->tcp.data = s;
    DL_APPEND(env->streams, s);
    return s;
}

/* ---- addresses ----------------------------------------------------------- */
void uv_address_format(const struct sockaddr *sa, char text[LIMIT_ADDRESS])
{
    char host[64] = "";
    const struct sockaddr_in6 *in6 = (const void *)sa;
    if (sa->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        /* came by IPv4 to a listener for both: people know it so */
        uv_inet_ntop(AF_INET, &in6->sin6_addr.s6_addr[12], host, sizeof host);
        snprintf(text, LIMIT_ADDRESS, "%s:%u", host, ntohs(in6->sin6_port));
    } else if (sa->sa_family == AF_INET6) {
        uv_ip6_name(in6, host, sizeof host);
        snprintf(text, LIMIT_ADDRESS, "[%s]:%u", host, ntohs(in6->sin6_port));
    } else if (sa->sa_family == AF_INET) {
        const struct sockaddr_in *in = (const void *)sa;
        uv_ip4_name(in, host, sizeof host);
        snprintf(text, LIMIT_ADDRESS, "%s:%u", host, ntohs(in->sin_port));
    } else {
        text[0] = '\0';
    }
}

static void peer_learn(struct tcp_stream *s)
{
    struct sockaddr_storage sa = {0};
    int size = sizeof sa;
    if (uv_tcp_getpeername(&s->tcp, (struct sockaddr *)&sa, &size) == 0) {
        uv_address_format((struct sockaddr *)&sa, s->base.peer);
    }
}

bool uv_address_literal(const char *host, uint16_t port,
                        struct sockaddr_storage *sa)
{
    memset(sa, 0, sizeof *sa);
    return uv_ip4_addr(host, port, (struct sockaddr_in *)sa) == 0 ||
           uv_ip6_addr(host, port, (struct sockaddr_in6 *)sa) == 0;
}

/* The first IPv4 address of the list, or its first: servers that listen on
 * "localhost" are bound to 127.0.0.1. */
const struct addrinfo *uv_address_choose(const struct addrinfo *list)
{
    for (const struct addrinfo *a = list; a != NULL; a = a->ai_next) {
        if (a->ai_family == AF_INET) {
            return a;
        }
    }
    return list;
}

/* ---- connecting ---------------------------------------------------------- */
static void connect_failed(struct tcp_stream *s, enum err failure)
{
    s->failure = failure;
    env_defer(s->base.env, &s->turn);
}

static void stream_write_now(struct tcp_stream *s, struct env_write *req,
                             uv_buf_t *bufs, unsigned int n);

static void write_waiting(struct tcp_stream *s)
{
    while (s->waiting != NULL && !s->closing) {
        struct tcp_write *w = s->waiting;
        s->waiting = w->next;
        if (s->waiting == NULL) {
            s->waiting_end = &s->waiting;
        }
        stream_write_now(s, w->user, w->bufs, w->n);
        mem_free(w);
    }
}

static void cancel_waiting(struct tcp_stream *s)
{
    while (s->waiting != NULL) {
        struct tcp_write *w = s->waiting;
        s->waiting = w->next;
        write_ended(s, w->user, ERR_CANCELED);
        mem_free(w);
    }
    s->waiting_end = &s->waiting;
}

static void connect_to(struct tcp_stream *s, const struct sockaddr *sa);
static void on_stream_closed(uv_handle_t *handle);

static bool next_address(const struct tcp_stream *s,
                         struct sockaddr_storage *sa)
{
    char host[LIMIT_ADDRESS];
    uint16_t port;
    return env_of(s)->options.every_address &&
           env_address_split(s->base.peer, host, &port) &&
           uv_lookup_other(host, port, s->n_reopened, sa);
}

static void reopen(uv_handle_t *handle)
{
    struct tcp_stream *s = handle->data;
    struct sockaddr_storage sa;
    s->reopening = false;
    if (s->closing) {
        on_stream_closed(handle);
        return;
    }
    int status = uv_tcp_init(&env_of(s)->loop, &s->tcp);
    ASSERT(status == 0);
    if (next_address(s, &sa)) {
        s->n_reopened++;
        connect_to(s, (struct sockaddr *)&sa);
    } else {
        connect_failed(s, s->first_failure);
    }
}

static void address_failed(struct tcp_stream *s, int status)
{
    struct sockaddr_storage sa;
    if (s->n_reopened == 0) {
        s->first_failure = err_from_uv(status);
    }
    s->reopening = next_address(s, &sa);
    if (s->reopening) {
        uv_close((uv_handle_t *)&s->tcp, reopen);
    } else {
        connect_failed(s, s->first_failure);
    }
}

static void on_connect(uv_connect_t *req, int status)
{
    struct tcp_stream *s = req->data;
    if (s->closing) {
        return;
    }
    if (status != 0) {
        address_failed(s, status);
        return;
    }
    uv_tcp_nodelay(&s->tcp, 1);
    peer_learn(s);
    s->connected = true;
    s->base.ops->connected(&s->base, ERR_OK);
    write_waiting(s);
    if (!s->closing) {
        uv_stream_start(&s->base);
    }
}

static void connect_to(struct tcp_stream *s, const struct sockaddr *sa)
{
    s->connect.data = s;
    int status = uv_tcp_connect(&s->connect, &s->tcp, sa, on_connect);
    if (status != 0) {
        address_failed(s, status);
    }
}

static void on_resolved(void *arg, const struct sockaddr *sa)
{
    struct tcp_stream *s = arg;
    s->lookup = NULL;
    if (sa == NULL) {
        connect_failed(s, ERR_NOT_FOUND);
    } else {
        connect_to(s, sa);
    }
}

struct env_stream *uv_stream_connect(struct env *env, const char *address,
                                     const struct env_stream_ops *ops,
                                     void *arg)
{
    struct tcp_stream *s = stream_new(uv_env_of(env));
    struct sockaddr_storage sa;
    char host[LIMIT_ADDRESS];
    uint16_t port;
    s->base.ops = ops;
    s->base.arg = arg;
    snprintf(s->base.peer, sizeof s->base.peer, "%s", address);
    if (!env_address_split(address, host, &port) || host[0] == '\0') {
        connect_failed(s, ERR_INVALID);
    } else if (uv_address_literal(host, port, &sa)) {
        connect_to(s, (struct sockaddr *)&sa);
    } else {
        s->lookup = uv_lookup_begin(uv_env_of(env), host, port, on_resolved, s);
    }
    return &s->base;
}

/* ---- reading ------------------------------------------------------------- */
static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct tcp_stream *s = handle->data;
    struct iovec room = s->base.ops->alloc(&s->base);
    (void)suggested;
    buf->base = room.iov_base;
    buf->len = room.iov_len;
}

static void reading_stop(struct tcp_stream *s)
{
    uv_read_stop((uv_stream_t *)&s->tcp);
    s->reading = false;
}

static void on_read(uv_stream_t *handle, ssize_t n, const uv_buf_t *buf)
{
    struct tcp_stream *s = handle->data;
    (void)buf;
    if (s->closing || n == 0) {
        return;
    }
    if (n > 0) {
        s->base.ops->read(&s->base, (size_t)n, ERR_OK);
        return;
    }
    reading_stop(s);
    if (n != UV_ENOBUFS) { /* which is alloc's pause */
        s->read_ended = true;
        s->base.ops->read(&s->base, 0, n == UV_EOF ? ERR_CLOSED : ERR_IO);
    }
}

static void uv_stream_start(struct env_stream *base)
{
    struct tcp_stream *s = tcp_stream_of(base);
    if (!s->connected || s->reading || s->read_ended || s->closing) {
        return;
    }
    s->reading = true;
    int status = uv_read_start((uv_stream_t *)&s->tcp, on_alloc, on_read);
    ASSERT(status == 0);
}

static void uv_stream_resume(struct env_stream *base)
{
    if (base->ops != NULL) {
        uv_stream_start(base);
    }
}

/* ---- writing ------------------------------------------------------------- */
static void on_write(uv_write_t *req, int status)
{
    struct tcp_write *w = req->data;
    write_ended(w->stream, w->user, err_from_uv(status));
    mem_free(w);
}

static struct tcp_write *write_copy(struct tcp_stream *s,
                                    struct env_write *user,
                                    const uv_buf_t *bufs, unsigned int n)
{
    struct tcp_write *w = mem_alloc(sizeof *w + n * sizeof w->bufs[0]);
    w->req.data = w;
    w->user = user;
    w->stream = s;
    w->next = NULL;
    w->n = n;
    memcpy(w->bufs, bufs, n * sizeof bufs[0]);
    return w;
}

/* Drops the first `size` bytes of the pieces; gives the first that is left. */
static unsigned int bufs_skip(uv_buf_t *bufs, unsigned int n, size_t size)
{
    unsigned int i = 0;
    while (i < n && size >= bufs[i].len) {
        size -= bufs[i].len;
        i++;
    }
    if (i < n) {
        bufs[i].base += size;
        bufs[i].len -= size;
    }
    return i;
}

static void stream_write_now(struct tcp_stream *s, struct env_write *req,
                             uv_buf_t *bufs, unsigned int n)
{
    int written = uv_try_write((uv_stream_t *)&s->tcp, bufs, n);
    if (written < 0 && written != UV_EAGAIN) {
        write_ended(s, req, err_from_uv(written));
        return;
    }
    unsigned int at = bufs_skip(bufs, n, written < 0 ? 0 : (size_t)written);
    if (at == n) {
        write_ended(s, req, ERR_OK);
        return;
    }
    struct tcp_write *w = write_copy(s, req, bufs + at, 0);
    int status =
        uv_write(&w->req, (uv_stream_t *)&s->tcp, bufs + at, n - at, on_write);
    if (status != 0) {
        mem_free(w);
        write_ended(s, req, err_from_uv(status));
    }
}

static size_t uv_stream_unsent(const struct env_stream *base)
{
    const struct tcp_stream *s = (const struct tcp_stream *)base;
    return uv_stream_get_write_queue_size((const uv_stream_t *)&s->tcp);
}

static uint32_t uv_stream_resent(const struct env_stream *base)
{
    const struct tcp_stream *s = (const struct tcp_stream *)base;
    struct tcp_info info = {0};
    socklen_t size = sizeof info;
    uv_os_fd_t fd;
    bool known = uv_fileno((const uv_handle_t *)&s->tcp, &fd) == 0 &&
                 getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
    return known ? info.tcpi_total_retrans : 0;
}

static uint64_t uv_stream_unread(const struct env_stream *base)
{
    const uint64_t send_buffer_max = 4 << 20; /* Linux's default */
    const struct tcp_stream *s = (const struct tcp_stream *)base;
    int unread = 0, capacity = 0;
    socklen_t size = sizeof capacity;
    uv_os_fd_t fd;
    if (uv_fileno((const uv_handle_t *)&s->tcp, &fd) != 0 ||
        ioctl(fd, FIONREAD, &unread) != 0 ||
        getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &capacity, &size) != 0) {
        return 0;
    }
    return (uint64_t)unread + (unread > capacity / 3 ? send_buffer_max : 0);
}

static void uv_stream_write(struct env_stream *base, struct env_write *req,
                            const struct iovec *iov, int n_iov)
{
    struct tcp_stream *s = tcp_stream_of(base);
    uv_buf_t bufs[ENV_IOV_MAX];
    unsigned int n = 0;
    for (int i = 0; i < n_iov; i++) {
        if (iov[i].iov_len > 0) {
            bufs[n++] = uv_buf_init(iov[i].iov_base, 0);
            bufs[n - 1].len = iov[i].iov_len;
        }
    }
    if (s->closing || s->failure != ERR_OK) {
        write_ended(s, req, ERR_CANCELED);
    } else if (n == 0) {
        write_ended(s, req, ERR_OK);
    } else if (s->connected) {
        stream_write_now(s, req, bufs, n);
    } else {
        struct tcp_write *w = write_copy(s, req, bufs, n);
        *s->waiting_end = w;
        s->waiting_end = &w->next;
    }
}

/* ---- closing ------------------------------------------------------------- */
static void on_stream_closed(uv_handle_t *handle)
{
    struct tcp_stream *s = handle->data;
    s->handle_closed = true;
    if (env_of(s)->dying) {
        stream_destroy(s);
    } else {
        env_defer(s->base.env, &s->turn);
    }
}

static void uv_stream_close(struct env_stream *base)
{
    struct tcp_stream *s = tcp_stream_of(base);
    if (s->closing) {
        return;
    }
    s->closing = true;
    s->reading = false;
    if (s->is_client) {
        client_sockets_remove(s->client_fd);
    }
    cancel_waiting(s);
    if (s->lookup != NULL) {
        uv_lookup_cancel(s->lookup);
        s->lookup = NULL;
    }
    if (!s->reopening) {
        uv_close((uv_handle_t *)&s->tcp, on_stream_closed);
    }
}

/* ---- accepted elsewhere -------------------------------------------------- */
struct env_stream *uv_stream_of_fd(struct env *env, int fd, bool is_client)
{
    struct tcp_stream *s = stream_new(uv_env_of(env));
    if (is_client) {
        client_sockets_add(fd, env, false);
    }
    s->is_client = is_client;
    s->client_fd = fd;
    if (uv_tcp_open(&s->tcp, fd) != 0) {
        uv_stream_close(&s->base);
        close(fd);
        return NULL;
    }
    uv_tcp_nodelay(&s->tcp, 1);
    peer_learn(s);
    s->connected = true;
    return &s->base;
}

/* ---- moving to another shard --------------------------------------------- */
struct stream_arrival {
    struct env_post post;
    struct env *to;
    int fd; /* negative: there was none */
    bool is_client;
    env_accept_cb accept;
    void *arg;
};

static void on_arrival(struct env_post *post)
{
    struct stream_arrival *arrival = post->arg;
    arrival->accept(arrival->arg,
                    arrival->fd < 0 ? NULL
                                    : uv_stream_of_fd(arrival->to, arrival->fd,
                                                      arrival->is_client));
    mem_free(arrival);
}

static void uv_stream_move(struct env_stream *stream, struct env *to,
                           env_accept_cb accept, void *arg)
{
    struct tcp_stream *s = tcp_stream_of(stream);
    int fd = -1;
    /* A loop never gives up a descriptor, so the other gets a copy of it. */
    if (uv_fileno((uv_handle_t *)&s->tcp, &fd) == 0) {
        fd = dup(fd);
    }
    struct stream_arrival *arrival = mem_zalloc(sizeof *arrival);
    arrival->post.cb = on_arrival;
    arrival->post.arg = arrival;
    arrival->to = to;
    arrival->fd = fd;
    arrival->is_client = s->is_client;
    if (fd >= 0 && s->is_client) { /* `to` may be stuck */
        client_sockets_add(fd, to, false);
    }
    arrival->accept = accept;
    arrival->arg = arg;
    env_post(to, &arrival->post);
    uv_stream_close(stream);
}

static const struct env_stream_impl tcp_impl = {
    .start = uv_stream_start,
    .resume = uv_stream_resume,
    .unsent = uv_stream_unsent,
    .resent = uv_stream_resent,
    .unread = uv_stream_unread,
    .write = uv_stream_write,
    .close = uv_stream_close,
    .move = uv_stream_move,
};

void uv_streams_end(struct uv_env *env)
{
    struct tcp_stream *s, *next;
    uv_listeners_end(env);
    DL_FOREACH_SAFE(env->streams, s, next)
    {
        s->base.ops = NULL;
        if (s->handle_closed) {
            stream_destroy(s);
        } else {
            uv_stream_close(&s->base);
        }
    }
}

/* Listening sockets of the libuv environment. This file calls accept itself,
 * because libuv spins forever if the process runs out of file descriptors and
 * another thread takes libuv's spare one.
 *
 * Pending connections are accepted a few at a time, and those that have already
 * failed are skipped. A listener with `yields` closes connections beyond the
 * stream limit, which leaves descriptors for files. With no descriptor left,
 * the listener uses its spare one to accept and close the connection, so that
 * the client fails at once. If that fails too, for any reason, the listener
 * pauses briefly instead of spinning. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/env/loop/client_sockets.h"
#include "base/env/loop/stream_limit.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"

/* Connections accepted per event loop iteration, so that other work can run. */
#define ACCEPT_AT_ONCE 64
/* The pause after a connection could be neither accepted nor rejected. */
#define AGAIN_MS 100
/* Minimum interval between warnings about rejected connections. */
#define TOLD_MS 10000
/* How long uv_is_crowded stays true after a connection was rejected. */
#define CROWDED_MS 3000

struct tcp_listener {
    struct env_listener base;
    uv_poll_t poll;
    int fd, spare;
    char *path; /* the Unix domain socket's path, or NULL for TCP */
    env_accept_cb accept;
    void *arg;
    struct env_timer again;
    bool yields;
    uint64_t n_refused, told_ms;
    bool told;
    struct tcp_listener *prev, *next;
};

static struct stream_limit limit = {.max = UINT64_MAX};
static _Atomic uint64_t crowded_until_ms;
static struct {
    _Atomic uint64_t n, last_ms;
} rejections[2]; /* indexed by stream_limit.by_memory */

void stream_limit_set(struct stream_limit to)
{
    limit = to;
}

struct stream_limit stream_limit_get(void)
{
    return limit;
}

bool stream_limit_is_exceeded(void)
{
    return atomic_load(&uv_n_streams) > limit.max;
}

struct stream_rejections stream_limit_rejections(bool by_memory)
{
    return (struct stream_rejections){
        atomic_load(&rejections[by_memory].n),
        atomic_load(&rejections[by_memory].last_ms)};
}

static void count_rejection(const struct tcp_listener *l, bool by_memory)
{
    if (l->yields) {
        atomic_store(&rejections[by_memory].last_ms, env_now_ms(l->base.env));
        atomic_fetch_add(&rejections[by_memory].n, 1);
    }
}

static void on_readable(uv_poll_t *handle, int status, int events);

static void listener_watch(struct tcp_listener *l)
{
    int status = uv_poll_start(&l->poll, UV_READABLE, on_readable);
    ASSERT(status == 0);
}

static void on_retry(struct env_timer *timer)
{
    listener_watch(timer->arg);
}

static int spare_open(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static int accept_one(const struct tcp_listener *l)
{
    int fd;
    do {
        fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* Whether an accept error affects only one connection, so that accepting can
 * continue. */
static bool is_connection_error(int number)
{
    switch (number) {
        case ECONNABORTED:
        case EPERM:
        case EPROTO:
        case ENOPROTOOPT:
        case EOPNOTSUPP:
        case ENETDOWN:
        case ENETUNREACH:
        case EHOSTDOWN:
        case EHOSTUNREACH:
        case ENONET:
        case ETIMEDOUT:
            return true;
        default:
            return false;
    }
}

bool uv_is_crowded(const struct env *env)
{
    return env_now_ms(env) < atomic_load(&crowded_until_ms);
}

static void log_rejected(struct tcp_listener *l, const char *why)
{
    uint64_t now = env_now_ms(l->base.env);
    atomic_store(&crowded_until_ms, now + CROWDED_MS);
    if (l->told && now - l->told_ms < TOLD_MS) {
        return;
    }
    log_warn("net", "cannot accept connections: %s address=%s refused=%llu",
             why, l->base.address, (unsigned long long)l->n_refused);
    l->told = true;
    l->told_ms = now;
    l->n_refused = 0;
}

/* Frees the spare descriptor to accept and close the next connection. Returns
 * false if accept still fails, which leaves all pending connections in the
 * backlog. */
static bool reject_next(struct tcp_listener *l, int number)
{
    int fd = -1;
    if (l->spare >= 0) {
        close(l->spare);
        fd = accept_one(l);
    }
    if (fd >= 0) {
        close(fd);
        l->n_refused++;
        count_rejection(l, number == ENOMEM || number == ENOBUFS);
    }
    l->spare = spare_open();
    log_rejected(l, number == EMFILE || number == ENFILE
                        ? err_text(ERR_NO_FILES)
                        : strerror(number));
    return fd >= 0;
}

static void admit_connection(struct tcp_listener *l, int fd)
{
    uint64_t n = atomic_load(&uv_n_streams);
    if (l->yields && n >= limit.max) {
        l->n_refused++;
        log_rejected(l, limit.why);
        if (n - limit.max >= limit.reserve) {
            close(fd);
            count_rejection(l, limit.by_memory);
            return;
        }
    }
    struct env_stream *stream = uv_stream_of_fd(l->base.env, fd, l->yields);
    if (stream != NULL) {
        l->accept(l->arg, stream);
    }
}

static void on_readable(uv_poll_t *handle, int status, int events)
{
    struct tcp_listener *l = handle->data;
    (void)events;
    (void)status; /* accept reports any error */
    for (int i = 0; i < ACCEPT_AT_ONCE && !uv_is_closing((uv_handle_t *)handle);
         i++) {
        int fd = accept_one(l);
        if (fd >= 0) {
            admit_connection(l, fd);
        } else if (errno == EAGAIN) {
            return;
        } else if (!is_connection_error(errno) && !reject_next(l, errno)) {
            uv_poll_stop(handle);
            env_timer_start(&l->again, AGAIN_MS);
            return;
        }
    }
}

void uv_listener_yield(struct env_listener *base)
{
    struct tcp_listener *l = (struct tcp_listener *)base;
    l->yields = true;
    client_sockets_add(l->fd, base->env, true);
}

static void on_listener_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

void uv_listener_close(struct env_listener *base)
{
    struct tcp_listener *l = (struct tcp_listener *)base;
    DL_DELETE(uv_env_of(base->env)->listeners, l);
    env_timer_stop(&l->again);
    uv_close((uv_handle_t *)&l->poll, on_listener_closed);
    if (l->yields) {
        client_sockets_remove(l->fd);
    }
    close(l->fd);
    if (l->spare >= 0) {
        close(l->spare);
    }
    if (l->path != NULL) {
        unlink(l->path);
        mem_free(l->path);
    }
}

void uv_listeners_end(struct uv_env *env)
{
    while (env->listeners != NULL) {
        uv_listener_close(&env->listeners->base);
    }
}

/* Whether `host` is a wildcard address of either family. */
static bool is_wildcard(const char *host)
{
    return host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 ||
           strcmp(host, "::") == 0;
}

static bool listen_at(int fd, const struct sockaddr_storage *sa)
{
    static const int on = 1, off = 0;
    bool v6 = sa->ss_family == AF_INET6;
    socklen_t size =
        v6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
           /* Make "::" accept IPv4 connections too. */
           (!v6 ||
            setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) == 0) &&
           bind(fd, (const struct sockaddr *)sa, size) == 0 &&
           listen(fd, LIMIT_LISTEN_BACKLOG) == 0;
}

static enum err listen_socket(const struct sockaddr_storage *sa, int *out)
{
    int fd =
        socket(sa->ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    if (!listen_at(fd, sa)) {
        enum err e = errno == EACCES ? ERR_REFUSED : err_from_errno(errno);
        close(fd);
        return e;
    }
    *out = fd;
    return ERR_OK;
}

static struct tcp_listener *listener_new(struct env *env, int fd,
                                         env_accept_cb accept, void *arg)
{
    struct tcp_listener *l = mem_zalloc(sizeof *l);
    struct sockaddr_storage sa;
    socklen_t size = sizeof sa;
    l->base.env = env;
    l->accept = accept;
    l->arg = arg;
    l->fd = fd;
    l->spare = spare_open();
    l->poll.data = l;
    env_timer_init(env, &l->again, on_retry, l);
    int status = getsockname(fd, (struct sockaddr *)&sa, &size);
    ASSERT(status == 0);
    uv_address_format((struct sockaddr *)&sa, l->base.address);
    status = uv_poll_init(&uv_env_of(env)->loop, &l->poll, fd);
    ASSERT(status == 0); /* fails only when out of memory */
    return l;
}

/* ---- Unix domain sockets ------------------------------------------------- */
#define LOCAL "unix:"
#define LOCAL_SIZE (sizeof LOCAL - 1)

/* Binds a socket to `name` in `dir`, replacing a socket left by a killed
 * process. The socket is addressed as /proc/self/fd/DIR/NAME, because the
 * kernel limits socket paths to about 100 bytes. */
static bool listen_in(int dir, const char *name, int fd)
{
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    int n = snprintf(sa.sun_path, sizeof sa.sun_path, "/proc/self/fd/%d/%s",
                     dir, name);
    if (n >= (int)sizeof sa.sun_path) {
        errno = ENAMETOOLONG;
        return false;
    }
    return (unlinkat(dir, name, 0) == 0 || errno == ENOENT) &&
           bind(fd, (const struct sockaddr *)&sa, sizeof sa) == 0 &&
           listen(fd, LIMIT_LISTEN_BACKLOG) == 0;
}

/* Returns the socket, or -1 with errno set. */
static int listen_local(const char *path)
{
    char parent[LIMIT_PATH];
    const char *slash = strrchr(path, '/');
    env_path_parent(path, parent);
    int dir = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = dir < 0 ? -1
                     : socket(AF_UNIX,
                              SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && !listen_in(dir, slash == NULL ? path : slash + 1, fd)) {
        int why = errno;
        close(fd);
        errno = why;
        fd = -1;
    }
    int why = errno;
    if (dir >= 0) {
        close(dir);
    }
    errno = why;
    return fd;
}

static enum err listen_on_path(struct env *env, const char *path,
                               env_accept_cb accept, void *arg,
                               struct env_listener **out)
{
    int fd = listen_local(path);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    struct tcp_listener *l = listener_new(env, fd, accept, arg);
    l->path = mem_strdup(path);
    snprintf(l->base.address, sizeof l->base.address, LOCAL "%.200s", path);
    DL_APPEND(uv_env_of(env)->listeners, l);
    listener_watch(l);
    *out = &l->base;
    return ERR_OK;
}

enum err uv_listen_on(struct env *env, const char *address,
                      env_accept_cb accept, void *arg,
                      struct env_listener **out)
{
    if (strncmp(address, LOCAL, LOCAL_SIZE) == 0) {
        return listen_on_path(env, address + LOCAL_SIZE, accept, arg, out);
    }
    struct sockaddr_storage sa;
    char host[LIMIT_ADDRESS];
    uint16_t port;
    int fd;
    if (!env_address_split(address, host, &port)) {
        return ERR_INVALID;
    }
    const char *at = is_wildcard(host) ? "::" : host;
    if (!uv_address_literal(at, port, &sa) && !uv_lookup_wait(at, port, &sa)) {
        return ERR_UNREACHABLE;
    }
    enum err e = listen_socket(&sa, &fd);
    if (e != ERR_OK && e != ERR_BUSY && is_wildcard(host) &&
        uv_address_literal("0.0.0.0", port, &sa)) {
        /* Fall back to IPv4 on a machine without IPv6. */
        e = listen_socket(&sa, &fd);
    }
    if (e != ERR_OK) {
        return e;
    }
    struct tcp_listener *l = listener_new(env, fd, accept, arg);
    DL_APPEND(uv_env_of(env)->listeners, l);
    listener_watch(l);
    *out = &l->base;
    return ERR_OK;
}

/* Shared by the files of the libuv environment. */
#ifndef BASE_ENV_ENV_UV_IMPL_H
#define BASE_ENV_ENV_UV_IMPL_H

#include <stdatomic.h>
#include <uv.h>

#include "base/env/env_impl.h"
#include "base/env/env_uv.h"
#include "base/limits.h"

struct tcp_stream;
struct tcp_listener;
struct dir_lock;
struct uv_batch;

/* Works of the log's own thread, in order. */
struct log_worker {
    uv_thread_t thread;
    uv_mutex_t mutex;
    uv_sem_t wake;
    struct env_work *first, *last; /* under the mutex */
    bool started;
};

/* How long turns of the loop take (env_uv_stall.c). */
struct turn_watch {
    uint64_t ms;         /* of this turn, up to its last check */
    uint64_t cpu_ns;     /* of this thread, when it was last asked for, */
    uint64_t cpu_at_ms;  /* and when that was */
    uint64_t told_at_ms; /* when the last line was logged */
    /* those that took long since then */
    unsigned n;
    uint64_t longest_ms, longest_cpu_ms;
};

struct uv_env {
    struct env base;
    uv_loop_t loop;
    uv_prepare_t prepare;
    uv_check_t check;
    uv_timer_t timer;
    uv_poll_t wake; /* of wake_fd, an eventfd */
    int wake_fd;
    uv_signal_t signals[3];
    struct env_uv_options options;
    uv_thread_t thread;
    _Atomic(struct env_post *) posts; /* newest first */
    _Atomic(struct env_work *) dones; /* they ran; newest first */
    atomic_uint n_pooled;             /* works that env_uv_pool.c has */
    atomic_bool stop;
    bool running;
    bool dying; /* no callbacks any more */
    struct log_worker log;
    struct uv_batch *batch; /* NULL until the first batch */
    struct turn_watch turn;
    struct tcp_stream *streams;     /* list, oldest first */
    struct tcp_listener *listeners; /* list, oldest first */
    struct dir_lock *locks;
};

static inline struct uv_env *uv_env_of(struct env *env)
{
    return (struct uv_env *)env;
}

/* libuv's codes (negative errno) and errno; anything not named is ERR_IO. */
enum err err_from_uv(int status);
enum err err_from_errno(int number);

extern const struct env_ops env_uv_ops;

/* From the thread that ran it: `done` is called in the env's next turn. */
void uv_work_ran(struct uv_env *env, struct env_work *work);

/* env_uv_pool.c */
void uv_pool_submit(struct uv_env *env, struct env_work *work);
void uv_pool_submit_read(struct env *env, struct env_work *work);
void uv_pool_submit_long(struct env *env, struct env_work *work);
void uv_pool_submit_disk_read(struct env *env, const char *disk,
                              struct env_work *work);
/* At each turn: sees to it that works are taken. Returns in how many ms it
 * wants to be called again, UINT64_MAX: none wait. */
uint64_t uv_pool_look(void);
/* Returns when no thread has a work of this env. */
void uv_pool_leave(struct uv_env *env);

/* env_uv_usage.c */
void uv_env_usage(const struct env *env, struct env_usage *out);
/* env_uv_stall.c: after the callbacks of the wait, and before the next one. */
void uv_turn_checked(struct uv_env *env);
void uv_turn_ends(struct uv_env *env);

/* env_uv_batch.c */
void uv_file_batch(struct env *base, struct env_file_op *ops, unsigned n);
void uv_batch_free(struct uv_batch *b);

/* env_uv_file.c */
int uv_file_fd(struct env_file *file);
void uv_file_allocate(struct env_file *file, uint64_t offset, uint64_t size);
enum err uv_file_open(struct env *env, const char *path, int flags,
                      struct env_file **out);
void uv_file_close(struct env_file *file);
enum err uv_file_pread(struct env_file *file, void *buf, size_t size,
                       uint64_t offset, size_t *got);
enum err uv_file_pwritev(struct env_file *file, const struct iovec *iov,
                         int n_iov, uint64_t offset, bool durable);
enum err uv_file_sync(struct env_file *file);
enum err uv_file_size(struct env_file *file, uint64_t *size);
enum err uv_file_truncate(struct env_file *file, uint64_t size);
enum err uv_file_time(struct env_file *file, int64_t *wall_ms);
enum err uv_file_set_time(struct env_file *file, int64_t wall_ms);
bool uv_file_has_links(struct env_file *file);
enum file_place uv_file_place(struct env_file *file, const char *path);
bool uv_path_is_missing(struct env *env, const char *path);
uint64_t uv_file_uncached(struct env_file *file, uint64_t offset,
                          uint64_t size);
void uv_file_evict(struct env_file *file, uint64_t offset, uint64_t size);
enum err uv_file_rename(struct env *env, const char *from, const char *to);
enum err uv_file_unlink(struct env *env, const char *path);
enum err uv_file_replace(struct env *env, const char *from, const char *to);
enum err uv_dir_make_one(struct env *env, const char *path);
void uv_dirs_prepare(const char *const *paths, unsigned n);
enum err uv_dir_sync(struct env *env, const char *path);
/* Call before anything is written to the file system of `path`. */
void uv_syncfs_register(const char *path);
bool uv_syncfs_covers(const char *path, struct env_file *file);
enum err uv_syncfs(struct env *env, const char *path);
enum err uv_dir_remove(struct env *env, const char *path);
enum err uv_dir_list(struct env *env, const char *path,
                     void (*each)(void *arg, const char *name), void *arg);
enum err uv_fs_space(struct env *env, const char *path, uint64_t *total,
                     uint64_t *available);
enum err uv_fs_reserve(struct env *env, const char *path, uint64_t bytes);
enum err uv_dir_lock(struct env *env, const char *path);
void uv_dir_locks_release(struct uv_env *env);

/* env_uv_lookup.c */
struct uv_lookup;
/* `sa` is NULL when the name has no address; it lives for the call. */
typedef void (*uv_lookup_cb)(void *arg, const struct sockaddr *sa);
/* Asks for the address of a host, on a thread of its own; `done` is called on
 * the env's thread, once, unless it was cancelled. */
struct uv_lookup *uv_lookup_begin(struct uv_env *env, const char *host,
                                  uint16_t port, uv_lookup_cb done, void *arg);
/* The `i`th further address that the latest lookup of a host has found. */
bool uv_lookup_other(const char *host, uint16_t port, unsigned i,
                     struct sockaddr_storage *sa);
void uv_lookup_cancel(struct uv_lookup *lookup);
/* The same, blocking, and only if this process never knew it. */
bool uv_lookup_wait(const char *host, uint16_t port,
                    struct sockaddr_storage *sa);

/* env_uv_stream.c */
extern atomic_uint uv_n_streams; /* of the process */
/* A stream of a connected socket, which becomes its; NULL: it was closed. */
struct env_stream *uv_stream_of_fd(struct env *env, int fd, bool is_client);
void uv_address_format(const struct sockaddr *sa, char text[LIMIT_ADDRESS]);
/* False: the host is a name. */
bool uv_address_literal(const char *host, uint16_t port,
                        struct sockaddr_storage *sa);
const struct addrinfo *uv_address_choose(const struct addrinfo *list);
struct env_stream *uv_stream_connect(struct env *env, const char *address,
                                     const struct env_stream_ops *ops,
                                     void *arg);
/* Closes every stream and listener; no callbacks follow. */
void uv_streams_end(struct uv_env *env);

/* env_uv_listen.c */
enum err uv_listen_on(struct env *env, const char *address,
                      env_accept_cb accept, void *arg,
                      struct env_listener **out);
void uv_listener_yield(struct env_listener *listener);
bool uv_is_crowded(const struct env *env);
void uv_listener_close(struct env_listener *listener);
/* Closes all of them. */
void uv_listeners_end(struct uv_env *env);

/* env_uv_http.c */
void uv_http_send(struct env_http *request);
void uv_http_cancel(struct env_http *request);

#endif

/* What the implementations of env share: the table of operations, timers, the
 * deferred queue. Included by base/env*.c and the simulator only. */
#ifndef BASE_ENV_ENV_IMPL_H
#define BASE_ENV_ENV_IMPL_H

#include "base/env/env.h"
#include "base/env/env_http.h"
#include "base/env/loop/work_budget.h"
#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/prng.h"

/* One function for each call of env.h that depends on the implementation; the
 * contracts are there. */
struct env_ops {
    uint64_t (*now_ms)(const struct env *env);
    uint64_t (*now_ns)(const struct env *env);
    int64_t (*wall_ms)(const struct env *env);
    void (*usage)(const struct env *env, struct env_usage *out); /* NULL: 0 */
    void (*fatal)(struct env *env, const char *line); /* does not return */
    /* The earliest timer may have changed, or something was deferred: see to
     * it that env_turn_end runs and timers fire. May be NULL. */
    void (*timers_changed)(struct env *env);
    void (*deferred)(struct env *env);

    bool (*is_current)(const struct env *env);
    /* The event loop that the caller runs in; NULL on any other thread. */
    struct env *(*calling_loop)(const struct env *env);
    void (*post)(struct env *to, struct env_post *msg);
    void (*work_submit)(struct env *env, enum env_pool pool,
                        struct env_work *work);
    void (*read_submit)(struct env *env, struct env_work *work);
    /* both NULL: read_submit */
    void (*long_submit)(struct env *env, struct env_work *work);
    void (*disk_read_submit)(struct env *env, const char *disk,
                             struct env_work *work);
    /* NULL: the I/O has ended when `run` returns */
    void (*note_io_end)(struct env *env, _Atomic uint64_t *ns);

    enum err (*file_open)(struct env *env, const char *path, int flags,
                          struct env_file **out);
    void (*file_close)(struct env_file *file);
    enum err (*file_pread)(struct env_file *file, void *buf, size_t size,
                           uint64_t offset, size_t *got);
    enum err (*file_pwritev)(struct env_file *file, const struct iovec *iov,
                             int n_iov, uint64_t offset, bool durable);
    enum err (*file_sync)(struct env_file *file);
    enum err (*file_size)(struct env_file *file, uint64_t *size);
    enum err (*file_truncate)(struct env_file *file, uint64_t size);
    enum err (*file_time)(struct env_file *file, int64_t *wall_ms);
    enum err (*file_set_time)(struct env_file *file, int64_t wall_ms);
    void (*file_allocate)(struct env_file *file, uint64_t offset,
                          uint64_t size);
    /* NULL: one operation after the other */
    void (*file_batch)(struct env *env, struct env_file_op *ops, unsigned n);
    bool (*file_has_links)(struct env_file *file); /* NULL: no file has any */
    enum file_place (*file_place)(struct env_file *file, const char *path);
    bool (*path_is_missing)(struct env *env, const char *path);
    uint64_t (*file_uncached)(struct env_file *file, uint64_t offset,
                              uint64_t size);
    void (*file_evict)(struct env_file *file, uint64_t offset, uint64_t size);
    enum err (*file_rename)(struct env *env, const char *from, const char *to);
    enum err (*file_unlink)(struct env *env, const char *path);
    /* Both durable on return; a shortage is told before anything is done. */
    enum err (*file_replace)(struct env *env, const char *from, const char *to);
    enum err (*dir_make_one)(struct env *env, const char *path);
    /* Optional. */
    void (*dirs_prepare)(const char *const *paths, unsigned n);
    enum err (*dir_sync)(struct env *env, const char *path);
    enum err (*fs_sync)(struct env *env, const char *path);
    bool (*fs_sync_covers)(const char *path, struct env_file *file);
    enum err (*dir_remove)(struct env *env, const char *path);
    enum err (*dir_list)(struct env *env, const char *path,
                         void (*each)(void *arg, const char *name), void *arg);
    enum err (*fs_space)(struct env *env, const char *path, uint64_t *total,
                         uint64_t *available);
    bool (*same_device)(const char *a, const char *b); /* NULL: none are */
    bool (*same_space)(const char *a, const char *b);  /* NULL: none do */
    enum err (*fs_reserve)(struct env *env, const char *path, uint64_t bytes);
    enum err (*dir_lock)(struct env *env, const char *path);

    struct env_stream *(*stream_connect)(struct env *env, const char *address,
                                         const struct env_stream_ops *ops,
                                         void *arg);
    enum err (*listen)(struct env *env, const char *address,
                       env_accept_cb accept, void *arg,
                       struct env_listener **out);
    /* both NULL: it has room for all */
    void (*listener_yield)(struct env_listener *listener);
    bool (*is_crowded)(const struct env *env);
    void (*listener_close)(struct env_listener *listener);

    void (*http_send)(struct env_http *request);
    void (*http_cancel)(struct env_http *request);
};

/* What a stream does is its own, not the environment's: one that wraps another
 * (TLS) has functions of its own and calls the inner one through env.h. */
struct env_stream_impl {
    void (*start)(struct env_stream *stream);
    void (*resume)(struct env_stream *stream);
    size_t (*unsent)(const struct env_stream *stream);
    uint32_t (*resent)(const struct env_stream *stream); /* may be NULL */
    uint64_t (*unread)(const struct env_stream *stream); /* may be NULL */
    void (*write)(struct env_stream *stream, struct env_write *req,
                  const struct iovec *iov, int n_iov);
    void (*close)(struct env_stream *stream);
    void (*move)(struct env_stream *stream, struct env *to,
                 env_accept_cb accept, void *arg);
};

/* A binary heap by (due_ms, order). */
struct timer_heap {
    struct env_timer **timers;
    uint32_t n, capacity;
};

/* Implementations put these first in their own structs. */
struct env {
    const struct env_ops *ops;
    struct prng prng;
    struct timer_heap delayed, immediate;
    struct work_budget budget;
    uint64_t timer_order; /* of the newest start */
    struct env_deferred *deferred_first, *deferred_last;
    _Atomic bool stuck;           /* loop/watchdog.h */
    _Atomic bool files_forbidden; /* env_thread.h */
    uint64_t file_error_ms;       /* no such error is logged before then */
    _Atomic int64_t wall_origin, expiry_origin; /* env_clock.h */
    /* env_count_writes_in. An entry is complete before it is counted. */
    struct counted_dir {
        size_t length;
        uint32_t crc; /* of the path */
    } counted_dirs[LIMIT_DATA_DIRS];
    _Atomic unsigned n_counted_dirs;
    _Atomic uint64_t writes_counted, bytes_counted;
};
struct env_file {
    struct env *env;
    bool counts_writes;
};
struct env_stream {
    struct env *env;
    const struct env_stream_impl *impl;
    const struct env_stream_ops *ops; /* NULL: not started */
    void *arg;
    char peer[LIMIT_ADDRESS];
};
struct env_listener {
    struct env *env;
    char address[LIMIT_ADDRESS];
};

void env_base_init(struct env *env, const struct env_ops *ops, uint64_t seed);
void env_base_free(struct env *env);

/* The table for a blocking file operation: see env_forbid_files. `what` names
 * the operation in the log. */
const struct env_ops *env_file_ops(const struct env *env, const char *what);
/* Closes the file on a worker if the caller must not; then returns true. */
bool env_file_close_elsewhere(struct env_file *file);

/* When the earliest timer is due; false when none runs. */
bool env_timers_due(const struct env *env, uint64_t *due_ms);
/* Fires, in the order (due, start), the timers that are due and were started
 * before this call, as far as work_budget.h allows. */
void env_timers_fire(struct env *env);
/* Runs the deferred queue until it is empty. */
void env_turn_end(struct env *env);

/* env_file_read_whole, with `read` in place of env_file_pread. */
typedef enum err (*env_read_fn)(struct env_file *file, void *buf, size_t size,
                                uint64_t offset, size_t *got);
MUST_USE enum err env_file_read_whole_with(env_read_fn read, struct env *env,
                                           const char *path, size_t limit,
                                           void **data, size_t *size);

/* Runs one operation of a batch with a blocking call. */
void env_file_op_run(struct env_file_op *op);

/* Splits "host:port"; the host loses its brackets. false when it is not of
 * that form. */
bool env_address_split(const char *address, char host[LIMIT_ADDRESS],
                       uint16_t *port);
/* The directory that holds `path`, without a slash at its end. */
void env_path_parent(const char *path, char parent[LIMIT_PATH]);

#endif

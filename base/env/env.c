/* What both environments share, and the dispatch to either. Happy path: each
 * call of env.h goes straight to the implementation's table. */
#include "base/env/env.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/env_clock.h"
#include "base/env/scheduler/env_device.h"
#include "base/env/stored_file.h"
#include "base/env/env_impl.h"
#include "base/env/env_peer.h"
#include "base/env/env_redirect.h"
#include "base/env/env_thread.h"
#include "base/env/scheduler/io_slice.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"

/* The origin of a time that follows the machine's clock. */
#define NO_ORIGIN INT64_MIN

void env_base_init(struct env *env, const struct env_ops *ops, uint64_t seed)
{
    memset(env, 0, sizeof *env);
    env->ops = ops;
    prng_seed(&env->prng, seed);
    env_set_clock_origins(env, NO_ORIGIN, NO_ORIGIN);
}

void env_base_free(struct env *env)
{
    mem_free(env->delayed.timers);
    mem_free(env->immediate.timers);
    env->delayed = env->immediate = (struct timer_heap){0};
}

uint64_t env_now_ms(const struct env *env)
{
    return env->ops->now_ms(env);
}

uint64_t env_now_ns(const struct env *env)
{
    return env->ops->now_ns(env);
}

int64_t env_machine_ms(const struct env *env)
{
    return env->ops->wall_ms(env);
}

int64_t env_monotonic_ms(const struct env *env)
{
    return (int64_t)(env_now_ns(env) / 1000000);
}

static int64_t time_since(const struct env *env, int64_t origin)
{
    int64_t machine = env_machine_ms(env);
    if (origin == NO_ORIGIN) {
        return machine;
    }
    int64_t time = origin + env_monotonic_ms(env);
    return clocks_agree(machine, time) ? machine : time;
}

int64_t env_wall_ms(const struct env *env)
{
    return time_since(env, env->wall_origin);
}

struct expiry_time env_expiry_time(const struct env *env)
{
    return (struct expiry_time){time_since(env, env->expiry_origin)};
}

void env_set_clock_origins(struct env *env, int64_t wall, int64_t expiry)
{
    ASSERT(expiry <= wall);
    env->wall_origin = wall;
    env->expiry_origin = expiry;
}

void env_usage(const struct env *env, struct env_usage *out)
{
    *out = (struct env_usage){0};
    if (env->ops->usage != NULL) {
        env->ops->usage(env, out);
    }
}

uint64_t env_random(struct env *env)
{
    return prng_next(&env->prng);
}

void env_fatal(struct env *env, const char *format, ...)
{
    char line[LIMIT_LOG_LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    log_error("fatal", "%s", line);
    env->ops->fatal(env, line);
    UNREACHABLE("the environment's fatal handler returned");
}

/* ---- end of the turn ----------------------------------------------------- */
void env_defer(struct env *env, struct env_deferred *d)
{
    if (d->queued) {
        return;
    }
    d->queued = true;
    d->next = NULL;
    if (env->deferred_first == NULL) {
        env->deferred_first = d;
    } else {
        env->deferred_last->next = d;
    }
    env->deferred_last = d;
    if (env->ops->deferred != NULL) {
        env->ops->deferred(env);
    }
}

void env_turn_end(struct env *env)
{
    work_budget_renew(env);
    while (env->deferred_first != NULL) {
        struct env_deferred *d = env->deferred_first;
        env->deferred_first = d->next;
        d->queued = false;
        d->cb(d);
    }
    work_budget_renew(env);
}

/* ---- posts and works ----------------------------------------------------- */
bool env_is_current(const struct env *env)
{
    return env->ops->is_current(env);
}

void env_post(struct env *to, struct env_post *msg)
{
    to->ops->post(to, msg);
}

void env_work_submit(struct env *env, enum env_pool pool, struct env_work *work)
{
    work->env = env;
    work->next = NULL;
    env->ops->work_submit(env, pool, work);
}

void env_read_submit(struct env *env, struct env_work *work)
{
    work->env = env;
    work->next = NULL;
    env->ops->read_submit(env, work);
}

void env_long_submit(struct env *env, struct env_work *work)
{
    if (env->ops->long_submit == NULL) {
        env_read_submit(env, work);
        return;
    }
    work->env = env;
    env->ops->long_submit(env, work);
}

void env_disk_read_submit(struct env *env, const char *disk,
                          struct env_work *work)
{
    if (env->ops->disk_read_submit == NULL) {
        env_read_submit(env, work);
        return;
    }
    work->env = env;
    env->ops->disk_read_submit(env, disk, work);
}

/* ---- what a device delivers ---------------------------------------------- */
void env_note_io_end(struct env *env, _Atomic uint64_t *ns)
{
    if (env->ops->note_io_end != NULL) {
        env->ops->note_io_end(env, ns);
    } else {
        *ns = env_now_ns(env);
    }
}

void env_count_writes_in(struct env *env, const char *dir)
{
    ASSERT(env_is_current(env) && env->n_counted_dirs < LIMIT_DATA_DIRS);
    env->counted_dirs[env->n_counted_dirs] =
        (struct counted_dir){strlen(dir), crc32c(0, dir, strlen(dir))};
    env->n_counted_dirs++;
}

uint64_t env_writes_counted(const struct env *env)
{
    return env->writes_counted;
}

uint64_t env_bytes_counted(const struct env *env)
{
    return env->bytes_counted;
}

static bool counts_writes(const struct env *env, const char *path)
{
    size_t length = strlen(path);
    for (unsigned i = 0, n = env->n_counted_dirs; i < n; i++) {
        const struct counted_dir *dir = &env->counted_dirs[i];
        if (length >= dir->length && crc32c(0, path, dir->length) == dir->crc) {
            return true;
        }
    }
    return false;
}

/* Returns `status`. */
static enum err count_write(struct env *env, bool counts, enum err status)
{
    if (counts && status == ERR_OK) {
        env->writes_counted++;
    }
    return status;
}

/* ---- files --------------------------------------------------------------- */
enum err env_file_open(struct env *env, const char *path, int flags,
                       struct env_file **out)
{
    enum err e =
        env_file_ops(env, "file_open")->file_open(env, path, flags, out);
    if (e == ERR_OK) {
        (*out)->counts_writes = counts_writes(env, path);
    }
    return e;
}

void env_file_close(struct env_file *file)
{
    if (file != NULL && !env_file_close_elsewhere(file)) {
        file->env->ops->file_close(file);
    }
}

enum err env_file_pread(struct env_file *file, void *buf, size_t size,
                        uint64_t offset, size_t *got)
{
    enum err e = env_file_ops(file->env, "file_pread")
                     ->file_pread(file, buf, size, offset, got);
    io_slices_count(*got);
    return e;
}

/* The kernel stamps a changed file with the machine's clock, but records
 * without timestamps expire by their file's time. Returns `status`. */
static enum err correct_file_time(struct env_file *file, enum err status)
{
    if (status == ERR_OK && file->env->wall_origin != NO_ORIGIN) {
        int64_t wall_ms = env_wall_ms(file->env);
        if (wall_ms > 0 && !clocks_agree(wall_ms, env_machine_ms(file->env))) {
            (void)!env_file_set_time(file, wall_ms);
        }
    }
    return status;
}

enum err env_file_pwritev(struct env_file *file, const struct iovec *iov,
                          int n_iov, uint64_t offset, bool durable)
{
    uint64_t bytes = 0;
    for (int i = 0; i < n_iov; i++) {
        io_slices_count(iov[i].iov_len);
        bytes += iov[i].iov_len;
    }
    enum err e = env_file_ops(file->env, "file_pwritev")
                     ->file_pwritev(file, iov, n_iov, offset, durable);
    file->env->bytes_counted += file->counts_writes && e == ERR_OK ? bytes : 0;
    return correct_file_time(file,
                             count_write(file->env, file->counts_writes, e));
}

enum err env_file_sync(struct env_file *file)
{
    return count_write(file->env, file->counts_writes,
                       env_file_ops(file->env, "file_sync")->file_sync(file));
}

enum err env_file_size(struct env_file *file, uint64_t *size)
{
    return env_file_ops(file->env, "file_size")->file_size(file, size);
}

enum err env_file_truncate(struct env_file *file, uint64_t size)
{
    return correct_file_time(
        file,
        env_file_ops(file->env, "file_truncate")->file_truncate(file, size));
}

enum err env_file_time(struct env_file *file, int64_t *wall_ms)
{
    return env_file_ops(file->env, "file_time")->file_time(file, wall_ms);
}

enum err env_file_set_time(struct env_file *file, int64_t wall_ms)
{
    return env_file_ops(file->env, "file_set_time")
        ->file_set_time(file, wall_ms);
}

void env_file_allocate(struct env_file *file, uint64_t offset, uint64_t size)
{
    env_file_ops(file->env, "file_allocate")->file_allocate(file, offset, size);
}

void env_file_op_run(struct env_file_op *op)
{
    struct iovec iov = {op->data, op->size};
    op->status = op->size == 0 ? env_file_sync(op->file)
                               : env_file_pwritev(op->file, &iov, 1, op->offset,
                                                  op->durable);
}

enum err env_file_batch(struct env *env, struct env_file_op *ops, unsigned n)
{
    ASSERT(n <= ENV_BATCH_MAX);
    if (n > 1 && env->ops->file_batch != NULL) {
        env_file_ops(env, "file_batch")->file_batch(env, ops, n);
        for (unsigned i = 0; i < n; i++) {
            ops[i].status = correct_file_time(ops[i].file, ops[i].status);
        }
    } else {
        for (unsigned i = 0; i < n; i++) {
            env_file_op_run(&ops[i]);
        }
    }
    for (unsigned i = 0; i < n; i++) {
        if (ops[i].status != ERR_OK) {
            return ops[i].status;
        }
    }
    return ERR_OK;
}

bool env_file_has_links(struct env_file *file)
{
    return file->env->ops->file_has_links != NULL &&
           env_file_ops(file->env, "file_has_links")->file_has_links(file);
}

uint64_t env_file_uncached(struct env_file *file, uint64_t offset,
                           uint64_t size)
{
    return size == 0 ? 0
                     : env_file_ops(file->env, "file_uncached")
                           ->file_uncached(file, offset, size);
}

void env_file_evict(struct env_file *file, uint64_t offset, uint64_t size)
{
    if (size > 0) {
        env_file_ops(file->env, "file_evict")->file_evict(file, offset, size);
    }
}

enum err env_file_rename(struct env *env, const char *from, const char *to)
{
    return env_file_ops(env, "file_rename")->file_rename(env, from, to);
}

enum err env_file_unlink(struct env *env, const char *path)
{
    return env_file_ops(env, "file_unlink")->file_unlink(env, path);
}

void env_path_parent(const char *path, char parent[LIMIT_PATH])
{
    const char *slash = strrchr(path, '/');
    if (slash == NULL) {
        memcpy(parent, ".", 2);
        return;
    }
    size_t size = slash == path ? 1 : (size_t)(slash - path);
    ASSERT(size < LIMIT_PATH);
    memcpy(parent, path, size);
    parent[size] = '\0';
}

static enum err file_fill(struct env *env, const char *path, const void *data,
                          size_t size)
{
    struct env_file *file;
    struct iovec iov = {(void *)(uintptr_t)data, size};
    enum err e =
        env_file_open(env, path, ENV_FILE_WRITE | ENV_FILE_CREATE, &file);
    if (e != ERR_OK) {
        return e;
    }
    e = env_file_truncate(file, 0);
    if (e == ERR_OK && size > 0) {
        e = env_file_pwritev(file, &iov, 1, 0, false);
    }
    if (e == ERR_OK) {
        e = env_file_sync(file);
    }
    env_file_close(file);
    return e;
}

enum err env_file_write_whole(struct env *env, const char *path,
                              const void *data, size_t size)
{
    char beside[LIMIT_PATH];
    int length = snprintf(beside, sizeof beside, "%s.tmp", path);
    if (length < 0 || length >= LIMIT_PATH) {
        return ERR_TOO_LARGE;
    }
    enum err e = file_fill(env, beside, data, size);
    return e == ERR_OK ? env_file_ops(env, "file_replace")
                             ->file_replace(env, beside, path)
                       : e;
}

enum err env_file_read_whole(struct env *env, const char *path, size_t limit,
                             void **data, size_t *size)
{
    return env_file_read_whole_with(env_file_pread, env, path, limit, data,
                                    size);
}

enum err env_file_read_whole_with(env_read_fn read, struct env *env,
                                  const char *path, size_t limit, void **data,
                                  size_t *size)
{
    struct env_file *file;
    uint64_t file_size;
    *data = NULL;
    *size = 0;
    enum err e = env_file_open(env, path, ENV_FILE_READ, &file);
    if (e != ERR_OK) {
        return e;
    }
    e = env_file_size(file, &file_size);
    if (e == ERR_OK && file_size > limit) {
        e = ERR_TOO_LARGE;
    }
    if (e == ERR_OK) {
        *data = mem_alloc((size_t)file_size);
        e = read(file, *data, (size_t)file_size, 0, size);
    }
    if (e != ERR_OK) {
        mem_free(*data);
        *data = NULL;
        *size = 0;
    }
    env_file_close(file);
    return e;
}

enum err env_dir_make(struct env *env, const char *path)
{
    char part[LIMIT_PATH];
    size_t length = strlen(path);
    if (length == 0 || length >= sizeof part) {
        return ERR_INVALID;
    }
    memcpy(part, path, length + 1);
    while (length > 1 && part[length - 1] == '/') {
        part[--length] = '\0';
    }
    for (size_t i = 1; i < length; i++) {
        if (part[i] != '/' || part[i - 1] == '/') {
            continue;
        }
        part[i] = '\0';
        enum err e = env_subdir_make(env, part);
        part[i] = '/';
        if (e != ERR_OK) {
            return e;
        }
    }
    return env_subdir_make(env, part);
}

void env_dirs_prepare(struct env *env, const char *const *paths, unsigned n)
{
    ASSERT(n <= ENV_DIRS_MAX);
    char parent[LIMIT_PATH], other[LIMIT_PATH];
    for (unsigned i = 1; i < n; i++) {
        env_path_parent(paths[0], parent);
        env_path_parent(paths[i], other);
        if (strcmp(parent, other) != 0) {
            return;
        }
    }
    if (n > 1 && env->ops->dirs_prepare != NULL) {
        env_file_ops(env, "dirs_prepare")->dirs_prepare(paths, n);
    }
}

enum err env_dir_sync(struct env *env, const char *path)
{
    return count_write(env, counts_writes(env, path),
                       env_file_ops(env, "dir_sync")->dir_sync(env, path));
}

enum err env_fs_sync(struct env *env, const char *path)
{
    return env_file_ops(env, "fs_sync")->fs_sync(env, path);
}

bool env_fs_sync_covers(const char *path, struct env_file *file)
{
    return env_file_ops(file->env, "fs_sync_covers")
        ->fs_sync_covers(path, file);
}

enum err env_dir_remove(struct env *env, const char *path)
{
    return env_file_ops(env, "dir_remove")->dir_remove(env, path);
}

enum err env_dir_list(struct env *env, const char *path,
                      void (*each)(void *arg, const char *name), void *arg)
{
    return env_file_ops(env, "dir_list")->dir_list(env, path, each, arg);
}

enum err env_fs_space(struct env *env, const char *path, uint64_t *total,
                      uint64_t *available)
{
    return env_file_ops(env, "fs_space")->fs_space(env, path, total, available);
}

bool env_same_device(struct env *env, const char *a, const char *b)
{
    return env->ops->same_device != NULL &&
           env_file_ops(env, "same_device")->same_device(a, b);
}

bool env_same_space(struct env *env, const char *a, const char *b)
{
    return env->ops->same_space != NULL &&
           env_file_ops(env, "same_space")->same_space(a, b);
}

enum err env_fs_reserve(struct env *env, const char *path, uint64_t bytes)
{
    return env_file_ops(env, "fs_reserve")->fs_reserve(env, path, bytes);
}

enum err env_dir_lock(struct env *env, const char *path)
{
    return env_file_ops(env, "dir_lock")->dir_lock(env, path);
}

/* ---- streams ------------------------------------------------------------- */
bool env_address_split(const char *address, char host[LIMIT_ADDRESS],
                       uint16_t *port)
{
    const char *colon = strrchr(address, ':');
    uint32_t value = 0;
    if (colon == NULL || colon[1] == '\0' || strlen(colon + 1) > 5) {
        return false;
    }
    for (const char *p = colon + 1; *p != '\0'; p++) {
        if (*p < '0' || *p > '9') {
            return false;
        }
        value = value * 10 + (uint32_t)(*p - '0');
    }
    size_t size = (size_t)(colon - address);
    if (size >= 2 && address[0] == '[' && address[size - 1] == ']') {
        address++;
        size -= 2;
    }
    if (value > UINT16_MAX || size >= LIMIT_ADDRESS) {
        return false;
    }
    memcpy(host, address, size);
    host[size] = '\0';
    *port = (uint16_t)value;
    return true;
}

struct env_stream *env_stream_connect(struct env *env, const char *address,
                                      const struct env_stream_ops *ops,
                                      void *arg)
{
    return env->ops->stream_connect(env, address, ops, arg);
}

void *env_stream_arg(const struct env_stream *stream)
{
    return stream->arg;
}

void env_stream_start(struct env_stream *stream,
                      const struct env_stream_ops *ops, void *arg)
{
    ASSERT(stream->ops == NULL);
    stream->ops = ops;
    stream->arg = arg;
    stream->impl->start(stream);
}

void env_stream_redirect(struct env_stream *stream,
                         const struct env_stream_ops *ops, void *arg)
{
    ASSERT(stream->ops != NULL);
    stream->ops = ops;
    stream->arg = arg;
}

void env_stream_resume(struct env_stream *stream)
{
    stream->impl->resume(stream);
}

size_t env_stream_unsent(const struct env_stream *stream)
{
    return stream->impl->unsent(stream);
}

uint32_t env_stream_resent(const struct env_stream *stream)
{
    return stream->impl->resent == NULL ? 0 : stream->impl->resent(stream);
}

uint64_t env_stream_unread(const struct env_stream *stream)
{
    return stream->impl->unread == NULL ? 0 : stream->impl->unread(stream);
}

void env_stream_write(struct env_stream *stream, struct env_write *req,
                      const struct iovec *iov, int n_iov)
{
    ASSERT(n_iov >= 0 && n_iov <= ENV_IOV_MAX);
    stream->impl->write(stream, req, iov, n_iov);
}

void env_stream_close(struct env_stream *stream)
{
    stream->impl->close(stream);
}

const char *env_stream_peer(const struct env_stream *stream)
{
    return stream->peer;
}

void env_stream_set_peer(struct env_stream *stream, const char *address)
{
    snprintf(stream->peer, sizeof stream->peer, "%s", address);
}

enum err env_listen(struct env *env, const char *address, env_accept_cb accept,
                    void *arg, struct env_listener **out)
{
    return env->ops->listen(env, address, accept, arg, out);
}

const char *env_listener_address(const struct env_listener *listener)
{
    return listener->address;
}

void env_listener_yield(struct env_listener *listener)
{
    if (listener->env->ops->listener_yield != NULL) {
        listener->env->ops->listener_yield(listener);
    }
}

bool env_is_crowded(const struct env *env)
{
    return env->ops->is_crowded != NULL && env->ops->is_crowded(env);
}

void env_listener_close(struct env_listener *listener)
{
    listener->env->ops->listener_close(listener);
}

void env_stream_move(struct env_stream *stream, struct env *to,
                     env_accept_cb accept, void *arg)
{
    stream->impl->move(stream, to, accept, arg);
}

/* ---- HTTP ---------------------------------------------------------------- */
void env_http_send(struct env *env, struct env_http *request)
{
    request->env = env;
    env->ops->http_send(request);
}

void env_http_cancel(struct env_http *request)
{
    if (request->impl != NULL) {
        request->env->ops->http_cancel(request);
    }
}

#include "base/env/restore/file_restore.h"

#include <stdio.h>

#include "base/env/env_impl.h"
#include "base/env/stored_file.h"
#include "base/mem.h"

#define NUMBERED_NAMES_MAX 1000
#define PIECE ((size_t)1 << 20)

enum file_place env_file_place(struct env_file *file, const char *path)
{
    return env_file_ops(file->env, "file_place")->file_place(file, path);
}

bool env_path_is_missing(struct env *env, const char *path)
{
    return env_file_ops(env, "path_is_missing")->path_is_missing(env, path);
}

enum err env_path_unused(struct env *env, const char *stem, const char *suffix,
                         char *out)
{
    for (int i = 0; i < NUMBERED_NAMES_MAX; i++) {
        if (snprintf(out, LIMIT_PATH, "%s%s%.0d%s", stem, i > 0 ? "." : "", i,
                     suffix) >= LIMIT_PATH) {
            return ERR_TOO_LARGE;
        }
        if (env_path_is_missing(env, out)) {
            return ERR_OK;
        }
    }
    return ERR_EXISTS;
}

enum err env_subdir_make(struct env *env, const char *path)
{
    enum err e = env_file_ops(env, "dir_make_one")->dir_make_one(env, path);
    return e == ERR_EXISTS ? ERR_OK : e;
}

/* The reads are aligned, because `from` may use direct I/O. */
static enum err copy_bytes(struct env_file *from, uint64_t size,
                           struct env_file *to)
{
    struct iovec piece = {mem_alloc_aligned(ENV_BLOCK_SIZE, PIECE), 0};
    enum err e = env_file_truncate(to, 0);
    for (uint64_t at = 0; at < size && e == ERR_OK; at += PIECE) {
        e = stored_file_read(from, piece.iov_base, PIECE, at, &piece.iov_len);
        if (e == ERR_OK && piece.iov_len > 0) {
            e = env_file_pwritev(to, &piece, 1, at, false);
        }
    }
    mem_free_aligned(piece.iov_base);
    return e == ERR_OK ? env_file_sync(to) : e;
}

static enum err write_copy(struct env_file *file, const char *path)
{
    struct env *env = file->env;
    struct env_file *to = NULL;
    char dir[LIMIT_PATH];
    uint64_t size = 0, total = 0, available = 0;
    env_path_parent(path, dir);
    enum err e = env_dir_make(env, dir);
    e = e == ERR_OK ? env_file_size(file, &size) : e;
    e = e == ERR_OK ? env_fs_space(env, dir, &total, &available) : e;
    if (e == ERR_OK) {
        e = size > available
                ? ERR_NOSPACE
                : env_file_open(env, path, ENV_FILE_WRITE | ENV_FILE_CREATE,
                                &to);
    }
    e = e == ERR_OK ? copy_bytes(file, size, to) : e;
    env_file_close(to);
    return e;
}

enum err env_file_restore(struct env_file *file, const char *path, int flags,
                          struct env_file **copy)
{
    struct env *env = file->env;
    struct env_file *opened = NULL;
    char beside[LIMIT_PATH], saved[LIMIT_PATH];
    if (snprintf(beside, sizeof beside, "%s.tmp", path) >= LIMIT_PATH) {
        return ERR_TOO_LARGE;
    }
    enum err e = write_copy(file, beside);
    if (e == ERR_OK && copy != NULL) {
        e = env_file_open(env, beside, flags, &opened);
    }
    if (e == ERR_OK && !env_path_is_missing(env, path)) {
        e = env_path_unused(env, path, ".saved", saved);
        e = e == ERR_OK ? env_file_rename(env, path, saved) : e;
    }
    e = e == ERR_OK
            ? env_file_ops(env, "file_replace")->file_replace(env, beside, path)
            : e;
    if (e != ERR_OK) {
        env_file_close(opened);
        (void)!env_file_unlink(env, beside);
    } else if (copy != NULL) {
        *copy = opened;
    }
    return e;
}

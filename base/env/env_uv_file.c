/* Files of the libuv environment: plain blocking system calls; the caller sits
 * on a worker or is starting up. Short writes are continued and interrupted
 * calls repeated. What the machine is short of is told apart from failures; of
 * a write or a sync only a full disk is, since nobody can say what else would
 * leave behind. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/env/scheduler/io_slice.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"

struct uv_file {
    struct env_file base;
    int fd;
    atomic_bool direct;
    bool cached;   /* opened with ENV_FILE_CACHED */
    bool no_dsync; /* the file system does not know RWF_DSYNC */
    /* Bytes that scheduled steps have left in the page cache (io_slice.h). */
    size_t unwritten;
    /* The error of writing them back. The kernel reports it only once, so it
     * is kept for the next fsync. Only a full disk is forgotten then. */
    _Atomic enum err write_back_error;
};

static struct uv_file *uv_file_of(struct env_file *file)
{
    return (struct uv_file *)file;
}

int uv_file_fd(struct env_file *file)
{
    return uv_file_of(file)->fd;
}

static int open_retry(const char *path, int flags)
{
    int fd;
    do {
        fd = open(path, flags | O_CLOEXEC, 0644);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/* Of a write or a sync that failed. */
static enum err err_of_write(int number)
{
    enum err e = err_from_errno(number);
    return e == ERR_NOSPACE || !err_is_shortage(e) ? e : ERR_IO;
}

/* After a call that failed with `errno`: the disk has blocks above
 * ENV_BLOCK_SIZE, and direct I/O would have to keep to them. From now on the
 * file goes through the page cache. False: that was not it. */
static bool go_buffered(struct uv_file *file, bool was_direct)
{
    static atomic_bool told;
    int number = errno;
    int flags = was_direct && number == EINVAL ? fcntl(file->fd, F_GETFL) : -1;
    if (flags < 0 || fcntl(file->fd, F_SETFL, flags & ~O_DIRECT) != 0) {
        errno = number;
        return false;
    }
    file->direct = false;
    if (!atomic_exchange(&told, true)) {
        log_warn("disk",
                 "direct I/O is not possible, because the disk's block size "
                 "exceeds %d bytes; using the page cache, which is slower",
                 ENV_BLOCK_SIZE);
    }
    return true;
}

enum err uv_file_open(struct env *env, const char *path, int flags,
                      struct env_file **out)
{
    int how = (flags & ENV_FILE_WRITE) == 0  ? O_RDONLY
              : (flags & ENV_FILE_READ) == 0 ? O_WRONLY
                                             : O_RDWR;
    bool direct = (flags & ENV_FILE_DIRECT) != 0;
    if ((flags & ENV_FILE_CREATE) != 0) {
        how |= O_CREAT | ((flags & ENV_FILE_EXCLUSIVE) != 0 ? O_EXCL : 0);
    }
    int fd = open_retry(path, direct ? how | O_DIRECT : how);
    if (fd < 0 && direct && errno == EINVAL) {
        /* Refused here (tmpfs). Some file systems create the file first. */
        direct = false;
        fd = open_retry(path, how & ~O_EXCL);
    }
    if (fd < 0) {
        return err_from_errno(errno);
    }
    struct uv_file *file = mem_zalloc(sizeof *file);
    file->base.env = env;
    file->fd = fd;
    file->direct = direct;
    file->cached = (flags & ENV_FILE_CACHED) != 0;
    if (file->cached && (flags & ENV_FILE_READ) != 0) {
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    }
    *out = &file->base;
    return ERR_OK;
}

void uv_file_close(struct env_file *file)
{
    close(uv_file_of(file)->fd);
    mem_free(file);
}

/* The kernel reads ahead in units of many blocks, and one bad block fails its
 * whole unit. From now on it reads only the blocks that are requested. */
static enum err read_failed(struct uv_file *file, uint64_t offset, size_t size)
{
    enum err e = err_from_errno(errno);
    if (e == ERR_IO && !file->direct) {
        (void)posix_fadvise(file->fd, 0, 0, POSIX_FADV_RANDOM);
        uv_file_evict(&file->base, offset, size);
    }
    return e;
}

enum err uv_file_pread(struct env_file *base, void *buf, size_t size,
                       uint64_t offset, size_t *got)
{
    struct uv_file *file = uv_file_of(base);
    size_t done = 0, slice = io_slice_bytes();
    *got = 0;
    while (done < size) {
        bool direct = file->direct;
        size_t want = size - done < slice ? size - done : slice;
        ssize_t n =
            pread(file->fd, (char *)buf + done, want, (off_t)(offset + done));
        if (n < 0 && (errno == EINTR || go_buffered(file, direct))) {
            continue;
        }
        if (n < 0) {
            return read_failed(file, offset, size);
        }
        done += (size_t)n;
        /* A piece that is no whole block is the end; asking on from there
         * would be refused by direct I/O. */
        if (n == 0 || (direct && n % ENV_BLOCK_SIZE != 0)) {
            break;
        }
    }
    *got = done;
    return ERR_OK;
}

/* One system call. */
static ssize_t write_some(struct uv_file *file, const struct iovec *iov,
                          int n_iov, uint64_t offset, bool durable)
{
    if (durable && !file->no_dsync) {
        ssize_t n = pwritev2(file->fd, iov, n_iov, (off_t)offset, RWF_DSYNC);
        if (n >= 0 || (errno != EOPNOTSUPP && errno != ENOSYS)) {
            return n;
        }
        file->no_dsync = true;
    }
    return pwritev(file->fd, iov, n_iov, (off_t)offset);
}

/* Fills `part` with what is left after `skip` bytes of iov[0]. */
static int iov_part(struct iovec *part, const struct iovec *iov, int n_iov,
                    size_t skip)
{
    int n = n_iov < ENV_IOV_MAX ? n_iov : ENV_IOV_MAX;
    memcpy(part, iov, (size_t)n * sizeof *iov);
    part[0].iov_base = (char *)part[0].iov_base + skip;
    part[0].iov_len -= skip;
    return n;
}

static enum err write_all(struct uv_file *file, const struct iovec *iov,
                          int n_iov, uint64_t offset, bool durable)
{
    struct iovec part[ENV_IOV_MAX];
    size_t skip = 0;
    while (n_iov > 0) {
        if (skip == iov->iov_len) {
            iov++, n_iov--, skip = 0;
            continue;
        }
        bool direct = file->direct;
        int n_part = iov_part(part, iov, n_iov, skip);
        ssize_t n = write_some(file, part, n_part, offset, durable);
        if (n < 0 && (errno == EINTR || go_buffered(file, direct))) {
            continue;
        }
        if (n < 0) {
            return err_of_write(errno);
        }
        if (direct) {
            n -= n % ENV_BLOCK_SIZE; /* only whole blocks can be gone on from */
        }
        if (n == 0) {
            return ERR_NOSPACE;
        }
        offset += (uint64_t)n;
        for (size_t left = (size_t)n; left > 0;) {
            size_t step = iov->iov_len - skip;
            step = step < left ? step : left;
            skip += step;
            left -= step;
            if (skip == iov->iov_len && left > 0) {
                iov++, n_iov--, skip = 0;
            }
        }
    }
    return ERR_OK;
}

/* Waits until the device has the file's data. That makes nothing durable, so it
 * does not matter if the file system cannot do it. */
static enum err write_back(struct uv_file *file)
{
    unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                     SYNC_FILE_RANGE_WAIT_AFTER;
    file->unwritten = 0;
    if (sync_file_range(file->fd, 0, 0, flags) == 0 || errno == ENOSYS ||
        errno == EINVAL || errno == ESPIPE || errno == EPERM ||
        errno == EOPNOTSUPP) {
        return ERR_OK;
    }
    enum err e = err_from_errno(errno) == ERR_NOSPACE ? ERR_NOSPACE : ERR_IO;
    if (file->write_back_error != ERR_IO) {
        file->write_back_error = e;
    }
    return e;
}

/* Call before making the file's data durable. */
static enum err take_write_back_error(struct uv_file *file)
{
    enum err e = ERR_NOSPACE;
    (void)atomic_compare_exchange_strong(&file->write_back_error, &e, ERR_OK);
    return e;
}

static enum err write_slices(struct uv_file *file, struct iovec left,
                             uint64_t offset, size_t slice)
{
    enum err e = ERR_OK;
    while (e == ERR_OK && left.iov_len > 0) {
        /* A slice ends with a block, so that no block is written twice. */
        size_t most = slice - offset % ENV_BLOCK_SIZE;
        struct iovec part = {left.iov_base,
                             left.iov_len < most ? left.iov_len : most};
        e = write_all(file, &part, 1, offset, false);
        left = (struct iovec){(char *)left.iov_base + part.iov_len,
                              left.iov_len - part.iov_len};
        offset += part.iov_len;
        file->unwritten += part.iov_len;
        /* A flush writes a little to each of many files. */
        if (e == ERR_OK && (file->unwritten >= most || file->cached)) {
            e = write_back(file);
        }
    }
    return e;
}

enum err uv_file_pwritev(struct env_file *base, const struct iovec *iov,
                         int n_iov, uint64_t offset, bool durable)
{
    struct uv_file *file = uv_file_of(base);
    if (file->write_back_error == ERR_IO) {
        return ERR_IO;
    }
    if (io_slice_bytes() != SIZE_MAX && n_iov == 1 && !durable) {
        return write_slices(file, *iov, offset, io_slice_bytes());
    }
    enum err e = durable ? take_write_back_error(file) : ERR_OK;
    if (e == ERR_OK) {
        e = write_all(file, iov, n_iov, offset, durable);
    }
    if (e == ERR_OK && durable && file->no_dsync) {
        e = uv_file_sync(base);
    }
    if (e == ERR_OK && !durable && file->cached) {
        /* This call does not wait, so it leaves errors to the next fsync. */
        (void)sync_file_range(file->fd, (off_t)offset, 0,
                              SYNC_FILE_RANGE_WRITE);
    }
    return e;
}

enum err uv_file_sync(struct env_file *base)
{
    int status;
    enum err earlier = take_write_back_error(uv_file_of(base));
    if (earlier != ERR_OK) {
        return earlier;
    }
    do {
        status = fdatasync(uv_file_of(base)->fd);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? ERR_OK : err_of_write(errno);
}

enum err uv_file_size(struct env_file *base, uint64_t *size)
{
    struct stat st;
    if (fstat(uv_file_of(base)->fd, &st) != 0) {
        return err_from_errno(errno);
    }
    *size = (uint64_t)st.st_size;
    return ERR_OK;
}

bool uv_file_has_links(struct env_file *file)
{
    struct stat st;
    return fstat(uv_file_fd(file), &st) != 0 || st.st_nlink > 1;
}

bool uv_path_is_missing(struct env *env, const char *path)
{
    struct stat st;
    (void)env;
    return stat(path, &st) != 0 && errno == ENOENT;
}

enum file_place uv_file_place(struct env_file *file, const char *path)
{
    struct stat named, opened;
    bool found = stat(path, &named) == 0;
    if ((!found && errno != ENOENT) || fstat(uv_file_fd(file), &opened) != 0 ||
        (found && named.st_dev == opened.st_dev &&
         named.st_ino == opened.st_ino)) {
        return FILE_IN_PLACE;
    }
    return opened.st_nlink == 0 ? FILE_DELETED : FILE_ELSEWHERE;
}

enum err uv_file_truncate(struct env_file *base, uint64_t size)
{
    int status;
    do {
        status = ftruncate(uv_file_of(base)->fd, (off_t)size);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? ERR_OK : err_of_write(errno);
}

void uv_file_allocate(struct env_file *file, uint64_t offset, uint64_t size)
{
    (void)!fallocate(uv_file_fd(file), 0, (off_t)offset, (off_t)size);
}

enum err uv_file_time(struct env_file *base, int64_t *wall_ms)
{
    struct stat st;
    if (fstat(uv_file_of(base)->fd, &st) != 0) {
        return err_from_errno(errno);
    }
    *wall_ms = (int64_t)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
    return ERR_OK;
}

enum err uv_file_set_time(struct env_file *base, int64_t wall_ms)
{
    struct timespec times[] = {
        {.tv_nsec = UTIME_OMIT}, /* of the last read */
        {.tv_sec = wall_ms / 1000, .tv_nsec = wall_ms % 1000 * 1000000}};
    ASSERT(wall_ms >= 0);
    return futimens(uv_file_of(base)->fd, times) == 0 ? ERR_OK
                                                      : err_of_write(errno);
}

enum err uv_file_rename(struct env *env, const char *from, const char *to)
{
    (void)env;
    return rename(from, to) == 0 ? ERR_OK : err_from_errno(errno);
}

/* ---- directories --------------------------------------------------------- */
static enum err sync_fd(int fd, int (*sync_call)(int fd))
{
    int status;
    do {
        status = sync_call(fd);
    } while (status != 0 && errno == EINTR);
    return status == 0 ? ERR_OK : err_of_write(errno);
}

/* Opens `path` and applies a syncing call to it. */
static enum err sync_path(const char *path, int (*sync_call)(int fd))
{
    int fd = open_retry(path, O_RDONLY);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    enum err e = sync_fd(fd, sync_call);
    close(fd);
    return e;
}

/* Opens the directory that holds `path`, so that a name in it can be made
 * durable; before anything is done to the name. */
static int open_parent(const char *path)
{
    char parent[LIMIT_PATH];
    env_path_parent(path, parent);
    return open_retry(parent, O_RDONLY | O_DIRECTORY);
}

enum err uv_file_replace(struct env *env, const char *from, const char *to)
{
    int parent = open_parent(to);
    if (parent < 0) {
        return err_from_errno(errno);
    }
    enum err e = uv_file_rename(env, from, to);
    if (e == ERR_OK) {
        e = sync_fd(parent, fsync);
        if (err_is_shortage(e)) { /* that would say that nothing is replaced */
            e = ERR_IO;
        }
    }
    close(parent);
    return e;
}

enum err uv_dir_make_one(struct env *env, const char *path)
{
    struct stat st;
    (void)env;
    if (stat(path, &st) == 0) {
        return ERR_EXISTS; /* its parent may not be ours to read */
    }
    int parent = open_parent(path);
    if (parent < 0) {
        return err_from_errno(errno);
    }
    enum err e = mkdir(path, 0755) == 0 ? ERR_OK : err_from_errno(errno);
    if (e == ERR_OK) {
        e = sync_fd(parent, fsync);
        if (e != ERR_OK) { /* it would be taken for durable the next time */
            rmdir(path);
        }
    }
    close(parent);
    return e;
}

void uv_dirs_prepare(const char *const *paths, unsigned n)
{
    const char *made[ENV_DIRS_MAX];
    unsigned n_made = 0;
    int parent = open_parent(paths[0]);
    if (parent < 0) {
        return;
    }
    for (unsigned i = 0; i < n; i++) {
        if (mkdir(paths[i], 0755) == 0) {
            made[n_made++] = paths[i];
        }
    }
    /* A directory that exists is assumed to be durable. */
    if (n_made > 0 && sync_fd(parent, fsync) != ERR_OK) {
        while (n_made > 0) {
            rmdir(made[--n_made]);
        }
    }
    close(parent);
}

enum err uv_dir_sync(struct env *env, const char *path)
{
    (void)env;
    return sync_path(path, fsync);
}

/* Names of a directory, sorted. */
struct name_list {
    char **names;
    size_t size, capacity;
};

static void names_free(struct name_list *list)
{
    for (size_t i = 0; i < list->size; i++) {
        mem_free(list->names[i]);
    }
    mem_free(list->names);
}

static int names_compare(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void names_add(struct name_list *list, const char *name)
{
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        return;
    }
    if (list->size == list->capacity) {
        list->capacity = list->capacity * 2 + 16;
        list->names =
            mem_realloc(list->names, list->capacity * sizeof list->names[0]);
    }
    list->names[list->size++] = mem_strdup(name);
}

static enum err names_read(const char *path, struct name_list *list)
{
    DIR *dir = opendir(path);
    struct dirent *entry;
    memset(list, 0, sizeof *list);
    if (dir == NULL) {
        return err_from_errno(errno);
    }
    while (errno = 0, (entry = readdir(dir)) != NULL) {
        names_add(list, entry->d_name);
    }
    enum err e = err_from_errno(errno);
    closedir(dir);
    if (e != ERR_OK) {
        names_free(list);
    } else if (list->size > 0) {
        qsort(list->names, list->size, sizeof list->names[0], names_compare);
    }
    return e;
}

enum err uv_dir_list(struct env *env, const char *path,
                     void (*each)(void *arg, const char *name), void *arg)
{
    struct name_list list;
    enum err e = names_read(path, &list);
    (void)env;
    if (e != ERR_OK) {
        return e;
    }
    for (size_t i = 0; i < list.size; i++) {
        each(arg, list.names[i]);
    }
    names_free(&list);
    return ERR_OK;
}

static enum err remove_entry(struct env *env, const char *dir, const char *name)
{
    char path[LIMIT_PATH];
    struct stat st;
    int length = snprintf(path, sizeof path, "%s/%s", dir, name);
    if (length < 0 || length >= LIMIT_PATH) {
        return ERR_TOO_LARGE;
    }
    if (lstat(path, &st) != 0) {
        return err_from_errno(errno);
    }
    return S_ISDIR(st.st_mode) ? uv_dir_remove(env, path)
                               : uv_file_unlink(env, path);
}

enum err uv_dir_remove(struct env *env, const char *path)
{
    struct name_list list;
    enum err e = names_read(path, &list);
    if (e != ERR_OK) {
        return e;
    }
    for (size_t i = 0; i < list.size && e == ERR_OK; i++) {
        e = remove_entry(env, path, list.names[i]);
    }
    names_free(&list);
    if (e == ERR_OK && rmdir(path) != 0) {
        e = err_from_errno(errno);
    }
    return e;
}

enum err uv_fs_space(struct env *env, const char *path, uint64_t *total,
                     uint64_t *available)
{
    struct statvfs st;
    (void)env;
    if (statvfs(path, &st) != 0) {
        return err_from_errno(errno);
    }
    *total = (uint64_t)st.f_blocks * st.f_frsize;
    *available = (uint64_t)st.f_bavail * st.f_frsize;
    return ERR_OK;
}

enum err uv_fs_reserve(struct env *env, const char *path, uint64_t bytes)
{
    (void)env;
    if (bytes == 0) {
        return unlink(path) == 0 || errno == ENOENT ? ERR_OK
                                                    : err_from_errno(errno);
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    int error = posix_fallocate(fd, 0, (off_t)bytes);
    close(fd);
    if (error == 0) {
        return ERR_OK;
    }
    (void)unlink(path);
    return err_from_errno(error);
}

/* ---- the lock of a data directory ---------------------------------------- */
struct dir_lock {
    int fd;
    struct dir_lock *next;
};

enum err uv_dir_lock(struct env *env, const char *path)
{
    char file[LIMIT_PATH];
    int length = snprintf(file, sizeof file, "%s/lock", path);
    if (length < 0 || length >= LIMIT_PATH) {
        return ERR_TOO_LARGE;
    }
    int fd = open_retry(file, O_RDWR | O_CREAT);
    if (fd < 0) {
        return err_from_errno(errno);
    }
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        enum err e = errno == EWOULDBLOCK ? ERR_BUSY : err_from_errno(errno);
        close(fd);
        return e;
    }
    struct dir_lock *lock = mem_alloc(sizeof *lock);
    lock->fd = fd;
    uv_syncfs_register(path);
    lock->next = uv_env_of(env)->locks;
    uv_env_of(env)->locks = lock;
    return ERR_OK;
}

void uv_dir_locks_release(struct uv_env *env)
{
    while (env->locks != NULL) {
        struct dir_lock *lock = env->locks;
        env->locks = lock->next;
        close(lock->fd);
        mem_free(lock);
    }
}

/* Frees the blocks of large deleted files in small steps.
 *
 * Freeing a segment at once occupies the file system's journal, and with
 * `discard` also the device, while the WAL's fsyncs wait. So a large file is
 * unlinked while it is open, and one thread of the process then truncates it
 * step by step. Callers only see the free space arrive later. A disk that is
 * running out of space gets it at once. */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/env/env_uv_impl.h"

#define STEP_BYTES ((off_t)4 << 20)
/* Each queued file holds a descriptor. Further files are freed at once. */
#define QUEUE_MAX 64
/* Gradual freeing needs this much free space, and this fraction of the disk. */
#define FREE_BYTES_MIN ((uint64_t)4 << 30)
#define FREE_PART_MIN 8
#define PAUSE_US_MAX 100000
/* How often and how long to wait for other descriptors of a file to close. */
#define SHARED_TRIES 20
#define SHARED_WAIT_US 10000

struct deleted_file {
    int fd;
    char dir[LIMIT_PATH];
};

static struct {
    pthread_mutex_t mutex;
    struct deleted_file files[QUEUE_MAX];
    unsigned first;
    atomic_uint count; /* the thread runs while this is not 0 */
} queue = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static bool has_spare_space(int fd)
{
    struct statvfs st;
    return fstatvfs(fd, &st) == 0 &&
           st.f_bavail >= st.f_blocks / FREE_PART_MIN &&
           (uint64_t)st.f_bavail * st.f_frsize >= FREE_BYTES_MIN;
}

/* The kernel grants a write lease only if no other descriptor, in any process,
 * has the file open. */
static bool is_only_descriptor(int fd)
{
    /* Breaking a lease would send SIGIO, which ends the process. */
    bool retry = fcntl(fd, F_SETSIG, SIGURG) == 0;
    for (int tries = 0; retry && tries < SHARED_TRIES; tries++) {
        if (fcntl(fd, F_SETLEASE, F_WRLCK) == 0) {
            return fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
        }
        retry = errno == EAGAIN && usleep(SHARED_WAIT_US) == 0;
    }
    return false;
}

/* A crash must not bring a truncated file back. If the file's directory was
 * removed too, that removal is made durable instead. */
static bool make_deletion_durable(char dir[LIMIT_PATH])
{
    char parent[LIMIT_PATH];
    enum err e = uv_dir_sync(NULL, dir);
    env_path_parent(dir, parent);
    return (e == ERR_NOT_FOUND ? uv_dir_sync(NULL, parent) : e) == ERR_OK;
}

static void shrink(struct deleted_file *file)
{
    struct stat st;
    /* A hard link or a reader still needs the contents. */
    if (fstat(file->fd, &st) != 0 || st.st_nlink > 0 ||
        !is_only_descriptor(file->fd) || !make_deletion_durable(file->dir)) {
        return;
    }
    for (off_t size = (st.st_size - 1) / STEP_BYTES * STEP_BYTES;
         size > 0 && has_spare_space(file->fd); size -= STEP_BYTES) {
        uint64_t begun_ns = uv_hrtime();
        if (ftruncate(file->fd, size) != 0) {
            return;
        }
        /* Leaves the disk to other I/O for as long, unless files pile up. */
        uint64_t us = (uv_hrtime() - begun_ns) / 1000;
        if (atomic_load(&queue.count) < QUEUE_MAX / 4) {
            usleep(us < PAUSE_US_MAX ? (useconds_t)us : PAUSE_US_MAX);
        }
    }
}

static void *reclaim_main(void *arg)
{
    pthread_mutex_lock(&queue.mutex);
    while (queue.count > 0) {
        struct deleted_file *file = &queue.files[queue.first];
        pthread_mutex_unlock(&queue.mutex);
        shrink(file);
        close(file->fd);
        pthread_mutex_lock(&queue.mutex);
        queue.first = (queue.first + 1) % QUEUE_MAX;
        queue.count--;
    }
    pthread_mutex_unlock(&queue.mutex);
    return arg;
}

static bool start_thread(void)
{
    pthread_t thread;
    return pthread_create(&thread, NULL, reclaim_main, NULL) == 0 &&
           pthread_detach(thread) == 0;
}

static bool enqueue(int fd, const char *path)
{
    pthread_mutex_lock(&queue.mutex);
    bool queued =
        queue.count < QUEUE_MAX && (queue.count > 0 || start_thread());
    if (queued) {
        struct deleted_file *file =
            &queue.files[(queue.first + queue.count++) % QUEUE_MAX];
        file->fd = fd;
        env_path_parent(path, file->dir);
    }
    pthread_mutex_unlock(&queue.mutex);
    return queued;
}

/* NFS and FUSE keep an open file under a hidden name, which would prevent the
 * removal of its directory. Like tmpfs and btrfs, they have no device number.
 */
static bool is_worth_pacing(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0 && S_ISREG(st.st_mode) &&
           st.st_size > STEP_BYTES && major(st.st_dev) != 0;
}

enum err uv_file_unlink(struct env *env, const char *path)
{
    int fd = is_worth_pacing(path)
                 ? open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC)
                 : -1;
    enum err e = unlink(path) == 0 ? ERR_OK : err_from_errno(errno);
    (void)env;
    if (fd >= 0 && !(e == ERR_OK && has_spare_space(fd) && enqueue(fd, path))) {
        close(fd);
    }
    return e;
}

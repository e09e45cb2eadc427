/* Syncs a whole file system with syncfs, where that is known to persist the
 * data and to report errors. On FUSE, for example, syncfs succeeds without
 * doing either. */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/env/env_uv_impl.h"
#include "base/limits.h"
#include "base/log/log.h"

/* A file system to sync. `fd` is opened before anything is written, because the
 * kernel reports a failed write-back only to descriptors that were open at the
 * time, and only once. */
struct file_system {
    char path[LIMIT_PATH];
    dev_t device;
    int fd;
    atomic_bool trusted;
    pthread_mutex_t syncing;
    atomic_ullong n_started; /* syncs; changed with `syncing` held */
};

enum { FILE_SYSTEMS_MAX = 2 * LIMIT_DATA_DIRS };
static struct {
    pthread_mutex_t mutex;
    struct file_system all[FILE_SYSTEMS_MAX];
    int n;
} known = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* syncfs reports write-back errors since Linux 5.8, and errors of the journal
 * commit and the device flush since 5.17. */
static bool kernel_reports_errors(void)
{
    struct utsname system;
    char *rest;
    if (uname(&system) != 0) {
        return false;
    }
    long major = strtol(system.release, &rest, 10);
    long minor = *rest == '.' ? strtol(rest + 1, NULL, 10) : 0;
    return major > 5 || (major == 5 && minor >= 17);
}

static bool type_is_trusted(int fd)
{
    struct statfs fs;
    if (fstatfs(fd, &fs) != 0) {
        return false;
    }
    uint32_t type = (uint32_t)fs.f_type;
    return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC ||
           type == BTRFS_SUPER_MAGIC || type == TMPFS_MAGIC;
}

/* Finds a file system by path, or else by the device in `st` (may be NULL). A
 * known path keeps its entry even after a new mount at that path. Called with
 * the mutex held. */
static struct file_system *find(const char *path, const struct stat *st)
{
    struct file_system *same_device = NULL;
    for (int i = 0; i < known.n; i++) {
        if (strcmp(known.all[i].path, path) == 0) {
            return &known.all[i];
        }
        if (st != NULL && known.all[i].device == st->st_dev) {
            same_device = &known.all[i];
        }
    }
    return same_device;
}

static struct file_system *file_system_of(const char *path)
{
    struct stat st;
    bool exists = stat(path, &st) == 0;
    pthread_mutex_lock(&known.mutex);
    struct file_system *fs = find(path, exists ? &st : NULL);
    pthread_mutex_unlock(&known.mutex);
    return fs;
}

void uv_syncfs_register(const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    bool usable = fstat(fd, &st) == 0 && strlen(path) < LIMIT_PATH &&
                  kernel_reports_errors() && type_is_trusted(fd);
    pthread_mutex_lock(&known.mutex);
    if (usable && known.n < FILE_SYSTEMS_MAX && find(path, &st) == NULL) {
        struct file_system *fs = &known.all[known.n++];
        strcpy(fs->path, path);
        fs->device = st.st_dev;
        fs->fd = fd;
        fs->trusted = true;
        pthread_mutex_init(&fs->syncing, NULL);
    } else {
        close(fd);
    }
    pthread_mutex_unlock(&known.mutex);
}

bool uv_syncfs_covers(const char *path, struct env_file *file)
{
    struct stat st;
    const struct file_system *fs = file_system_of(path);
    return fs != NULL && fs->trusted && fstat(uv_file_fd(file), &st) == 0 &&
           st.st_dev == fs->device;
}

/* syncfs reports an error to only one caller, even if another shard's files
 * failed. So calls are serialized, and after an error every shard falls back to
 * fsyncing its own files. The extra fsync here flushes the device's cache,
 * which syncfs does not do on ext2. Callers that have waited share one sync:
 * any that started after a caller arrived covers that caller's writes. */
enum err uv_syncfs(struct env *env, const char *path)
{
    struct file_system *fs = file_system_of(path);
    enum err e = ERR_UNSUPPORTED;
    (void)env;
    if (fs == NULL) {
        return e;
    }
    uint64_t n_before = atomic_load(&fs->n_started);
    pthread_mutex_lock(&fs->syncing);
    if (fs->trusted && atomic_load(&fs->n_started) > n_before) {
        e = ERR_OK;
    } else if (fs->trusted) {
        atomic_fetch_add(&fs->n_started, 1);
        bool synced = syncfs(fs->fd) == 0 && fsync(fs->fd) == 0;
        e = synced                                 ? ERR_OK
            : err_from_errno(errno) == ERR_NOSPACE ? ERR_NOSPACE
                                                   : ERR_IO;
        fs->trusted = synced;
        if (!synced) {
            log_warn("disk",
                     "cannot sync the file system of %s: %s; each file is "
                     "fsynced separately until the next restart",
                     fs->path, err_text(e));
        }
    }
    pthread_mutex_unlock(&fs->syncing);
    return e;
}

/* A backup in a directory of a file system, locked with flock. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"
#include "tools/commands/backup/store/medium.h"

#define NEW_MANIFEST "snapshots/new.tmp"

static bool is_unsupported(int error)
{
    return error == ESPIPE || error == EOPNOTSUPP || error == ENOSYS ||
           error == ENOLCK;
}

static const char *advice_for(int error)
{
    if (error == ENOSPC || error == EDQUOT) {
        return " Free some space, for example with `flotilla backup prune`.";
    }
    return is_unsupported(error)
               ? " This file system does not support the operation. Use a "
                 "directory on another one, and copy the backup between them."
               : "";
}

static bool fail(const struct directory *d, const char *action,
                 const char *name)
{
    cli_fail(d->cli, EXIT_FAILED, "Cannot %s %s%s%s: %s.%s", action, d->path,
             name[0] == '\0' ? "" : "/", name, strerror(errno),
             advice_for(errno));
    return false;
}

/* The numbers of a folder's entries with this suffix, ascending. Free them with
 * mem_free. A missing folder is empty. NULL after an error. */
static int64_t *list_numbers(const struct directory *d, const char *folder,
                             const char *suffix, size_t *n)
{
    struct dirent **entries = NULL;
    int count = scandirat(d->fd, folder, &entries, NULL, alphasort);
    *n = 0;
    if (count < 0 && errno != ENOENT) {
        fail(d, "read", folder);
        return NULL;
    }
    int64_t *numbers =
        mem_alloc((count < 0 ? 0 : (size_t)count) * sizeof *numbers);
    for (int i = 0; i < count; i++) {
        int64_t number = directory_parse_number(entries[i]->d_name, suffix);
        if (number >= 0) {
            numbers[(*n)++] = number;
        }
        free(entries[i]);
    }
    free((void *)entries);
    return numbers;
}

/* ---- files --------------------------------------------------------------- */
static bool make_folder(const struct directory *d, const char *name)
{
    return mkdirat(d->fd, name, 0700) == 0 || errno == EEXIST ||
           fail(d, "create", name);
}

static bool remove_file(const struct directory *d, const char *name)
{
    ASSERT(d->use != DIRECTORY_READ && d->lock >= 0);
    return unlinkat(d->fd, name, 0) == 0 || errno == ENOENT ||
           fail(d, "delete", name);
}

/* Creates the file if `position` is 0. A failure is left in errno. */
static bool write_at(const struct directory *d, const char *name,
                     int64_t position, const struct buffer *data)
{
    ASSERT(d->use == DIRECTORY_CREATE);
    int fd = openat(d->fd, name,
                    O_WRONLY | O_CLOEXEC | O_NOFOLLOW |
                        (position == 0 ? O_CREAT | O_EXCL : 0),
                    0600);
    if (fd < 0) {
        return false;
    }
    for (size_t done = 0; done < data->size;) {
        size_t left = data->size - done;
        ssize_t n = position == 0 ? write(fd, data->data + done, left)
                                  : pwrite(fd, data->data + done, left,
                                           position + (off_t)done);
        if (n < 0 && errno != EINTR) {
            int error = errno;
            close(fd);
            errno = error;
            return false;
        }
        done += n < 0 ? 0 : (size_t)n;
    }
    /* Starts the write to disk, so that the later fsync is short. */
    (void)sync_file_range(fd, position, (off_t)data->size,
                          SYNC_FILE_RANGE_WRITE);
    return close(fd) == 0;
}

static bool write_file(const struct directory *d, const char *name,
                       const struct buffer *data)
{
    return remove_file(d, name) &&
           (write_at(d, name, 0, data) || fail(d, "write", name));
}

static int64_t file_size(const struct directory *d, const char *name)
{
    struct stat st;
    return fstatat(d->fd, name, &st, 0) == 0 ? st.st_size : -1;
}

/* Extends a file of this size. If the file system cannot append, and has left
 * the file unchanged, this sets `unsupported` and prints nothing. */
static bool append(const struct directory *d, const char *name, int64_t size,
                   const struct buffer *data, bool *unsupported)
{
    ASSERT(size > 0);
    if (write_at(d, name, size, data)) {
        return true;
    }
    /* Mounted object stores that cannot append return a variety of errors. */
    int error = errno;
    *unsupported = (is_unsupported(error) || error == EPERM ||
                    error == EACCES || error == EINVAL) &&
                   file_size(d, name) == size;
    errno = error;
    return !*unsupported && fail(d, "append to", name);
}

static bool truncate_file(const struct directory *d, const char *name,
                          int64_t size)
{
    int fd = openat(d->fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return false;
    }
    bool ok = ftruncate(fd, size) == 0 && fsync(fd) == 0;
    return close(fd) == 0 && ok;
}

static bool sync_file(const struct directory *d, const char *name)
{
    int fd = openat(d->fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return fail(d, "open", name);
    }
    /* Some network file systems return EINVAL for a folder. */
    bool ok = fsync(fd) == 0 || errno == EINVAL || fail(d, "fsync", name);
    close(fd);
    return ok;
}

/* ---- opening ------------------------------------------------------------- */
static int is_content(const struct dirent *entry)
{
    return entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0;
}

static bool is_empty(const struct directory *d)
{
    struct dirent **entries = NULL;
    int count = scandirat(d->fd, ".", &entries, is_content, NULL);
    for (int i = 0; i < count; i++) {
        free(entries[i]);
    }
    free((void *)entries);
    return count == 0;
}

static int take_lock(struct directory *d, enum directory_use use)
{
    bool reads = use == DIRECTORY_READ;
    int flags = (reads ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NOFOLLOW;
    if (use == DIRECTORY_CREATE && is_empty(d)) {
        flags |= O_CREAT;
    }
    d->lock = openat(d->fd, LOCK_FILE, flags, 0600);
    if (d->lock < 0 && errno == ENOENT) {
        return reads ? EXIT_DONE : directory_reject(d);
    }
    if (d->lock >= 0 &&
        flock(d->lock, (reads ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0) {
        return EXIT_DONE;
    }
    if (errno == EWOULDBLOCK) {
        return cli_fail(d->cli, EXIT_REFUSED,
                        "Another `flotilla backup` command is using %s. Try "
                        "again when it has finished.",
                        d->path);
    }
    fail(d, "lock", LOCK_FILE);
    return EXIT_FAILED;
}

/* Opens the directory, and returns an exit status. */
static int open_path(struct directory *d, bool creates)
{
    bool created = creates && mkdir(d->path, 0700) == 0;
    if (creates && !created && errno != EEXIST) {
        fail(d, "create", "");
        return EXIT_FAILED;
    }
    d->fd = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (d->fd < 0) {
        int status = errno == ENOENT ? EXIT_NOT_FOUND : EXIT_FAILED;
        fail(d, "open", "");
        return status;
    }
    return !created || sync_file(d, "..") ? EXIT_DONE : EXIT_FAILED;
}

static int open_local(struct directory *d, struct file_set *snapshots)
{
    bool creates = d->use == DIRECTORY_CREATE;
    int status = open_path(d, creates);
    if (status == EXIT_DONE) {
        status = take_lock(d, d->use);
    }
    if (status != EXIT_DONE) {
        return status;
    }
    if (creates && !(make_folder(d, "snapshots") && make_folder(d, "data") &&
                     sync_file(d, "."))) {
        return EXIT_FAILED;
    }
    size_t n = 0;
    int64_t *numbers = list_numbers(d, "snapshots", ".manifest", &n);
    status = numbers == NULL ? EXIT_FAILED : EXIT_DONE;
    for (size_t i = 0; i < n; i++) {
        file_set_insert(snapshots, numbers[i]);
    }
    mem_free(numbers);
    return status;
}

static void close_local(struct directory *d)
{
    if (d->lock >= 0) {
        close(d->lock);
    }
    if (d->fd >= 0) {
        close(d->fd);
    }
}

/* ---- manifests ----------------------------------------------------------- */
static const char *read_file(const struct directory *d, const char *name,
                             size_t size, uint8_t *into)
{
    int fd = openat(d->fd, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const char *problem = NULL;
    if (fd < 0) {
        return strerror(errno);
    }
    for (size_t done = 0; problem == NULL && done < size;) {
        ssize_t n = read(fd, into + done, size - done);
        if (n > 0) {
            done += (size_t)n;
        } else {
            problem = n < 0 ? strerror(errno) : "it was truncated";
        }
    }
    close(fd);
    return problem;
}

static bool publish(const struct directory *d, const char *name,
                    const struct buffer *data, bool replaces)
{
    (void)replaces; /* the lock rules out an unexpected manifest */
    return write_file(d, NEW_MANIFEST, data) && sync_file(d, NEW_MANIFEST) &&
           (renameat(d->fd, NEW_MANIFEST, d->fd, name) == 0 ||
            fail(d, "rename", NEW_MANIFEST)) &&
           sync_file(d, "snapshots");
}

static bool unpublish(const struct directory *d, const char *name)
{
    return remove_file(d, name) && sync_file(d, "snapshots");
}

/* ---- data files ---------------------------------------------------------- */
static enum write_result write_data(const struct directory *d, int64_t file,
                                    int64_t position, const struct buffer *data)
{
    char folder[DIRECTORY_NAME_SIZE];
    char name[DIRECTORY_NAME_SIZE];
    bool unsupported = false;
    directory_folder_name(file, folder);
    directory_file_name(file, name);
    bool ok = position == 0
                  ? make_folder(d, folder) && write_file(d, name, data)
                  : append(d, name, position, data, &unsupported);
    if (ok) {
        return WRITE_DONE;
    }
    if (unsupported) {
        return WRITE_CANNOT_APPEND;
    }
    /* Remove the partial write. On a full disk, that may free enough space for
     * a checkpoint. */
    (void)truncate_file(d, name, position);
    return WRITE_FAILED;
}

static bool sync_files(const struct directory *d, const struct file_set *set)
{
    const int64_t *files = (void *)set->numbers.data;
    size_t n = set->numbers.size / sizeof *files;
    bool ok = true;
    for (size_t i = 0; ok && i < n; i++) {
        char name[DIRECTORY_NAME_SIZE];
        directory_file_name(files[i], name);
        ok = sync_file(d, name);
        if (ok && (i == 0 || files[i] / DATA_FILES_PER_FOLDER !=
                                 files[i - 1] / DATA_FILES_PER_FOLDER)) {
            directory_folder_name(files[i], name);
            ok = sync_file(d, name);
        }
    }
    return ok && sync_file(d, "data");
}

static bool sweep_folder(const struct directory *d, int64_t number,
                         int64_t first, const struct file_set *used)
{
    char folder[DIRECTORY_NAME_SIZE];
    size_t n = 0;
    directory_folder_name(number, folder);
    int64_t *files = list_numbers(d, folder, ".log", &n);
    bool ok = files != NULL;
    for (size_t i = 0; ok && i < n; i++) {
        char name[DIRECTORY_NAME_SIZE];
        directory_file_name(files[i], name);
        ok = files[i] < first || file_set_has(used, files[i]) ||
             remove_file(d, name);
    }
    (void)unlinkat(d->fd, folder, AT_REMOVEDIR); /* fails unless empty */
    mem_free(files);
    return ok;
}

static bool sweep(const struct directory *d, int64_t first,
                  const struct file_set *used,
                  const struct backup_manifest *newest)
{
    (void)newest; /* no operation outlasts the lock */
    size_t n = 0;
    int64_t *folders = list_numbers(d, "data", "", &n);
    bool ok = folders != NULL;
    for (size_t i = 0; ok && i < n; i++) {
        ok = folders[i] + DATA_FILES_PER_FOLDER <= first ||
             sweep_folder(d, folders[i], first, used);
    }
    mem_free(folders);
    return ok;
}

const struct medium local_medium = {.open = open_local,
                                    .close = close_local,
                                    .size = file_size,
                                    .read = read_file,
                                    .publish = publish,
                                    .unpublish = unpublish,
                                    .write = write_data,
                                    .sync = sync_files,
                                    .truncate = truncate_file,
                                    .sweep = sweep};

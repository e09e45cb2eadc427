#include "tools/commands/backup/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/mem.h"

#define LOCK_FILE "flotilla-backup.lock"
#define NEW_MANIFEST "snapshots/new.tmp"
#define NUMBER_DIGITS 12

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

bool directory_fail(const struct directory *d, const char *action,
                    const char *name)
{
    cli_fail(d->cli, EXIT_FAILED, "Cannot %s %s%s%s: %s.%s", action, d->path,
             name[0] == '\0' ? "" : "/", name, strerror(errno),
             advice_for(errno));
    return false;
}

/* ---- names --------------------------------------------------------------- */
static void manifest_name(int64_t number, char name[DIRECTORY_NAME_SIZE])
{
    if (number == DIRECTORY_CHECKPOINT) {
        snprintf(name, DIRECTORY_NAME_SIZE, "snapshots/checkpoint");
    } else {
        snprintf(name, DIRECTORY_NAME_SIZE, "snapshots/%012" PRId64 ".manifest",
                 number);
    }
}

void directory_folder_name(int64_t file, char name[DIRECTORY_NAME_SIZE])
{
    snprintf(name, DIRECTORY_NAME_SIZE, "data/%012" PRId64,
             file - file % DATA_FILES_PER_FOLDER);
}

void directory_file_name(int64_t file, char name[DIRECTORY_NAME_SIZE])
{
    directory_folder_name(file, name);
    size_t n = strlen(name);
    snprintf(name + n, DIRECTORY_NAME_SIZE - n, "/%012" PRId64 ".log", file);
}

static int by_number(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* The numbers of a folder's entries with this suffix, ascending. Free them with
 * mem_free. A missing folder is empty. NULL after an error. */
static int64_t *list_numbers(const struct directory *d, const char *folder,
                             const char *suffix, size_t *n)
{
    struct dirent **entries = NULL;
    int count = scandirat(d->fd, folder, &entries, NULL, NULL);
    *n = 0;
    if (count < 0 && errno != ENOENT) {
        directory_fail(d, "read", folder);
        return NULL;
    }
    int64_t *numbers =
        mem_alloc((count < 0 ? 0 : (size_t)count) * sizeof *numbers);
    for (int i = 0; i < count; i++) {
        const char *name = entries[i]->d_name;
        if (strspn(name, "0123456789") == NUMBER_DIGITS &&
            strcmp(name + NUMBER_DIGITS, suffix) == 0) {
            numbers[(*n)++] = strtoll(name, NULL, 10);
        }
        free(entries[i]);
    }
    free((void *)entries);
    qsort(numbers, *n, sizeof *numbers, by_number);
    return numbers;
}

/* ---- files --------------------------------------------------------------- */
bool directory_make_folder(const struct directory *d, const char *name)
{
    return mkdirat(d->fd, name, 0700) == 0 || errno == EEXIST ||
           directory_fail(d, "create", name);
}

static bool remove_file(const struct directory *d, const char *name)
{
    ASSERT(d->use != DIRECTORY_READ && d->lock >= 0);
    return unlinkat(d->fd, name, 0) == 0 || errno == ENOENT ||
           directory_fail(d, "delete", name);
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

bool directory_write(const struct directory *d, const char *name,
                     const struct buffer *data)
{
    return remove_file(d, name) &&
           (write_at(d, name, 0, data) || directory_fail(d, "write", name));
}

int64_t directory_file_size(const struct directory *d, const char *name)
{
    struct stat st;
    return fstatat(d->fd, name, &st, 0) == 0 ? st.st_size : -1;
}

bool directory_append(const struct directory *d, const char *name, int64_t size,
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
                   directory_file_size(d, name) == size;
    errno = error;
    return !*unsupported && directory_fail(d, "append to", name);
}

bool directory_truncate(const struct directory *d, const char *name,
                        int64_t size)
{
    int fd = openat(d->fd, name, O_WRONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return false;
    }
    bool ok = ftruncate(fd, size) == 0 && fsync(fd) == 0;
    return close(fd) == 0 && ok;
}

bool directory_sync(const struct directory *d, const char *name)
{
    int fd = openat(d->fd, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return directory_fail(d, "open", name);
    }
    /* Some network file systems return EINVAL for a folder. */
    bool ok =
        fsync(fd) == 0 || errno == EINVAL || directory_fail(d, "fsync", name);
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
        return reads
                   ? EXIT_DONE
                   : cli_fail(d->cli, EXIT_REFUSED,
                              "%s is not a backup: it has no file " LOCK_FILE
                              ". A new backup needs a new or empty directory.",
                              d->path);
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
    directory_fail(d, "lock", LOCK_FILE);
    return EXIT_FAILED;
}

/* Opens the directory, and returns an exit status. */
static int open_path(struct directory *d, bool creates)
{
    bool created = creates && mkdir(d->path, 0700) == 0;
    if (creates && !created && errno != EEXIST) {
        directory_fail(d, "create", "");
        return EXIT_FAILED;
    }
    d->fd = open(d->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (d->fd < 0) {
        int status = errno == ENOENT ? EXIT_NOT_FOUND : EXIT_FAILED;
        directory_fail(d, "open", "");
        return status;
    }
    return !created || directory_sync(d, "..") ? EXIT_DONE : EXIT_FAILED;
}

int directory_open(struct directory *d, const struct cli *cli,
                   enum directory_use use)
{
    bool creates = use == DIRECTORY_CREATE;
    *d = (struct directory){.cli = cli,
                            .use = use,
                            .path = cli_argument(cli, 0),
                            .fd = -1,
                            .lock = -1};
    int status = open_path(d, creates);
    if (status == EXIT_DONE) {
        status = take_lock(d, use);
    }
    if (status != EXIT_DONE) {
        return status;
    }
    if (creates &&
        !(directory_make_folder(d, "snapshots") &&
          directory_make_folder(d, "data") && directory_sync(d, "."))) {
        return EXIT_FAILED;
    }
    d->snapshots = list_numbers(d, "snapshots", ".manifest", &d->n_snapshots);
    if (d->snapshots == NULL) {
        return EXIT_FAILED;
    }
    if (d->n_snapshots == 0 && !creates) {
        return cli_fail(
            cli, EXIT_NOT_FOUND,
            "%s has no complete snapshot. Check the path, or run `flotilla "
            "backup create` to finish an interrupted backup.",
            d->path);
    }
    return EXIT_DONE;
}

void directory_close(struct directory *d)
{
    if (d->lock >= 0) {
        close(d->lock);
    }
    if (d->fd >= 0) {
        close(d->fd);
    }
    mem_free(d->snapshots);
}

/* ---- manifests ----------------------------------------------------------- */
bool directory_has(const struct directory *d, int64_t number)
{
    char name[DIRECTORY_NAME_SIZE];
    manifest_name(number, name);
    return faccessat(d->fd, name, F_OK, 0) == 0;
}

int64_t directory_choose(const struct directory *d)
{
    int64_t number = cli_number(d->cli, "snapshot",
                                d->snapshots[d->n_snapshots - 1], 1, INT64_MAX);
    if (directory_has(d, number)) {
        return number;
    }
    cli_fail(d->cli, EXIT_NOT_FOUND,
             "%s has no snapshot %" PRId64 ". See `flotilla backup list`.",
             d->path, number);
    return 0;
}

/* Returns NULL on success, or a description of the problem. */
static const char *read_manifest(int fd, struct arena *arena,
                                 struct backup_manifest *out)
{
    struct stat st;
    if (fstat(fd, &st) != 0 || (size_t)st.st_size > MANIFEST_BYTES_MAX) {
        return "it is too large for a manifest";
    }
    size_t size = (size_t)st.st_size;
    uint8_t *data = arena_alloc(arena, size + 1);
    for (size_t done = 0; done < size;) {
        ssize_t n = read(fd, data + done, size - done);
        if (n <= 0) {
            return n < 0 ? strerror(errno) : "it was truncated";
        }
        done += (size_t)n;
    }
    return manifest_decode(data, size, arena, out);
}

bool directory_load(const struct directory *d, int64_t number,
                    struct arena *arena, struct backup_manifest *out)
{
    char name[DIRECTORY_NAME_SIZE];
    manifest_name(number, name);
    int fd = openat(d->fd, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return directory_fail(d, "read", name);
    }
    const char *problem = read_manifest(fd, arena, out);
    close(fd);
    if (problem == NULL && number != DIRECTORY_CHECKPOINT &&
        out->number != number) {
        problem = "it belongs to a snapshot with another number";
    }
    if (problem != NULL) {
        cli_fail(
            d->cli, EXIT_FAILED,
            "Cannot read %s/%s: %s. To continue without it, delete this file.",
            d->path, name, problem);
    }
    return problem == NULL;
}

bool directory_save(const struct directory *d, int64_t number,
                    const struct backup_manifest *manifest)
{
    char name[DIRECTORY_NAME_SIZE];
    struct buffer data = {0};
    struct arena arena = {0};
    struct backup_manifest decoded;
    /* No snapshot is ever replaced. */
    ASSERT(number == DIRECTORY_CHECKPOINT || d->n_snapshots == 0 ||
           number > d->snapshots[d->n_snapshots - 1]);
    manifest_name(number, name);
    manifest_encode(manifest, &data);
    /* Decode the manifest, so that an unreadable backup fails now and not
     * during a restore. */
    const char *problem =
        data.size > MANIFEST_BYTES_MAX
            ? "it lists too many files"
            : manifest_decode(data.data, data.size, &arena, &decoded);
    if (problem != NULL) {
        cli_fail(d->cli, EXIT_FAILED,
                 "Cannot write %s/%s: %s. Try again with --full.", d->path,
                 name, problem);
    }
    bool ok = problem == NULL && directory_write(d, NEW_MANIFEST, &data) &&
              directory_sync(d, NEW_MANIFEST) &&
              (renameat(d->fd, NEW_MANIFEST, d->fd, name) == 0 ||
               directory_fail(d, "rename", NEW_MANIFEST)) &&
              directory_sync(d, "snapshots");
    arena_free(&arena);
    buffer_free(&data);
    return ok;
}

bool directory_remove(const struct directory *d, int64_t number)
{
    char name[DIRECTORY_NAME_SIZE];
    manifest_name(number, name);
    return remove_file(d, name) && directory_sync(d, "snapshots");
}

/* ---- unused files -------------------------------------------------------- */
void file_set_add(struct file_set *set, const struct backup_manifest *manifest)
{
    struct manifest_walk walk = {.manifest = manifest};
    struct buffer added = {0};
    for (const struct backup_manifest_file *f;
         (f = manifest_next_file(&walk)) != NULL;) {
        if (!file_set_has(set, f->number)) {
            buffer_append(&added, &f->number, sizeof f->number);
        }
    }
    if (added.size > 0) {
        buffer_append(&set->numbers, added.data, added.size);
        qsort(set->numbers.data, set->numbers.size / sizeof(int64_t),
              sizeof(int64_t), by_number);
    }
    buffer_free(&added);
}

void file_set_insert(struct file_set *set, int64_t number)
{
    if (file_set_has(set, number)) {
        return;
    }
    size_t at = set->numbers.size / sizeof number;
    buffer_append(&set->numbers, &number, sizeof number);
    int64_t *numbers = (void *)set->numbers.data;
    for (; at > 0 && numbers[at - 1] > number; at--) {
        numbers[at] = numbers[at - 1];
    }
    numbers[at] = number;
}

bool file_set_has(const struct file_set *set, int64_t number)
{
    return set->numbers.size > 0 && bsearch(&number, set->numbers.data,
                                            set->numbers.size / sizeof number,
                                            sizeof number, by_number) != NULL;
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

bool directory_sweep(const struct directory *d, int64_t first,
                     const struct file_set *used)
{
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

/* A backup directory: its lock, its manifests, and the removal of unused files.
 *
 * Invariants:
 * - A manifest appears atomically, after every file that it lists is durable.
 * - A file that a snapshot lists never changes.
 * - Only names that this module generates are opened or removed.
 *
 * Blocking. A function that returns false has printed the error. */
#ifndef TOOLS_COMMANDS_BACKUP_DIRECTORY_H
#define TOOLS_COMMANDS_BACKUP_DIRECTORY_H

#include "tools/cli/cli.h"
#include "tools/commands/backup/manifest.h"

#define DIRECTORY_NAME_SIZE 64
#define DATA_FILES_PER_FOLDER 1000
/* A pseudo snapshot number for the manifest that records the progress of an
 * unfinished backup. */
#define DIRECTORY_CHECKPOINT 0

enum directory_use { DIRECTORY_READ, DIRECTORY_CHANGE, DIRECTORY_CREATE };

struct directory {
    const struct cli *cli;
    enum directory_use use;
    const char *path;
    int fd, lock;
    /* The snapshot numbers found by directory_open, ascending. */
    int64_t *snapshots;
    size_t n_snapshots;
};

/* Opens and locks the directory in the command's argument, and returns an exit
 * status. Except for DIRECTORY_CREATE, the directory must have a snapshot. Call
 * directory_close even after a failure. */
int directory_open(struct directory *d, const struct cli *cli,
                   enum directory_use use);
void directory_close(struct directory *d);
/* The number that --snapshot names, or the newest; 0 if that snapshot is
 * missing. */
int64_t directory_choose(const struct directory *d);
bool directory_has(const struct directory *d, int64_t number);
/* Reads the manifest with this number. `out` points into `arena`. */
bool directory_load(const struct directory *d, int64_t number,
                    struct arena *arena, struct backup_manifest *out);
bool directory_save(const struct directory *d, int64_t number,
                    const struct backup_manifest *manifest);
bool directory_remove(const struct directory *d, int64_t number);

/* A sorted set of file numbers. All zero is empty. */
struct file_set {
    struct buffer numbers;
};
void file_set_add(struct file_set *set, const struct backup_manifest *manifest);
/* Insertion is cheap if `number` is near the set's highest number. */
void file_set_insert(struct file_set *set, int64_t number);
bool file_set_has(const struct file_set *set, int64_t number);
/* Removes the data files from number `first` on that are not in `used`. */
bool directory_sweep(const struct directory *d, int64_t first,
                     const struct file_set *used);

/* ---- for data files ------------------------------------------------------ */
void directory_folder_name(int64_t file, char name[DIRECTORY_NAME_SIZE]);
void directory_file_name(int64_t file, char name[DIRECTORY_NAME_SIZE]);
bool directory_make_folder(const struct directory *d, const char *name);
/* Creates or replaces a file, without seeking. */
bool directory_write(const struct directory *d, const char *name,
                     const struct buffer *data);
/* Extends a file of this size. If the file system cannot append, and has left
 * the file unchanged, this sets `unsupported` and prints nothing. */
bool directory_append(const struct directory *d, const char *name, int64_t size,
                      const struct buffer *data, bool *unsupported);
/* Returns -1 after an error, and does not print the error. */
int64_t directory_file_size(const struct directory *d, const char *name);
/* Does not print an error if it fails. */
bool directory_truncate(const struct directory *d, const char *name,
                        int64_t size);
bool directory_sync(const struct directory *d, const char *name);
/* Reports errno for an action ("write") on a file. Returns false. */
bool directory_fail(const struct directory *d, const char *action,
                    const char *name);

#endif

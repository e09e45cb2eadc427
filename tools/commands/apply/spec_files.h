/* Decides which files of a directory `flotilla apply` reads, and which of the
 * others may declare something. Follows symbolic links, and takes each file and
 * directory once, whatever its names. */
#ifndef TOOLS_COMMANDS_APPLY_SPEC_FILES_H
#define TOOLS_COMMANDS_APPLY_SPEC_FILES_H

#include "base/buffer.h"
#include "registry/format/name_table.h"

struct path_list {
    struct buffer paths;
};
size_t path_count(const struct path_list *list);
const char *path_at(const struct path_list *list, size_t i);

/* Starts zeroed, except for the first three fields. */
struct spec_files {
    struct arena *arena;   /* holds the paths */
    bool recursive;        /* also select subdirectories and JSON files */
    const char **excludes; /* shell patterns, ended by NULL */

    struct path_list selected; /* to be read, in this order */
    struct path_list directories;
    struct name_table taken; /* by device and inode */
};

/* Selects a file, "-", or the files of a directory. Returns NULL or an error.
 */
const char *spec_files_add(struct spec_files *set, const char *path);
/* Notes a file that is read for another purpose, such as a schema. */
void spec_files_note_read(struct spec_files *set, const char *path);
/* Searches the added directories, after the last of the calls above. Calls
 * `found` for everything that was not read and may declare something. */
void spec_files_find_unread(struct spec_files *set,
                            void (*found)(void *arg, const char *path,
                                          const char *why),
                            void *arg);
void spec_files_free(struct spec_files *set);

#endif

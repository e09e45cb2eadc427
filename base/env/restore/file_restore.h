/* Detects that an open file was deleted, moved or replaced, and puts it back.
 * Writes to such a file still succeed, but no restart finds them. The functions
 * block, like those for files in env.h. */
#ifndef BASE_ENV_RESTORE_FILE_RESTORE_H
#define BASE_ENV_RESTORE_FILE_RESTORE_H

#include "base/env/env.h"

enum file_place {
    FILE_IN_PLACE,  /* the path names this file */
    FILE_ELSEWHERE, /* it has another name, or its file system was unmounted */
    FILE_DELETED,   /* it has no name, and is lost when it is closed */
};

/* An error of the disk gives FILE_IN_PLACE: the next write reports it. */
enum file_place env_file_place(struct env_file *file, const char *path);
/* True only if it is certain that no file or directory has this path. */
bool env_path_is_missing(struct env *env, const char *path);
/* Writes the first of STEM SUFFIX, STEM.1 SUFFIX and so on that is missing to
 * `out`, which has LIMIT_PATH bytes. ERR_EXISTS: a thousand are taken. */
MUST_USE enum err env_path_unused(struct env *env, const char *stem,
                                  const char *suffix, char *out);
/* Like env_dir_make, but a missing parent is ERR_NOT_FOUND. */
MUST_USE enum err env_subdir_make(struct env *env, const char *path);

/* Durably copies `file` to `path`, and creates missing directories. Another
 * file at that path is renamed to PATH[.N].saved. Nothing may write to `file`
 * meanwhile. Unless `copy` is NULL, opens the copy with `flags`. */
MUST_USE enum err env_file_restore(struct env_file *file, const char *path,
                                   int flags, struct env_file **copy);

#endif

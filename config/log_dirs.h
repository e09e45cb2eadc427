/* `log.dirs` as single directories. */
#ifndef CONFIG_LOG_DIRS_H
#define CONFIG_LOG_DIRS_H

#include "base/limits.h"
#include "config/keys.h"

/* The `i`th, in `out`; false when there are fewer. There is a first one. */
bool config_log_dir(const struct broker_config *c, int i, char out[LIMIT_PATH]);
/* Is `path` one of this list of directories (`cordoned.log.dirs`), or is the
 * list *, for all? */
bool config_lists_dir(const char *list, const char *path);
/* The same for all of these paths, with commas between them. */
bool config_lists_dirs(const char *list, const char *paths);
/* ERR_INVALID with a sentence: the list of `cordoned.log.dirs` names a path
 * that is none of `dirs`. */
MUST_USE enum err config_cordon_check(const char *list, const char *dirs,
                                      char *why, size_t why_size);
/* ERR_INVALID with a sentence: too many, too long, one twice or in another. */
MUST_USE enum err config_log_dirs_check(const struct broker_config *c,
                                        char *why, size_t why_size);

#endif

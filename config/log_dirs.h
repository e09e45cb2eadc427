/* Parses and validates `log.dirs`. */
#ifndef CONFIG_LOG_DIRS_H
#define CONFIG_LOG_DIRS_H

#include "base/limits.h"
#include "config/keys.h"

/* Copies the `i`th directory to `out`. False if there are fewer. The first
 * always exists. */
bool config_log_dir(const struct broker_config *c, int i, char out[LIMIT_PATH]);
/* Whether the list of directories (`cordoned.log.dirs`) contains `path`. The
 * list "*" contains every path. */
bool config_lists_dir(const char *list, const char *path);
/* Whether the list contains all of the comma-separated paths. */
bool config_lists_dirs(const char *list, const char *paths);
/* Returns ERR_INVALID with a message if `cordoned.log.dirs` has a path that is
 * not in `dirs`. */
MUST_USE enum err config_cordon_check(const char *list, const char *dirs,
                                      char *why, size_t why_size);
/* Returns ERR_INVALID with a message for too many directories, or one that is
 * too long, repeated or nested in another. */
MUST_USE enum err config_log_dirs_check(const struct broker_config *c,
                                        char *why, size_t why_size);

#endif

/* Detects paths that rely on shell syntax. */
#ifndef CONFIG_PATH_H
#define CONFIG_PATH_H

#include <stdbool.h>

/* True for paths such as "~/data" and "$HOME/data", which a shell would expand
 * but the broker would create literally. Write "./~" for that literal name.
 * Also true for surrounding quotes or a trailing comment, which would become
 * part of the name. */
bool config_path_is_for_shell(const char *path);
#define CONFIG_PATH_FOR_SHELL                                               \
    "~, $, quotes and # comments are not interpreted as in a shell; write " \
    "the full path"

#endif

/* Paths as people copy them from a shell's command line. */
#ifndef CONFIG_PATH_H
#define CONFIG_PATH_H

#include <stdbool.h>

/* "~/data", "$HOME/data": there a shell puts a directory's name, here it would
 * be a new directory of that name. One that is meant is "./~". Quotes around
 * a path and a comment behind it would be part of the name, too. */
bool config_path_is_for_shell(const char *path);
#define CONFIG_PATH_FOR_SHELL                                               \
    "~, $, quotes and # comments are not interpreted as in a shell; write " \
    "the full path"

#endif

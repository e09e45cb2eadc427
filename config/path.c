#include "config/path.h"

#include <string.h>

bool config_path_is_for_shell(const char *path)
{
    return path[0] == '$' || path[0] == '"' || path[0] == '\'' ||
           strstr(path, " #") != NULL || strstr(path, "\t#") != NULL ||
           (path[0] == '~' && (path[1] == '/' || path[1] == '\0'));
}

/* A line of the log as a JSON object, for what collects logs. */
#ifndef BASE_LOG_LOG_JSON_H
#define BASE_LOG_LOG_JSON_H

#include <stddef.h>

#include "base/log/log.h"

/* More than any line needs, with its newline and NUL. */
#define LOG_JSON_MAX 4096

/* {"time":..., "level":..., "component":..., "message":..., KEY: VALUE, ...}
 * and a newline; gives its length. `line` is what log_write made: the key=value
 * words at its end are fields of their own, numbers where they always are. One
 * named as another before it has `_` behind its name. Bytes that are no UTF-8
 * text become U+FFFD; of what is too long the end is missing, never the
 * object's. */
size_t log_json(char out[LOG_JSON_MAX], const char *time, enum log_level level,
                const char *component, const char *line);

#endif

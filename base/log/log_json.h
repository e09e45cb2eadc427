/* Formats a log line as a JSON object, for log collectors. */
#ifndef BASE_LOG_LOG_JSON_H
#define BASE_LOG_LOG_JSON_H

#include <stddef.h>

#include "base/log/log.h"

/* A buffer size that fits any JSON log line, with its newline and NUL. */
#define LOG_JSON_MAX 4096

/* Writes {"time":..., "level":..., "component":..., "message":..., KEY: VALUE,
 * ...} and a newline, and returns the length. `line` comes from log_write. Its
 * trailing key=value pairs become members, and are numbers if the key is always
 * numeric. A repeated key gets a `_` suffix. Invalid UTF-8 becomes U+FFFD. Long
 * content is truncated, but the object is always complete. */
size_t log_json(char out[LOG_JSON_MAX], const char *time, enum log_level level,
                const char *component, const char *line);

#endif

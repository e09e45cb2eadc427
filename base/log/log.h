/* Log lines: one event a line, `LEVEL component message key=value`, on stderr
 * (or to the simulator's trace). Rate is bounded by the caller. */
#ifndef BASE_LOG_LOG_H
#define BASE_LOG_LOG_H

#include <stdbool.h>

enum log_level { LOG_DEBUG, LOG_INFO, LOG_WARN, LOG_ERROR };
/* "debug", "info", "warn", "error". */
const char *log_level_name(enum log_level level);

/* Where lines go; set once by env_uv or the simulator, default stderr without
 * time. `line` has no newline. */
typedef void (*log_sink)(void *arg, enum log_level level, const char *component,
                         const char *line);
void log_set_sink(log_sink sink, void *arg);
/* Lines below it are not written. From any thread. */
void log_set_level(enum log_level least);
/* By its name; false: there is none of this name. */
bool log_set_level_named(const char *name);
void log_write(enum log_level level, const char *component, const char *format,
               ...) __attribute__((format(printf, 3, 4)));

/* The value of `key=%s` that people chose: itself, or in quotes where it has
 * blanks, without what would end them. For LOG_VALUE. */
#define LOG_VALUE_MAX 600
const char *log_value(const char *text, char quoted[LOG_VALUE_MAX]);
/* Until the end of the block. */
#define LOG_VALUE(text) log_value(text, (char[LOG_VALUE_MAX]){0})

#define log_debug(component, ...) log_write(LOG_DEBUG, component, __VA_ARGS__)
#define log_info(component, ...) log_write(LOG_INFO, component, __VA_ARGS__)
#define log_warn(component, ...) log_write(LOG_WARN, component, __VA_ARGS__)
#define log_error(component, ...) log_write(LOG_ERROR, component, __VA_ARGS__)

#endif

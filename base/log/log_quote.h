/* Quoted values in log lines. Quotes, backslashes and control characters are
 * escaped as in JSON, which logfmt parsers also read. */
#ifndef BASE_LOG_LOG_QUOTE_H
#define BASE_LOG_LOG_QUOTE_H

#include <stddef.h>

/* Writes `text` between quotes, cut to fit `out_size` (at least 3). */
void log_quote(const char *text, size_t size, char *out, size_t out_size);
/* If an escape sequence from log_quote starts at `at`, returns its length, and
 * otherwise 0. The text must be NUL-terminated. */
size_t log_quote_escape(const char *at);

#endif

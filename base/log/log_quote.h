/* Quoted values in log lines. Quotes, backslashes and control characters are
 * escaped as in JSON, which logfmt parsers also read. */
#ifndef BASE_LOG_LOG_QUOTE_H
#define BASE_LOG_LOG_QUOTE_H

#include <stddef.h>

/* Writes `text` between quotes, cut to fit `out_size` (at least 3). */
void log_quote(const char *text, size_t size, char *out, size_t out_size);
/* The length of the escape that log_quote may have written at `at`, in a
 * NUL-terminated line; 0: there is none. */
size_t log_quote_escape(const char *at);

#endif

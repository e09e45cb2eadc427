/* Moments as people type them and as logs have them. */
#ifndef TOOLS_CLI_TIME_TEXT_H
#define TOOLS_CLI_TIME_TEXT_H

#include <stdbool.h>
#include <stdint.h>

/* Milliseconds since 1970: as a number (with ten digits seconds), as a date
 * with or without a time and a zone (else UTC), or as an age ("-90m"). False:
 * it is none of them. */
bool time_text_read(const char *text, int64_t now_ms, int64_t *ms);
/* How long "90m" is; the units are s, m, h and d. False: it is no such text. */
bool time_text_span(const char *text, int64_t *ms);
/* A number that is read as a time, but was hardly meant as that one: what it
 * looks like, as a phrase; else NULL. */
const char *time_text_doubt(const char *text, int64_t now_ms);

#endif

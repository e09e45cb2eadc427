/* Parses times as users type them and as logs print them. */
#ifndef TOOLS_CLI_TIME_TEXT_H
#define TOOLS_CLI_TIME_TEXT_H

#include <stdbool.h>
#include <stdint.h>

/* Parses a time into milliseconds since 1970. Accepts a number (seconds if it
 * has ten digits), a date with an optional time and zone (default UTC), or an
 * age ("-90m"). False for anything else. */
bool time_text_read(const char *text, int64_t now_ms, int64_t *ms);
/* Parses a duration such as "90m". The units are s, m, h and d. False if
 * invalid. */
bool time_text_span(const char *text, int64_t *ms);
/* If a number parses as an implausible time, returns a phrase that says what it
 * looks like instead. Otherwise NULL. */
const char *time_text_doubt(const char *text, int64_t now_ms);

#endif

/* Timestamps as RFC 3339 text, for the years 1970 to 9999. Pure. */
#ifndef HTTP_CONFLUENT_RFC3339_H
#define HTTP_CONFLUENT_RFC3339_H

#include "base/arena.h"
#include "base/types.h"

/* Digits beyond milliseconds are dropped. */
bool rfc3339_parse(const char *text, int64_t *ms);
/* Formats a time as 2026-11-21T13:30:00.000Z. NULL outside the years 1970 to
 * 9999. */
const char *rfc3339_format(struct arena *arena, int64_t ms);

#endif

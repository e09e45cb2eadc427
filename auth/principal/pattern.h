/* Java-compatible regular expressions and replacements, on top of PCRE2. Syntax
 * that PCRE2 would interpret differently is rejected. The input comes from
 * clients, so a match that takes too long is stopped and reported. */
#ifndef AUTH_PRINCIPAL_PATTERN_H
#define AUTH_PRINCIPAL_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"

/* A compiled pattern. Immutable and thread-safe. */
struct pattern;
/* Returns NULL with the reason in `why` if the pattern is invalid. */
struct pattern *pattern_new(const char *text, char *why, size_t why_size);
void pattern_free(struct pattern *p);

/* Whether `replacement` refers only to groups that the pattern has. Java would
 * report a bad reference only when a client logs in. With `literal`, an unknown
 * group number is accepted as literal text, if the pattern has any group. */
bool pattern_replacement_is_valid(const struct pattern *p,
                                  const char *replacement, bool literal);

enum pattern_found { PATTERN_NO, PATTERN_YES, PATTERN_TOO_LONG };
/* Whether the pattern matches the whole text. */
enum pattern_found pattern_match_whole(const struct pattern *p,
                                       const char *text);
/* Appends `text` with the first match, or all matches, replaced as by Java's
 * Matcher.replaceAll. Returns false if matching took too long. */
bool pattern_replace(const struct pattern *p, const char *text,
                     const char *replacement, bool all, struct buffer *out);

/* Converts to lower case ('L') or upper case ('U'). The caller frees the result
 * with mem_free. NULL if `text` is not UTF-8. */
char *pattern_fold(const char *text, size_t size, char to);

#endif

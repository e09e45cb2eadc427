/* Patterns and replacements as Java has them, by PCRE2. What it would read
 * otherwise is refused; what takes too long to match is told as such, since
 * texts are a client's. */
#ifndef AUTH_PRINCIPAL_PATTERN_H
#define AUTH_PRINCIPAL_PATTERN_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"

/* Never changed once made, for all threads. */
struct pattern;
/* NULL, with a phrase: it cannot be read. */
struct pattern *pattern_new(const char *text, char *why, size_t why_size);
void pattern_free(struct pattern *p);

/* Whether a replacement names groups that the pattern has: Java complains of
 * others only when somebody comes. `literal`: but takes a number that there is
 * not for text, where there is any group. */
bool pattern_replacement_is_valid(const struct pattern *p,
                                  const char *replacement, bool literal);

enum pattern_found { PATTERN_NO, PATTERN_YES, PATTERN_TOO_LONG };
/* Is it all of the text? */
enum pattern_found pattern_match_whole(const struct pattern *p,
                                       const char *text);
/* Appends the text with every place (or the first) that the pattern finds
 * replaced, as Java's Matcher.replaceAll. False: it took too long. */
bool pattern_replace(const struct pattern *p, const char *text,
                     const char *replacement, bool all, struct buffer *out);

/* In lower case ('L') or upper ('U'); to be freed (mem_free). NULL: it is no
 * UTF-8. */
char *pattern_fold(const char *text, size_t size, char to);

#endif

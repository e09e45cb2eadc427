/* Who a client is by the names in its certificate: ssl.principal.mapping.rules,
 * in Kafka's syntax.
 *
 * RULE:PATTERN/REPLACEMENT/ with L or U behind it (lower, upper case), or
 * DEFAULT, which leaves the names as they are; separated by commas. The first
 * rule whose pattern is all of the names counts. Patterns are PCRE2's, which
 * reads them as Java does; what it would read otherwise is refused. */
#ifndef AUTH_PRINCIPAL_PRINCIPAL_H
#define AUTH_PRINCIPAL_PRINCIPAL_H

#include <stddef.h>

/* Never changed once made, for all threads. */
struct principal_rules;
/* NULL, with a sentence: `text` has no such rules. */
struct principal_rules *principal_rules_new(const char *text, char *why,
                                            size_t why_size);
void principal_rules_free(struct principal_rules *rules);
/* To be freed (mem_free); NULL: there is no rule for it. */
char *principal_rules_apply(const struct principal_rules *rules,
                            const char *names);

#endif

/* Maps a certificate's subject to a user name by ssl.principal.mapping.rules,
 * in Kafka's syntax.
 *
 * A rule is RULE:PATTERN/REPLACEMENT/ with an optional L or U (lower or upper
 * case), or DEFAULT, which keeps the subject unchanged. Rules are separated by
 * commas, and the first whose pattern matches the whole subject wins. PCRE2
 * does the matching; syntax that it interprets differently from Java is
 * rejected. */
#ifndef AUTH_PRINCIPAL_PRINCIPAL_H
#define AUTH_PRINCIPAL_PRINCIPAL_H

#include <stddef.h>

/* The parsed rules. Immutable and thread-safe. */
struct principal_rules;
/* Returns NULL with a message in `why` if the rules are invalid. */
struct principal_rules *principal_rules_new(const char *text, char *why,
                                            size_t why_size);
void principal_rules_free(struct principal_rules *rules);
/* Returns the user name, which the caller frees with mem_free, or NULL if no
 * rule matches. */
char *principal_rules_apply(const struct principal_rules *rules,
                            const char *names);

#endif

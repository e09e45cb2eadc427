/* Maps a Kerberos principal to a user name by
 * sasl.kerberos.principal.to.local.rules, in Kafka's syntax.
 *
 * DEFAULT takes the first component of a principal in the default realm.
 * RULE:[N:FORMAT] applies to principals with N components and builds a string
 * from FORMAT, where $0 is the realm, and $1 and $2 are the components. An
 * optional (PATTERN) must match that whole string. s/FROM/TO/ then replaces the
 * first match, or every match with a trailing g. A final /L or /U changes the
 * case. Rules are separated by commas, and the first that yields a name
 * wins. */
#ifndef AUTH_PRINCIPAL_KERBEROS_NAMES_H
#define AUTH_PRINCIPAL_KERBEROS_NAMES_H

#include <stddef.h>

/* The parsed rules. Immutable and thread-safe. */
struct kerberos_names;
/* Returns NULL with a message in `why` if the rules are invalid. */
struct kerberos_names *kerberos_names_new(const char *text, char *why,
                                          size_t why_size);
void kerberos_names_free(struct kerberos_names *names);
/* Maps `principal` (kafka/host@REALM) to a user name, which the caller frees
 * with mem_free. `realm` is the default realm. NULL if it maps to no user. */
char *kerberos_names_user(const struct kerberos_names *names,
                          const char *principal, const char *realm);

#endif

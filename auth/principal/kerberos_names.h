/* Who a client is by its name in Kerberos:
 * sasl.kerberos.principal.to.local.rules, in Kafka's syntax.
 *
 * DEFAULT takes the first part of names of the own realm. RULE:[N:FORMAT] is
 * for names of N parts and makes one of them by FORMAT, where $0 is the realm,
 * $1 and $2 are the parts; if (PATTERN) is all of that, or there is none,
 * s/FROM/TO/ changes it, with g behind it everywhere; /L or /U at the end its
 * case. Separated by commas; the first rule that makes a name counts. */
#ifndef AUTH_PRINCIPAL_KERBEROS_NAMES_H
#define AUTH_PRINCIPAL_KERBEROS_NAMES_H

#include <stddef.h>

/* Never changed once made, for all threads. */
struct kerberos_names;
/* NULL, with a sentence: `text` has no such rules. */
struct kerberos_names *kerberos_names_new(const char *text, char *why,
                                          size_t why_size);
void kerberos_names_free(struct kerberos_names *names);
/* The user that `principal` (kafka/host@REALM) is where `realm` is the own one;
 * to be freed (mem_free). NULL: nobody. */
char *kerberos_names_user(const struct kerberos_names *names,
                          const char *principal, const char *realm);

#endif

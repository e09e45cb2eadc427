/* Kerberos of the listeners that take GSSAPI: their keys, and how its names
 * become users. The keys are read at each login: a new keytab counts at once.
 */
#ifndef AUTH_KERBEROS_KERBEROS_H
#define AUTH_KERBEROS_KERBEROS_H

#include "auth/kerberos/gss.h"
#include "auth/principal/kerberos_names.h"
#include "config/keys.h"

struct kerberos;
/* `config` lives as long, and was checked. */
struct kerberos *kerberos_new(const struct broker_config *config);
void kerberos_free(struct kerberos *k);
/* Blocking, for a start: ERR_INVALID with a sentence. */
MUST_USE enum err kerberos_load(struct kerberos *k, char *why, size_t why_size);
/* Opens one listener's keytab, as kerberos_load does. */
MUST_USE enum err kerberos_keytab_check(const struct broker_config *config,
                                        const char *listener, char *why,
                                        size_t why_size);

struct kerberos_listener {
    const struct gss *service; /* once it is loaded */
    const struct kerberos_names *names;
};
/* Lives as long; NULL: it takes none. */
const struct kerberos_listener *kerberos_of(const struct kerberos *k,
                                            const char *listener);

#endif

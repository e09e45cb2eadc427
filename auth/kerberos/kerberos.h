/* The Kerberos keys and principal mapping rules of the listeners that enable
 * GSSAPI. Keys are read at each login, so a new keytab takes effect at once. */
#ifndef AUTH_KERBEROS_KERBEROS_H
#define AUTH_KERBEROS_KERBEROS_H

#include "auth/kerberos/gss.h"
#include "auth/principal/kerberos_names.h"
#include "config/keys.h"

struct kerberos;
/* `config` must be validated, and must outlive the result. */
struct kerberos *kerberos_new(const struct broker_config *config);
void kerberos_free(struct kerberos *k);
/* Opens the keytabs at startup. Blocks. On failure, returns ERR_INVALID with a
 * message in `why`. */
MUST_USE enum err kerberos_load(struct kerberos *k, char *why, size_t why_size);
/* Opens one listener's keytab, as kerberos_load does. */
MUST_USE enum err kerberos_keytab_check(const struct broker_config *config,
                                        const char *listener, char *why,
                                        size_t why_size);

struct kerberos_listener {
    const struct gss *service; /* set by kerberos_load */
    const struct kerberos_names *names;
};
/* The result lives as long as `k`. NULL if the listener does not enable
 * GSSAPI. */
const struct kerberos_listener *kerberos_of(const struct kerberos *k,
                                            const char *listener);

#endif

/* The keys that verify OAUTHBEARER tokens, for each listener that enables the
 * mechanism, and the ID tokens of console logins. They are loaded at startup
 * and refreshed while the broker runs. An invalid new key set is rejected, and
 * the previous one stays in use. Runs on shard 0; only the slots are shared
 * with other threads. */
#ifndef AUTH_OAUTH_JWKS_H
#define AUTH_OAUTH_JWKS_H

#include "base/env/env.h"
#include "auth/oauth/jws.h"
#include "config/keys.h"

struct jwks;
/* Loads nothing yet. `config` must outlive the result. */
struct jwks *jwks_new(const struct broker_config *config);
void jwks_free(struct jwks *all);

/* Loads the key files and truststores, for startup or a configuration check.
 * Blocks. On failure, returns ERR_INVALID with a message in `why`. */
MUST_USE enum err jwks_load(struct jwks *all, struct env *env, char *why,
                            size_t why_size);
/* Opens the truststore of an oauthbearer.sasl.jaas.config line, as jwks_load
 * does for an https:// URL. */
MUST_USE enum err jwks_truststore_check(struct env *env, const char *jaas,
                                        char *why, size_t why_size);
/* Starts refreshing the keys. jwks_close stops it, and calls `closed` once,
 * asynchronously, when no worker uses `all` any more. */
void jwks_begin(struct jwks *all, struct env *env);
void jwks_close(struct jwks *all, void (*closed)(void *arg), void *arg);

/* Calls `tried` once, perhaps immediately, when every listener has keys or has
 * failed its first fetch, or after two seconds at the latest. Never calls back
 * after jwks_close. */
void jwks_await(struct jwks *all, void (*tried)(void *arg), void *arg);
/* Whether any listener has no keys yet. If so, `why` names the listener. The
 * console's keys count neither here nor in jwks_await. */
bool jwks_is_missing(const struct jwks *all, char *why, size_t why_size);

/* The slot with the listener's current keys. It is thread-safe, and lives as
 * long as `all`. NULL if the listener does not enable OAUTHBEARER. */
struct jws_slot *jwks_of(const struct jwks *all, const char *listener);
/* The console's identity provider, which lives as long as `all`. NULL if the
 * console has none. */
struct oidc_provider *jwks_console_provider(const struct jwks *all);

/* The truststore that verifies an identity provider. */
struct jwks_trust {
    const char *listener;        /* NULL: the console's provider */
    const char *setting;         /* that names the truststore */
    struct tls_context *context; /* NULL: the keys need none */
};
/* False if there is no key set at this index. */
bool jwks_trust_at(const struct jwks *all, int i, struct jwks_trust *out);

#endif

/* The keys by which tokens of OAUTHBEARER are signed, for each listener that
 * takes them: read at the start, and again while the broker runs. A new set
 * that is no good is refused, and the one before stays. Everything on shard 0,
 * but for the slots. */
#ifndef AUTH_OAUTH_JWKS_H
#define AUTH_OAUTH_JWKS_H

#include "base/env/env.h"
#include "auth/oauth/jws.h"
#include "config/keys.h"

struct jwks;
/* `config` lives as long. Knows no keys as yet. */
struct jwks *jwks_new(const struct broker_config *config);
void jwks_free(struct jwks *all);

/* Reads all of them, blocking: for a start, or a check of one. ERR_INVALID with
 * a sentence. */
MUST_USE enum err jwks_load(struct jwks *all, struct env *env, char *why,
                            size_t why_size);
/* Opens the truststore of an oauthbearer.sasl.jaas.config line, as jwks_load
 * does for an https:// URL. */
MUST_USE enum err jwks_truststore_check(struct env *env, const char *jaas,
                                        char *why, size_t why_size);
/* From now on they are looked after, until `close`, which calls back later,
 * once, when no worker has anything of them any more. */
void jwks_begin(struct jwks *all, struct env *env);
void jwks_close(struct jwks *all, void (*closed)(void *arg), void *arg);

/* Calls back once, at once if possible, when every listener has keys or its
 * first fetch has failed, and after two seconds at the latest. Never calls back
 * after `close`. */
void jwks_await(struct jwks *all, void (*tried)(void *arg), void *arg);
/* Whether a listener has no keys yet; `why` names it. */
bool jwks_is_missing(const struct jwks *all, char *why, size_t why_size);

/* Where logins at this listener find the newest, for all threads; lives as
 * long. NULL: it takes no tokens. */
struct jws_slot *jwks_of(const struct jwks *all, const char *listener);

#endif

/* Tokens by which a provider tells who somebody is (JWT, RFC 7519): what they
 * must have so that they are believed, as Kafka's validator asks for it. Pure;
 * signatures are checked by auth/oauth/jws.h. */
#ifndef AUTH_OAUTH_JWT_H
#define AUTH_OAUTH_JWT_H

#include <stdint.h>

#include "auth/oauth/jws.h"
#include "auth/scram.h"

/* As the configuration has them (sasl.oauthbearer...); never changed. */
struct jwt_rules {
    char *audiences; /* with commas, it names one of them; NULL: none */
    char *issuer;    /* NULL: any */
    char *user_claim, *scope_claim;
    int64_t skew_ms; /* that clocks may differ */
};
struct jwt {
    char user[SCRAM_USER_MAX + 1];
    int64_t expires_ms; /* wall clock */
};
/* `keys`: NULL when there are none yet. False with a phrase, which has nothing
 * of the token; *missed: a newer set of keys may have the one that it names. */
bool jwt_check(const struct jwt_rules *rules, const struct jws_keys *keys,
               const char *token, size_t size, int64_t now_ms, struct jwt *out,
               const char **why, bool *missed);

#endif

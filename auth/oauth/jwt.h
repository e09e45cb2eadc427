/* Validates an identity provider's tokens (JWT, RFC 7519) by the rules of
 * Kafka's validator. Pure. auth/oauth/jws.h verifies the signatures. */
#ifndef AUTH_OAUTH_JWT_H
#define AUTH_OAUTH_JWT_H

#include <stdint.h>

#include "auth/oauth/jws.h"
#include "auth/scram.h"
#include "base/name_list.h"

/* The sasl.oauthbearer.* settings. Immutable. */
struct jwt_rules {
    /* A token must name one of these comma-separated audiences. NULL: a token
     * must have no audience. */
    char *audiences;
    char *issuer; /* NULL: any */
    char *user_claim, *scope_claim;
    char *groups_claim; /* NULL: no groups are read */
    int64_t skew_ms;    /* allowed clock skew */
};
struct jwt {
    char user[SCRAM_USER_MAX + 1];
    int64_t expires_ms; /* wall clock */
    /* A name_list, which the caller frees. Empty after a failure. */
    struct buffer groups;
};
/* `keys` is NULL if none are loaded yet. On failure, returns false with a
 * reason in *why that quotes nothing from the token. *missed is set if the
 * token names an unknown key, which a newer key set may have. */
bool jwt_check(const struct jwt_rules *rules, const struct jws_keys *keys,
               const char *token, size_t size, int64_t now_ms, struct jwt *out,
               const char **why, bool *missed);

/* The two steps of jwt_check, for a caller that checks further claims. jwt_open
 * verifies the signature, and returns a reference to the claims or NULL.
 * jwt_claims_check returns a reason or NULL. It appends to out->groups, which
 * the caller frees in either case. */
struct json_t *jwt_open(const struct jws_keys *keys, const char *token,
                        size_t size, const char **why, bool *missed);
const char *jwt_claims_check(const struct jwt_rules *rules,
                             const struct json_t *claims, int64_t now_ms,
                             struct jwt *out);

#endif

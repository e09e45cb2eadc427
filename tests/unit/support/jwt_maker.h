/* A token issuer for tests. It generates new keys on each run, and signs tokens
 * with them. */
#ifndef TESTS_UNIT_SUPPORT_JWT_MAKER_H
#define TESTS_UNIT_SUPPORT_JWT_MAKER_H

#include <openssl/evp.h>

#include "base/buffer.h"

struct jwt_key {
    EVP_PKEY *key;
    const char *algorithm; /* "RS256", "PS384", "ES512", "EdDSA", ... */
    const char *id;        /* NULL: the key has no id */
};
struct jwt_key jwt_key_new(const char *algorithm, const char *id);
void jwt_key_free(struct jwt_key *key);
/* These functions append text, and a NUL that is not counted in the size: a
 * public JWK, a key set, and a token with the given JSON claims. A NULL
 * `header` is derived from the key. */
void jwt_put_key(struct buffer *out, const struct jwt_key *key);
void jwt_put_keys(struct buffer *out, const struct jwt_key *keys, int n);
void jwt_put_token(struct buffer *out, const struct jwt_key *key,
                   const char *header, const char *claims);

#endif

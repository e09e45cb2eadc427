/* Verifies token signatures (JWS, RFC 7515) against published keys (JWK sets,
 * RFC 7517), with OpenSSL. Only public-key algorithms are supported, so that a
 * verifier cannot forge tokens. */
#ifndef AUTH_OAUTH_JWS_H
#define AUTH_OAUTH_JWS_H

#include <stdbool.h>
#include <stddef.h>

/* A key set. Immutable and thread-safe. */
struct jws_keys;
/* Parses a JWK set and returns one reference. Skips keys of unknown types and
 * keys that are not for signing. Returns NULL with a message if the input is
 * not a JWK set or has no usable key. */
struct jws_keys *jws_keys_read(const char *json, size_t size, char *why,
                               size_t why_size);
struct jws_keys *jws_keys_ref(struct jws_keys *keys);
/* Drops one reference. Accepts NULL. */
void jws_keys_free(struct jws_keys *keys);
int jws_keys_count(const struct jws_keys *keys);

enum jws_result {
    JWS_RIGHT,
    JWS_WRONG,       /* not signed by the key */
    JWS_NO_KEY,      /* no key in this set has the given id and algorithm */
    JWS_NO_ALGORITHM /* "none", or an unsupported algorithm */
};
/* `algorithm` is "RS256", "ES256", ... `id` is the key id; NULL tries all
 * keys. */
enum jws_result jws_check(const struct jws_keys *keys, const char *algorithm,
                          const char *id, const void *text, size_t size,
                          const void *signature, size_t signature_size);

/* Shares the current key set between threads. */
struct jws_slot;
struct jws_slot *jws_slot_new(void);
void jws_slot_free(struct jws_slot *slot);
void jws_slot_put(struct jws_slot *slot, struct jws_keys *keys);
/* Returns a new reference, or NULL if there are no keys yet. */
struct jws_keys *jws_slot_take(struct jws_slot *slot);
/* jws_slot_miss records that a token named an unknown key. jws_slot_missed
 * reads and clears that flag. */
void jws_slot_miss(struct jws_slot *slot);
bool jws_slot_missed(struct jws_slot *slot);

#endif

/* Signatures of tokens (JWS, RFC 7515) by published keys (JWK sets, RFC 7517),
 * over OpenSSL. Only what has a public key: who can check a token cannot make
 * one. */
#ifndef AUTH_OAUTH_JWS_H
#define AUTH_OAUTH_JWS_H

#include <stdbool.h>
#include <stddef.h>

/* Never changed once made, for all threads. */
struct jws_keys;
/* One reference. Keys that are for something else, or of kinds that are not
 * known, are left out; NULL with a sentence: it is no set, or has no other. */
struct jws_keys *jws_keys_read(const char *json, size_t size, char *why,
                               size_t why_size);
struct jws_keys *jws_keys_ref(struct jws_keys *keys);
void jws_keys_free(struct jws_keys *keys); /* one reference; NULL is fine */
int jws_keys_count(const struct jws_keys *keys);

enum jws_result {
    JWS_RIGHT,
    JWS_WRONG,       /* not signed by the key */
    JWS_NO_KEY,      /* the set has none of this id and algorithm: maybe a newer
                      * one has */
    JWS_NO_ALGORITHM /* "none", or nothing that there is here */
};
/* `algorithm`: "RS256", "ES256", ...; `id`: of the key, NULL: any may be it. */
enum jws_result jws_check(const struct jws_keys *keys, const char *algorithm,
                          const char *id, const void *text, size_t size,
                          const void *signature, size_t signature_size);

/* Where threads find the newest set. */
struct jws_slot;
struct jws_slot *jws_slot_new(void);
void jws_slot_free(struct jws_slot *slot);
void jws_slot_put(struct jws_slot *slot, struct jws_keys *keys);
/* One reference; NULL: there is none yet. */
struct jws_keys *jws_slot_take(struct jws_slot *slot);
/* Somebody looked for a key that was not there; asking forgets it. */
void jws_slot_miss(struct jws_slot *slot);
bool jws_slot_missed(struct jws_slot *slot);

#endif

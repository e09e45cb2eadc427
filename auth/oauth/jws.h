/* Verifies token signatures (JWS, RFC 7515) against published keys (JWK sets,
 * RFC 7517), with OpenSSL. Only public-key algorithms are supported, so that a
 * verifier cannot forge tokens. */
#ifndef AUTH_OAUTH_JWS_H
#define AUTH_OAUTH_JWS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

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
/* The loader reports each attempt to load the keys, one at a time. An attempt
 * that finds new keys ends after jws_slot_put. */
void jws_slot_load_began(struct jws_slot *slot);
void jws_slot_load_ended(struct jws_slot *slot);

/* A provider may sign with a new key as soon as it publishes it. So a token
 * with an unknown key is rejected only after a load that began after the token
 * arrived. All zero is a login that has not waited yet. */
struct jws_wait {
    uint64_t seen;   /* loads that had ended before the last check */
    uint64_t needed; /* loads that must have ended before a rejection */
    uint64_t deadline_ms;
};
#define JWS_WAIT_POLL_MS 50
/* As jws_slot_take, for a check that jws_wait_missed may follow. */
struct jws_keys *jws_wait_take(struct jws_wait *wait, struct jws_slot *slot);
/* Call when the token names an unknown key. True: do not reject it yet, and
 * check it again once jws_wait_is_over. */
bool jws_wait_missed(struct jws_wait *wait, struct jws_slot *slot,
                     uint64_t now_ms);
bool jws_wait_is_over(const struct jws_wait *wait, struct jws_slot *slot,
                      uint64_t now_ms);

#endif

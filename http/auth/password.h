/* Two ways to avoid the slow password check on each request: a cache for Basic
 * authentication, and session cookies. Runs on the call's shard.
 *
 * Invariant: cache entries and cookies are MACs under a key that is derived
 * from the user's stored credentials. Every broker derives the same key, and
 * changing the password or deleting the user invalidates them all at once. */
#ifndef HTTP_AUTH_PASSWORD_H
#define HTTP_AUTH_PASSWORD_H

#include "http/call/call_impl.h"

/* Derives the MAC key from the user's stored credentials. Returns false if the
 * user has no password on this listener. */
bool password_key(const struct rest_shard *home, const char *user,
                  uint8_t key[REST_KEY_SIZE]);

bool password_is_cached(const struct rest_shard *home, const uint8_t *key,
                        struct wire_str password);
void password_cache(struct rest_shard *home, const uint8_t *key,
                    struct wire_str password);

/* Creates a cookie from the call's user, key and expiry time. Needs
 * rest_secret_ensure first. */
const char *password_cookie_write(struct rest_call *call);
/* Returns the user, and sets the call's key and expiry time. NULL: the cookie
 * is invalid or has expired. */
const char *password_cookie_read(struct rest_call *call,
                                 struct http_text cookie);

#endif

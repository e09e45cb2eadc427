/* Parses the OAUTHBEARER message (RFC 7628) that carries a client's token. */
#ifndef AUTH_OAUTH_OAUTHBEARER_H
#define AUTH_OAUTH_OAUTHBEARER_H

#include <stdbool.h>
#include <stddef.h>

/* A parsed message. The pointers refer to the message's bytes. */
struct oauthbearer {
    /* The authorization id; NULL: log in as the token's subject. */
    const char *user;
    size_t n_user;
    const char *token;
    size_t n_token;
};
/* Returns false if the message is malformed, by Kafka's reading of RFC 7628. */
bool oauthbearer_read(const char *message, size_t size,
                      struct oauthbearer *out);
/* Whether the authorization id is absent or equals `user`. */
bool oauthbearer_is_user(const struct oauthbearer *o, const char *user);

/* The response to an invalid token. The client acknowledges it with \x01, and
 * then gets the error again. */
#define OAUTHBEARER_REFUSED "{\"status\":\"invalid_token\"}"

#endif

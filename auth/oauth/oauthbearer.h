/* OAUTHBEARER (RFC 7628): the one message by which a client shows its token. */
#ifndef AUTH_OAUTH_OAUTHBEARER_H
#define AUTH_OAUTH_OAUTHBEARER_H

#include <stdbool.h>
#include <stddef.h>

/* Views into the message. */
struct oauthbearer {
    const char *user; /* that it wants to be; NULL: whoever the token is of */
    size_t n_user;
    const char *token;
    size_t n_token;
};
/* False: it is none of RFC 7628, as Kafka reads that. */
bool oauthbearer_read(const char *message, size_t size,
                      struct oauthbearer *out);
/* Is the user that it wants to be this one? */
bool oauthbearer_is_user(const struct oauthbearer *o, const char *user);

/* What is answered to a token that is not believed; the client says \x01 to
 * that, and is told once more. */
#define OAUTHBEARER_REFUSED "{\"status\":\"invalid_token\"}"

#endif

/* The mechanism GSSAPI (RFC 4752): tokens of Kerberos go to and fro until both
 * know each other, then the server offers no other protection than what the
 * connection has, and the client agrees. What belongs to TLS is not asked for
 * here. Never on a loop: see auth/kerberos/gss.h. */
#ifndef AUTH_KERBEROS_GSSAPI_H
#define AUTH_KERBEROS_GSSAPI_H

#include "auth/kerberos/gss.h"

/* The server's side of one login. */
struct gssapi {
    struct gss_talk *talk;
    enum { GSSAPI_TOKENS, GSSAPI_OFFERS, GSSAPI_AGREES } stage;
};
/* GSS_DONE: it is gss_caller(g->talk). */
enum gss_result gssapi_step(struct gssapi *g, const void *message, size_t size,
                            struct buffer *out);

/* The client's, for one message after the other: begins with an empty one. */
enum gss_result gssapi_client_step(struct gssapi *g, const void *message,
                                   size_t size, struct buffer *out);

#endif

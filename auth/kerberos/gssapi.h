/* The SASL mechanism GSSAPI (RFC 4752). Both sides exchange Kerberos tokens
 * until they have authenticated each other. The server then offers no security
 * layer, and the client accepts: protecting the connection is left to TLS.
 * Never call this on an event loop (see auth/kerberos/gss.h). */
#ifndef AUTH_KERBEROS_GSSAPI_H
#define AUTH_KERBEROS_GSSAPI_H

#include "auth/kerberos/gss.h"

/* The server's side of one login. */
struct gssapi {
    struct gss_talk *talk;
    enum { GSSAPI_TOKENS, GSSAPI_OFFERS, GSSAPI_AGREES } stage;
};
/* After GSS_DONE, gss_caller(g->talk) is the client's principal. */
enum gss_result gssapi_step(struct gssapi *g, const void *message, size_t size,
                            struct buffer *out);

/* Runs one step of the client's side. Pass an empty message first, and then
 * each message from the server. */
enum gss_result gssapi_client_step(struct gssapi *g, const void *message,
                                   size_t size, struct buffer *out);

#endif

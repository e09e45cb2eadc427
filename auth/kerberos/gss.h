/* Kerberos through the system's GSS-API library (libgssapi_krb5, RFC 2743). The
 * library is loaded on demand, so that the same binary runs on machines without
 * it. Any function may read files, and the client side may use the network, so
 * never call them on an event loop. */
#ifndef AUTH_KERBEROS_GSS_H
#define AUTH_KERBEROS_GSS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"
#include "base/err.h"

/* The credentials of a service or a client. Immutable and thread-safe. */
struct gss;
struct gss_service {
    const char *keytab;    /* path; NULL: the system's keytab */
    const char *principal; /* kafka/host@REALM; NULL: any key of `service` */
    const char *service;   /* the service name, such as "kafka" */
    const char *replays;   /* replay cache; NULL: the system's */
};
/* Returns ERR_INVALID with a message if the library or the key is missing. */
MUST_USE enum err gss_service_new(const struct gss_service *service,
                                  struct gss **out, char *why, size_t why_size);
/* Client credentials, with tickets obtained from `keytab`, or from the
 * environment if that is NULL. A NULL `principal` selects the default
 * principal. */
MUST_USE enum err gss_client_new(const char *principal, const char *keytab,
                                 struct gss **out, char *why, size_t why_size);
/* Like gss_client_new, but takes a keytab's contents. The credentials share no
 * tickets with the process or with other credentials. */
MUST_USE enum err gss_client_from_keytab(const char *principal,
                                         const void *keytab, size_t size,
                                         struct gss **out, char *why,
                                         size_t why_size);
void gss_free(struct gss *g); /* accepts NULL */
/* The default realm, or "" if there is none. */
const char *gss_realm(const struct gss *g);

/* The security context of one exchange. Use it on one thread at a time. */
struct gss_talk;
/* `to` is the target service (kafka@host), or NULL on the server side. */
struct gss_talk *gss_talk_new(const struct gss *g, const char *to);
void gss_talk_free(struct gss_talk *t); /* accepts NULL */
enum gss_result { GSS_FAILED, GSS_GOES_ON, GSS_DONE };
/* Processes the other side's token, and appends the reply, which may be
 * empty. */
enum gss_result gss_step(struct gss_talk *t, const void *in, size_t size,
                         struct buffer *out);
/* Sign and verify messages after GSS_DONE. They return false on failure, for
 * example if the other side did not sign the message. */
bool gss_wrap(struct gss_talk *t, const void *in, size_t size,
              struct buffer *out);
bool gss_unwrap(struct gss_talk *t, const void *in, size_t size,
                struct buffer *out);
/* The client's principal, such as alice@REALM, after GSS_DONE. */
const char *gss_caller(const struct gss_talk *t);
/* The last error message. */
const char *gss_why(const struct gss_talk *t);

#endif

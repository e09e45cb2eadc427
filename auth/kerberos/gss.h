/* Kerberos, by the system's library (libgssapi_krb5; RFC 2743). It is loaded
 * when somebody asks for it: few machines have it, and all run the same binary.
 * Everything here may read files, and who calls a service may ask the network:
 * never on a loop. */
#ifndef AUTH_KERBEROS_GSS_H
#define AUTH_KERBEROS_GSS_H

#include <stdbool.h>
#include <stddef.h>

#include "base/buffer.h"
#include "base/err.h"

/* Who one is. Never changed once made, for all threads. */
struct gss;
struct gss_service {
    const char *keytab;    /* file of its keys; NULL: the system's */
    const char *principal; /* kafka/host@REALM; NULL: any key of */
    const char *service;   /* "kafka" */
    const char *replays;   /* file that remembers who came, so that nobody comes
                            * by what he overheard; NULL: the system's */
};
/* ERR_INVALID with a sentence: the library or the key is missing. */
MUST_USE enum err gss_service_new(const struct gss_service *service,
                                  struct gss **out, char *why, size_t why_size);
/* Who comes with tickets that he gets by a keytab; without one (NULL) with
 * those of the environment. `principal`: NULL: whom they are of. */
MUST_USE enum err gss_client_new(const char *principal, const char *keytab,
                                 struct gss **out, char *why, size_t why_size);
void gss_free(struct gss *g); /* or NULL */
/* Of names without one; "": there is none. */
const char *gss_realm(const struct gss *g);

/* One conversation, for one thread at a time. */
struct gss_talk;
/* `to`: the service that is called (kafka@host); NULL: one is called. */
struct gss_talk *gss_talk_new(const struct gss *g, const char *to);
void gss_talk_free(struct gss_talk *t); /* or NULL */
enum gss_result { GSS_FAILED, GSS_GOES_ON, GSS_DONE };
/* Takes what the other said, appends what to tell him, which may be nothing. */
enum gss_result gss_step(struct gss_talk *t, const void *in, size_t size,
                         struct buffer *out);
/* Once that is done: signed texts. False: it is not from the other. */
bool gss_wrap(struct gss_talk *t, const void *in, size_t size,
              struct buffer *out);
bool gss_unwrap(struct gss_talk *t, const void *in, size_t size,
                struct buffer *out);
/* Who calls, once it is done: alice@REALM. */
const char *gss_caller(const struct gss_talk *t);
/* What went wrong, for people. */
const char *gss_why(const struct gss_talk *t);

#endif

/* Finds the user of a call, by the rules of the Kafka listener whose security
 * settings apply. Runs on the call's shard; passwords are checked on a worker.
 *
 * Invariant: call->user is set only for credentials that this listener accepts.
 * Rejected credentials leave it NULL, and delay `next`. */
#ifndef HTTP_AUTH_AUTHENTICATE_H
#define HTTP_AUTH_AUTHENTICATE_H

#include "http/call/call.h"

/* The cookie's value is one of the prefixes below, a dot, and the signed
 * session or the token. */
#define REST_COOKIE "flotilla_session"
#define REST_COOKIE_PASSWORD "p"
#define REST_COOKIE_TOKEN "t"

/* Identifies the user by the certificate, the Authorization header or the
 * session cookie. */
void rest_authenticate(struct rest_call *call, rest_step next);
void rest_authenticate_password(struct rest_call *call, struct wire_str user,
                                struct wire_str password, rest_step next);
void rest_authenticate_token(struct rest_call *call, struct wire_str token,
                             rest_step next);
/* Ends the call with status 401 and the reason. */
void rest_fail_unauthenticated(struct rest_call *call);

bool rest_takes_passwords(struct rest_call *call);
bool rest_takes_tokens(struct rest_call *call);

#endif

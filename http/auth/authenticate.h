/* Finds the user of a call, by the rules of the Kafka listener whose security
 * settings apply. Runs on the call's shard; passwords are checked on a worker.
 *
 * Invariant: call->user is set only for credentials that this listener accepts.
 * Rejected credentials leave it NULL, and delay `next`. */
#ifndef HTTP_AUTH_AUTHENTICATE_H
#define HTTP_AUTH_AUTHENTICATE_H

#include "http/call/call.h"

/* Identifies the user by the certificate, the Authorization header or the
 * session cookie. */
void rest_authenticate(struct rest_call *call, rest_step next);
void rest_authenticate_password(struct rest_call *call, struct wire_str user,
                                struct wire_str password, rest_step next);
void rest_authenticate_token(struct rest_call *call, struct wire_str token,
                             rest_step next);
/* Ends the call with status 401 and the reason. */
void rest_fail_unauthenticated(struct rest_call *call);
/* Counts a failed login, and logs its reason unless the log is flooded. */
void rest_log_failed_login(struct rest_call *call, const char *why);
/* After rest_authenticate: the session in the call's cookie, if it is from
 * OpenID Connect, or else NULL. It has ended if the call has no user. */
const struct oidc_session *rest_oidc_session(struct rest_call *call);

bool rest_takes_passwords(struct rest_call *call);
bool rest_takes_tokens(struct rest_call *call);

#endif

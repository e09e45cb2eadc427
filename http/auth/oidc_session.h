/* The session of a person who logged in with OpenID Connect: its cookie
 * (auth/oauth/oidc_cookie.h), checked against the broker's clock and roles.
 * Runs on the call's shard. */
#ifndef HTTP_AUTH_OIDC_SESSION_H
#define HTTP_AUTH_OIDC_SESSION_H

#include "auth/oauth/oidc_cookie.h"
#include "http/call/call.h"

/* NULL if the login is not configured. */
const struct oidc_settings *rest_oidc_settings(const struct rest_call *call);
/* Returns false if the login is not configured, or the cluster has no secret
 * yet. */
bool rest_oidc_key(struct rest_call *call, struct oidc_key *out);

/* Sets the session cookie. Returns false if it would be too large. */
bool rest_oidc_session_begin(struct rest_call *call, const struct oidc_key *key,
                             const struct oidc_person *person);
/* Returns NULL if no broker of this cluster has signed the cookie. */
const struct oidc_session *rest_oidc_session_read(struct rest_call *call,
                                                  struct http_text cookie);
/* Returns why the session has ended, as sentences, or NULL if it is valid. */
const char *rest_oidc_session_problem(const struct rest_call *call,
                                      const struct oidc_session *session);

#endif

/* The secret from which the keys of session cookies are derived. Runs on the
 * call's shard. */
#ifndef HTTP_AUTH_SESSION_SECRET_H
#define HTTP_AUTH_SESSION_SECRET_H

#include "http/call/call.h"

/* Combines the secret in the metadata with the cluster id, http.session.secret
 * and `client_secret`. Forks and volume snapshots have only the first of these.
 * Returns NULL if the cluster has no secret yet (rest_secret_ensure). */
const char *rest_session_secret(struct rest_call *call,
                                const char *client_secret);

#endif

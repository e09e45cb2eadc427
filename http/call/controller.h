/* Requests to the controller that the broker makes for a call in its own name.
 * They start and end on the call's shard, and pass through shard 0.
 *
 * Invariant: when `next` runs, the shard's image has all changes that were
 * committed before the request. If the controller does not respond, the call
 * ends with status 503. */
#ifndef HTTP_CALL_CONTROLLER_H
#define HTTP_CALL_CONTROLLER_H

#include "http/call/call.h"

/* Waits until this broker's metadata is current. Call it before responding 404
 * for a topic, which another broker may just have created. Sets the call's
 * `synced`. */
void rest_metadata_sync(struct rest_call *call, rest_step next);

/* The cluster's random secret, or NULL if it has none yet. */
const char *rest_secret(const struct rest_call *call);
/* Creates the cluster's secret if it is missing, then runs `next`. */
void rest_secret_ensure(struct rest_call *call, rest_step next);

#endif

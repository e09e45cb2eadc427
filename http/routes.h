/* Takes a new call to its route, on the call's shard.
 *
 * Invariant: the Host and Origin checks come first, and no body is read before
 * authentication, unless the route is public. */
#ifndef HTTP_ROUTES_H
#define HTTP_ROUTES_H

#include "http/call/call.h"

void rest_dispatch(struct rest_call *call);

#endif

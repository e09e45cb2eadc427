/* Protects the listener from web pages in a user's browser: the Host check
 * stops DNS rebinding, and the Origin check stops cross-site requests. Runs on
 * the call's shard, before authentication. */
#ifndef HTTP_AUTH_ORIGIN_H
#define HTTP_AUTH_ORIGIN_H

#include "http/call/call.h"

/* Checks the Host and Origin headers. Returns false if the call has ended, with
 * an error or with the response to a CORS preflight. */
bool rest_check_origin(struct rest_call *call);

#endif

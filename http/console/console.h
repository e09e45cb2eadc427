/* The web console's files, and the routes that it needs besides the native
 * REST API. All of them run on the shard of the call.
 *
 * Invariant: cluster state is read and changed only by Kafka requests of the
 * call's user. */
#ifndef HTTP_CONSOLE_CONSOLE_H
#define HTTP_CONSOLE_CONSOLE_H

#include "http/call/call.h"

extern const struct rest_api console_api;

#endif

/* The bounds of the Kafka client, each with its reason. */
#ifndef CLIENT_LIMITS_H
#define CLIENT_LIMITS_H

#include "base/limits.h"

/* The maximum size of a sentence that explains a state or a failure. */
#define LIMIT_FAILURE_REASON 400
/* The most brokers, and the most bootstrap servers, of one cluster. */
#define LIMIT_CLIENT_BROKERS 1024
#define LIMIT_CLIENT_BOOTSTRAP 64
/* The maximum size of a response to a link: the largest batch that we store,
 * plus the other fields. */
#define LIMIT_CLIENT_RESPONSE ((size_t)LIMIT_ENTRY_BYTES + ((size_t)2 << 20))
/* The maximum size of a decoded response: enough for the Metadata of about
 * 300,000 partitions. */
#define LIMIT_CLIENT_DECODED ((size_t)32 << 20)
/* The maximum raw and decoded size of a response in the command-line tool,
 * which shares its memory with no broker. */
#define LIMIT_COMMAND_RESPONSE ((size_t)64 << 20)
#define LIMIT_COMMAND_DECODED ((size_t)256 << 20)
/* The maximum size of a response during version negotiation and login. */
#define LIMIT_CLIENT_LOGIN_RESPONSE ((size_t)64 << 10)
/* The most response bytes that one shard holds, for all links. Beyond this
 * limit, Fetch responses and responses above LIMIT_CLIENT_LOGIN_RESPONSE wait
 * in their sockets. */
#define LIMIT_CLIENT_MEMORY ((size_t)64 << 20)
/* The most unfinished writes on a connection. Writes pile up only if the broker
 * responds to requests that it has not read. */
#define LIMIT_CLIENT_WRITES 8
/* The most SCRAM iterations that a broker may demand at login. Kafka allows
 * 16,384. */
#define LIMIT_CLIENT_SCRAM_ITERATIONS 131072

#endif

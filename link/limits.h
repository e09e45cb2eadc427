/* The bounds of cluster links, each with its reason. */
#ifndef LINK_LIMITS_H
#define LINK_LIMITS_H

#include "base/limits.h"

/* The maximum size of a sentence that explains a state or a failure. */
#define LIMIT_LINK_REASON 400
/* The most brokers, and the most bootstrap servers, of one source cluster. */
#define LIMIT_SOURCE_BROKERS 1024
#define LIMIT_SOURCE_BOOTSTRAP 64
/* The maximum size of a source's response: the largest batch that we store,
 * plus the other fields. */
#define LIMIT_SOURCE_RESPONSE ((size_t)LIMIT_ENTRY_BYTES + ((size_t)2 << 20))
/* The maximum size of a decoded response: enough for the Metadata of about
 * 300,000 partitions. */
#define LIMIT_SOURCE_DECODED ((size_t)32 << 20)
/* The maximum raw and decoded size of a response in the command-line tool,
 * which shares its memory with no broker. */
#define LIMIT_COMMAND_RESPONSE ((size_t)64 << 20)
#define LIMIT_COMMAND_DECODED ((size_t)256 << 20)
/* The maximum size of a response during version negotiation and login. */
#define LIMIT_SOURCE_LOGIN_RESPONSE ((size_t)64 << 10)
/* The most response bytes that one shard holds, for all links. Beyond this
 * limit, Fetch responses and responses above LIMIT_SOURCE_LOGIN_RESPONSE wait
 * in their sockets. */
#define LIMIT_SOURCE_MEMORY ((size_t)64 << 20)
/* The most unfinished writes on a connection. Writes pile up only if the source
 * responds to requests that it has not read. */
#define LIMIT_SOURCE_WRITES 8
/* The most SCRAM iterations that a source may demand at login. Kafka allows
 * 16,384. */
#define LIMIT_SOURCE_SCRAM_ITERATIONS 131072
/* The most partitions in one request for leaders, epochs or offsets: about a
 * millisecond of work. */
#define LIMIT_LOOKUP_PARTITIONS 2048
/* The most Fetch responses that one mirror partition holds: one is appended
 * while the next waits. */
#define LIMIT_PARTITION_COPIES 2
/* The most partition warnings logged per minute, link and shard. The link's
 * status still shows every problem. */
#define LIMIT_LINK_LOG_LINES 20

#endif

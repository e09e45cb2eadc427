/* The bounds of cluster links, each with its reason. */
#ifndef LINK_LIMITS_H
#define LINK_LIMITS_H

#include "base/limits.h"

/* Bytes of a sentence that explains a state or a failure. */
#define LIMIT_LINK_REASON 400
/* Brokers of one source, and its bootstrap servers. */
#define LIMIT_SOURCE_BROKERS 1024
#define LIMIT_SOURCE_BOOTSTRAP 64
/* Bytes of a response: the largest batch that we store, and its envelope. */
#define LIMIT_SOURCE_RESPONSE ((size_t)LIMIT_ENTRY_BYTES + ((size_t)2 << 20))
/* Bytes of its decoded structs: Metadata of about 300,000 partitions. */
#define LIMIT_SOURCE_DECODED ((size_t)32 << 20)
/* Bytes of a response during version negotiation and login. */
#define LIMIT_SOURCE_LOGIN_RESPONSE ((size_t)64 << 10)

#endif

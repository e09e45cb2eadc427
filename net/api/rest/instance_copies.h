/* One broker's in-memory copies of REST Proxy consumer instances. A copy is an
 * opaque, versioned value; http/confluent/instance_store.h replicates it.
 *
 * Invariants: a user reaches only that user's copies. A copy's version only
 * grows, until the copy expires. The broker's table is on shard 0. */
#ifndef NET_API_REST_INSTANCE_COPIES_H
#define NET_API_REST_INSTANCE_COPIES_H

#include "schema/rest_instance.h"

/* An idle instance expires after this time, Confluent's default
 * consumer.instance.timeout.ms. */
#define LIMIT_INSTANCE_IDLE_MS 300000
/* The maximum size of a group id or an instance name. */
#define LIMIT_INSTANCE_NAME 255
/* Bytes of one instance's state: enough for the maximum number of topics and
 * partitions, with the longest names. */
#define LIMIT_INSTANCE_STATE (512 << 10)
/* Bytes of all copies on a broker, and of one user's copies. A typical instance
 * takes under 1 KiB. */
#define LIMIT_INSTANCE_BYTES ((size_t)32 << 20)
#define LIMIT_INSTANCE_USER_BYTES ((size_t)8 << 20)

struct env;

enum instance_action { INSTANCE_READ, INSTANCE_WRITE, INSTANCE_RECEIPT };

struct instance_copies *instance_copies_new(void);
void instance_copies_free(struct instance_copies *copies);
/* Requests drop expired copies. Between these two calls, a timer does too. */
void instance_copies_start_expiry(struct instance_copies *copies,
                                  struct env *env);
void instance_copies_stop_expiry(struct instance_copies *copies);
/* Applies one RestInstance request. The instance state in the response is valid
 * until the next call. */
struct rest_instance_response instance_copies_apply(
    struct instance_copies *copies, struct wire_str user,
    const struct rest_instance_request *request, uint64_t now_ms);

#endif

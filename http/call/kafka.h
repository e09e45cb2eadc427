/* Kafka requests of a REST call. They go through the router as the call's user,
 * so ACLs, quotas and the audit log apply as on a Kafka listener. Runs on the
 * call's shard; several requests may be in flight.
 *
 * A request is encoded at once, so it may be on the stack. It is sent again
 * while its response has an error that a new leader or coordinator would fix,
 * and `done` gets the last response. If there is none, the call fails. A risky
 * change gives the call's response a Warning header for each risk. */
#ifndef HTTP_CALL_KAFKA_H
#define HTTP_CALL_KAFKA_H

#include "client/retry.h"
#include "http/call/call.h"
#include "net/route/session.h"
#include "schema/apis.h"

/* `response` is the API's generated response struct. */
typedef void (*rest_kafka_done)(struct rest_call *call, const void *response);

void rest_kafka(struct rest_call *call, int16_t api_key, int16_t version,
                const void *request, rest_kafka_done done);

#define REST_NO_RETRY (-1)
struct rest_kafka_options {
    int16_t api_key, version;
    const void *request;
    rest_kafka_done done;
    int32_t retry_ms;    /* how long to retry; 0: LIMIT_REST_TIMEOUT_MS */
    struct arena *arena; /* holds the response; NULL: use the call's arena */
    bool to_broker; /* send to `broker`, not to the leader or coordinator */
    node_id broker;
    bool optional; /* without a response, `done` gets NULL */
    /* The caller charges fetched bytes to the quota itself, with
     * throttle_page. */
    bool paged;
};
void rest_kafka_with(struct rest_call *call,
                     const struct rest_kafka_options *options);

/* The pause before a retry; the first is attempt 0. */
uint64_t rest_backoff_ms(unsigned attempt);
/* Checks that a request for one item got one result. If not, the call fails. */
bool rest_has_one(struct rest_call *call, int32_t n_results);
/* The call's identity, for a router session that outlives the call. The
 * returned strings belong to the call. */
struct route_identity rest_identity_of(struct rest_call *call);
/* The user's roles now. Copy them to keep them beyond this step. */
struct name_list rest_roles(struct rest_call *call);

#endif

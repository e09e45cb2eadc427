/* What the handlers of requests about transactions share: finding the
 * coordinator's shard and carrying a request to it. */
#ifndef NET_ROUTE_TRANSACTION_API_H
#define NET_ROUTE_TRANSACTION_API_H

#include "net/api/api.h"

struct transaction_step {
    struct shard_task task;
    struct request *rq;
    /* The caller sets every field of `req` except `index`, `cb` and `arg`. */
    struct transaction_request req;
    bool copies; /* `req` goes to transactions_copy_commit */
    /* Called on the request's shard, with the result in req.error. */
    void (*back)(struct transaction_step *step);
    /* private */
    struct broker_shard *owner;
    struct env_post post;
    struct env_deferred turn;
};
/* Makes the request do nothing if its connection closes before it runs. Use it
 * for requests that change a producer's state: the client may have retried on a
 * new connection, and the late original would then fence the producer. Sets the
 * request's handler_data to `step`. */
void transaction_api_guard(struct request *rq, struct transaction_step *step);
/* Authorizes `op` on the transactional id, and sends the request to the
 * coordinator. On an error, calls `back` at once. */
void transaction_api_run(struct request *rq, struct transaction_step *step,
                         enum access op);
/* Finds the partition of __transaction_state that a transactional id belongs
 * to, and its shard. Returns NONE or group_api_no_coordinator. */
enum kafka_error transaction_api_locate(const struct request *rq,
                                        struct wire_str id, int32_t *index,
                                        struct broker_shard **owner);
/* Maps PRODUCER_FENCED to INVALID_PRODUCER_EPOCH if the request's API version
 * is below `version`. */
int16_t transaction_api_error(const struct request *rq, enum kafka_error error,
                              int16_t version);

#endif

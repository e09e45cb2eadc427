/* What the handlers of requests about transactions share: finding the
 * coordinator's shard and carrying a request to it. */
#ifndef NET_ROUTE_TRANSACTION_API_H
#define NET_ROUTE_TRANSACTION_API_H

#include "net/api/api.h"

struct transaction_step {
    struct shard_task task;
    struct request *rq;
    struct transaction_request req; /* filled but for `index`, `cb`, `arg` */
    void (*back)(struct transaction_step *step); /* at home; req.error */
    /* private */
    struct broker_shard *owner;
    struct env_post post;
    struct env_deferred turn;
};
/* For what changes the state of a producer, before it is run: a request whose
 * connection is closed by then does nothing. It was delayed, its client has
 * given it up and asked anew, and would be fenced by itself (as it is by
 * Kafka). The step is the request's handler_data from now on. */
void transaction_api_guard(struct request *rq, struct transaction_step *step);
/* Asks whether the client may do `op` to its id, and the coordinator; at once
 * `back` when there is an error. */
void transaction_api_run(struct request *rq, struct transaction_step *step,
                         enum access op);
/* The partition of __transaction_state that an id belongs to, and its shard.
 * NONE, COORDINATOR_NOT_AVAILABLE. */
enum kafka_error transaction_api_locate(const struct request *rq,
                                        struct wire_str id, int32_t *index,
                                        struct broker_shard **owner);
/* As clients know it: before `version` a producer that was fenced is told of an
 * invalid epoch. */
int16_t transaction_api_error(const struct request *rq, enum kafka_error error,
                              int16_t version);

#endif

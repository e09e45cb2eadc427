/* librdkafka admin calls that survive a failover.
 *
 * librdkafka keeps waiting for the controller that it knows, so this module
 * checks for a new one. If the connection is lost during a call, the call is
 * retried until --wait expires. */
#ifndef TOOLS_CLIENT_CLIENT_CALL_H
#define TOOLS_CLIENT_CLIENT_CALL_H

#include "tools/client/client.h"

struct client_call {
    rd_kafka_queue_t *queue;
    rd_kafka_AdminOptions_t *options; /* with what is left of --wait */
    rd_kafka_event_t *event;
    /* a response was lost, so an earlier attempt may have succeeded */
    bool again;
};
/* Starts the librdkafka call with call->options and call->queue. */
typedef void (*client_call_send)(const struct cli *cli, rd_kafka_t *rk,
                                 const void *wanted,
                                 const struct client_call *call);

/* Returns the result event. On failure, prints an error, sets *status and
 * returns NULL. Always call client_call_end. */
rd_kafka_event_t *client_call(const struct cli *cli, rd_kafka_t *rk,
                              rd_kafka_admin_op_t op, client_call_send send,
                              const void *wanted, struct client_call *call,
                              int *status);
/* One attempt that prints nothing, for callers with their own retry logic. */
rd_kafka_resp_err_t client_call_once(const struct cli *cli, rd_kafka_t *rk,
                                     rd_kafka_admin_op_t op,
                                     client_call_send send, const void *wanted,
                                     struct client_call *call);
void client_call_end(struct client_call *call);

/* Whether the error means that the broker is unreachable or no longer
 * responsible, so that a retry may soon succeed elsewhere. */
bool client_call_moved(rd_kafka_resp_err_t err);
/* Whether the operation changes the cluster. */
bool client_call_changes(rd_kafka_admin_op_t op);

#endif

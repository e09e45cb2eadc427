/* Admin calls of the client library, through changes of who answers them.
 *
 * The library waits for the controller that it knows, and does not ask whether
 * there is another one by now: that is done here. A call whose broker went away
 * with it is sent again, as long as --wait lets it. */
#ifndef TOOLS_CLIENT_CLIENT_CALL_H
#define TOOLS_CLIENT_CLIENT_CALL_H

#include "tools/client/client.h"

struct client_call {
    rd_kafka_queue_t *queue;
    rd_kafka_AdminOptions_t *options; /* with what is left of --wait */
    rd_kafka_event_t *event;
    bool again; /* an answer was lost, so it may have been done before */
};
/* Makes the call, with its options, for its queue. */
typedef void (*client_call_send)(const struct cli *cli, rd_kafka_t *rk,
                                 const void *wanted,
                                 const struct client_call *call);

/* The answer; NULL: *status is the exit status and a sentence was printed.
 * Either way client_call_end is the caller's. */
rd_kafka_event_t *client_call(const struct cli *cli, rd_kafka_t *rk,
                              rd_kafka_admin_op_t op, client_call_send send,
                              const void *wanted, struct client_call *call,
                              int *status);
/* The same once, for what is asked again in another way: prints nothing. */
rd_kafka_resp_err_t client_call_once(const struct cli *cli, rd_kafka_t *rk,
                                     rd_kafka_admin_op_t op,
                                     client_call_send send, const void *wanted,
                                     struct client_call *call);
void client_call_end(struct client_call *call);

/* The broker that was asked does not answer (any more), or is not the one to
 * ask (any more): another one may do it soon. */
bool client_call_moved(rd_kafka_resp_err_t err);
/* Whether the operation changes the cluster. */
bool client_call_changes(rd_kafka_admin_op_t op);

#endif

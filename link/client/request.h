/* A request that finds its broker, and is retried until a deadline.
 *
 * After a lost response, a read is always sent again, an idempotent change at
 * most twice more, and any other change never. A broker gets a request only if
 * it has just responded, so a hung one does not swallow a change. */
#ifndef LINK_CLIENT_REQUEST_H
#define LINK_CLIENT_REQUEST_H

#include "link/client/client.h"
#include "schema/find_coordinator.h"

enum source_key_type { SOURCE_GROUP, SOURCE_TRANSACTION };

/* Starts zeroed. It must end before its client is freed. */
struct source_request {
    /* The caller sets the API, the versions, the request and `session`, reads
     * the result, and releases it. The request must not be in its arena. */
    struct source_call call;
    /* One broker, or the coordinator of a key. With neither, any broker, and
     * the controller if that broker does not forward to it. */
    const char *address, *coordinator;
    enum source_key_type key_type;
    uint32_t timeout_ms;
    bool patient; /* otherwise it tries each possible broker once */
    /* The response's error, to wait while a coordinator moves. By default, that
     * is a coordinator's error_code, or the one in its only result. */
    int16_t (*error_of)(const void *response);
    void (*cb)(struct source_request *request);
    void *arg;

    /* From error_of or the coordinator's lookup. Without a response, it is
     * never 0, and `status` and `why` have the reason. */
    int16_t error;
    enum err status;
    char why[LIMIT_LINK_REASON];
    node_id node;    /* the coordinator */
    unsigned n_lost; /* attempts that were sent, with an unknown outcome */
    bool connected;  /* something has accepted a connection */

    /* private */
    struct source_client *client;
    struct source_call lookup, *active;
    struct source_broker *broker; /* of the active call */
    struct env_timer timer;
    struct find_coordinator_request find;
    char target[LIMIT_ADDRESS], found[LIMIT_ADDRESS];
    uint64_t end_ms, attempt_end_ms, greeting_ms;
    unsigned position, n_refusals;
    bool to_controller;
    bool slow, refused, reached; /* true of some broker in this pass */
};

void source_request_send(struct source_client *client,
                         struct source_request *request);
/* Requests to any broker try this address first. */
void source_client_prefer(struct source_client *client, const char *address);
/* The address of a broker in the routing table; NULL if it is unknown. */
const char *source_client_route(struct source_client *client, node_id node);
bool source_api_is_read(int16_t api);
/* Whether the error is temporary, as when a coordinator moves or loads. */
bool coordinator_error_passes(int16_t error);

#endif

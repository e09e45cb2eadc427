/* A request that finds its broker, and is retried until a deadline.
 *
 * After a lost response, a read is always sent again, an idempotent change at
 * most twice more, and any other change never (`retry` in net/schema). A broker
 * gets a request only if it has just responded, so a change is not lost in a
 * hung broker. */
#ifndef CLIENT_REQUEST_H
#define CLIENT_REQUEST_H

#include "client/client.h"
#include "client/retry.h"
#include "schema/find_coordinator.h"

enum kafka_key_type { KAFKA_KEY_GROUP, KAFKA_KEY_TRANSACTION };

/* Zero-initialize before use. The request must end before its client is
 * freed. */
struct kafka_request {
    /* The caller sets the API, the versions, the request and `session`, reads
     * the result, and releases the call. The request must not be in the call's
     * arena. */
    struct kafka_call call;
    /* The destination: a broker's address, or the key whose coordinator is
     * wanted. If both are NULL, the request goes to any broker, and then to the
     * controller after NOT_CONTROLLER. */
    const char *address;
    const struct wire_str *coordinator;
    enum kafka_key_type key_type;
    uint32_t timeout_ms;
    bool patient; /* retry until the timeout, not just once per broker */
    /* Extracts the response's error code, so that the request can be retried
     * while a coordinator moves. By default, a coordinator's response gives its
     * error_code, or the code of its only result. */
    int16_t (*error_of)(const void *response);
    void (*cb)(struct kafka_request *request);
    void *arg;

    /* The error from error_of or from FindCoordinator. If no response arrived,
     * the error is non-zero, and `status` and `why` have the reason. */
    int16_t error;
    enum err status;
    char why[LIMIT_FAILURE_REASON];
    node_id node;    /* the coordinator */
    unsigned n_lost; /* attempts that were sent, with an unknown outcome */
    bool connected;  /* at least one address has accepted a connection */

    /* private */
    struct kafka_client *client;
    struct kafka_call lookup, *active;
    struct kafka_broker *broker; /* the active call's broker */
    struct env_timer timer;
    struct find_coordinator_request find;
    char target[LIMIT_ADDRESS], found[LIMIT_ADDRESS];
    uint64_t end_ms, attempt_end_ms, greeting_ms;
    unsigned position, n_refusals;
    bool to_controller;
    /* Each flag is set if it applied to any broker in this pass over the
     * brokers. */
    bool slow, refused, reached;
};

void kafka_request_send(struct kafka_client *client,
                        struct kafka_request *request);
/* Sets the address to try first for a request that any broker can serve. */
void kafka_client_prefer(struct kafka_client *client, const char *address);
/* The address of a broker in the routing table; NULL if it is unknown. */
const char *kafka_client_route(struct kafka_client *client, node_id node);
bool kafka_api_is_read(int16_t api);

#endif

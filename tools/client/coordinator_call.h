/* Sends one request to the coordinator of a group or a transactional id, with
 * Flotilla's own codec. Retries while the coordinator moves. */
#ifndef TOOLS_CLIENT_COORDINATOR_CALL_H
#define TOOLS_CLIENT_COORDINATOR_CALL_H

#include "base/arena.h"
#include "tools/cli/cli.h"

enum coordinated { COORDINATED_GROUP, COORDINATED_TRANSACTION };

struct coordinator_call {
    enum coordinated kind;
    const char *name;
    int16_t api;
    int version;
    const void *request;
    void *response; /* valid until coordinator_call_free */
    /* Extracts the error code for `name` from the response. */
    int16_t (*error_of)(const void *response);
    /* out */
    int16_t error;
    int32_t node; /* the coordinator */
    /* private */
    struct arena arena;
    void *frame;
};
/* One attempt without retries, for requests that older brokers may not support.
 * On failure, returns false with call->error set and nothing to free. */
bool coordinator_try(const struct cli *cli, struct coordinator_call *call);
/* The same, with retries until a coordinator is available or time runs out. */
bool coordinator_ask(const struct cli *cli, struct coordinator_call *call);
void coordinator_call_free(struct coordinator_call *call);
/* Sleeps briefly before a retry. Returns false if there is no time left. */
bool coordinator_again(const struct cli *cli);
/* Whether the error is temporary, as when the coordinator moves or loads. */
bool coordinator_error_passes(int16_t error);

#endif

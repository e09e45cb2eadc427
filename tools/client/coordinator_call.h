/* One request to the coordinator of a group or a transactional id, over the
 * project's own codec: again while another broker takes that over. */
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
    void *response; /* good until coordinator_call_free */
    /* What the answer says of this name. */
    int16_t (*error_of)(const void *response);
    /* out */
    int16_t error;
    int32_t node; /* who coordinates it */
    /* private */
    struct arena arena;
    void *frame;
};
/* Once, whatever the answer is: for what brokers of an older release may not
 * know. False: call->error, and there is nothing to free. */
bool coordinator_try(const struct cli *cli, struct coordinator_call *call);
/* The same, until another one has taken over. */
bool coordinator_ask(const struct cli *cli, struct coordinator_call *call);
void coordinator_call_free(struct coordinator_call *call);
/* Whether there is time for another try, after a moment. */
bool coordinator_again(const struct cli *cli);
/* Another one coordinates it, or will soon. */
bool coordinator_error_passes(int16_t error);

#endif

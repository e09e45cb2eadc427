/* Transaction requests to brokers and coordinators. */
#ifndef TOOLS_COMMANDS_TXN_TXN_CALL_H
#define TOOLS_COMMANDS_TXN_TXN_CALL_H

#include <jansson.h>

#include "base/arena.h"
#include "schema/describe_transactions.h"
#include "schema/list_transactions.h"
#include "tools/client/request.h"
#include "tools/query/nodes.h"

/* Uses the arena `a` as client_request does. */
bool txn_request(const struct cli *cli, const char *addresses, int16_t api,
                 int version, const void *request, void *response,
                 struct arena *a);

/* Lists the transactions that the broker coordinates, retrying while it loads.
 * `a` starts zeroed. On failure, returns false with nothing to free. */
bool txn_request_list(const struct cli *cli, const struct node *node,
                      const struct list_transactions_request *in,
                      struct list_transactions_response *out, struct arena *a);

/* Prints the error of a call, and returns the exit status. */
int txn_fail(const struct cli *cli, const struct coordinator_call *call);
/* Describes a transactional id. On failure, returns false with call->error set.
 * Uses the arena `a` as client_request does. */
bool txn_request_state(const struct cli *cli, const char *id,
                       struct coordinator_call *call,
                       struct describe_transactions_response *out,
                       struct arena *a);
/* Converts a protocol string to JSON. A null string becomes "". */
json_t *txn_text(struct wire_str s);

#endif

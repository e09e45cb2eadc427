/* Requests about transactions, to brokers and to coordinators, by wire_call:
 * the client library does not speak them. */
#ifndef TOOLS_COMMANDS_TXN_TXN_CALL_H
#define TOOLS_COMMANDS_TXN_TXN_CALL_H

#include <jansson.h>

#include "base/arena.h"
#include "schema/describe_transactions.h"
#include "schema/list_transactions.h"
#include "tools/client/coordinator_call.h"
#include "tools/query/nodes.h"

struct txn_answer {
    struct arena arena;
    void *frame;
};
/* The answer lives until txn_answer_free, which is the caller's also after an
 * error. */
bool txn_request(const struct cli *cli, const char *addresses, int16_t api,
                 int version, const void *request, void *response,
                 struct txn_answer *a);
void txn_answer_free(struct txn_answer *a);
/* Those that the broker coordinates, once it has read all of them. False: it
 * does not say, and there is nothing to free. */
bool txn_request_list(const struct cli *cli, const struct node *node,
                      const struct list_transactions_request *in,
                      struct list_transactions_response *out,
                      struct txn_answer *a);

/* Asks the id's coordinator. False: *status, and a sentence was printed. */
bool txn_request_coordinator(const struct cli *cli,
                             struct coordinator_call *call, int *status);
/* The state of an id; coordinator_call_free is the caller's when true. False:
 * call->error. */
bool txn_request_state(const struct cli *cli, const char *id,
                       struct coordinator_call *call,
                       struct describe_transactions_response *out);
/* The same; false: *status, and a sentence was printed. */
bool txn_describe(const struct cli *cli, const char *id,
                  struct coordinator_call *call,
                  struct describe_transactions_response *out, int *status);

json_t *txn_text(struct wire_str s);

#endif

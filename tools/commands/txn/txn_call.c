#include "tools/commands/txn/txn_call.h"

#include <stdio.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "tools/client/change_call.h"
#include "tools/client/client.h"
#include "tools/cli/output.h"
#include "tools/client/wire_call.h"

void txn_answer_free(struct txn_answer *a)
{
    mem_free(a->frame);
    arena_free(&a->arena);
}

bool txn_request(const struct cli *cli, const char *addresses, int16_t api,
                 int version, const void *request, void *response,
                 struct txn_answer *a)
{
    char why[512];
    const struct wire_call call = {.cli = cli,
                                   .addresses = addresses,
                                   .timeout_ms = client_timeout_ms(cli),
                                   .api = api,
                                   .version = version};
    a->frame = NULL;
    arena_init(&a->arena, WIRE_CALL_ANSWER_MAX);
    return wire_call(&call, request, &a->arena, response, &a->frame, why,
                     sizeof why);
}

bool txn_request_list(const struct cli *cli, const struct node *node,
                      const struct list_transactions_request *in,
                      struct list_transactions_response *out,
                      struct txn_answer *a)
{
    bool told;
    do {
        told = txn_request(cli, node->address, API_LIST_TRANSACTIONS, 1, in,
                           out, a);
        if (told && out->error_code == KAFKA_NONE) {
            return true;
        }
        txn_answer_free(a);
        told = told && coordinator_error_passes(out->error_code);
    } while (told && coordinator_again(cli));
    return false;
}

static void print_error(const struct cli *cli,
                        const struct coordinator_call *call, int *status)
{
    if (call->error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND) {
        *status = cli_fail(
            cli, EXIT_NOT_FOUND,
            "Transactional id %s does not exist (TRANSACTIONAL_ID_NOT_FOUND). "
            "Run `flotilla txn list` to see the ids.",
            call->name);
    } else if (coordinator_error_passes(call->error) &&
               call->api == API_INIT_PRODUCER_ID) {
        *status = change_timed_out(cli, call->name);
    } else if (coordinator_error_passes(call->error) && client_lacks_quorum()) {
        *status = client_no_answer(
            cli, "The transaction coordinator did not respond");
    } else {
        *status =
            cli_fail(cli,
                     coordinator_error_passes(call->error) ? EXIT_TIMED_OUT
                                                           : EXIT_REFUSED,
                     "The request to the coordinator of transactional id %s "
                     "failed (%s, %d).",
                     call->name, kafka_error_name(call->error), call->error);
    }
}

bool txn_request_coordinator(const struct cli *cli,
                             struct coordinator_call *call, int *status)
{
    if (coordinator_ask(cli, call)) {
        return true;
    }
    print_error(cli, call, status);
    return false;
}

static int16_t state_error(const void *response)
{
    const struct describe_transactions_response *out = response;
    return out->n_transaction_states > 0 ? out->transaction_states[0].error_code
                                         : (int16_t)KAFKA_UNKNOWN_SERVER_ERROR;
}

bool txn_request_state(const struct cli *cli, const char *id,
                       struct coordinator_call *call,
                       struct describe_transactions_response *out)
{
    struct wire_str name = wire_str_of(id);
    const struct describe_transactions_request in = {.transactional_ids = &name,
                                                     .n_transactional_ids = 1};
    *call = (struct coordinator_call){.kind = COORDINATED_TRANSACTION,
                                      .name = id,
                                      .api = API_DESCRIBE_TRANSACTIONS,
                                      .request = &in,
                                      .response = out,
                                      .error_of = state_error};
    return coordinator_ask(cli, call);
}

bool txn_describe(const struct cli *cli, const char *id,
                  struct coordinator_call *call,
                  struct describe_transactions_response *out, int *status)
{
    if (txn_request_state(cli, id, call, out)) {
        return true;
    }
    print_error(cli, call, status);
    return false;
}

json_t *txn_text(struct wire_str s)
{
    char text[1 << 15]; /* the protocol's maximum string length */
    snprintf(text, sizeof text, "%.*s", (int)(s.n > 0 ? s.n : 0), s.p);
    return output_text(text);
}

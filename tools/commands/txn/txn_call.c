#include "tools/commands/txn/txn_call.h"

#include <stdio.h>

#include "base/kafka_error.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"

bool txn_request(const struct cli *cli, const char *addresses, int16_t api,
                 int version, const void *request, void *response,
                 struct arena *a)
{
    const struct client_request call = {
        .cli = cli, .address = addresses, .api = api, .version = version};
    return client_request(&call, request, a, response);
}

bool txn_request_list(const struct cli *cli, const struct node *node,
                      const struct list_transactions_request *in,
                      struct list_transactions_response *out, struct arena *a)
{
    bool told;
    do {
        told = txn_request(cli, node->address, API_LIST_TRANSACTIONS, 1, in,
                           out, a);
        if (told && out->error_code == KAFKA_NONE) {
            return true;
        }
        arena_free(a);
        told = told && coordinator_error_passes(out->error_code);
    } while (told && client_pause(cli));
    return false;
}

int txn_fail(const struct cli *cli, const struct coordinator_call *call)
{
    bool temporary = coordinator_error_passes(call->error);
    if (call->error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND) {
        return cli_fail(
            cli, EXIT_NOT_FOUND,
            "Transactional id %s does not exist (TRANSACTIONAL_ID_NOT_FOUND). "
            "Run `flotilla txn list` to see the ids.",
            call->name);
    }
    if (temporary && client_lacks_quorum()) {
        return client_no_answer(cli,
                                "The transaction coordinator did not respond");
    }
    struct wire_str reason = admin_reason(call->error, WIRE_NULL_STR);
    return cli_fail(cli, temporary ? EXIT_TIMED_OUT : EXIT_REFUSED,
                    "The request to the coordinator of transactional id %s "
                    "failed: %.*s (%s, %d).",
                    call->name, reason.n, reason.p,
                    kafka_error_name(call->error), call->error);
}

bool txn_request_state(const struct cli *cli, const char *id,
                       struct coordinator_call *call,
                       struct describe_transactions_response *out,
                       struct arena *a)
{
    struct wire_str name = wire_str_of(id);
    const struct describe_transactions_request in = {.transactional_ids = &name,
                                                     .n_transactional_ids = 1};
    *call = (struct coordinator_call){.kind = KAFKA_KEY_TRANSACTION,
                                      .name = id,
                                      .api = API_DESCRIBE_TRANSACTIONS,
                                      .request = &in,
                                      .response = out,
                                      .arena = a};
    return coordinator_send(cli, call);
}

json_t *txn_text(struct wire_str s)
{
    char text[1 << 15]; /* the protocol's maximum string length */
    snprintf(text, sizeof text, "%.*s", (int)(s.n > 0 ? s.n : 0), s.p);
    return output_text(text);
}

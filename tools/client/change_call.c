#include "tools/client/change_call.h"

#include <stdio.h>

#include "base/mem.h"
#include "schema/apis.h"
#include "tools/client/client.h"
#include "tools/client/quorum_check.h"

#define ATTEMPTS_MAX 3
#define RETRY_MS_MIN 1000
/* Brokers keep the order of changes only within one connection. */
#define RESENT                                                              \
    "Warning: A connection broke, so the request was sent again. The "      \
    "outcome of the first attempt is unknown: until --wait has passed, it " \
    "may still be applied, and overwrite a later change."

/* Sending these again gives the same state and the same response, and the audit
 * log omits a value or an ACL that is set already. */
static bool is_idempotent(int16_t api)
{
    return api == API_INCREMENTAL_ALTER_CONFIGS ||
           api == API_ALTER_CLIENT_QUOTAS || api == API_CREATE_ACLS;
}

bool change_call(const struct wire_call *call, const void *request,
                 struct arena *arena, void *response, void **frame, int *status)
{
    char why[512];
    bool sent = false;
    struct wire_call once = *call;
    *frame = NULL;
    if (!quorum_require(call->cli, status)) {
        return false;
    }
    int attempts = is_idempotent(call->api) ? ATTEMPTS_MAX : 1;
    /* An attempt ends before the deadline only if its connection breaks. */
    do {
        bool sent_now = false;
        once.timeout_ms = client_timeout_ms(call->cli);
        once.sent = &sent_now;
        mem_free(*frame);
        *frame = NULL;
        if (wire_call(&once, request, arena, response, frame, why,
                      sizeof why)) {
            if (sent && !cli_has(call->cli, "dry-run")) {
                (void)cli_fail(call->cli, EXIT_DONE, RESENT);
            }
            return true;
        }
        sent = sent || sent_now;
    } while (sent && --attempts > 0 &&
             client_timeout_ms(call->cli) > RETRY_MS_MIN);
    *status = sent ? change_timed_out(call->cli, NULL)
                   : cli_fail(call->cli, EXIT_TIMED_OUT,
                              "Nothing was changed: the request could not be "
                              "sent (%s).",
                              why);
    return false;
}

int change_timed_out(const struct cli *cli, const char *subject)
{
    char what[600];
    if (cli_has(cli, "dry-run")) {
        return client_no_answer(cli, "The dry run got no response");
    }
    snprintf(what, sizeof what,
             "The outcome is unknown%s%.300s: the change may have taken "
             "effect or may still do so. Check before you repeat it. It was "
             "not confirmed",
             subject != NULL ? " for " : "", subject != NULL ? subject : "");
    return client_no_answer(cli, what);
}

int change_fail(const struct cli *cli, rd_kafka_resp_err_t err,
                const char *subject, const char *what, const char *detail)
{
    return client_is_timeout(err) || err == RD_KAFKA_RESP_ERR__TRANSPORT
               ? change_timed_out(cli, subject)
               : client_fail(cli, err, what, detail);
}

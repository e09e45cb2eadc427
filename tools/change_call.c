#include "tools/change_call.h"

#include <stdio.h>

#include "tools/client.h"
#include "tools/quorum_check.h"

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
    once.timeout_ms = client_timeout_ms(call->cli);
    once.sent = &sent;
    if (wire_call(&once, request, arena, response, frame, why, sizeof why)) {
        return true;
    }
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
        return client_no_answer(cli, "The dry run was not answered");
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

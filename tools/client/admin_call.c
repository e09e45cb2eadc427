#include "tools/client/admin_call.h"

#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "metadata/image/features.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "tools/client/change_call.h"
#include "tools/client/client.h"
#include "tools/client/wire_call.h"

static bool is_change(int16_t api)
{
    return api == API_CREATE_ACLS || api == API_DELETE_ACLS ||
           api == API_ALTER_CLIENT_QUOTAS || api == API_UNDELETE_TOPIC ||
           api == API_PURGE_TOPIC || api == API_ALTER_LINK ||
           api == API_ALTER_USER_SCRAM_CREDENTIALS;
}

bool admin_call(const struct cli *cli, int16_t api, int version,
                const char *failed, const void *request,
                struct admin_answer *answer, void *response, int *status)
{
    char why[512];
    const struct wire_call c = {.cli = cli,
                                .addresses = client_addresses(cli),
                                .timeout_ms = client_timeout_ms(cli),
                                .api = api,
                                .version = version,
                                .patient = true};
    answer->frame = NULL;
    arena_init(&answer->arena, WIRE_CALL_ANSWER_MAX);
    *status = EXIT_DONE;
    if (!client_meet(cli, status)) {
        return false;
    }
    if (is_change(api)) {
        return change_call(&c, request, &answer->arena, response,
                           &answer->frame, status);
    }
    if (!wire_call(&c, request, &answer->arena, response, &answer->frame, why,
                   sizeof why)) {
        *status = client_no_answer(cli, failed);
    }
    return *status == EXIT_DONE;
}

void admin_answer_free(struct admin_answer *answer)
{
    mem_free(answer->frame);
    arena_free(&answer->arena);
}

bool admin_broker_predates(const struct cli *cli, enum level level)
{
    char why[512];
    const struct wire_call call = {.cli = cli,
                                   .addresses = client_addresses(cli),
                                   .timeout_ms = client_timeout_ms(cli),
                                   .api = API_API_VERSIONS,
                                   .version = 3};
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1")};
    struct api_versions_response out;
    struct admin_answer answer;
    arena_init(&answer.arena, WIRE_CALL_ANSWER_MAX);
    bool older = wire_call(&call, &in, &answer.arena, &out, &answer.frame, why,
                           sizeof why) &&
                 out.error_code == KAFKA_NONE;
    for (int i = 0; older && i < out.n_supported_features; i++) {
        older = !wire_str_is(out.supported_features[i].name, FEATURE_LEVEL) ||
                out.supported_features[i].max_version < (int)level;
    }
    admin_answer_free(&answer);
    return older;
}

struct wire_str admin_reason(int16_t code, struct wire_str message)
{
    if (message.n > 0) {
        message.n -= message.p[message.n - 1] == '.';
        return message;
    }
    return wire_str_of(
        strstr(kafka_error_name(code), "AUTHORIZATION_FAILED") != NULL
            ? "permission denied. Check the user's permissions with `flotilla "
              "acl test`, and grant them with `flotilla acl allow`"
            : "rejected by the broker");
}

int admin_rejected(const struct cli *cli, const char *failed, int16_t code,
                   struct wire_str message)
{
    if (code == KAFKA_REQUEST_TIMED_OUT) { /* only changes wait for a quorum */
        return change_timed_out(cli, NULL);
    }
    struct wire_str why = admin_reason(code, message);
    return cli_fail(cli, EXIT_FAILED, "%s: %.*s (%s, %d).", failed, (int)why.n,
                    why.p, kafka_error_name(code), (int)code);
}

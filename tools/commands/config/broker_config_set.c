#include "tools/commands/config/broker_config_set.h"

#include <stdio.h>

#include "base/arena.h"
#include "base/assert.h"
#include "base/kafka_error.h"
#include "schema/incremental_alter_configs.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"

#define ALTER_VERSION 1
#define SETTINGS_MAX 4

enum { OP_SET = 0, OP_DELETE = 1 };

static int print_rejection(
    const struct cli *cli, const char *broker,
    const struct incremental_alter_configs_response_response *r)
{
    if (r->error_code == KAFKA_REQUEST_TIMED_OUT) {
        return change_timed_out(cli, NULL);
    }
    struct wire_str why = admin_reason(r->error_code, r->error_message);
    return cli_fail(cli, EXIT_REFUSED, "%s%s: %.*s (%s, %d).",
                    broker[0] == '\0'
                        ? "The configuration of all brokers was not changed"
                        : "The configuration was not changed for broker ",
                    broker, (int)why.n, why.p, kafka_error_name(r->error_code),
                    (int)r->error_code);
}

int broker_set(const struct cli *cli, int broker,
               const struct broker_setting *settings, int n)
{
    char name[16] = "";
    struct incremental_alter_configs_request_config configs[SETTINGS_MAX];
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = RESOURCE_BROKER, .configs = configs, .n_configs = n};
    struct incremental_alter_configs_request in = {
        .resources = &resource,
        .n_resources = 1,
        .validate_only = cli_has(cli, "dry-run")};
    struct incremental_alter_configs_response out;
    const struct client_request call = {.cli = cli,
                                        .api = API_INCREMENTAL_ALTER_CONFIGS,
                                        .version = ALTER_VERSION,
                                        .patient = true};
    int status = EXIT_DONE;
    ASSERT(n <= SETTINGS_MAX);
    for (int i = 0; i < n; i++) {
        bool gone = settings[i].value == NULL;
        configs[i] = (struct incremental_alter_configs_request_config){
            .name = wire_str_of(settings[i].key),
            .config_operation = gone ? OP_DELETE : OP_SET,
            .value = gone ? WIRE_NULL_STR : wire_str_of(settings[i].value)};
    }
    if (broker >= 0) {
        snprintf(name, sizeof name, "%d", broker);
    }
    resource.resource_name = wire_str_of(name);
    bool answered = client_change(&call, &in, NULL, &out, &status);
    if (answered && out.n_responses != 1) {
        status =
            cli_fail(cli, EXIT_FAILED,
                     "The broker's IncrementalAlterConfigs response is "
                     "incomplete. Check the result with `flotilla audit`.");
    } else if (answered && out.responses[0].error_code != 0) {
        status = print_rejection(cli, name, &out.responses[0]);
    }
    return status;
}

#include "tools/commands/link/link_call.h"

#include <string.h>

#include "base/kafka_error.h"
#include "metadata/links/links.h"
#include "schema/alter_link.h"
#include "tools/client/loop.h"
#include "tools/client/request.h"
#include "tools/query/links.h"

#define POLL_MS 250
#define REQUEST_BYTES_MAX (1 << 20)

static const char *const participles[] = {
    [LINK_CREATE] = "created",       [LINK_UPDATE] = "updated",
    [LINK_DELETE] = "deleted",       [LINK_PAUSE] = "paused",
    [LINK_RESUME] = "resumed",       [LINK_PROMOTE] = "promoted",
    [LINK_FAILOVER] = "failed over", [LINK_REBUILD] = "rebuilt",
};

void link_check_usage(const struct cli *cli)
{
    const char *topic;
    cli_output(cli);
    if (strlen(cli_argument(cli, 0)) > LIMIT_LINK_NAME) {
        cli_usage(cli, "A link's name has at most %d characters.",
                  LIMIT_LINK_NAME);
    }
    for (int i = 0; (topic = cli_value_at(cli, "topic", i)) != NULL; i++) {
        if (strlen(topic) > TOPIC_NAME_MAX) {
            cli_usage(cli, "--topic: a name has at most %d characters.",
                      TOPIC_NAME_MAX);
        }
    }
}

static void fill_request(const struct cli *cli, json_t *settings,
                         struct arena *arena,
                         struct alter_link_request *request)
{
    const char *key;
    json_t *value;
    request->name = wire_str_of(cli_argument(cli, 0));
    request->validate_only = cli_has(cli, "dry-run");
    request->timeout_ms = client_timeout_ms(cli);
    request->configs = arena_array(arena, json_object_size(settings) + 1,
                                   sizeof *request->configs);
    json_object_foreach(settings, key, value)
    {
        request->configs[request->n_configs++] =
            (struct alter_link_request_config){
                .name = wire_str_of(key),
                .value = wire_str_of(json_string_value(value))};
    }
    while (cli_value_at(cli, "topic", request->n_topics) != NULL) {
        request->n_topics++;
    }
    request->topics = arena_array(arena, (size_t)request->n_topics + 1,
                                  sizeof *request->topics);
    for (int i = 0; i < request->n_topics; i++) {
        request->topics[i] = wire_str_of(cli_value_at(cli, "topic", i));
    }
}

static int report_error(const struct cli *cli, const char *failed,
                        const struct alter_link_response *response)
{
    if (response->error_code == KAFKA_RESOURCE_NOT_FOUND) {
        return links_not_found(cli);
    }
    int status = admin_rejected(cli, failed, response->error_code,
                                response->error_message);
    return response->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
               ? EXIT_NOT_FOUND
               : status;
}

int link_alter(const struct cli *cli, enum link_action action, json_t *settings)
{
    int status;
    char failed[LIMIT_LINK_NAME + 64];
    struct arena arena;
    struct alter_link_request request;
    struct alter_link_response response;
    client_restart_timeout();
    if (!links_are_supported(cli, &status)) {
        return status;
    }
    snprintf(failed, sizeof failed, "Link %s %s %s", cli_argument(cli, 0),
             cli_has(cli, "dry-run") ? "would not be" : "was not",
             participles[action]);
    arena_init(&arena, REQUEST_BYTES_MAX);
    alter_link_request_init(&request);
    request.action = (int8_t)action;
    fill_request(cli, settings, &arena, &request);
    if (admin_call(cli, API_ALTER_LINK, 0, failed, &request, NULL, &response,
                   &status) &&
        response.error_code != KAFKA_NONE) {
        status = report_error(cli, failed, &response);
    }
    arena_free(&arena);
    return status;
}

void link_print_done(const struct cli *cli, enum link_action action)
{
    const char *name = cli_argument(cli, 0), *topic;
    bool done = !cli_has(cli, "dry-run");
    const char *verb = done ? "was" : "would be";
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:o, s:b}", "link", output_text(name),
                                  participles[action], done));
        return;
    }
    for (int i = 0; (topic = cli_value_at(cli, "topic", i)) != NULL; i++) {
        printf("Mirror %s of link %s %s %s.\n", topic, name, verb,
               participles[action]);
    }
    if (!cli_has(cli, "topic")) {
        printf("Link %s %s %s.\n", name, verb, participles[action]);
    }
}

json_t *link_poll(const struct cli *cli, int *status)
{
    loop_sleep(POLL_MS);
    client_restart_timeout();
    return links_selected(cli, status);
}

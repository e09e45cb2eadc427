#include "tools/commands/schema/schema_topic.h"

#include "base/kafka_error.h"
#include "schema/alter_registry.h"
#include "tools/cli/output.h"
#include "tools/client/registry/registry_client.h"
#include "tools/client/request.h"
#include "tools/commands/schema/migration_report.h"
#include "tools/query/schemas_topic.h"

const struct cli_option schema_adopt_options[] = {
    CLI_CLIENT_OPTIONS,
    {"force", 0, NULL, "adopt although an external registry is running"},
    {"skip-ids", 0, NULL, "skip ids even if the topic is already adopted"},
    CLI_UNASKED_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char schema_adopt_more[] =
    "The built-in registry only reads a schema.registry.topic that another\n"
    "registry, a link or a restore has filled. Once adopted, the topic is\n"
    "compacted and rejects clients' writes. Its schemas keep their ids, and "
    "new\n"
    "ids skip a large range, because the newest schemas may have been lost.\n"
    "The command lists the schemas and settings that behave differently here,\n"
    "and exits with 5 if a setting is ignored. --dry-run only lists them, "
    "also\n"
    "while the topic is a mirror or the other registry is running.\n"
    "Use --skip-ids after restoring all brokers from volume snapshots.\n";

const struct cli_option schema_release_options[] = {CLI_CLIENT_OPTIONS,
                                                    CLI_CONFIRM_OPTIONS,
                                                    CLI_OUTPUT_OPTION,
                                                    CLI_WAIT_OPTION,
                                                    {0}};
const char schema_release_more[] =
    "The built-in registry becomes read-only. The topic keeps its records, "
    "and\n"
    "can be written by another registry, mirrored or deleted. `flotilla "
    "schema\n"
    "adopt` undoes this.\n";

const struct cli_option schema_skip_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_REGISTRY_OPTION,
    {"yes", 'y', NULL, "do not prompt for confirmation"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char schema_skip_more[] =
    "A record that the registry cannot read may hide a schema's id, so it "
    "blocks\n"
    "all changes. This gives such records up, and new ids skip a large "
    "range.\n";

static void print_owner(const struct cli *cli, bool adopted,
                        struct wire_str topic, struct migration_report *report)
{
    bool dry = cli_has(cli, "dry-run");
    const char *done = adopted ? "adopted" : "released";
    if (cli_output(cli) == OUTPUT_JSON) {
        json_t *result =
            json_pack("{s:o, s:b}", "topic",
                      output_bytes(topic.p, (size_t)topic.n), done, !dry);
        migration_report_end(report, result);
        output_json_new(result);
    } else {
        migration_report_end(report, NULL);
        cli_print(stdout, "%.*s %s%s", (int)topic.n, topic.p,
                  dry ? "would be " : "", done);
        putchar('\n');
    }
}

static void check_topic(struct migration_report *report, struct wire_str topic)
{
    struct registry_state *state = registry_state_new();
    int16_t error = schemas_topic_read(report->cli, topic, state);
    if (error == KAFKA_NONE) {
        migration_report_check(report, state, true);
    } else {
        cli_fail(report->cli, EXIT_DONE,
                 "Warning: The schemas and settings were not checked, because "
                 "topic %.*s cannot be read (%s). That needs `read` on the "
                 "topic, and a leader.",
                 (int)topic.n, topic.p, kafka_error_name(error));
    }
    registry_state_release(state);
}

/* A dry run also checks a topic that cannot be adopted yet. */
static int conclude(const struct cli *cli, bool adopt, const char *failed,
                    const struct alter_registry_response *response)
{
    struct arena arena = {0};
    struct migration_report report = {.cli = cli};
    int16_t error = response->error_code;
    /* The next request overwrites the response. */
    struct wire_str topic = wire_str_of(client_text(&arena, response->topic));
    int status = error == KAFKA_NONE ? EXIT_DONE
                                     : admin_rejected(cli, failed, error,
                                                      response->error_message);
    if (adopt && (error == KAFKA_NONE || (error == KAFKA_POLICY_VIOLATION &&
                                          cli_has(cli, "dry-run")))) {
        check_topic(&report, topic);
    }
    if (error == KAFKA_NONE) {
        print_owner(cli, adopt, topic, &report);
        status = report.ignores_settings ? EXIT_PARTLY : EXIT_DONE;
    } else {
        migration_report_end(&report, NULL);
    }
    arena_free(&arena);
    return status;
}

static int alter_registry(const struct cli *cli, bool adopt)
{
    const char *failed = adopt ? "The registry's topic was not adopted"
                               : "The registry's topic was not released";
    const struct alter_registry_request request = {
        .adopt = adopt,
        .force = adopt && cli_has(cli, "force"),
        .skip_ids = adopt && cli_has(cli, "skip-ids"),
        .validate_only = cli_has(cli, "dry-run"),
        .timeout_ms = client_timeout_ms(cli)};
    struct alter_registry_response response;
    int status;
    if (!client_meet(cli, &status)) {
        return status;
    }
    if (admin_broker_predates(cli, LEVEL_SCHEMAS)) {
        return admin_rejected(
            cli, failed, KAFKA_UNSUPPORTED_VERSION,
            WIRE_STR("the broker's release has no schema registry. Upgrade all "
                     "brokers, then run `flotilla cluster finalize`"));
    }
    if (!admin_call(cli, API_ALTER_REGISTRY, 0, failed, &request, NULL,
                    &response, &status)) {
        return status;
    }
    return conclude(cli, adopt, failed, &response);
}

int schema_adopt_run(struct cli *cli)
{
    cli_output(cli);
    return alter_registry(cli, true);
}

int schema_release_run(struct cli *cli)
{
    cli_output(cli);
    return cli_confirmed(cli,
                         "Make the schema registry read-only, and end the "
                         "protection of its topic?")
               ? alter_registry(cli, false)
               : EXIT_REFUSED;
}

static int skip_unreadable(const struct cli *cli,
                           struct registry_client *registry,
                           struct arena *arena)
{
    struct registry_response response;
    int64_t skipped = 0;
    if (!registry_request(registry, "POST", "/unreadable/skip", NULL, arena,
                          &response)) {
        return registry_report(cli, &response, "No record was skipped");
    }
    (void)json_in_int(json_in_get(response.body, "skipped"), 0, INT64_MAX,
                      &skipped);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:I}", "skipped", (json_int_t)skipped));
    } else {
        printf("%lld unreadable record(s) skipped\n", (long long)skipped);
    }
    return EXIT_DONE;
}

int schema_skip_run(struct cli *cli)
{
    struct arena arena = {0};
    int status = EXIT_REFUSED;
    cli_output(cli);
    struct registry_client *registry =
        cli_confirmed(cli, "Give up the registry's unreadable records?")
            ? registry_open(cli, &status)
            : NULL;
    if (registry != NULL) {
        status = skip_unreadable(cli, registry, &arena);
    }
    registry_close(registry);
    arena_free(&arena);
    return status;
}

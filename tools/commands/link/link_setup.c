/* link create and update: turn options into a link's settings. */
#include "base/mem.h"
#include "metadata/links/links.h"
#include "tools/cli/row.h"
#include "tools/client/client.h"
#include "tools/commands/link/link_call.h"
#include "tools/commands/link/link_command.h"
#include "tools/commands/link/link_report.h"
#include "tools/commands/link/source_config.h"

/* Consecutive reports of an unavailable source before create gives up. */
#define UNAVAILABLE_POLLS 8
#define KEY_SIZE 256

#define SETTING_OPTIONS                                                        \
    SOURCE_CONFIG_OPTIONS,                                                     \
        {"topics", 0, "REGEX", "mirror topics whose whole name matches"},      \
        {"exclude-topics", 0, "REGEX", "do not mirror these topics"},          \
        {"groups", 0, "REGEX", "sync offsets of these groups (default: all)"}, \
        {"exclude-groups", 0, "REGEX", "do not sync offsets of these groups"}, \
        {"sync-acls", 0, NULL,                                                 \
         "also copy ACLs, and the members of their roles"},                    \
        {"tiered", 0, NULL, "tier new mirrors, except compacted ones"},        \
        {"replicas", 'r', "NUMBER", "replication factor of new mirrors"},      \
    {                                                                          \
        "config", 'c', "KEY=VALUE", "set a link setting (may be repeated)"     \
    }

const struct cli_option link_create_options[] = {
    CLI_CLIENT_OPTIONS,
    SETTING_OPTIONS,
    {"failback", 0, NULL, "on a former source: turn its topics into mirrors"},
    {"no-wait", 0, NULL, "do not wait for the first contact with the source"},
    {"yes", 'y', NULL, "do not prompt for confirmation of --failback"},
    {"dry-run", 0, NULL,
     "validate the settings, without contacting the source"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char link_create_more[] =
    "The brokers of the destination (-b) copy topics from the source (--from)\n"
    "with the same offsets, and sync their settings and group offsets. The\n"
    "copies, called mirrors, are read-only until promoted or failed over.\n"
    "Exits with 5 if the link was created but cannot reach the source, or\n"
    "leaves out topics whose schema ids would name other schemas.\n"
    "Examples:\n"
    "  flotilla link create old --from kafka-1:9092 --topics 'orders|pay.*'\n"
    "  flotilla link create east --source-config east.properties --topics "
    "'.*'\n";

const struct cli_option link_update_options[] = {
    CLI_CLIENT_OPTIONS,
    SETTING_OPTIONS,
    {"unset", 'u', "KEY", "reset a link setting to its default"},
    CLI_UNASKED_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char link_update_more[] =
    "--source-config replaces the link's credentials and certificates. Other\n"
    "settings keep their values unless you name them.\n"
    "Examples:\n"
    "  flotilla link update east --source-config new-password.properties\n"
    "  flotilla link update east -c sync.interval.ms=1000\n";

static void add_source(const struct cli *cli, json_t *settings)
{
    struct cli *source = source_config_read(cli);
    char *addresses = source_config_addresses(cli, source);
    if (addresses != NULL) {
        json_object_set_new(settings, "bootstrap.servers",
                            json_string_nocheck(addresses));
    }
    if (cli_has(cli, "source-config")) {
        source_config_to_settings(source, settings);
    }
    mem_free(addresses);
    cli_free(source);
}

static void add_options(const struct cli *cli, json_t *settings)
{
    static const struct {
        const char *option, *key;
        bool flag;
    } options[] = {
        {"topics", "topics", false},
        {"exclude-topics", "topics.exclude", false},
        {"groups", "groups", false},
        {"exclude-groups", "groups.exclude", false},
        {"replicas", "replication.factor", false},
        {"sync-acls", "sync.acls", true},
        {"tiered", "remote.storage.enable", true},
        {"failback", "failback", true},
    };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *value = cli_value(cli, options[i].option, NULL);
        cli_once(cli, options[i].option);
        if (value != NULL) {
            json_object_set_new(
                settings, options[i].key,
                json_string_nocheck(options[i].flag ? "true" : value));
        }
    }
}

static json_t *settings_of(const struct cli *cli)
{
    const char *text;
    char key[KEY_SIZE];
    json_t *settings = json_object(), *value;
    add_source(cli, settings);
    add_options(cli, settings);
    for (int i = 0; (text = cli_value_at(cli, "config", i)) != NULL; i++) {
        value = json_string_nocheck(
            cli_key_value(cli, "config", text, key, sizeof key));
        json_object_set_new_nocheck(settings, key, value);
    }
    for (int i = 0; (text = cli_value_at(cli, "unset", i)) != NULL; i++) {
        snprintf(key, sizeof key, "%s", text);
        json_object_set_new_nocheck(settings, key, json_null());
    }
    json_object_foreach(settings, text, value)
    {
        if (json_string_length(value) > LIMIT_LINK_VALUE) {
            cli_usage(cli,
                      "The setting %s has %zu bytes, and the limit is %d.%s",
                      text, json_string_length(value), LIMIT_LINK_VALUE,
                      strstr(text, "truststore") != NULL
                          ? " Use a truststore with only the source's CA, or "
                            "none to trust the system's CAs."
                          : "");
        }
    }
    return settings;
}

/* Removes the null settings, which reset keys. A new link has nothing to reset,
 * and its audit event would list those keys. */
static void remove_nulls(json_t *settings)
{
    const char *key;
    json_t *value;
    void *next;
    json_object_foreach_safe(settings, next, key, value)
    {
        if (json_is_null(value)) {
            json_object_del(settings, key);
        }
    }
}

/* Returns the link's status once the link has synced or has kept failing, or
 * when --wait expires. */
static json_t *await_contact(const struct cli *cli, int *status)
{
    int64_t end_ms = cli_now_ms() + client_patience_ms(cli);
    int failures = 0;
    json_t *link = NULL;
    do {
        json_decref(link);
        link = link_poll(cli, status);
        failures = row_is(link, "state", "unavailable") ? failures + 1 : 0;
    } while (link != NULL && !row_is(link, "state", "active") &&
             failures < UNAVAILABLE_POLLS && cli_now_ms() < end_ms);
    return link;
}

static int report_contact(const struct cli *cli)
{
    int status;
    const char *name = cli_argument(cli, 0);
    json_t *link = await_contact(cli, &status);
    if (link == NULL) {
        return EXIT_PARTLY;
    }
    if (!row_is(link, "state", "active")) {
        status = cli_fail(
            cli, EXIT_PARTLY,
            "Link %s has not reached its source, and keeps trying. Correct it "
            "with `flotilla link update`, or delete it. Last error: %s",
            name,
            row_is(link, "error", "") ? "no response."
                                      : row_text(link, "error"));
    } else if (cli_output(cli) != OUTPUT_JSON) {
        printf(
            "It mirrors %zu topic(s) so far. Follow it with `flotilla link "
            "status %s`.\n",
            json_array_size(json_object_get(link, "topics")), name);
        link_report_notices(link);
    }
    link_report_defaults(cli, link, NULL);
    if (link_report_schemas(cli, link) > 0) {
        status = EXIT_PARTLY;
    }
    json_decref(link);
    return status;
}

int link_create_run(struct cli *cli)
{
    link_check_usage(cli);
    json_t *settings = settings_of(cli);
    remove_nulls(settings);
    if (row_is(settings, "bootstrap.servers", "")) {
        cli_usage(cli,
                  "Name the source cluster with --from HOST:PORT, or with "
                  "bootstrap.servers in --source-config.");
    }
    if (row_is(settings, "topics", "")) {
        cli_usage(cli,
                  "Select the topics with --topics REGEX. To mirror all "
                  "topics, use --topics '.*'.");
    }
    bool confirmed =
        !cli_has(cli, "failback") ||
        cli_confirmed(
            cli, "Turn the matching topics at %s into read-only mirrors of %s?",
            client_addresses(cli), row_text(settings, "bootstrap.servers"));
    int status =
        confirmed ? link_alter(cli, LINK_CREATE, settings) : EXIT_REFUSED;
    json_decref(settings);
    if (status != EXIT_DONE) {
        return status;
    }
    link_print_done(cli, LINK_CREATE);
    fflush(stdout);
    return cli_has(cli, "dry-run") || cli_has(cli, "no-wait")
               ? EXIT_DONE
               : report_contact(cli);
}

int link_update_run(struct cli *cli)
{
    link_check_usage(cli);
    json_t *settings = settings_of(cli);
    if (json_object_size(settings) == 0) {
        cli_usage(cli,
                  "Name a setting to change, for example with --topics, "
                  "--source-config or --config.");
    }
    int status = link_alter(cli, LINK_UPDATE, settings);
    json_decref(settings);
    if (status == EXIT_DONE) {
        link_print_done(cli, LINK_UPDATE);
    }
    return status;
}

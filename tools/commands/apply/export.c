/* `flotilla export`. */
#include "tools/client/client.h"
#include "tools/client/request.h"
#include "tools/commands/apply/apply.h"
#include "tools/commands/apply/load.h"
#include "tools/commands/apply/schemas.h"

const struct cli_option export_options[] = {
    CLI_CLIENT_OPTIONS,
    {"registry", 0, "URL[,...]",
     "schema registry (default: the cluster's own)"},
    CLI_WAIT_OPTION,
    {0}};
const char export_more[] =
    "Prints topics, group settings, quotas, ACLs, roles, users and the latest\n"
    "schemas for `flotilla apply`. It omits passwords, internal topics and\n"
    "mirrors.\n"
    "Example:\n"
    "  flotilla export > cluster.yaml\n";

static int report_omitted(const struct cli *cli, struct spec *s, int status)
{
    if (s->filtered) {
        cli_fail(cli, status,
                 "Only the topics and groups that this user may describe were "
                 "exported.");
    }
    if (s->has_section[SPEC_SCHEMA] &&
        client_sees_some_topics(cli, client_lookup_ms(cli))) {
        cli_fail(cli, status,
                 "Only the schemas of topics that this user may describe were "
                 "exported.");
    }
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        for (size_t i = 0; i < spec_count(s, kind); i++) {
            if (!spec_is_writable(spec_at(s, kind, i), &s->arena)) {
                status = spec_fail(cli, EXIT_PARTLY, spec_at(s, kind, i),
                                   "Not exported: a name or value is reserved, "
                                   "empty, padded or not UTF-8.");
            }
        }
    }
    return status;
}

/* Without a registry, the file has no section for schemas. The built-in one
 * creates its own topic, so the file omits that. */
static int add_schemas(struct schema_session *session, struct spec *s,
                       int status)
{
    struct registry_absence absence;
    /* Applications' property files often name an external registry. */
    session->registry =
        cli_has(session->cli, "registry")
            ? registry_discover(session->cli, &absence)
            : registry_discover_built_in(session->cli, &absence);
    if (session->registry == NULL) {
        return absence.disabled
                   ? status
                   : cli_fail(session->cli, EXIT_PARTLY,
                              "Schemas were not exported. %s", absence.why);
    }
    const char *name = registry_client_topic(session->registry);
    struct spec_item *topic =
        name != NULL ? spec_find(s, SPEC_TOPIC, name) : NULL;
    if (topic != NULL) {
        topic->unmanaged = "the schema registry's";
    }
    if (schemas_export(session, s) == EXIT_DONE) {
        return status;
    }
    return cli_fail(session->cli, EXIT_PARTLY, "Schemas were not exported.");
}

int export_run(struct cli *cli)
{
    struct spec s = {0};
    struct schema_session session = {.cli = cli};
    struct buffer text = {0};
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        s.has_section[kind] = kind != SPEC_SCHEMA;
    }
    int status = spec_load_cluster(cli, NULL, &s);
    if (status == EXIT_DONE || status == EXIT_PARTLY) {
        status = add_schemas(&session, &s, status);
        spec_write(&s, &text);
        fwrite(text.data, 1, text.size, stdout);
        status = report_omitted(cli, &s, status);
    }
    buffer_free(&text);
    spec_free(&s);
    session_close(&session);
    return status;
}

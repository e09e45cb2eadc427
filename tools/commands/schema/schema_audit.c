/* `flotilla schema audit`: finds the Protobuf versions whose nested messages
 * clients number differently, and adds a version on which they agree. */
#include "registry/protobuf/protobuf.h"
#include "tools/cli/output.h"
#include "tools/commands/schema/schema_command.h"
#include "tools/commands/schema/session.h"

const struct cli_option schema_audit_options[] = {
    SCHEMA_CLIENT_OPTIONS,
    {"fix", 0, NULL, "register SUBJECT's latest version as a descriptor"},
    {0}};
const char schema_audit_more[] =
    "Lists the Protobuf versions, also soft-deleted ones, that declare a\n"
    "nested message after a map or group field. Clients number such messages\n"
    "differently, so a record of one of these types can be read as another\n"
    "type. Records of other types, and fields of these types, are not "
    "affected.\n"
    "--fix adds a version with the same fields, whose text shows the maps'\n"
    "entries. Earlier versions and their records stay as they are.\n"
    "Examples:\n"
    "  flotilla schema audit\n"
    "  flotilla schema audit events-value --fix\n";

static struct protobuf_ambiguity examine(struct schema_session *s,
                                         const struct schema_version *v)
{
    struct protobuf_ambiguity found = {0};
    const char *why =
        strcmp(v->type, "PROTOBUF") == 0
            ? protobuf_find_ambiguous(wire_str_of(v->text), &s->arena, &found)
            : NULL;
    if (why != NULL) {
        cli_fail(s->cli, EXIT_DONE, "Skipped version %d of subject %s. %s",
                 (int)v->version, v->subject, why);
    }
    return found;
}

/* ---- the list ------------------------------------------------------------ */
static void add_row(struct schema_session *s, json_t *rows,
                    const struct schema_version *v, bool latest)
{
    struct protobuf_ambiguity found = examine(s, v);
    if (found.n == 0) {
        return;
    }
    json_t *messages = json_array();
    for (int32_t i = 0; i < found.n; i++) {
        json_array_append_new(messages, output_text(found.messages[i]));
    }
    json_array_append_new(
        rows,
        json_pack("{s:o, s:i, s:i, s:b, s:o}", "subject",
                  output_text(v->subject), "version", (int)v->version, "id",
                  (int)v->id, "latest", latest, "messages", messages));
}

static bool add_subject(struct schema_session *s, json_t *rows,
                        const char *subject)
{
    int32_t *all, *live, latest = 0;
    if (!session_versions(s, subject, false, &live) ||
        !session_versions(s, subject, true, &all)) {
        return false;
    }
    for (; *live != 0; live++) {
        latest = *live;
    }
    for (; *all != 0; all++) {
        struct schema_version v;
        if (session_version(s, subject, *all, true, &v)) {
            add_row(s, rows, &v, *all == latest);
        } else if (!session_not_found(s)) {
            return false;
        }
    }
    return true;
}

static int list(struct schema_session *s, const char *only)
{
    static const struct output_column columns[] = {
        {"SUBJECT", "subject", false, false},
        {"VERSION", "version", true, false},
        {"ID", "id", true, false},
        {"LATEST", "latest", false, false},
        {"MESSAGES", "messages", false, false},
        {0}};
    const char *one[] = {only, NULL}, **subjects = one;
    if (only == NULL && !session_subjects(s, true, &subjects)) {
        return session_fail(s, "list the subjects", NULL);
    }
    json_t *rows = json_array();
    int status = EXIT_DONE;
    for (; *subjects != NULL && status == EXIT_DONE; subjects++) {
        if (!add_subject(s, rows, *subjects)) {
            status = session_fail(s, "read", *subjects);
        }
    }
    if (status == EXIT_DONE) {
        output_rows_or(s->cli, rows, columns, "No version is affected.\n");
    }
    json_decref(rows);
    return status;
}

/* ---- --fix --------------------------------------------------------------- */
/* The registry keeps the entries of a descriptor in the text that it stores. */
static bool register_descriptor(struct schema_session *s,
                                const struct schema_version *v)
{
    if (!session_send(s, "GET", "/subjects", v->subject,
                      arena_printf(&s->arena, "/versions/%d?format=serialized",
                                   (int)v->version),
                      NULL)) {
        return false;
    }
    struct json_in references = json_in_get(s->response.body, "references");
    struct json_out body = {0};
    json_out_object(&body, NULL);
    json_out_text(&body, "schemaType", v->type);
    json_out_text(&body, "schema", session_text(s, s->response.body, "schema"));
    if (json_in_is_set(references)) {
        json_out_value(&body, "references", references);
    }
    return session_send(s, "POST", "/subjects", v->subject, "/versions",
                        session_body(s, &body));
}

static int fix(struct schema_session *s, struct schema_version *v)
{
    const char *subject = v->subject;
    if (!examine(s, v).after_map) {
        return EXIT_DONE;
    }
    if (!register_descriptor(s, v) ||
        !session_version(s, subject, SCHEMA_LATEST, false, v)) {
        return session_fail(s, "fix", subject);
    }
    if (examine(s, v).after_map) {
        return cli_fail(s->cli, EXIT_REFUSED,
                        "The registry added no version to subject %s. Check "
                        "that all brokers run 0.6.0 or later, that the subject "
                        "is in READWRITE mode and compatible with its earlier "
                        "versions, and that no schema refers to version %d.",
                        subject, (int)v->version);
    }
    return cli_fail(s->cli, EXIT_DONE,
                    "Registered version %d of subject %s, with id %d.",
                    (int)v->version, subject, (int)v->id);
}

static int audit(struct schema_session *s)
{
    const char *subject = schema_optional_subject(s->cli);
    struct schema_version latest;
    int status = EXIT_DONE;
    bool fixes = cli_has(s->cli, "fix");
    if (subject != NULL &&
        !session_version(s, subject, SCHEMA_LATEST, !fixes, &latest)) {
        return session_fail(s, "read", subject);
    }
    if (subject != NULL && fixes) {
        status = fix(s, &latest);
    }
    return status == EXIT_DONE ? list(s, subject) : status;
}

int schema_audit_run(struct cli *cli)
{
    if (schema_optional_subject(cli) == NULL && cli_has(cli, "fix")) {
        cli_usage(cli, "--fix requires a subject.");
    }
    return session_run(cli, audit);
}

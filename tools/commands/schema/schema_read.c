/* `flotilla schema list` and `show`. */
#include <unistd.h>

#include "tools/cli/output.h"
#include "tools/commands/schema/schema_command.h"
#include "tools/commands/schema/session.h"
#include "tools/commands/schema/text.h"

const struct cli_option schema_list_options[] = {
    SCHEMA_CLIENT_OPTIONS,
    {"prefix", 0, "PREFIX", "only subjects that begin with this"},
    {"deleted", 0, NULL, "include soft-deleted subjects and versions"},
    {0}};
const char schema_list_more[] =
    "Shows the latest version of each subject, or all versions of one.\n";

const struct cli_option schema_show_options[] = {
    SCHEMA_CLIENT_OPTIONS,
    {"version", 0, "N", "this version, even a deleted one (default: latest)"},
    {"id", 0, "ID", "the schema with this id"},
    {0}};
const char schema_show_more[] =
    "Prints the schema's text. -o json adds its id, type and references.\n"
    "Examples:\n"
    "  flotilla schema show orders-value > order.avsc\n"
    "  flotilla schema show --id 7 -o json\n";

static json_t *row_of(const struct schema_version *v)
{
    return json_pack("{s:o, s:o, s:i, s:o}", "subject",
                     v->version > 0 ? output_text(v->subject) : json_null(),
                     "version",
                     v->version > 0 ? json_integer(v->version) : json_null(),
                     "id", (int)v->id, "type", output_text(v->type));
}

/* ---- list ---------------------------------------------------------------- */
/* A version that was deleted meanwhile gets no row. */
static bool add_row(struct schema_session *s, json_t *rows, const char *subject,
                    int32_t version, bool deleted)
{
    struct schema_version v;
    if (!session_version(s, subject, version, deleted, &v)) {
        return session_not_found(s);
    }
    json_t *row = row_of(&v);
    json_object_set_new(row, "deleted", json_boolean(deleted));
    json_array_append_new(rows, row);
    return true;
}

static bool add_versions(struct schema_session *s, json_t *rows,
                         const char *subject)
{
    int32_t *all, *live;
    bool ok = session_versions(s, subject, false, &live);
    all = live;
    if (ok && cli_has(s->cli, "deleted")) {
        ok = session_versions(s, subject, true, &all);
    }
    for (; ok && *all != 0; all++) {
        ok = add_row(s, rows, subject, *all, !schema_versions_have(live, *all));
    }
    return ok;
}

static bool add_latest(struct schema_session *s, json_t *rows,
                       const char *subject)
{
    size_t n = json_array_size(rows), last = 0;
    int32_t *deleted;
    if (!add_row(s, rows, subject, SCHEMA_LATEST, false)) {
        return false;
    }
    if (json_array_size(rows) > n || !cli_has(s->cli, "deleted")) {
        return true;
    }
    if (!session_versions(s, subject, true, &deleted)) {
        return false;
    }
    while (deleted[last] != 0 && deleted[last + 1] != 0) {
        last++;
    }
    return deleted[last] == 0 || add_row(s, rows, subject, deleted[last], true);
}

static int add_subjects(struct schema_session *s, json_t *rows)
{
    const char *prefix = cli_value(s->cli, "prefix", ""), **subjects;
    if (!session_subjects(s, cli_has(s->cli, "deleted"), &subjects)) {
        return session_fail(s, "list the subjects", NULL);
    }
    for (; *subjects != NULL; subjects++) {
        if (strncmp(*subjects, prefix, strlen(prefix)) == 0 &&
            !add_latest(s, rows, *subjects)) {
            return session_fail(s, "read", *subjects);
        }
    }
    return EXIT_DONE;
}

static int list(struct schema_session *s)
{
    const struct output_column columns[] = {
        {"SUBJECT", "subject", false, false},
        {"VERSION", "version", true, false},
        {"ID", "id", true, false},
        {"TYPE", "type", false, false},
        {"DELETED", "deleted", false, !cli_has(s->cli, "deleted")},
        {0}};
    const char *subject = schema_optional_subject(s->cli);
    json_t *rows = json_array();
    int status = subject == NULL ? add_subjects(s, rows)
                 : !add_versions(s, rows, subject)
                     ? session_fail(s, "read", subject)
                 : json_array_size(rows) == 0
                     ? cli_fail(s->cli, EXIT_NOT_FOUND,
                                "Subject %s does not exist. See `flotilla "
                                "schema list --deleted`.",
                                subject)
                     : EXIT_DONE;
    if (status == EXIT_DONE) {
        output_rows_or(s->cli, rows, columns,
                       "No subjects that this user may see.\n");
    }
    json_decref(rows);
    return status;
}

int schema_list_run(struct cli *cli)
{
    if (schema_optional_subject(cli) != NULL && cli_has(cli, "prefix")) {
        cli_usage(cli, "Specify a subject or --prefix, but not both.");
    }
    return session_run(cli, list);
}

/* ---- show ---------------------------------------------------------------- */
static void print_object(const struct schema_version *v)
{
    json_t *row = row_of(v), *references = json_array();
    for (int i = 0; i < v->n_references; i++) {
        const struct schema_reference *r = &v->references[i];
        json_array_append_new(
            references,
            json_pack("{s:o, s:o, s:i}", "name", output_text(r->name),
                      "subject", output_text(r->subject), "version",
                      (int)r->version));
    }
    json_object_set_new(row, "references", references);
    json_object_set_new(row, "schema", output_text(v->text));
    output_json_new(row);
}

/* A terminal gets no control characters from a schema's comments. */
static void print_text(const char *text)
{
    if (!isatty(STDOUT_FILENO)) {
        fputs(text, stdout);
        return;
    }
    while (*text != '\0') {
        size_t n = strcspn(text, "\t\n");
        cli_print(stdout, "%.*s", (int)n, text);
        text += n;
        if (*text != '\0') {
            putchar(*text++);
        }
    }
}

static int32_t number_option(const struct cli *cli, const char *option)
{
    cli_once(cli, option);
    return strcmp(cli_value(cli, option, ""), "latest") == 0
               ? SCHEMA_LATEST
               : (int32_t)cli_number(cli, option, 0, 1, INT32_MAX);
}

static int show(struct schema_session *s)
{
    const char *subject = schema_optional_subject(s->cli);
    int32_t version = number_option(s->cli, "version");
    int32_t id = number_option(s->cli, "id");
    struct schema_version v;
    if (subject != NULL) {
        if (!session_version(s, subject, version, version != SCHEMA_LATEST,
                             &v)) {
            return session_fail(s, "read", subject);
        }
    } else if (session_send(s, "GET", "/schemas/ids/", NULL,
                            arena_printf(&s->arena, "%d", (int)id), NULL)) {
        v = session_read_version(s);
        v.id = id;
    } else {
        return registry_report(s->cli, &s->response, "Cannot read schema %d",
                               (int)id);
    }
    if (cli_output(s->cli) == OUTPUT_JSON) {
        print_object(&v);
    } else {
        print_text(schema_readable(&s->arena, v.type, v.text));
    }
    return EXIT_DONE;
}

int schema_show_run(struct cli *cli)
{
    bool by_id = number_option(cli, "id") != 0;
    number_option(cli, "version");
    if ((schema_optional_subject(cli) != NULL) == by_id ||
        (by_id && cli_has(cli, "version"))) {
        cli_usage(cli, "Specify a subject and optionally --version, or --id.");
    }
    return session_run(cli, show);
}

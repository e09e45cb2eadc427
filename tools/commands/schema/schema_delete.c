/* `flotilla schema delete`. */
#include "tools/cli/output.h"
#include "tools/commands/schema/schema_command.h"
#include "tools/commands/schema/session.h"
#include "tools/query/risks.h"

const struct cli_option schema_delete_options[] = {
    SCHEMA_CLIENT_OPTIONS,
    {"version", 0, "N", "delete only this version"},
    {"permanent", 0, NULL, "also erase the schemas, even if soft-deleted"},
    CLI_CONFIRM_OPTIONS,
    {0}};
const char schema_delete_more[] =
    "A soft-deleted version leaves lists and compatibility checks, and its id\n"
    "still decodes records. After --permanent, the records of a schema that "
    "no\n"
    "other subject has cannot be decoded.\n";

static int32_t version_of(const struct cli *cli)
{
    cli_once(cli, "version");
    return (int32_t)cli_number(cli, "version", SCHEMA_LATEST, 1, INT32_MAX);
}

static int check_unreferenced(struct schema_session *s, const char *subject,
                              int32_t version)
{
    int32_t id;
    if (!session_referrer(s, subject, version, &id) || id == 0) {
        return EXIT_DONE; /* the deletion itself reports any error */
    }
    return cli_fail(
        s->cli, EXIT_REFUSED,
        "Cannot delete version %d of subject %s: the schema with id "
        "%d refers to it. Delete that first; `flotilla schema "
        "list` shows its subject.",
        (int)version, subject, (int)id);
}

/* A dry run also looks for referrers, unless they may be among the other
 * arguments. */
static int check_target(struct schema_session *s, const char *subject)
{
    int32_t wanted = version_of(s->cli), *versions;
    int status = EXIT_NOT_FOUND;
    if (!session_versions(s, subject, cli_has(s->cli, "permanent"),
                          &versions)) {
        return session_fail(s, "read", subject);
    }
    for (; *versions != 0 && status != EXIT_REFUSED; versions++) {
        if (wanted == SCHEMA_LATEST || wanted == *versions) {
            status = cli_has(s->cli, "dry-run") && cli_n_arguments(s->cli) == 1
                         ? check_unreferenced(s, subject, *versions)
                         : EXIT_DONE;
        }
    }
    if (status != EXIT_NOT_FOUND) {
        return status;
    }
    return cli_fail(
        s->cli, status, "Subject %s %s. See `flotilla schema list --deleted`.",
        subject,
        wanted == SCHEMA_LATEST
            ? "does not exist"
            : arena_printf(&s->arena, "has no version %d", (int)wanted));
}

static bool is_confirmed(struct schema_session *s)
{
    int n = cli_n_arguments(s->cli);
    int32_t version = version_of(s->cli);
    bool permanent = cli_has(s->cli, "permanent");
    return cli_confirmed(
        s->cli, "%s %s%s?", permanent ? "Permanently delete" : "Delete",
        version == SCHEMA_LATEST
            ? ""
            : arena_printf(&s->arena, "version %d of ", (int)version),
        n == 1 ? arena_printf(&s->arena, "subject %s", cli_argument(s->cli, 0))
               : arena_printf(&s->arena, "%d subjects", n));
}

/* The rule needs no facts, and the registry may have no brokers. */
static json_t *risks_of_subject(struct schema_session *s, const char *subject)
{
    struct risks risks = {.arena = &s->arena};
    json_t *rows = json_array();
    risk_of_schema_deletion(&risks, cli_has(s->cli, "permanent"));
    risks_append(rows, "subject", subject, &risks);
    return rows;
}

static void warn_of_risks(struct schema_session *s)
{
    json_t *all = json_array();
    for (int i = 0; i < cli_n_arguments(s->cli); i++) {
        json_t *rows = risks_of_subject(s, cli_argument(s->cli, i));
        json_array_extend(all, rows);
        json_decref(rows);
    }
    risks_warn(s->cli, all);
    json_decref(all);
}

static int delete_all(struct schema_session *s)
{
    const struct cli *cli = s->cli;
    int32_t version = version_of(cli);
    bool dry_run = cli_has(cli, "dry-run");
    int status = EXIT_DONE;
    for (int i = 0; i < cli_n_arguments(cli) && status == EXIT_DONE; i++) {
        status = check_target(s, cli_argument(cli, i));
    }
    if (status != EXIT_DONE) {
        return status;
    }
    warn_of_risks(s);
    if (!is_confirmed(s)) {
        return EXIT_REFUSED;
    }
    json_t *rows = json_array();
    for (int i = 0; i < cli_n_arguments(cli); i++) {
        const char *subject = cli_argument(cli, i);
        size_t n_rows = json_array_size(rows);
        if (!dry_run &&
            !session_delete(s, subject, version, cli_has(cli, "permanent"))) {
            status = session_fail(
                s, version == SCHEMA_LATEST ? "delete" : "delete from",
                subject);
            status =
                s->response.error == SCHEMA_REFERENCED ? EXIT_REFUSED : status;
        } else if (version == SCHEMA_LATEST) {
            output_deleted(rows, "subject", subject, !dry_run);
        } else {
            output_deleted(
                rows, "version",
                arena_printf(&s->arena, "%s@%d", subject, (int)version),
                !dry_run);
        }
        if (json_array_size(rows) > n_rows) {
            risks_attach(json_array_get(rows, n_rows),
                         risks_of_subject(s, subject));
        }
    }
    output_deletions(cli, rows,
                     version == SCHEMA_LATEST ? "subject" : "version");
    status =
        status != EXIT_DONE && json_array_size(rows) > 0 ? EXIT_PARTLY : status;
    json_decref(rows);
    return status;
}

int schema_delete_run(struct cli *cli)
{
    cli_distinct(cli);
    if (version_of(cli) != SCHEMA_LATEST && cli_n_arguments(cli) > 1) {
        cli_usage(cli, "--version needs exactly one subject.");
    }
    return session_run(cli, delete_all);
}

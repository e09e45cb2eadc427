/* `flotilla schema import`: copies another registry through its API. */
#include <sys/param.h>

#include "registry/limits.h"
#include "tools/cli/output.h"
#include "tools/cli/progress.h"
#include "tools/client/client.h"
#include "tools/client/command_config.h"
#include "tools/client/properties.h"
#include "tools/commands/schema/import_settings.h"
#include "tools/commands/schema/import_topic.h"
#include "tools/commands/schema/schema_command.h"

#define PLACEHOLDER "flotilla-import-placeholder"
#define ID_IS_TAKEN 42205
enum { INVALID_SCHEMA = 42201, INVALID_SUBJECT = 42208, TOO_LARGE = 42209 };

const struct cli_option schema_import_options[] = {
    SCHEMA_CLIENT_OPTIONS,
    {"from", 0, "URL[,...]", "the registry to copy"},
    {"from-topic", 0, "TOPIC", "add the schemas in a copy of a schemas topic"},
    {"source-config", 0, "FILE",
     "client properties for that registry, such as basic.auth.user.info"},
    {"keep-import-mode", 0, NULL, "stay in IMPORT mode, to import again later"},
    CLI_UNASKED_OPTIONS,
    {0}};
const char schema_import_more[] =
    "Copies every version with its id, also the soft-deleted ones, and the\n"
    "configurations. Meanwhile this registry is in IMPORT mode, and\n"
    "rejects other registrations. Run the command again to resume or catch "
    "up.\n"
    "The command lists the schemas and settings that behave differently here;\n"
    "--dry-run only lists them. If it leaves out a version or a setting, it\n"
    "copies the rest, and exits with 5.\n"
    "Two writable registries give one id to different schemas, so stop writes\n"
    "to the source first, or use --keep-import-mode until you have.\n"
    "--from-topic adds the ids that this registry lacks, and no levels. The\n"
    "topic is in this cluster, or in the one whose brokers --from names. If a\n"
    "subject has other versions here, the copy goes to SUBJECT.idN. It exits\n"
    "with 5 if an id names another schema here.\n"
    "Examples:\n"
    "  flotilla schema import --from http://old-registry:8081\n"
    "  flotilla schema import --from-topic _schemas.diverged-1 --from "
    "east:9092\n";

struct import {
    struct import_plan plan;
    const struct cli *cli;
    bool dry_run;
    struct import_setting *settings;
    struct migration_report report;
    size_t n_levels;
    int status; /* EXIT_PARTLY once something is left out */
};

/* ---- versions ------------------------------------------------------------ */
static int soft_delete(struct import *m, struct import_item *item)
{
    const struct schema_version *v = &item->source;
    item->needs_delete = false;
    return session_delete(m->plan.to, v->subject, v->version, false)
               ? EXIT_DONE
               : registry_report(m->cli, &m->plan.to->response,
                                 "Cannot soft-delete version %d of subject %s",
                                 (int)v->version, v->subject);
}

/* Whether the version itself is the reason, so that no retry would help. */
static bool rejects_version(const struct schema_session *to,
                            const struct import_item *item)
{
    const struct registry_response *r = &to->response;
    return r->error == INVALID_SCHEMA || r->error == INVALID_SUBJECT ||
           r->status == 413 ||
           (r->error == TOO_LARGE &&
            item->source.body.n > (size_t)LIMIT_SCHEMA_BYTES);
}

static int copy(struct import *m, struct import_item *item)
{
    struct schema_session *to = m->plan.to;
    const struct schema_version *v = &item->source;
    if (!session_send(to, "POST", "/subjects", v->subject,
                      "/versions?force=true",
                      import_item_body(to, item, true))) {
        int status = registry_report(m->cli, &to->response,
                                     "Cannot import version %d of subject %s",
                                     (int)v->version, v->subject);
        if (!rejects_version(to, item)) {
            return status;
        }
        item->left_out = true;
        item->needs_delete = false;
        m->plan.n_copies--;
        m->status = EXIT_PARTLY;
        return EXIT_DONE;
    }
    int32_t id = session_number(to->response.body, "id");
    int32_t version = session_number(to->response.body, "version");
    if (id != v->id) {
        return cli_fail(m->cli, EXIT_FAILED,
                        "The registry gave version %d of subject %s the id %d "
                        "instead of %d. Check that it supports IMPORT mode.",
                        (int)v->version, v->subject, (int)id, (int)v->id);
    }
    if (version != 0 && version != v->version) {
        item->needs_delete = false;
        m->status = cli_fail(m->cli, EXIT_PARTLY,
                             "Version %d of subject %s was left out, because "
                             "version %d has the same schema and id.",
                             (int)v->version, v->subject, (int)version);
    }
    return EXIT_DONE;
}

/* A deleted version is deleted at once, because a later version may have the
 * same schema. If others refer to it, it waits until they are deleted. */
static int copy_versions(struct import *m)
{
    const struct import_plan *plan = &m->plan;
    struct progress progress;
    int status = EXIT_DONE;
    progress_begin(&progress, (int64_t)plan->n_items, true,
                   cli_output(m->cli) == OUTPUT_JSON);
    for (size_t i = 0; i < plan->n_items && status == EXIT_DONE; i++) {
        struct import_item *item = plan->items[i];
        progress_step(&progress, (int64_t)i, (int64_t)i);
        status = item->needs_copy ? copy(m, item) : EXIT_DONE;
        if (status == EXIT_DONE && item->needs_delete && !item->referenced) {
            status = soft_delete(m, item);
        }
    }
    progress_end(&progress);
    for (size_t i = plan->n_items; i > 0 && status == EXIT_DONE; i--) {
        if (plan->items[i - 1]->needs_delete &&
            soft_delete(m, plan->items[i - 1]) != EXIT_DONE) {
            m->status = EXIT_PARTLY;
        }
    }
    return status;
}

/* ---- erased ids ---------------------------------------------------------- */
/* Among the context's versions that were left out, or among the others. */
static int32_t highest_id(const struct import_plan *plan, const char *context,
                          bool left_out)
{
    int32_t highest = 0;
    for (size_t i = 0; i < plan->n_items; i++) {
        const struct schema_version *v = &plan->items[i]->source;
        if (plan->items[i]->left_out == left_out && v->id > highest &&
            strcmp(schema_subject_in(&plan->to->arena, v->subject, ""),
                   context) == 0) {
            highest = v->id;
        }
    }
    return highest;
}

/* Importing and erasing a placeholder makes new ids start above its id. */
static int reserve_up_to(struct schema_session *to, const char *context,
                         int32_t highest)
{
    const char *subject = arena_printf(&to->arena, "%s" PLACEHOLDER, context);
    const char *body = arena_printf(
        &to->arena, "{\"schema\":\"[\\\"null\\\"]\",\"id\":%d}", (int)highest);
    bool ok = session_send(to, "POST", "/subjects", subject, "/versions", body)
                  ? session_delete(to, subject, SCHEMA_LATEST, true)
                  : to->response.error == ID_IS_TAKEN;
    return ok ? EXIT_DONE
              : session_fail(to, "reserve the source's deleted ids", NULL);
}

/* Records and clients' caches may still have an id that the source has deleted
 * permanently, or that was left out. */
static int reserve_ids(struct import *m, const struct import_item *item,
                       const char *context)
{
    struct schema_session *from = m->plan.from;
    if (!session_send(
            from, "GET", "/schemas/ids/", NULL,
            import_item_id_path(&from->arena, item, "?fetchMaxId=true"),
            NULL) &&
        from->response.status / 100 != 4) {
        return session_fail(from, "read the source's highest id", NULL);
    }
    int32_t highest = session_number(from->response.body, "maxId");
    highest = MAX(highest, highest_id(&m->plan, context, true));
    return highest > highest_id(&m->plan, context, false)
               ? reserve_up_to(m->plan.to, context, highest)
               : EXIT_DONE;
}

/* Each context has its own ids. */
static int reserve_all_ids(struct import *m)
{
    struct arena *arena = &m->plan.to->arena;
    struct name_table contexts = {0};
    int status = EXIT_DONE;
    for (size_t i = 0; i < m->plan.n_items && status == EXIT_DONE; i++) {
        struct import_item *item = m->plan.items[i];
        if (m->plan.from == NULL && !item->raises_ids) {
            continue;
        }
        const char *context =
            schema_subject_in(arena, item->source.subject, "");
        if (name_table_add(&contexts, wire_str_of(context), item, arena) ==
            NULL) {
            status = m->plan.from != NULL ? reserve_ids(m, item, context)
                                          : reserve_up_to(m->plan.to, context,
                                                          m->plan.skipped_id);
        }
    }
    return status;
}

/* ---- the command --------------------------------------------------------- */
static int copy_settings(struct import *m)
{
    int status = import_settings_copy(&m->plan, m->settings, &m->n_levels);
    m->status = status == EXIT_PARTLY ? status : m->status;
    return status == EXIT_PARTLY ? EXIT_DONE : status;
}

/* The whole registry enters IMPORT mode, so that no client takes an id that is
 * still to be copied. After a failure it stays there, for the same reason. */
static int copy_all(struct import *m)
{
    struct schema_session *to = m->plan.to;
    const char *mode;
    bool own, keep = cli_has(m->cli, "keep-import-mode");
    if (!session_mode(to, NULL, &mode, &own)) {
        return session_fail(to, "read the mode", NULL);
    }
    bool resumed = strcmp(mode, "IMPORT") == 0;
    if (!resumed && !session_set_mode(to, NULL, "IMPORT", true)) {
        return session_fail(to, "enter IMPORT mode", NULL);
    }
    /* The ids after a topic's last one may be in use elsewhere. They are
     * skipped first, because a resumed import cannot tell whether that is done.
     */
    int status = m->plan.from == NULL ? reserve_all_ids(m) : EXIT_DONE;
    if (status == EXIT_DONE) {
        status = copy_versions(m);
    }
    if (status == EXIT_DONE && m->plan.from != NULL) {
        status = copy_settings(m);
    }
    if (status == EXIT_DONE && m->plan.from != NULL && !keep) {
        status = reserve_all_ids(m);
    }
    if (status == EXIT_DONE && !keep &&
        !session_set_mode(to, NULL, resumed ? "READWRITE" : mode, false)) {
        status = session_fail(to, "leave IMPORT mode", NULL);
    }
    if (status != EXIT_DONE) {
        cli_fail(m->cli, status,
                 "The registry stays in IMPORT mode. Run the command again to "
                 "resume, or give up with `flotilla schema mode --set "
                 "READWRITE`.");
    }
    return status;
}

static void summarize(struct import *m)
{
    const struct import_plan *plan = &m->plan;
    if (cli_output(m->cli) == OUTPUT_JSON) {
        json_t *result = json_pack(
            "{s:I, s:I, s:I, s:I, s:b}", "versions", (json_int_t)plan->n_items,
            "copied", (json_int_t)plan->n_copies, "deleted",
            (json_int_t)plan->n_deletes, "configurations",
            (json_int_t)m->n_levels, "applied", !m->dry_run);
        migration_report_end(&m->report, result);
        output_json_new(result);
        return;
    }
    migration_report_end(&m->report, NULL);
    printf("%s %zu of the source's %zu version%s, and %zu configuration%s.\n",
           m->dry_run ? "Would copy" : "Copied", plan->n_copies, plan->n_items,
           plan->n_items == 1 ? "" : "s", m->n_levels,
           m->n_levels == 1 ? "" : "s");
    if (!m->dry_run && cli_has(m->cli, "keep-import-mode")) {
        printf(
            "The registry is in IMPORT mode until you import without "
            "--keep-import-mode.\n");
    }
}

static int import_topic(struct schema_session *to)
{
    const struct cli *cli = to->cli;
    struct import m = {.plan = {.to = to},
                       .cli = cli,
                       .report.cli = cli,
                       .dry_run = cli_has(cli, "dry-run")};
    m.status = import_plan_from_topic(&m.plan, cli_value(cli, "from-topic", ""),
                                      &m.report);
    if (m.status != EXIT_DONE && m.status != EXIT_PARTLY) {
        return m.status;
    }
    /* An interrupted import has left the registry in IMPORT mode, so this runs
     * even if nothing is left to copy. */
    int status = m.dry_run ? EXIT_DONE : copy_all(&m);
    if (status == EXIT_DONE) {
        summarize(&m);
    }
    migration_report_end(&m.report, NULL);
    return status != EXIT_DONE ? status : m.status;
}

/* The source gets only the properties of --source-config, and never the
 * credentials for this cluster. */
int schema_import_run(struct cli *cli)
{
    cli_once(cli, "from-topic");
    if (cli_has(cli, "from-topic")) {
        return session_run(cli, import_topic);
    }
    struct cli *settings = cli_with_only(cli, "source-config");
    command_config_read(settings);
    cli_once(cli, "from");
    cli_output(cli);
    const char *url = cli_value(
        cli, "from", client_property(settings, "schema.registry.url", NULL));
    if (url == NULL) {
        cli_usage(cli, "Specify the registry to copy with --from URL.");
    }
    int status;
    client_patience_ms(cli); /* reads --wait, which `settings` lacks */
    struct schema_session from = {.cli = cli,
                                  .registry = registry_open_at(settings, url)};
    struct schema_session to = {.cli = cli,
                                .registry = registry_open(cli, &status)};
    struct import m = {.plan = {.from = &from, .to = &to},
                       .cli = cli,
                       .report.cli = cli,
                       .dry_run = cli_has(cli, "dry-run")};
    if (status == EXIT_DONE) {
        status = import_plan_make(&m.plan);
    }
    if (status == EXIT_DONE) {
        status = import_settings_read(&m.plan, &m.settings);
    }
    if (status == EXIT_DONE) {
        import_check(&m.plan, m.settings, &m.report);
        m.status = m.report.ignores_settings ? EXIT_PARTLY : EXIT_DONE;
        status = m.dry_run ? copy_settings(&m) : copy_all(&m);
    }
    if (status == EXIT_DONE) {
        summarize(&m);
    }
    migration_report_end(&m.report, NULL);
    session_close(&from);
    session_close(&to);
    cli_free(settings);
    return status != EXIT_DONE ? status : m.status;
}

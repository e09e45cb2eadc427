#include "tools/commands/apply/apply.h"

#include "config/replication_factor.h"
#include "metadata/security/roles.h"
#include "tools/client/request.h"
#include "tools/commands/apply/capacity.h"
#include "tools/commands/apply/execute.h"
#include "tools/commands/apply/load.h"
#include "tools/commands/apply/lockout.h"
#include "tools/commands/apply/preview.h"
#include "tools/commands/apply/schemas.h"
#include "tools/query/risks.h"
#include "tools/query/role_support.h"

#define ATTEMPTS_MAX 5
#define MEMBERS_SHOWN 20

const struct cli_option apply_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_REGISTRY_OPTION,
    {"file", 'f', "FILE", "a YAML file, a directory, or - (repeatable)"},
    {"recursive", 'R', NULL, "also read subdirectories and .json files"},
    {"exclude", 0, "PATTERN", "ignore these names in a directory (repeatable)"},
    {"check", 0, NULL, "change nothing, and exit with 1 on any difference"},
    {"drift-status", 0, "N", "with --check, exit with N on a difference"},
    {"prune", 0, "KIND[,...]", "delete what the file does not list"},
    {"prefix", 0, "PREFIX", "prune only names that begin with this"},
    {"all", 0, NULL, "prune in the whole cluster"},
    {"exact-roles", 0, NULL, "fail if a listed role keeps other members"},
    {"protect-deleted", 0, NULL, "confirm before recreating a deleted topic"},
    {"confirm", 0, "KIND[,...]", "like --yes, but only for these sections"},
    {"password-dir", 0, "DIR", "read missing passwords from DIR/USER"},
    {"skip-passwords", 0, NULL, "do not read, compare or set passwords"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    {"wait", 0, "SECONDS", "timeout of each request (default 30)"},
    {0}};
const char apply_more[] =
    "The file has the format of `flotilla export`, and is validated before\n"
    "the first change. Changes that delete or expose data need confirmation.\n"
    "A KIND is topics, groups, quotas, acls, roles (their members), users,\n"
    "schemas, or for --prune settings (of the listed entries).\n"
    "A directory stands for its .yaml and .yml files. --prune is rejected if\n"
    "another file in or below it may declare something, and is not excluded.\n"
    "Examples:\n"
    "  flotilla apply -f cluster.yaml --dry-run\n"
    "  flotilla apply -f shop.yaml --prune topics,settings --prefix shop.\n";

struct apply {
    const struct cli *cli;
    struct spec wanted;
    struct diff_prune prune;
    bool confirmed[SPEC_KINDS];
    struct schema_session schemas; /* open only if the file needs a registry */
    /* The steps that were printed, as a list and as a set. A later attempt
     * prints and confirms only new steps. */
    json_t *rows, *seen;
    size_t n_unconfirmed;
    size_t n_kept; /* members that the file omits from the roles it lists */
    int drift_status;
    bool started, reassigns;
};

/* ---- options ------------------------------------------------------------- */
static bool *kind_flag(struct wire_str word, bool *kinds, bool *settings)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        if (wire_str_is(word, spec_sections[kind].key)) {
            return &kinds[kind];
        }
    }
    return wire_str_is(word, "settings") ? settings : NULL;
}

/* `settings` is NULL if the option does not take that word. */
static void read_kinds(const struct cli *cli, const char *option, bool *kinds,
                       bool *settings)
{
    const char *list;
    for (int i = 0; (list = cli_value_at(cli, option, i)) != NULL; i++) {
        do {
            size_t n = strcspn(list, ",");
            bool *flag =
                kind_flag((struct wire_str){list, (int32_t)n}, kinds, settings);
            if (flag == NULL) {
                cli_usage(
                    cli,
                    "Cannot %s \"%.*s\": expected topics, groups, "
                    "quotas, acls, roles, users%s.",
                    option, (int)n, list,
                    settings != NULL ? ", schemas or settings" : " or schemas");
            }
            *flag = true;
            list += n;
        } while (*list++ == ',');
    }
}

static void read_options(const struct cli *cli, struct diff_prune *prune)
{
    cli_once(cli, "prefix");
    cli_output(cli);
    if (!cli_has(cli, "file")) {
        cli_usage(cli, "Specify the file with -f FILE.");
    }
    if (cli_has(cli, "drift-status") && !cli_has(cli, "check")) {
        cli_usage(cli, "--drift-status needs --check.");
    }
    read_kinds(cli, "prune", prune->kinds, &prune->settings);
    prune->prefix = cli_value(cli, "prefix", "");
    int scopes = cli_has(cli, "all") + cli_has(cli, "prefix");
    if (!cli_has(cli, "prune") && scopes > 0) {
        cli_usage(
            cli,
            "--prefix and --all are the scope of --prune, which is missing.");
    }
    if (cli_has(cli, "prune") &&
        (scopes != 1 || (cli_has(cli, "prefix") && prune->prefix[0] == '\0'))) {
        cli_usage(
            cli,
            "--prune needs one scope: a --prefix that is not empty, or --all.");
    }
}

/* Pruning would delete what the unread files declare. */
static int check_unread(const struct apply *a)
{
    bool prunes = cli_has(a->cli, "prune");
    if (a->wanted.n_unread == 0) {
        return EXIT_DONE;
    }
    return cli_fail(a->cli, prunes ? EXIT_REFUSED : EXIT_DONE,
                    "%sName such a file with -f, or ignore it with --exclude "
                    "PATTERN.%s",
                    prunes ? "Cannot prune while a file that may declare "
                             "something was not read. Nothing was changed. "
                           : "",
                    cli_has(a->cli, "recursive")
                        ? ""
                        : " --recursive reads subdirectories and .json files.");
}

/* An empty or wrong file must not delete everything. */
static int check_pruned_sections(const struct apply *a)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        const char *key = spec_sections[kind].key;
        if (a->prune.kinds[kind] && !a->wanted.has_section[kind]) {
            return cli_fail(a->cli, EXIT_USAGE,
                            "Cannot prune %s: the file has no list of them. To "
                            "delete all in the scope, write \"%s: []\".",
                            key, key);
        }
    }
    return EXIT_DONE;
}

static bool is_empty(const struct spec *s)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        if (s->has_section[kind]) {
            return false;
        }
    }
    return true;
}

/* An empty file is often the output of a failed command, so it must not pass as
 * a check. Applying one is harmless. */
static int report_empty(const struct cli *cli)
{
    return cli_has(cli, "check")
               ? cli_fail(cli, EXIT_USAGE,
                          "The file is empty, so there is nothing to check.")
               : cli_fail(cli, EXIT_DONE, "Warning: The file is empty.");
}

/* ---- output -------------------------------------------------------------- */
static json_t *optional_text(const char *text)
{
    return text != NULL ? output_text(text) : json_null();
}

static json_t *row_of(const struct diff_step *step, const char *label)
{
    const char *noun = spec_sections[step->item->kind].noun, *risk = NULL;
    for (const struct risk *r = step->risks.first; r != NULL; r = r->next) {
        risk = risk == NULL
                   ? r->message
                   : arena_printf(step->risks.arena, "%s %s", risk, r->message);
    }
    json_t *fields = json_array();
    for (int i = 0; i < step->n_edits; i++) {
        const struct diff_edit *e = &step->edits[i];
        json_array_append_new(
            fields,
            json_pack("{s:o, s:o, s:o}", "key", output_text(e->key), "from",
                      optional_text(e->from), "to", optional_text(e->to)));
    }
    json_t *row = json_pack("{s:s, s:s, s:o, s:o, s:o}", "action",
                            step->current == NULL  ? "create"
                            : step->wanted == NULL ? "delete"
                                                   : "update",
                            "kind", noun, "name", output_text(label), "fields",
                            fields, "risk", optional_text(risk));
    json_t *risks = json_array();
    risks_append(risks, noun, label, &step->risks);
    risks_attach(row, risks);
    risks_attach_clients(row, step->preview);
    return row;
}

static void print_step(const struct diff_step *step, const char *label)
{
    cli_print(stdout, "%c %s %s",
              step->current == NULL  ? '+'
              : step->wanted == NULL ? '-'
                                     : '~',
              spec_sections[step->item->kind].noun, label);
    putchar('\n');
    for (int i = 0; i < step->n_edits; i++) {
        const struct diff_edit *e = &step->edits[i];
        const struct spec_setting *old = spec_setting(step->current, e->key);
        cli_print(stdout, "    %s: ", e->key);
        if (e->from != NULL) {
            cli_print(stdout, "%s%s -> ", e->from,
                      old != NULL && old->inherited ? " (default)" : "");
        }
        cli_print(stdout, "%s", e->to != NULL ? e->to : "(removed)");
        putchar('\n');
    }
    for (const struct risk *r = step->risks.first; r != NULL; r = r->next) {
        cli_print(stdout, "    ! %s", r->message);
        putchar('\n');
    }
}

static void show_step(struct apply *a, struct arena *arena,
                      enum diff_action action, const struct diff_step *step)
{
    char id[UUID_TEXT_SIZE];
    const char *label = spec_label(step->item, arena);
    uuid_format(&step->item->topic_id, id);
    /* In a later attempt, an ACL's step may run at another point. */
    enum diff_action kind = !spec_is_acl(step->item) ? action
                            : step->wanted != NULL   ? DIFF_CREATE_ACL
                                                     : DIFF_DELETE_ACL;
    const char *key =
        arena_printf(arena, "%d %s %s", (int)kind, id, step->item->name);
    /* The number of jobs changes all the time, so it makes no step new. */
    for (const struct risk *r = step->risks.first; r != NULL; r = r->next) {
        key = arena_printf(arena, "%s %s", key,
                           r->kind == RISK_JOBS && r->key != NULL ? r->key
                           : r->kind == RISK_JOBS                 ? "jobs"
                                                                  : r->message);
    }
    if (json_object_get(a->seen, key) != NULL) {
        return;
    }
    json_object_set_new_nocheck(a->seen, key, json_true());
    json_array_append_new(a->rows, row_of(step, label));
    a->n_unconfirmed +=
        step->risks.first != NULL && !a->confirmed[step->item->kind];
    a->reassigns |= action == DIFF_SET_REPLICAS;
    if (cli_output(a->cli) != OUTPUT_JSON) {
        print_step(step, label);
    }
    if ((action == DIFF_CREATE_TOPIC || action == DIFF_SET_REPLICAS) &&
        step->item->replicas == 2) {
        spec_fail(
            a->cli, EXIT_DONE, step->item,
            "Warning: The replication factor is 2. " TWO_REPLICAS_NO_FAILURE);
    }
}

/* Returns EXIT_REFUSED if a step is not allowed. */
static int show_diff(struct apply *a, struct diff *d)
{
    int status = EXIT_DONE;
    for (enum diff_action action = 0; action < DIFF_ACTIONS; action++) {
        for (size_t i = 0; i < diff_count(d, action); i++) {
            const struct diff_step *step = diff_at(d, action, i);
            show_step(a, &d->arena, action, step);
            if (step->error != NULL) {
                fflush(stdout);
                status =
                    spec_fail(a->cli, EXIT_REFUSED, step->item, step->error);
            }
            if (action == DIFF_SET_SCHEMA) {
                draft_print_problems(step->item->draft);
            }
        }
    }
    return cli_output_fails() ? EXIT_FAILED : status;
}

static void warn_of_kept_members(struct apply *a, struct diff *d)
{
    fflush(stdout);
    for (size_t i = 0; i < spec_count(d->current, SPEC_ROLE); i++) {
        const struct spec_item *member = spec_at(d->current, SPEC_ROLE, i);
        if (diff_keeps_member(d, member) && ++a->n_kept <= MEMBERS_SHOWN) {
            cli_fail(a->cli, EXIT_DONE,
                     "Warning: %s is not in the file, but stays a member of "
                     "the role %s.",
                     member->acl.principal, spec_role(member));
        }
    }
    if (a->n_kept > MEMBERS_SHOWN) {
        cli_fail(a->cli, EXIT_DONE, "Warning: So do %zu more members.",
                 a->n_kept - MEMBERS_SHOWN);
    }
}

static int check_exact_roles(const struct apply *a)
{
    if (a->n_kept == 0 || !cli_has(a->cli, "exact-roles")) {
        return EXIT_DONE;
    }
    fflush(stdout);
    return cli_fail(a->cli,
                    cli_has(a->cli, "check") ? a->drift_status : EXIT_PARTLY,
                    "The file's roles have %zu member%s that it does not list.",
                    a->n_kept, a->n_kept == 1 ? "" : "s");
}

/* Whether the cluster could have nothing that the file's sections omit. */
static bool prunes_everything(const struct apply *a)
{
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        if (a->wanted.has_section[kind] && !a->prune.kinds[kind]) {
            return false;
        }
    }
    return a->prune.settings && cli_has(a->cli, "all");
}

static int summarize(const struct apply *a, int status)
{
    size_t n = json_array_size(a->rows);
    const char *plural = n == 1 ? "" : "s";
    bool json = cli_output(a->cli) == OUTPUT_JSON;
    if (json && (status == EXIT_DONE || n > 0)) {
        output_json_new(json_pack("{s:O, s:b}", "changes", a->rows, "applied",
                                  a->started && status == EXIT_DONE));
    }
    if (n > 0 && cli_has(a->cli, "check")) {
        return cli_fail(a->cli, a->drift_status,
                        "The cluster differs from the file by %zu change%s.", n,
                        plural);
    }
    if (status != EXIT_DONE && n > 0) {
        return cli_fail(a->cli, status, "%s",
                        a->started ? "The file may be partly applied. Run the "
                                     "command again to finish."
                                   : "The file was not applied.");
    }
    if (status != EXIT_DONE || json) {
        return status;
    }
    if (n == 0) {
        puts(is_empty(&a->wanted) ? "No changes."
             : prunes_everything(a)
                 ? "No changes: the cluster matches the file."
                 : "No changes: the cluster has everything that the file "
                   "lists.");
    } else {
        printf(
            "%s %zu change%s.%s\n",
            cli_has(a->cli, "dry-run") ? "Would apply" : "Applied", n, plural,
            a->started && a->reassigns
                ? " Replicas move in the background: see `flotilla plan list`."
                : "");
    }
    return status;
}

/* ---- applying ------------------------------------------------------------ */
static bool adds_group_member(const struct diff *d)
{
    for (enum diff_action a = DIFF_ACLS_BEGIN; a < DIFF_ACLS_END; a++) {
        for (size_t i = 0; i < diff_count(d, a); i++) {
            const struct spec_item *item = diff_at(d, a, i)->wanted;
            if (item != NULL && item->kind == SPEC_ROLE &&
                principal_name(item->acl.principal, PRINCIPAL_GROUP) != NULL) {
                return true;
            }
        }
    }
    return false;
}

static int apply_diff(struct apply *a, struct diff *d)
{
    int status = lockout_check(a->cli, d);
    if (status == EXIT_DONE) {
        status = show_diff(a, d);
    }
    if (status == EXIT_DONE && !a->started && adds_group_member(d)) {
        role_warn_of_groups(a->cli);
    }
    if (status != EXIT_DONE || cli_has(a->cli, "check")) {
        return status;
    }
    status = capacity_check(a->cli, d);
    if (status == EXIT_DONE) {
        status = diff_validate(a->cli, d);
    }
    if (status != EXIT_DONE || cli_has(a->cli, "dry-run")) {
        return status;
    }
    if (a->n_unconfirmed > 0 &&
        !cli_confirmed(a->cli,
                       "%zu of the changes can lose data, or change access. "
                       "Apply the file?",
                       a->n_unconfirmed)) {
        return EXIT_REFUSED;
    }
    a->n_unconfirmed = 0;
    a->started = true;
    status = schemas_execute(&a->schemas, d);
    return status == EXIT_DONE ? diff_execute(a->cli, d) : status;
}

/* A file that has only schemas needs no broker if the registry is named. */
static int load_current(struct apply *a, struct spec *current)
{
    bool needs_brokers = !current->has_section[SPEC_SCHEMA];
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        needs_brokers |= kind != SPEC_SCHEMA && current->has_section[kind];
    }
    int status = needs_brokers ? spec_load_cluster(a->cli, &a->wanted, current)
                               : EXIT_DONE;
    if (status != EXIT_DONE || !current->has_section[SPEC_SCHEMA]) {
        return status;
    }
    if (a->schemas.registry == NULL) {
        a->schemas.registry = registry_open(a->cli, &status);
    }
    return status == EXIT_DONE
               ? schemas_compare(&a->schemas, &a->wanted, &a->prune, current)
               : status;
}

static int attempt(struct apply *a)
{
    struct spec current = {0};
    struct diff d = {
        .wanted = &a->wanted, .current = &current, .prune = &a->prune};
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        current.has_section[kind] =
            a->prune.kinds[kind] || spec_count(&a->wanted, kind) > 0;
    }
    current.has_section[SPEC_ROLE] |= a->wanted.roles.size > 0;
    current.has_section[SPEC_ACL] |= current.has_section[SPEC_ROLE];
    client_restart_timeout();
    int status = load_current(a, &current);
    if (status == EXIT_DONE) {
        diff_compute(&d);
        diff_preview(a->cli, &d);
        client_restart_timeout();
        status = apply_diff(a, &d);
    }
    if (status == EXIT_DONE) {
        warn_of_kept_members(a, &d);
    }
    diff_free(&d);
    spec_free(&current);
    return status;
}

static int converge(struct apply *a)
{
    int status = attempt(a);
    for (int i = 1; i < ATTEMPTS_MAX && status == DIFF_OUTDATED; i++) {
        cli_fail(a->cli, EXIT_DONE,
                 "Reading the cluster again to find the remaining changes.");
        status = attempt(a);
    }
    return status == DIFF_OUTDATED ? EXIT_TIMED_OUT : status;
}

int apply_run(struct cli *cli)
{
    struct apply a = {.cli = cli, .schemas.cli = cli};
    read_options(cli, &a.prune);
    read_kinds(cli, "confirm", a.confirmed, NULL);
    a.drift_status = (int)cli_number(cli, "drift-status", EXIT_FAILED, 0,
                                     EXIT_TIMED_OUT - 1);
    int status = spec_load_file(cli, &a.wanted);
    if (status == EXIT_DONE) {
        status = check_unread(&a);
    }
    if (status == EXIT_DONE) {
        status = check_pruned_sections(&a);
    }
    if (status == EXIT_DONE && is_empty(&a.wanted)) {
        status = report_empty(cli);
    }
    if (status == EXIT_DONE) {
        a.rows = json_array();
        a.seen = json_object();
        status = summarize(&a, converge(&a));
        status = status == EXIT_DONE ? check_exact_roles(&a) : status;
        json_decref(a.rows);
        json_decref(a.seen);
    }
    session_close(&a.schemas);
    spec_free(&a.wanted);
    return status;
}

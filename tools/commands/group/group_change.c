#include "tools/commands/group/group_change.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/query/risks.h"
#include "tools/query/where.h"
#include "tools/commands/group/group_dry_run.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_offsets.h"

/* The committed offsets, or a share group's start offsets, as group_committed.
 */
static struct offset_list *current_offsets(const struct cli *cli, bool share,
                                           int *status)
{
    const char *group = cli_argument(cli, 0);
    return share ? share_offsets_list(cli, group, status)
                 : group_committed(cli, group, status);
}

/* ---- delete -------------------------------------------------------------- */

static int delete_groups(const struct cli *cli, json_t *rows)
{
    int status = EXIT_DONE;
    int failed = 0;
    int n = cli_n_arguments(cli);
    quorum_shorten_wait(cli);
    for (int i = 0; i < n; i++) {
        int one = group_delete(cli, cli_argument(cli, i));
        if (one == EXIT_DONE) {
            output_deleted(rows, "group", cli_argument(cli, i), true);
        } else {
            status = one;
            failed++;
        }
    }
    return failed > 0 && failed < n ? EXIT_PARTLY : status;
}

static bool is_listed(const json_t *groups, const char *name)
{
    size_t i;
    const json_t *row;
    bool listed = false;
    json_t *wanted = output_text(name);
    json_array_foreach(groups, i, row)
    {
        listed = listed || json_equal(json_object_get(row, "group"), wanted);
    }
    json_decref(wanted);
    return listed;
}

/* Which of them there are, and without members. */
static int dry_delete_groups(const struct cli *cli, json_t *rows)
{
    struct gather g;
    int status;
    int failed = 0;
    int n = cli_n_arguments(cli);
    json_t *groups = group_call_list(cli, &g, &status);
    if (groups == NULL) {
        return status;
    }
    for (int i = 0; i < n; i++) {
        const char *name = cli_argument(cli, i);
        if (!is_listed(groups, name)) {
            status =
                g.lacks[0] == '\0'
                    ? client_no_group(cli, name)
                    : cli_fail(cli, EXIT_TIMED_OUT,
                               "Cannot determine whether group %s exists: %s.",
                               name, g.lacks);
            failed++;
            continue;
        }
        int one = group_dry_run_delete(cli, name);
        if (one != EXIT_DONE) {
            status = one;
            failed++;
        } else {
            output_deleted(rows, "group", name, false);
        }
    }
    json_decref(groups);
    return failed > 0 && failed < n ? EXIT_PARTLY : status;
}

int group_delete_run(struct cli *cli)
{
    cli_output(cli);
    cli_distinct(cli);
    struct risk_preview preview = {0};
    int status;
    if (risks_are_needed(cli, &status)) {
        for (int i = 0; i < cli_n_arguments(cli); i++) {
            risks_add(&preview, PREVIEW_DELETE_GROUP, cli_argument(cli, i));
        }
        risks_show(cli, &preview);
        if (status == EXIT_DONE) {
            client_tell_hidden(cli, client_lookup_ms(cli));
        }
    }
    if (status != EXIT_DONE) {
        return status;
    }
    status = EXIT_REFUSED;
    if (cli_confirmed(cli,
                      "Delete %d group(s) and their committed offsets: %s?",
                      cli_n_arguments(cli), cli_argument_names(cli))) {
        status = risks_report_deletions(
            cli, &preview, "group",
            cli_has(cli, "dry-run") ? dry_delete_groups : delete_groups);
    }
    risks_free(&preview);
    return status;
}

/* ---- delete-offsets ------------------------------------------------------ */
const struct cli_option group_delete_offsets_options[] = {
    CLI_CLIENT_OPTIONS,
    {"topic", 't', "TOPIC", "topic whose offsets to delete (may be repeated)"},
    {"partition", 'p', "NUMBER", "only this partition (may be repeated)"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char group_delete_offsets_more[] =
    "No member may be subscribed to the topic. Consumers then start there\n"
    "according to their auto.offset.reset. A share group must have no "
    "members,\n"
    "and loses its delivery state in all partitions of the topic.\n"
    "Examples:\n"
    "  flotilla group delete-offsets billing --topic orders --dry-run\n"
    "  flotilla group delete-offsets billing --topic orders -p 3 --yes\n";

static bool is_wanted(const struct cli *cli, const struct partition_offset *p,
                      const char *topic)
{
    return strcmp(p->topic, topic) == 0 &&
           where_has_partition(cli, p->partition);
}

/* Of what the group has committed all that is named. NULL: *status, a sentence
 * was printed. */
static struct offset_list *committed_there(const struct cli *cli, bool share,
                                           int *status)
{
    const char *group = cli_argument(cli, 0);
    const char *topic;
    struct offset_list *all = current_offsets(cli, share, status);
    struct offset_list *list = all != NULL ? offset_list_new() : NULL;
    for (int i = 0;
         list != NULL && (topic = cli_value_at(cli, "topic", i)) != NULL; i++) {
        int before = list->n;
        for (int k = 0; k < all->n; k++) {
            const struct partition_offset *p = &all->items[k];
            if (is_wanted(cli, p, topic)) {
                offset_list_add(list, p->topic, p->partition)->offset =
                    p->offset;
            }
        }
        if (list->n == before) {
            *status = cli_fail(
                cli, EXIT_NOT_FOUND,
                "Group %s has no committed offsets in the selected partitions "
                "of %s. Run `flotilla group describe %s` to see its offsets.",
                group, topic, group);
            offset_list_free(list);
            list = NULL;
        }
    }
    offset_list_free(all);
    return list;
}

/* What became of each in the list. */
static int print_offsets_deleted(const struct cli *cli,
                                 const struct risk_preview *preview,
                                 const struct offset_list *list)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"COMMITTED", "committed", true, false},
        {"DELETED", "deleted", false, false},
        {0}};
    json_t *rows = json_array();
    int status = EXIT_DONE;
    int failed = 0;
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        if (p->error != KAFKA_NONE) {
            char what[300];
            snprintf(what, sizeof what,
                     "The offset of %.200s/%d was not deleted", p->topic,
                     (int)p->partition);
            status = client_fail(cli, p->error, what, NULL);
            failed++;
            continue;
        }
        json_t *row =
            json_pack("{s:s, s:i, s:I, s:b}", "topic", p->topic, "partition",
                      (int)p->partition, "committed", (json_int_t)p->offset,
                      "deleted", !cli_has(cli, "dry-run"));
        risks_attach(row,
                     risks_of_partition(preview, 0, p->topic, p->partition));
        json_array_append_new(rows, row);
    }
    output_rows_or(cli, rows, columns, "");
    json_decref(rows);
    return failed > 0 && failed < list->n ? EXIT_PARTLY : status;
}

static int delete_offsets(const struct cli *cli,
                          const struct risk_preview *preview)
{
    bool share;
    int status = membership_is_share(cli, cli_argument(cli, 0), &share);
    if (status != EXIT_DONE) {
        return status;
    }
    if (share && cli_has(cli, "partition")) {
        return cli_fail(cli, EXIT_USAGE,
                        "--partition cannot be used with share group %s: its "
                        "offsets are deleted by topic. Omit --partition.",
                        cli_argument(cli, 0));
    }
    struct offset_list *list = committed_there(cli, share, &status);
    if (list == NULL) {
        return status;
    }
    status = EXIT_DONE;
    if (cli_has(cli, "dry-run")) {
        status = group_dry_run_offsets(cli, cli_argument(cli, 0), false, list);
    } else if (share) {
        status = share_offsets_delete(cli, cli_argument(cli, 0), list);
    } else {
        status = group_delete_offsets(cli, cli_argument(cli, 0), list);
    }
    if (status == EXIT_DONE) {
        status = print_offsets_deleted(cli, preview, list);
    }
    offset_list_free(list);
    return status;
}

static void show_risks_of_deletion(const struct cli *cli,
                                   struct risk_preview *preview)
{
    const char *topic;
    struct offset_list *list = offset_list_new();
    for (int i = 0; (topic = cli_value_at(cli, "topic", i)) != NULL; i++) {
        offset_list_add(list, topic, -1)->offset = -1;
    }
    risks_limit(
        preview,
        risks_add(preview, PREVIEW_DELETE_OFFSETS, cli_argument(cli, 0)), list);
    offset_list_free(list);
    risks_show(cli, preview);
}

int group_delete_offsets_run(struct cli *cli)
{
    if (!cli_has(cli, "topic")) {
        cli_usage(cli,
                  "--topic is required. To delete all offsets of the group, "
                  "use `flotilla group delete`.");
    }
    cli_output(cli);
    struct risk_preview preview = {0};
    int status;
    if (risks_are_needed(cli, &status)) {
        show_risks_of_deletion(cli, &preview);
    }
    if (status != EXIT_DONE) {
        return status;
    }
    status = EXIT_REFUSED;
    if (cli_confirmed(cli, "Delete the selected committed offsets of group %s?",
                      cli_argument(cli, 0))) {
        quorum_shorten_wait(cli);
        status = delete_offsets(cli, &preview);
    }
    risks_free(&preview);
    return status;
}

/* ---- reset-offsets ------------------------------------------------------- */
const struct cli_option group_reset_offsets_options[] = {
    CLI_CLIENT_OPTIONS,
    {"to", 0, "WHERE", WHERE_WORDS},
    {"shift-by", 0, "COUNT",
     "add COUNT, which may be negative, to the committed offsets"},
    {"topic", 't', "TOPIC",
     "only this topic (default: all with committed offsets)"},
    {"partition", 'p', "NUMBER",
     "only this partition of --topic (may be repeated)"},
    {"share", 0, NULL,
     "if the group does not exist, create it as a share group"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char group_reset_offsets_more[] = WHERE_TIMES WHERE_OFFSETS
    "The group must have no active members. For a share group this sets the\n"
    "start offsets, and discards acknowledgements, delivery counts and dead\n"
    "letters that are not written yet.\n"
    "Examples:\n"
    "  flotilla group reset-offsets billing --to beginning --dry-run\n"
    "  flotilla group reset-offsets billing --topic orders --shift-by -100\n";

/* The list is sorted. */
static int64_t committed_at(const struct offset_list *list,
                            const struct partition_offset *p)
{
    const struct partition_offset *found =
        offset_list_find(list, p->topic, p->partition);
    return found == NULL ? -1 : found->offset;
}

static int shift(const struct cli *cli, const struct offset_list *before,
                 struct offset_list *list)
{
    int64_t by = cli_number(cli, "shift-by", 0, INT64_MIN, INT64_MAX);
    int uncommitted = 0;
    struct offset_list *highs = offset_list_copy(list);
    int status = where_resolve(cli, WHERE_UNCOMMITTED,
                               (struct where){.kind = WHERE_BEGINNING}, list);
    if (status == EXIT_DONE) {
        status = where_resolve(cli, WHERE_UNCOMMITTED,
                               (struct where){.kind = WHERE_END}, highs);
    }
    for (int i = 0; i < list->n; i++) {
        struct partition_offset *p = &list->items[i];
        int64_t low = p->offset;
        int64_t high = highs->items[i].offset;
        int64_t at = committed_at(before, p);
        int64_t to = at < 0 ? 0 : by > high - at ? high : at + by;
        p->offset = to < low ? low : to;
        uncommitted += at < 0 && low < high;
    }
    if (status == EXIT_DONE && uncommitted > 0) {
        cli_fail(cli, EXIT_DONE,
                 "The group has no committed offset to shift in %d non-empty "
                 "partition%s, so it is reset to the beginning there. Use "
                 "--partition to exclude such partitions.",
                 uncommitted, uncommitted == 1 ? "" : "s");
    }
    offset_list_free(highs);
    return status;
}

static int print_reset(const struct cli *cli,
                       const struct risk_preview *preview,
                       const struct offset_list *before,
                       const struct offset_list *after)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"BEFORE", "before", true, false},
        {"AFTER", "after", true, false},
        {0}};
    json_t *rows = json_array();
    int status = EXIT_DONE;
    int failed = 0;
    for (int i = 0; i < after->n; i++) {
        const struct partition_offset *p = &after->items[i];
        int64_t was = committed_at(before, p);
        if (p->error != KAFKA_NONE) {
            char what[300];
            snprintf(what, sizeof what, "The offset of %.200s/%d was not reset",
                     p->topic, (int)p->partition);
            status = client_fail(cli, p->error, what, NULL);
            failed++;
            continue;
        }
        json_t *row = json_pack("{s:s, s:i, s:o, s:I}", "topic", p->topic,
                                "partition", (int)p->partition, "before",
                                was < 0 ? json_null() : json_integer(was),
                                "after", (json_int_t)p->offset);
        risks_attach(row,
                     risks_of_partition(preview, 0, p->topic, p->partition));
        json_array_append_new(rows, row);
    }
    output_rows_or(cli, rows, columns, "");
    json_decref(rows);
    return failed > 0 && failed < after->n ? EXIT_PARTLY : status;
}

/* Where it would go is shown also while members are in the way. */
static int dry_reset(const struct cli *cli, const struct risk_preview *preview,
                     const struct offset_list *before, struct offset_list *list)
{
    int refused = group_dry_run_offsets(cli, cli_argument(cli, 0), true, list);
    int status = print_reset(cli, preview, before, list);
    return refused != EXIT_DONE ? refused : status;
}

static int alter_offsets(const struct cli *cli, bool share,
                         const struct risk_preview *preview,
                         const struct offset_list *before,
                         struct offset_list *list)
{
    int status = (share ? share_offsets_alter : group_commit)(
        cli, cli_argument(cli, 0), list);
    return status == EXIT_DONE ? print_reset(cli, preview, before, list)
                               : status;
}

static int reset(const struct cli *cli)
{
    bool share;
    int status = membership_is_share(cli, cli_argument(cli, 0), &share);
    if (status == EXIT_DONE && !share && cli_has(cli, "share")) {
        share = true;
        status = membership_check_new_share(cli, cli_argument(cli, 0));
    }
    struct offset_list *before =
        status == EXIT_DONE ? current_offsets(cli, share, &status) : NULL;
    if (before == NULL) {
        return status;
    }
    const char *topic = cli_value(cli, "topic", NULL);
    struct offset_list *list = topic == NULL
                                   ? offset_list_copy(before)
                                   : where_partitions(cli, topic, &status);
    if (list != NULL && list->n == 0) {
        status = cli_fail(cli, EXIT_NOT_FOUND,
                          "Group %s has no committed offsets at %s. Use "
                          "--topic to choose the topic to set offsets for.",
                          cli_argument(cli, 0), client_addresses(cli));
    } else if (list != NULL) {
        status = cli_has(cli, "shift-by")
                     ? shift(cli, before, list)
                     : where_resolve(cli, WHERE_UNCOMMITTED,
                                     where_option(cli, "to", ""), list);
        struct risk_preview preview = {0};
        if (status == EXIT_DONE && share) {
            risks_limit(&preview,
                        risks_add(&preview, PREVIEW_RESET_OFFSETS,
                                  cli_argument(cli, 0)),
                        list);
            risks_show(cli, &preview);
        }
        if (status == EXIT_DONE) {
            status = cli_has(cli, "dry-run")
                         ? dry_reset(cli, &preview, before, list)
                         : alter_offsets(cli, share, &preview, before, list);
        }
        risks_free(&preview);
    }
    offset_list_free(before);
    offset_list_free(list);
    return status;
}

int group_reset_offsets_run(struct cli *cli)
{
    int status = EXIT_FAILED;
    cli_once(cli, "topic");
    cli_tell_twice(cli, "to");
    cli_tell_twice(cli, "shift-by");
    if (cli_has(cli, "to") == cli_has(cli, "shift-by")) {
        cli_usage(cli, "Specify exactly one of --to and --shift-by.");
    }
    if (cli_has(cli, "partition") && !cli_has(cli, "topic")) {
        cli_usage(cli, "--partition requires --topic.");
    }
    if (cli_has(cli, "to")) {
        where_option(cli, "to", "");
    }
    cli_number(cli, "shift-by", 0, INT64_MIN, INT64_MAX);
    cli_output(cli);
    if (!cli_confirmed(cli, "Reset the committed offsets of group %s?",
                       cli_argument(cli, 0))) {
        return EXIT_REFUSED;
    }
    if (client_meet(cli, &status)) {
        quorum_shorten_wait(cli);
        status = reset(cli);
    }
    return status;
}

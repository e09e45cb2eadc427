#include "tools/commands/group/group_verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"
#include "tools/commands/group/group_lag.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_report.h"
#include "tools/commands/group/streams_report.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/query/permissions.h"

const struct cli_option group_describe_options[] = {
    CLI_CLIENT_OPTIONS,
    {"every-group", 0, NULL,
     "in place of GROUP; -o json prints one object each"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};

/* ---- list ---------------------------------------------------------------- */

/* A list of consumer groups alone keeps the columns of earlier releases. */
static void print_list(const struct cli *cli, json_t *rows)
{
    bool only_consumers = true;
    for (size_t i = 0; only_consumers && i < json_array_size(rows); i++) {
        only_consumers = group_has_type(json_array_get(rows, i), "consumer");
    }
    const struct output_column columns[] = {
        {"GROUP", "group", false, false},
        {"STATE", "state", false, false},
        {"TYPE", "type", false, only_consumers},
        {0}};
    output_table(cli, rows, columns);
}

int group_list_run(struct cli *cli)
{
    struct gather g;
    int status = EXIT_FAILED;
    cli_output(cli);
    json_t *rows = group_call_list(cli, &g, &status);
    if (rows == NULL) {
        return status;
    }
    rows = output_sorted(rows, "group");
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(rows);
    } else {
        print_list(cli, rows);
    }
    json_decref(rows);
    if (!permissions_on_cluster(cli, ACL_DESCRIBE)) {
        cli_fail(cli, EXIT_DONE,
                 "Only groups that this user may describe are listed. To list "
                 "all groups: flotilla acl allow USER describe cluster");
    }
    return merged_list_status(cli, &g);
}

/* ---- describe ------------------------------------------------------------ */

static void print_group(const struct cli *cli, json_t *group)
{
    static const struct output_column members[] = {
        {"MEMBER", "member", false, false},
        {"INSTANCE", "instance", false, true},
        {"CLIENT", "client", false, false},
        {"HOST", "host", false, false},
        {"PARTITIONS", "partitions", false, false},
        {0}};
    static const struct output_column offsets[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"COMMITTED", "committed", true, false},
        {"END", "end", true, false},
        {"LAG", "lag", true, false},
        {"SECONDS", "seconds", true, false},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(group);
        return;
    }
    if (group_has_type(group, "share")) {
        share_report_print(cli, group);
        return;
    }
    cli_print(stdout, "%s: %s, assignor %s, coordinator %d, ",
              cli_argument(cli, 0), row_text(group, "state"),
              row_text(group, "assignor"),
              (int)row_integer(group, "coordinator"));
    group_lag_print(group);
    if (group_has_type(group, "streams")) {
        streams_report_print(cli, group);
    } else {
        output_section(cli, json_object_get(group, "members"), members);
    }
    output_section(cli, json_object_get(group, "offsets"), offsets);
}

static json_t *describe(const struct cli *cli, int64_t stuck_ms, int *status)
{
    json_t *group = membership_describe_any(cli, cli_argument(cli, 0), status);
    if (group_has_type(group, "share")) {
        (void)share_report_add(cli, group, stuck_ms, status);
    } else if (group != NULL && (!group_has_type(group, "streams") ||
                                 streams_report_add(cli, group, status))) {
        *status = group_lag_add(cli, group, stuck_ms);
    }
    if (*status != EXIT_DONE) {
        json_decref(group);
        return NULL;
    }
    return group;
}

json_t *group_told(const struct cli *cli, int64_t stuck_ms, int *status)
{
    json_t *group = NULL;
    *status = EXIT_FAILED;
    if (client_meet(cli, status)) {
        quorum_shorten_wait(cli);
        group = describe(cli, stuck_ms, status);
    }
    return group;
}

/* `row` is one of `group list`. A group that is gone by now counts as done. */
static bool describe_listed(const struct cli *cli, const json_t *row,
                            bool first)
{
    void *bytes;
    size_t size;
    int status = EXIT_FAILED;
    if (output_bytes_read(json_object_get(row, "group"), &bytes, &size) &&
        bytes != NULL) {
        char *name = bytes; /* has room for the terminator */
        name[size] = '\0';
        struct cli *one = cli_with_argument(cli, &name);
        json_t *group = describe(one, GROUP_LAG_ONLY, &status);
        if (group != NULL) {
            printf("%s", first || cli_output(cli) == OUTPUT_JSON ? "" : "\n");
            print_group(one, group);
        }
        json_decref(group);
        mem_free(one);
    }
    free(bytes);
    return status == EXIT_DONE || status == EXIT_NOT_FOUND;
}

static int describe_all(const struct cli *cli)
{
    struct gather g;
    int status = EXIT_FAILED;
    json_t *rows = group_call_list(cli, &g, &status);
    if (rows == NULL) {
        return status;
    }
    rows = output_sorted(rows, "group");
    size_t n = json_array_size(rows), done = 0;
    for (size_t i = 0; i < n && client_timeout_ms(cli) > 1; i++) {
        done += describe_listed(cli, json_array_get(rows, i), i == 0);
    }
    json_decref(rows);
    return done == n ? merged_list_status(cli, &g)
                     : cli_fail(cli, done > 0 ? EXIT_PARTLY : EXIT_FAILED,
                                "%zu of %zu groups could not be described. If "
                                "the command timed out, increase --wait.",
                                n - done, n);
}

static int describe_given(struct cli *cli)
{
    int status;
    (void)cli_output(cli);
    if (cli_has(cli, "every-group")) {
        return describe_all(cli);
    }
    json_t *group = group_told(cli, GROUP_LAG_ONLY, &status);
    if (group != NULL) {
        print_group(cli, group);
        json_decref(group);
    }
    return status;
}

int group_describe_run(struct cli *cli)
{
    cli_arguments_or(cli, "every-group");
    int status = cli_each_argument(cli, describe_given, client_restart_timeout);
    if (status == EXIT_DONE) {
        client_tell_hidden(cli, client_lookup_ms(cli));
    }
    return status;
}

#include "tools/commands/group/group_explain.h"

#include <stdio.h>

#include "broker/lag.h"
#include "tools/cli/row.h"
#include "tools/client/client.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_lag.h"
#include "tools/commands/group/group_verbs.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_report.h"
#include "tools/commands/group/streams_report.h"
#include "tools/cli/output.h"

const struct cli_option group_explain_options[] = {
    CLI_CLIENT_OPTIONS,
    {"stuck", 0, "SECONDS",
     "time without progress after which a partition is stuck (default 30)"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char group_explain_more[] =
    "The state of each partition is one of:\n"
    "  read     the group has read everything\n"
    "  current  the unread records are younger than --stuck\n"
    "  slow     the group makes progress, but lags\n"
    "  unknown  there is no committed offset, or the end offset is "
    "unavailable\n"
    "  stuck    a member owns the partition, but its offset does not advance\n"
    "  waits    stuck, and an open transaction blocks read_committed "
    "consumers\n"
    "  gone     no member owns the partition\n"
    "In a share group, stuck means that old records are available and none is\n"
    "in flight, or that a limit holds them back. It has two more states:\n"
    "  delayed    no record is available, and some are in a backoff or delay\n"
    "  archiving  dead letters are waiting to be written\n";

static void print(const struct cli *cli, json_t *group)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"MEMBER", "member", false, false},
        {"COMMITTED", "committed", true, false},
        {"LAG", "lag", true, false},
        {"SECONDS", "seconds", true, false},
        {"STATE", "state", false, false},
        {"WHY", "why", false, false},
        {0}};
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(group);
        return;
    }
    cli_print(stdout, "%s", cli_argument(cli, 0));
    printf(": %s, %zu member%s, ", row_text(group, "state"),
           json_array_size(json_object_get(group, "members")),
           json_array_size(json_object_get(group, "members")) == 1 ? "" : "s");
    group_lag_print(group);
    streams_report_print_problem(group);
    output_section(cli, json_object_get(group, "offsets"), columns);
}

int group_explain_run(struct cli *cli)
{
    int status;
    (void)cli_output(cli);
    int64_t stuck_ms =
        1000 * cli_number(cli, "stuck", LAG_STUCK_MS / 1000, 0, INT32_MAX);
    json_t *group = group_told(cli, stuck_ms, &status);
    if (group == NULL) {
        return status;
    }
    if (group_has_type(group, "share")) {
        share_report_explain(cli, group);
    } else {
        print(cli, group);
    }
    json_decref(group);
    client_tell_hidden(cli, client_lookup_ms(cli));
    return EXIT_DONE;
}

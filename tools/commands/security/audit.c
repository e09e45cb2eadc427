#include "tools/commands/security/audit.h"

#include <stdio.h>
#include <time.h>

#include "schema/describe_audit.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"
#include "tools/query/where.h"

const struct cli_option audit_options[] = {
    CLI_CLIENT_OPTIONS,
    {"since", 0, "TIME",
     "only changes since this time: an age such as 1h, or a date"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char audit_more[] =
    "The cluster keeps the most recent changes to topics, configuration,\n"
    "ACLs, roles, users, quotas and brokers, and deletions of records, groups\n"
    "and offsets. Passwords are not recorded.\n"
    "Example:\n"
    "  flotilla audit --since 1h\n";

/* Formats a time, such as 2026-11-21T13:30:00.123Z. */
static json_t *time_of(int64_t ms)
{
    char text[40], whole[48];
    time_t s = (time_t)(ms / 1000);
    struct tm tm;
    if (ms < 0 || gmtime_r(&s, &tm) == NULL ||
        strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &tm) == 0) {
        return json_null();
    }
    snprintf(whole, sizeof whole, "%s.%03dZ", text, (int)(ms % 1000));
    return json_string(whole);
}

static json_t *row_of(const struct describe_audit_response_event *e)
{
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o, s:I}", "time",
                     time_of(e->time_ms), "user", output_wire(e->user), "from",
                     output_wire(e->address), "action", output_wire(e->action),
                     "resource", output_wire(e->resource), "detail",
                     output_wire(e->detail), "entry", (json_int_t)e->index);
}

static void print_events(const struct cli *cli, json_t *rows)
{
    static const struct output_column columns[] = {
        {"TIME", "time", false, false},
        {"USER", "user", false, false},
        {"FROM", "from", false, false},
        {"ACTION", "action", false, false},
        {"RESOURCE", "resource", false, false},
        {"DETAIL", "detail", false, false},
        {"ENTRY", "entry", true, true},
        {0}};
    output_rows_or(cli, rows, columns, "No audit events.\n");
}

int audit_run(struct cli *cli)
{
    const struct describe_audit_request request = {
        .since_ms = where_since(cli, "since", 0), .name_roles = true};
    struct describe_audit_response response;
    int status;
    cli_output(cli);
    if (admin_call(cli, API_DESCRIBE_AUDIT, 0,
                   "The audit log could not be read", &request, NULL, &response,
                   &status)) {
        if (response.error_code != 0) {
            status =
                admin_rejected(cli, "The audit log could not be read",
                               response.error_code, response.error_message);
        } else {
            json_t *rows = json_array();
            for (int i = 0; i < response.n_events; i++) {
                json_array_append_new(rows, row_of(&response.events[i]));
            }
            print_events(cli, rows);
            json_decref(rows);
        }
    }
    return status;
}

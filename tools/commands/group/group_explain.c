#include "tools/commands/group/group_explain.h"

#include <stdio.h>
#include <string.h>

#include "schema/apis.h"
#include "schema/explain_group.h"
#include "tools/client/coordinator_call.h"
#include "tools/commands/group/group_verbs.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_report.h"
#include "tools/commands/group/streams_report.h"
#include "tools/cli/output.h"
#include "tools/commands/txn/txn_hanging.h"

#define STUCK_S 30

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
    "in flight. It has two more states:\n"
    "  delayed    no record is available, and some are in a backoff or delay\n"
    "  archiving  dead letters are waiting to be written\n";

/* ---- data from the coordinator ------------------------------------------- */
static int16_t explain_error(const void *response)
{
    return ((const struct explain_group_response *)response)->error_code;
}

/* On success, the caller calls coordinator_call_free. */
static bool request_explanation(const struct cli *cli, const char *group,
                                struct coordinator_call *call,
                                struct explain_group_response *out)
{
    struct explain_group_request in = {.group_id = wire_str_of(group)};
    *call = (struct coordinator_call){.kind = COORDINATED_GROUP,
                                      .name = group,
                                      .api = API_EXPLAIN_GROUP,
                                      .request = &in,
                                      .response = out,
                                      .error_of = explain_error};
    return coordinator_try(cli, call);
}

static const struct explain_group_response_offset *offset_of(
    const struct explain_group_response *told, const json_t *row)
{
    const char *topic = json_string_value(json_object_get(row, "topic"));
    json_int_t partition =
        json_integer_value(json_object_get(row, "partition"));
    for (int i = 0; i < told->n_offsets; i++) {
        if (told->offsets[i].partition == partition &&
            wire_str_is(told->offsets[i].topic, topic)) {
            return &told->offsets[i];
        }
    }
    return NULL;
}

static json_t *seconds(int64_t ms)
{
    return ms < 0 ? json_null() : json_integer(ms / 1000);
}

/* The lag in seconds: 0 if everything is read, and null if it is unknown. */
static json_t *age_of(const struct explain_group_response_offset *o,
                      const json_t *row)
{
    const json_t *lag = json_object_get(row, "lag");
    return json_is_integer(lag) && json_integer_value(lag) == 0
               ? json_integer(0)
               : seconds(o == NULL ? -1 : o->unread_ms);
}

/* Uses the broker's end offset if it is later than the one from librdkafka. */
static void add_uncommitted(json_t *group, json_t *row,
                            const struct explain_group_response_offset *o)
{
    const json_t *end = json_object_get(row, "end");
    int64_t more = o == NULL || !json_is_integer(end)
                       ? 0
                       : o->end - json_integer_value(end);
    if (more > 0) {
        json_int_t lag = json_integer_value(json_object_get(row, "lag"));
        json_int_t sum = json_integer_value(json_object_get(group, "lag"));
        sum += (lag + more > 0 ? lag + more : 0) - (lag > 0 ? lag : 0);
        json_object_set_new(row, "end", json_integer(o->end));
        json_object_set_new(row, "lag", json_integer(lag + more));
        json_object_set_new(group, "lag", json_integer(sum));
    }
}

/* With `all`, also adds the fields that only `group explain` shows. */
static void add(const struct explain_group_response *told, json_t *group,
                bool all)
{
    size_t i;
    json_t *row;
    json_array_foreach(json_object_get(group, "offsets"), i, row)
    {
        const struct explain_group_response_offset *o = offset_of(told, row);
        add_uncommitted(group, row, o);
        json_object_set_new(row, "seconds", age_of(o, row));
        if (all) {
            json_object_set_new(row, "committed_ago",
                                seconds(o == NULL ? -1 : o->committed_ms));
            json_object_set_new(row, "moved_ago",
                                seconds(o == NULL ? -1 : o->moved_ms));
        }
    }
    json_array_foreach(json_object_get(group, "members"), i, row)
    {
        const char *id = json_string_value(json_object_get(row, "member"));
        for (int k = 0; k < told->n_members && all; k++) {
            if (wire_str_is(told->members[k].member_id, id)) {
                json_object_set_new(row, "silent",
                                    seconds(told->members[k].silent_ms));
            }
        }
    }
}

static bool explained(const struct cli *cli, json_t *group, bool all)
{
    struct explain_group_response out = {0};
    struct coordinator_call call;
    bool told = request_explanation(cli, cli_argument(cli, 0), &call, &out);
    if (!told) {
        out = (struct explain_group_response){0};
    }
    add(&out, group, all);
    if (told) {
        coordinator_call_free(&call);
    }
    return told;
}

void group_explained(const struct cli *cli, json_t *group)
{
    (void)explained(cli, group, false);
}

/* ---- diagnosis ----------------------------------------------------------- */
/* The member that owns the partition, or NULL. */
static json_t *member_of(const json_t *group, const json_t *row)
{
    char name[300];
    size_t i, k;
    json_t *member, *partition;
    snprintf(name, sizeof name, "%s/%d",
             json_string_value(json_object_get(row, "topic")),
             (int)json_integer_value(json_object_get(row, "partition")));
    json_array_foreach(json_object_get(group, "members"), i, member)
    {
        json_array_foreach(json_object_get(member, "partitions"), k, partition)
        {
            if (strcmp(json_string_value(partition), name) == 0) {
                return member;
            }
        }
    }
    return NULL;
}

/* The open transaction that blocks the group, or NULL. */
static const json_t *blocking_transaction(const json_t *open, const json_t *row)
{
    size_t i;
    const json_t *t;
    json_array_foreach(open, i, t)
    {
        if (json_equal(json_object_get(t, "topic"),
                       json_object_get(row, "topic")) &&
            json_equal(json_object_get(t, "partition"),
                       json_object_get(row, "partition")) &&
            json_integer_value(json_object_get(t, "first")) <=
                json_integer_value(json_object_get(row, "committed"))) {
            return t;
        }
    }
    return NULL;
}

static json_t *blocked_message(const json_t *t)
{
    const char *id = json_string_value(json_object_get(t, "transaction"));
    long long first = json_integer_value(json_object_get(t, "first"));
    return id != NULL ? json_sprintf(
                            "blocked by the open transaction of %s, which "
                            "starts at offset %lld",
                            id, first)
                      : json_sprintf(
                            "blocked by a hanging transaction at offset %lld: "
                            "see `flotilla txn list --hanging`",
                            first);
}

/* Classifies an assigned partition that nothing blocks. Commits come every few
 * seconds, so even a group that keeps up usually has some lag. */
static const char *classify_pace(const json_t *row, int64_t stuck_s,
                                 json_t **why)
{
    const json_t *lag = json_object_get(row, "lag");
    const json_t *age = json_object_get(row, "seconds");
    if (!json_is_integer(lag)) {
        *why = json_string(
            json_is_integer(json_object_get(row, "end"))
                ? "its member has not committed an offset yet"
                : "the end offset is not available from the leader");
        return "unknown";
    }
    if (!json_is_integer(age)) {
        *why = json_string("the age of the oldest unread record is unknown");
        return "slow";
    }
    *why = json_sprintf("the oldest unread record is %lld s old",
                        (long long)json_integer_value(age));
    return json_integer_value(age) < stuck_s ? "current" : "slow";
}

/* Sets "state" and "why". `open`: transactions in its topic, or NULL. */
static void classify(const json_t *group, json_t *row, const json_t *open,
                     int64_t stuck_s)
{
    const json_t *lag = json_object_get(row, "lag");
    const json_t *member = member_of(group, row);
    const json_t *age = json_object_get(row, "seconds");
    json_int_t committed =
        json_integer_value(json_object_get(row, "committed_ago"));
    json_int_t moved = json_integer_value(json_object_get(row, "moved_ago"));
    const json_t *way = blocking_transaction(open, row);
    const char *state;
    json_t *why = json_string("");
    json_object_set(
        row, "member",
        member == NULL ? json_null() : json_object_get(member, "client"));
    if (json_is_integer(lag) && json_integer_value(lag) == 0) {
        state = "read";
    } else if (json_integer_value(lag) < 0) {
        state = member == NULL ? "gone" : "stuck";
        json_decref(why);
        why = json_string(
            "the committed offset is beyond the end, perhaps because the topic "
            "was recreated: see `flotilla group reset-offsets`");
    } else if (member == NULL) {
        state = "gone";
        json_decref(why);
        why = json_sprintf("not assigned to a member; last commit %lld s ago",
                           (long long)committed);
    } else if (way != NULL) {
        state = "waits";
        json_decref(why);
        why = blocked_message(way);
    } else if (json_is_integer(age) && json_integer_value(age) >= stuck_s &&
               moved >= stuck_s) {
        state = "stuck";
        json_decref(why);
        why = committed < stuck_s
                  ? json_sprintf(
                        "offset %lld has been committed repeatedly for %lld s",
                        json_integer_value(json_object_get(row, "committed")),
                        (long long)moved)
                  : json_sprintf(
                        "no commit for %lld s; the member was last seen %lld s "
                        "ago",
                        (long long)committed,
                        json_integer_value(json_object_get(member, "silent")));
    } else {
        json_decref(why);
        state = classify_pace(row, stuck_s, &why);
    }
    json_object_set_new(row, "state", json_string(state));
    json_object_set_new(row, "why", why);
}

/* Rows are sorted by topic, so each topic's transactions are fetched once. */
static void classify_all(const struct cli *cli, json_t *group)
{
    int64_t stuck_s = cli_number(cli, "stuck", STUCK_S, 0, INT32_MAX);
    size_t i;
    json_t *row, *open = NULL;
    const char *looked = "";
    json_array_foreach(json_object_get(group, "offsets"), i, row)
    {
        const char *topic = json_string_value(json_object_get(row, "topic"));
        const json_t *lag = json_object_get(row, "lag");
        if (strcmp(looked, topic) != 0 && json_integer_value(lag) > 0) {
            json_decref(open);
            open = txn_open_in(cli, topic);
            looked = topic;
        }
        classify(group, row, open, stuck_s);
    }
    json_decref(open);
}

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
    printf(": %s, %zu member%s, lag %lld\n",
           json_string_value(json_object_get(group, "state")),
           json_array_size(json_object_get(group, "members")),
           json_array_size(json_object_get(group, "members")) == 1 ? "" : "s",
           (long long)json_integer_value(json_object_get(group, "lag")));
    streams_report_print_problem(group);
    if (json_array_size(json_object_get(group, "offsets")) > 0) {
        printf("\n");
        output_table(cli, json_object_get(group, "offsets"), columns);
    }
}

int group_explain_run(struct cli *cli)
{
    int status;
    (void)cli_output(cli);
    json_t *group = group_told(cli, &status);
    if (group == NULL) {
        return status;
    }
    if (group_has_type(group, "share")) {
        share_report_explain(cli, group,
                             cli_number(cli, "stuck", STUCK_S, 0, INT32_MAX));
        json_decref(group);
        return EXIT_DONE;
    }
    if (!explained(cli, group, true)) {
        json_decref(group);
        return cli_fail(cli, EXIT_REFUSED,
                        "The coordinator of group %s cannot explain its lag: "
                        "it runs an older release, or the coordinator is "
                        "changing. Retry, or use `flotilla group describe`.",
                        cli_argument(cli, 0));
    }
    classify_all(cli, group);
    print(cli, group);
    json_decref(group);
    return EXIT_DONE;
}

#include "tools/commands/group/share_report.h"

#include <sys/param.h>

#include "broker/lag.h"
#include "partition/share/share_limit.h"
#include "tools/cli/row.h"
#include "tools/commands/group/group_lag.h"
#include "tools/commands/group/share_offsets.h"
#include "tools/query/share_state.h"
#include "tools/query/share_survey.h"

/* The number of members, by "topic/partition". */
static json_t *count_members(const json_t *group)
{
    size_t i, k;
    json_t *member, *partition, *counts = json_object();
    json_array_foreach(json_object_get(group, "members"), i, member)
    {
        json_array_foreach(json_object_get(member, "partitions"), k, partition)
        {
            const char *name = json_string_value(partition);
            json_object_set_new(counts, name,
                                json_integer(row_integer(counts, name) + 1));
        }
    }
    return counts;
}

static int32_t members_of(const json_t *counts, const char *topic,
                          long long partition)
{
    char name[300];
    snprintf(name, sizeof name, "%s/%lld", topic, partition);
    return (int32_t)row_integer(counts, name);
}

static long long total(const json_t *group, const char *key)
{
    return row_sum(json_object_get(group, "offsets"), key);
}

bool share_report_add(const struct cli *cli, json_t *group, int64_t stuck_ms,
                      int *status)
{
    const char *name = cli_argument(cli, 0);
    struct offset_list *list = share_offsets_partial(cli, name, status);
    if (list == NULL) {
        return false;
    }
    struct arena a = {0};
    struct describe_share_state_request in = {
        .group_id = wire_str_of(name),
        .topics = arena_array(&a, (size_t)list->n, sizeof *in.topics),
        .members = arena_array(&a, (size_t)list->n, sizeof *in.members),
        .stuck_ms = stuck_ms};
    json_t *counts = count_members(group);
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        in.n_members = in.n_topics += offset_list_starts_topic(list, i);
        int t = in.n_topics - 1;
        in.topics[t] = wire_str_of(p->topic);
        in.members[t] =
            MAX(in.members[t], members_of(counts, p->topic, p->partition));
    }
    json_t *rows = share_state_rows(cli, &in, status);
    arena_free(&a);
    offset_list_free(list);
    int n_unknown = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const char *topic = row_text(row, "topic");
        n_unknown += row_is(row, "state", lag_state_names[LAG_UNKNOWN]);
        if (stuck_ms == GROUP_LAG_ONLY) {
            json_object_del(row, "state");
            json_object_del(row, "why");
        } else {
            int n = members_of(counts, topic, row_integer(row, "partition"));
            json_object_set_new(row, "members", json_integer(n));
        }
    }
    json_decref(counts);
    if (rows != NULL) {
        json_object_set_new(group, "unknown_partitions",
                            json_integer(n_unknown));
        json_object_set_new(group, "offsets", rows);
        json_object_set_new(group, "lag", json_integer(total(group, "lag")));
    }
    return rows != NULL;
}

/* ---- describe ------------------------------------------------------------ */
static void print_limits(const json_t *row)
{
    for (enum share_limit i = 0; i < SHARE_LIMITS; i++) {
        if (!share_limit_in(share_state_limits(row), i)) {
            continue;
        }
        cli_print(stdout, "Limit in %s/%lld: %s", row_text(row, "topic"),
                  row_integer(row, "partition"), share_limit_text(i).advice);
        if (i == SHARE_LIMIT_RETENTION_MS) {
            printf(" above %lld", row_integer(row, "retention_needed_ms"));
        }
        putchar('\n');
    }
    const json_t *others = json_object_get(row, "competing_groups");
    for (size_t i = 0; i < json_array_size(others); i++) {
        const json_t *other = json_array_get(others, i);
        cli_print(stdout,
                  "  Share group %s competes for its ranges, with %lld "
                  "unfinished records; delete it if it is unused",
                  row_text(other, "group"), row_integer(other, "lag"));
        putchar('\n');
    }
}

static void print_blocker(const json_t *row)
{
    if (row_integer(row, "blocked_behind") > 0) {
        cli_print(stdout,
                  "In %s/%lld, offset %lld blocks the most records with its "
                  "key: %lld",
                  row_text(row, "topic"), row_integer(row, "partition"),
                  row_integer(row, "blocking_offset"),
                  row_integer(row, "blocked_behind"));
        putchar('\n');
    }
}

static void print_pending(const json_t *group)
{
    const json_t *rows = json_object_get(group, "offsets");
    long long first_ms = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        long long ms = row_integer(json_array_get(rows, i), "next_due_ms");
        first_ms = ms > 0 && (first_ms == 0 || ms < first_ms) ? ms : first_ms;
    }
    if (total(group, "scheduled") > 0) {
        printf("Pending scheduled jobs: %lld\n", total(group, "scheduled"));
    }
    json_t *due = output_time(first_ms > 0 ? first_ms : -1);
    if (json_is_string(due)) {
        printf("The next waiting record is due at %s\n",
               json_string_value(due));
    }
    json_decref(due);
}

static void print_summary(const struct cli *cli, const json_t *group)
{
    cli_print(stdout, "%s: %s, share group, coordinator %lld, ",
              cli_argument(cli, 0), row_text(group, "state"),
              row_integer(group, "coordinator"));
    group_lag_print(group);
    if (total(group, "discarded") > 0) {
        printf("Failed records discarded without a dead-letter topic: %lld\n",
               total(group, "discarded"));
    }
    if (total(group, "expired") > 0) {
        printf("Unfinished records deleted by retention: %lld\n",
               total(group, "expired"));
    }
    if (total(group, "invalid_times") > 0) {
        printf("Records delivered despite an invalid delivery time: %lld\n",
               total(group, "invalid_times"));
    }
    print_pending(group);
    const json_t *rows = json_object_get(group, "offsets");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        print_limits(json_array_get(rows, i));
        print_blocker(json_array_get(rows, i));
    }
}

void share_report_print(const struct cli *cli, json_t *group)
{
    static const struct output_column members[] = {
        {"MEMBER", "member", false, false},
        {"CLIENT", "client", false, false},
        {"HOST", "host", false, false},
        {"PARTITIONS", "partitions", false, false},
        {0}};
    static const struct output_column offsets[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {"LAG", "lag", true, false},
        {"SECONDS", "seconds", true, false},
        {"AVAILABLE", "available", true, true},
        {"IN-FLIGHT", "in_flight", true, false},
        {"WAITING", "waiting", true, false},
        {"ARCHIVING", "archiving", true, true},
        {"ACCEPTED", "accepted", true, true},
        {"REDELIVERIES", "redeliveries", true, false},
        {"DEAD-LETTERS", "dead_letters", true, false},
        {"DISCARDED", "discarded", true, true},
        {"EXPIRED", "expired", true, true},
        {0}};
    print_summary(cli, group);
    output_section(cli, json_object_get(group, "members"), members);
    output_section(cli, json_object_get(group, "offsets"), offsets);
}

/* ---- explain ------------------------------------------------------------- */
struct competition {
    const char *group;
    /* For each partition at the limit of ranges, by topic and number: the array
     * of its competing groups. */
    json_t *topics;
};

static void add_competitor(
    void *arg, const char *group, const char *topic,
    const struct describe_share_state_response_partition *p)
{
    const struct competition *c = arg;
    char number[16];
    snprintf(number, sizeof number, "%d", (int)p->partition_index);
    json_t *list = json_object_get(json_object_get(c->topics, topic), number);
    if (list != NULL && share_limit_in(p->limits, SHARE_LIMIT_RANGES) &&
        strcmp(group, c->group) != 0) {
        json_array_append_new(list, json_pack("{s:o, s:I}", "group",
                                              output_wire(wire_str_of(group)),
                                              "lag", (json_int_t)p->lag));
    }
}

/* When a partition is short of ranges, each group that has many is at the
 * limit. So the other groups at the limit are the cause. */
static void add_competitors(const struct cli *cli, const json_t *rows)
{
    struct competition c = {cli_argument(cli, 0), json_object()};
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i), *list = json_array();
        const char *topic = row_text(row, "topic");
        json_object_set_new(row, "competing_groups", list);
        if (!share_limit_in(share_state_limits(row), SHARE_LIMIT_RANGES)) {
            continue;
        }
        if (json_object_get(c.topics, topic) == NULL) {
            json_object_set_new(c.topics, topic, json_object());
        }
        char number[24];
        snprintf(number, sizeof number, "%lld", row_integer(row, "partition"));
        json_object_set(json_object_get(c.topics, topic), number, list);
    }
    struct arena arena = {0};
    const struct share_survey survey = {c.topics, add_competitor, &c};
    const char *problem = json_object_size(c.topics) > 0
                              ? share_survey_run(cli, &survey, &arena)
                              : NULL;
    if (problem != NULL) {
        cli_fail(
            cli, EXIT_DONE,
            "Warning: Not all competing share groups could be listed (%s).",
            problem);
    }
    arena_free(&arena);
    json_decref(c.topics);
}

void share_report_explain(const struct cli *cli, json_t *group)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"MEMBERS", "members", true, false},
        {"LAG", "lag", true, false},
        {"SECONDS", "seconds", true, false},
        {"STATE", "state", false, false},
        {"WHY", "why", false, false},
        {0}};
    add_competitors(cli, json_object_get(group, "offsets"));
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(group);
    } else {
        print_summary(cli, group);
        output_section(cli, json_object_get(group, "offsets"), columns);
    }
}

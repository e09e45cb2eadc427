#include "tools/commands/group/share_report.h"

#include "base/mem.h"
#include "tools/commands/group/share_offsets.h"
#include "tools/query/share_state.h"

/* 0 if it is unknown. */
static long long field(const json_t *row, const char *key)
{
    return json_integer_value(json_object_get(row, key));
}

static bool is_unknown(const json_t *row, const char *key)
{
    return json_is_null(json_object_get(row, key));
}

static long long total(const json_t *group, const char *key)
{
    const json_t *rows = json_object_get(group, "offsets");
    long long sum = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        sum += field(json_array_get(rows, i), key);
    }
    return sum;
}

bool share_report_add(const struct cli *cli, json_t *group, int *status)
{
    const char *name = cli_argument(cli, 0);
    rd_kafka_topic_partition_list_t *list =
        share_offsets_partial(cli, name, status);
    if (list == NULL) {
        return false;
    }
    struct wire_str *topics =
        mem_zalloc(((size_t)list->cnt + 1) * sizeof *topics);
    int n = 0;
    for (int i = 0; i < list->cnt; i++) {
        if (share_offsets_starts_topic(list, i)) {
            topics[n++] = wire_str_of(list->elems[i].topic);
        }
    }
    json_t *rows = share_state_rows(cli, name, topics, n, status);
    mem_free(topics);
    rd_kafka_topic_partition_list_destroy(list);
    if (rows != NULL) {
        json_object_set_new(group, "offsets", rows);
        json_object_set_new(group, "lag", json_integer(total(group, "lag")));
    }
    return rows != NULL;
}

/* ---- describe ------------------------------------------------------------ */
static void print_summary(const struct cli *cli, const json_t *group)
{
    const json_t *rows = json_object_get(group, "offsets");
    size_t n_unknown = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        n_unknown += is_unknown(json_array_get(rows, i), "lag");
    }
    cli_print(stdout, "%s: %s, share group, coordinator %lld, lag %lld",
              cli_argument(cli, 0),
              json_string_value(json_object_get(group, "state")),
              field(group, "coordinator"), field(group, "lag"));
    if (n_unknown > 0) {
        printf(" (unknown in %zu of %zu partitions)", n_unknown,
               json_array_size(rows));
    }
    putchar('\n');
    if (total(group, "discarded") > 0) {
        printf("Failed records discarded without a dead-letter topic: %lld\n",
               total(group, "discarded"));
    }
    if (total(group, "expired") > 0) {
        printf("Unfinished records deleted by retention: %lld\n",
               total(group, "expired"));
    }
}

static void print_table(const struct cli *cli, json_t *rows,
                        const struct output_column *columns)
{
    if (json_array_size(rows) > 0) {
        putchar('\n');
        output_table(cli, rows, columns);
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
    print_table(cli, json_object_get(group, "members"), members);
    print_table(cli, json_object_get(group, "offsets"), offsets);
}

/* ---- explain ------------------------------------------------------------- */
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
                                json_integer(field(counts, name) + 1));
        }
    }
    return counts;
}

static void conclude(json_t *row, const char *state, json_t *why)
{
    json_object_set_new(row, "state", json_string(state));
    json_object_set_new(row, "why", why);
}

/* For a partition that has members and a backlog. */
static void diagnose_backlog(json_t *row, int64_t stuck_s)
{
    long long age = field(row, "seconds");
    if (field(row, "available") == 0 && field(row, "waiting") > 0) {
        conclude(row, "delayed",
                 json_sprintf("%lld in a retry backoff or a delivery delay",
                              field(row, "waiting")));
    } else if (is_unknown(row, "seconds")) {
        conclude(row, "slow",
                 json_string("the age of the oldest record is unknown"));
    } else if (age >= stuck_s && field(row, "in_flight") == 0) {
        conclude(row, "stuck",
                 json_sprintf("%lld available, but no member holds any now",
                              field(row, "available")));
    } else {
        conclude(row, age < stuck_s ? "current" : "slow",
                 json_sprintf("offset %lld is unfinished after %lld s; %lld in "
                              "flight, %lld available",
                              field(row, "start"), age, field(row, "in_flight"),
                              field(row, "available")));
    }
}

static void diagnose(json_t *row, int64_t stuck_s)
{
    if (is_unknown(row, "end")) {
        conclude(row, "unknown", json_string("the leader does not respond"));
    } else if (is_unknown(row, "start")) {
        conclude(row, "unknown",
                 json_string("no member has fetched from it yet"));
    } else if (field(row, "lag") == 0) {
        conclude(row, "read", json_string(""));
    } else if (field(row, "archiving") > 0) {
        conclude(row, "archiving",
                 json_sprintf("%lld not yet in the dead-letter topic; if this "
                              "lasts, the leader's log says why",
                              field(row, "archiving")));
    } else if (field(row, "members") == 0) {
        conclude(row, "gone", json_string("not assigned to a member"));
    } else {
        diagnose_backlog(row, stuck_s);
    }
}

void share_report_explain(const struct cli *cli, json_t *group, int64_t stuck_s)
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
    size_t i;
    json_t *row, *counts = count_members(group);
    json_array_foreach(json_object_get(group, "offsets"), i, row)
    {
        char name[300];
        snprintf(name, sizeof name, "%s/%lld",
                 json_string_value(json_object_get(row, "topic")),
                 field(row, "partition"));
        json_object_set_new(row, "members", json_integer(field(counts, name)));
        diagnose(row, stuck_s);
    }
    json_decref(counts);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json(group);
    } else {
        print_summary(cli, group);
        print_table(cli, json_object_get(group, "offsets"), columns);
    }
}

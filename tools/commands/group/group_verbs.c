#include "tools/commands/group/group_verbs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/apis.h"
#include "schema/consumer_group_describe.h"
#include "tools/client/client.h"
#include "tools/client/coordinator_call.h"
#include "tools/commands/group/group_call.h"
#include "tools/commands/group/group_explain.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/share_report.h"
#include "tools/commands/group/streams_report.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/query/where.h"
#include "tools/query/permissions.h"
#include "tools/client/gateway/gateway.h"

const struct cli_option group_list_options[] = {
    CLI_CLIENT_OPTIONS, CLI_OUTPUT_OPTION, CLI_WAIT_OPTION, {0}};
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

static json_t *member_row(const rd_kafka_MemberDescription_t *m)
{
    const rd_kafka_topic_partition_list_t *list =
        rd_kafka_MemberAssignment_partitions(
            rd_kafka_MemberDescription_assignment(m));
    json_t *partitions = json_array();
    for (int i = 0; list != NULL && i < list->cnt; i++) {
        char text[300];
        snprintf(text, sizeof text, "%s/%d", list->elems[i].topic,
                 (int)list->elems[i].partition);
        json_array_append_new(partitions, json_string(text));
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o}", "member",
        output_text(rd_kafka_MemberDescription_consumer_id(m)), "instance",
        output_text(rd_kafka_MemberDescription_group_instance_id(m)), "client",
        output_text(rd_kafka_MemberDescription_client_id(m)), "host",
        output_text(rd_kafka_MemberDescription_host(m)), "partitions",
        partitions);
}

/* What a member reads but the group has not committed yet: any of its records
 * may be lag, so none is told. */
static json_t *offset_row(const rd_kafka_topic_partition_t *p,
                          const rd_kafka_topic_partition_t *start,
                          const rd_kafka_topic_partition_t *end)
{
    bool known = start->err == RD_KAFKA_RESP_ERR_NO_ERROR &&
                 end->err == RD_KAFKA_RESP_ERR_NO_ERROR;
    bool committed = p->offset >= 0;
    bool counted = known && (committed || start->offset == end->offset);
    int64_t from = p->offset < start->offset ? start->offset : p->offset;
    return json_pack("{s:s, s:i, s:o, s:o, s:o}", "topic", p->topic,
                     "partition", (int)p->partition, "committed",
                     committed ? json_integer(p->offset) : json_null(), "end",
                     known ? json_integer(end->offset) : json_null(), "lag",
                     counted ? json_integer(end->offset - from) : json_null());
}

/* In order and once each: what is committed goes before what is only read. */
static rd_kafka_topic_partition_list_t *merged(
    rd_kafka_topic_partition_list_t *list)
{
    rd_kafka_topic_partition_list_t *out =
        rd_kafka_topic_partition_list_new(list->cnt);
    rd_kafka_topic_partition_list_sort(list, NULL, NULL);
    for (int i = 0; i < list->cnt; i++) {
        const rd_kafka_topic_partition_t *p = &list->elems[i];
        rd_kafka_topic_partition_t *last =
            out->cnt > 0 ? &out->elems[out->cnt - 1] : NULL;
        if (last == NULL || last->partition != p->partition ||
            strcmp(last->topic, p->topic) != 0) {
            last =
                rd_kafka_topic_partition_list_add(out, p->topic, p->partition);
        }
        last->offset = p->offset >= 0 ? p->offset : last->offset;
    }
    rd_kafka_topic_partition_list_destroy(list);
    return out;
}

static void add_assigned(rd_kafka_topic_partition_list_t *read,
                         const rd_kafka_MemberDescription_t *m)
{
    const rd_kafka_topic_partition_list_t *list =
        rd_kafka_MemberAssignment_partitions(
            rd_kafka_MemberDescription_assignment(m));
    for (int i = 0; list != NULL && i < list->cnt; i++) {
        rd_kafka_topic_partition_list_add(read, list->elems[i].topic,
                                          list->elems[i].partition);
    }
}

/* What is committed beyond an end makes up for nothing. */
static json_int_t total_lag(json_t *rows)
{
    json_int_t sum = 0;
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        json_int_t lag = json_integer_value(json_object_get(row, "lag"));
        sum += lag > 0 ? lag : 0;
    }
    return sum;
}

/* Frees the list: what is committed, then what members have. */
static json_t *offset_rows(const struct cli *cli, rd_kafka_t *rk,
                           rd_kafka_topic_partition_list_t *list)
{
    list = merged(list);
    rd_kafka_topic_partition_list_t *starts =
        rd_kafka_topic_partition_list_copy(list);
    rd_kafka_topic_partition_list_t *ends =
        rd_kafka_topic_partition_list_copy(list);
    (void)where_ask(cli, rk, RD_KAFKA_OFFSET_BEGINNING, starts, false);
    (void)where_ask(cli, rk, RD_KAFKA_OFFSET_END, ends, false);
    json_t *rows = json_array();
    for (int i = 0; i < list->cnt; i++) {
        json_array_append_new(
            rows,
            offset_row(&list->elems[i], &starts->elems[i], &ends->elems[i]));
    }
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_topic_partition_list_destroy(starts);
    rd_kafka_topic_partition_list_destroy(ends);
    return rows;
}

/* Their lag is not in the sum. */
static int n_uncommitted(json_t *rows)
{
    int n = 0;
    size_t i;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        n += json_is_null(json_object_get(row, "committed")) &&
             json_is_null(json_object_get(row, "lag"));
    }
    return n;
}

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
    char uncommitted[64] = "";
    int n = n_uncommitted(json_object_get(group, "offsets"));
    if (n > 0) {
        snprintf(uncommitted, sizeof uncommitted,
                 " (excluding %d partition%s without a committed offset)", n,
                 n == 1 ? "" : "s");
    }
    cli_print(stdout, "%s: %s, assignor %s, coordinator %d, lag %lld%s",
              cli_argument(cli, 0),
              json_string_value(json_object_get(group, "state")),
              json_string_value(json_object_get(group, "assignor")),
              (int)json_integer_value(json_object_get(group, "coordinator")),
              (long long)json_integer_value(json_object_get(group, "lag")),
              uncommitted);
    putchar('\n');
    if (group_has_type(group, "streams")) {
        streams_report_print(cli, group);
    } else if (json_array_size(json_object_get(group, "members")) > 0) {
        printf("\n");
        output_table(cli, json_object_get(group, "members"), members);
    }
    if (json_array_size(json_object_get(group, "offsets")) > 0) {
        printf("\n");
        output_table(cli, json_object_get(group, "offsets"), offsets);
    }
}

static bool add_streams_offsets(const struct cli *cli, rd_kafka_t *rk,
                                json_t *group, int *status)
{
    rd_kafka_topic_partition_list_t *read =
        group_committed(cli, rk, cli_argument(cli, 0), status);
    if (read == NULL) {
        return false;
    }
    if (!streams_report_add(cli, rk, group, read, status)) {
        rd_kafka_topic_partition_list_destroy(read);
        return false;
    }
    json_t *offsets = offset_rows(cli, rk, read);
    json_object_set_new(group, "lag", json_integer(total_lag(offsets)));
    json_object_set_new(group, "offsets", offsets);
    return true;
}

/* False: it is neither a share group nor a streams group. Otherwise *group is
 * NULL after an error, which sets *status and is printed. */
static bool share_or_streams_group(const struct cli *cli, rd_kafka_t *rk,
                                   json_t **group, int *status)
{
    struct membership m;
    *status = membership_describe(cli, cli_argument(cli, 0), &m);
    if (m.group == NULL) {
        return *status != EXIT_DONE;
    }
    if (group_has_type(m.group, "share")
            ? share_report_add(cli, m.group, status)
            : add_streams_offsets(cli, rk, m.group, status)) {
        *group = m.group;
    } else {
        json_decref(m.group);
    }
    return true;
}

/* NULL: *status, and a sentence was printed. */
static json_t *classic_group(const struct cli *cli, rd_kafka_t *rk,
                             rd_kafka_event_t *event, int *status)
{
    size_t n;
    const rd_kafka_ConsumerGroupDescription_t *d =
        rd_kafka_DescribeConsumerGroups_result_groups(
            rd_kafka_event_DescribeConsumerGroups_result(event), &n)[0];
    rd_kafka_consumer_group_state_t state =
        rd_kafka_ConsumerGroupDescription_state(d);
    json_t *other = NULL; /* DescribeGroups reports other types as dead */
    if (state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD &&
        share_or_streams_group(cli, rk, &other, status)) {
        return other;
    }
    rd_kafka_topic_partition_list_t *read =
        group_committed(cli, rk, cli_argument(cli, 0), status);
    if (read == NULL) {
        return NULL;
    }
    if (state == RD_KAFKA_CONSUMER_GROUP_STATE_DEAD && read->cnt == 0) {
        rd_kafka_topic_partition_list_destroy(read);
        *status = client_no_group(cli, cli_argument(cli, 0));
        return NULL;
    }
    json_t *members = json_array();
    for (size_t i = 0; i < rd_kafka_ConsumerGroupDescription_member_count(d);
         i++) {
        json_array_append_new(
            members,
            member_row(rd_kafka_ConsumerGroupDescription_member(d, i)));
        add_assigned(read, rd_kafka_ConsumerGroupDescription_member(d, i));
    }
    json_t *offsets = offset_rows(cli, rk, read);
    const rd_kafka_Node_t *node =
        rd_kafka_ConsumerGroupDescription_coordinator(d);
    const char *assignor =
        rd_kafka_ConsumerGroupDescription_partition_assignor(d);
    return json_pack(
        "{s:o, s:s, s:o, s:i, s:I, s:o, s:o}", "group",
        output_text(cli_argument(cli, 0)), "state",
        rd_kafka_consumer_group_state_name(state), "assignor",
        output_text(assignor != NULL && assignor[0] != '\0' ? assignor : "-"),
        "coordinator",
        node != NULL ? (int)gateway_real_coordinator(cli, cli_argument(cli, 0),
                                                     rd_kafka_Node_id(node))
                     : -1,
        "lag", total_lag(offsets), "members", members, "offsets", offsets);
}

/* ---- describe: groups of the newer protocol ------------------------------ */
static json_t *text_row(struct wire_str t)
{
    return t.n < 0 ? json_null() : json_stringn(t.p, (size_t)t.n);
}

/* Adds what the member has, also to `read`. */
static json_t *newer_member(
    const struct consumer_group_describe_response_member *m,
    rd_kafka_topic_partition_list_t *read)
{
    json_t *partitions = json_array();
    for (int t = 0; t < m->assignment.n_topic_partitions; t++) {
        const struct consumer_group_describe_response_topic_partitions *in =
            &m->assignment.topic_partitions[t];
        for (int i = 0; i < in->n_partitions; i++) {
            char topic[256];
            snprintf(topic, sizeof topic, "%.*s", (int)in->topic_name.n,
                     in->topic_name.p);
            json_array_append_new(
                partitions,
                json_sprintf("%s/%d", topic, (int)in->partitions[i]));
            rd_kafka_topic_partition_list_add(read, topic, in->partitions[i]);
        }
    }
    return json_pack(
        "{s:o, s:o, s:o, s:o, s:o}", "member", text_row(m->member_id),
        "instance", text_row(m->instance_id), "client", text_row(m->client_id),
        "host", text_row(m->client_host), "partitions", partitions);
}

static int16_t newer_error(const void *response)
{
    const struct consumer_group_describe_response *out = response;
    return out->n_groups == 1 ? out->groups[0].error_code
                              : (int16_t)KAFKA_GROUP_ID_NOT_FOUND;
}

/* False: it has the classic protocol, or is not there. *group NULL: *status,
 * and a sentence was printed. */
static bool newer_group(const struct cli *cli, rd_kafka_t *rk, json_t **group,
                        int *status)
{
    struct wire_str name = wire_str_of(cli_argument(cli, 0));
    const struct consumer_group_describe_request in = {.group_ids = &name,
                                                       .n_group_ids = 1};
    struct consumer_group_describe_response out;
    struct coordinator_call call = {.kind = COORDINATED_GROUP,
                                    .name = cli_argument(cli, 0),
                                    .api = API_CONSUMER_GROUP_DESCRIBE,
                                    .request = &in,
                                    .response = &out,
                                    .error_of = newer_error};
    /* A broker without this API closes the connection, as a stopping one does.
     */
    bool found = coordinator_try(cli, &call);
    if (!found && coordinator_error_passes(call.error) &&
        membership_has_api(cli, call.name, call.api)) {
        found = coordinator_ask(cli, &call);
    }
    if (!found) {
        return false;
    }
    const struct consumer_group_describe_response_group *g = &out.groups[0];
    rd_kafka_topic_partition_list_t *read =
        group_committed(cli, rk, cli_argument(cli, 0), status);
    if (read != NULL) {
        json_t *members = json_array();
        for (int i = 0; i < g->n_members; i++) {
            json_array_append_new(members, newer_member(&g->members[i], read));
        }
        json_t *offsets = offset_rows(cli, rk, read);
        *group = json_pack("{s:o, s:o, s:o, s:i, s:I, s:o, s:o}", "group",
                           output_text(cli_argument(cli, 0)), "state",
                           text_row(g->group_state), "assignor",
                           text_row(g->assignor_name), "coordinator",
                           (int)call.node, "lag", total_lag(offsets), "members",
                           members, "offsets", offsets);
    }
    coordinator_call_free(&call);
    return true;
}

static json_t *describe(const struct cli *cli, rd_kafka_t *rk, int *status)
{
    const struct group_call wanted = {
        .op = RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS,
        .group = cli_argument(cli, 0)};
    struct client_call call;
    json_t *group = NULL;
    if (!newer_group(cli, rk, &group, status) &&
        group_call(cli, rk, &wanted, &call, status)) {
        group = classic_group(cli, rk, call.event, status);
        client_call_end(&call);
    }
    if (group == NULL) {
        return NULL;
    }
    if (json_object_get(group, "type") == NULL) {
        json_object_set_new(group, "type", json_string("consumer"));
    }
    if (!group_has_type(group, "share")) {
        group_explained(cli, group);
    }
    *status = EXIT_DONE;
    return group;
}

json_t *group_told(const struct cli *cli, int *status)
{
    json_t *group = NULL;
    *status = EXIT_FAILED;
    rd_kafka_t *rk = client_admin(cli);
    if (rk != NULL && client_reach(cli, rk, status)) {
        quorum_shorten_wait(cli);
        group = describe(cli, rk, status);
    }
    client_free(rk);
    return group;
}

/* `row` is one of `group list`. A group that is gone by now counts as done. */
static bool describe_listed(const struct cli *cli, rd_kafka_t *rk,
                            const json_t *row, bool first)
{
    void *bytes;
    size_t size;
    int status = EXIT_FAILED;
    if (output_bytes_read(json_object_get(row, "group"), &bytes, &size) &&
        bytes != NULL) {
        char *name = bytes; /* has room for the terminator */
        name[size] = '\0';
        struct cli *one = cli_with_argument(cli, &name);
        json_t *group = describe(one, rk, &status);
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
    rd_kafka_t *rk = client_admin(cli);
    for (size_t i = 0; rk != NULL && i < n && client_timeout_ms(cli) > 1; i++) {
        done += describe_listed(cli, rk, json_array_get(rows, i), i == 0);
    }
    client_free(rk);
    json_decref(rows);
    return done == n ? merged_list_status(cli, &g)
                     : cli_fail(cli, done > 0 ? EXIT_PARTLY : EXIT_FAILED,
                                "%zu of %zu groups could not be described. If "
                                "the command timed out, increase --wait.",
                                n - done, n);
}

int group_describe_run(struct cli *cli)
{
    int status;
    cli_one_argument_or(cli, "every-group");
    (void)cli_output(cli);
    if (cli_has(cli, "every-group")) {
        return describe_all(cli);
    }
    json_t *group = group_told(cli, &status);
    if (group != NULL) {
        print_group(cli, group);
        json_decref(group);
    }
    return status;
}

#include "tools/commands/group/group_lag.h"

#include <stdlib.h>

#include "net/api/groups/explain_group.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/txn/txn_hanging.h"
#include "tools/query/where.h"

typedef struct explain_group_response_offset offset;

struct report {
    const struct cli *cli;
    bool explain;
    struct arena arena;
    struct explain_group_response lags;
    json_t *owners;       /* members, by "topic/partition" */
    json_t *transactions; /* open transactions by topic; fetched on demand */
};

static json_t *number(int64_t n, int64_t unit)
{
    return n < 0 ? json_null() : json_integer(n / unit);
}

static void index_members(struct report *r, const json_t *group)
{
    size_t i, k;
    json_t *member, *partition;
    json_array_foreach(json_object_get(group, "members"), i, member)
    {
        const char *id = json_string_value(json_object_get(member, "member"));
        for (int m = 0; r->explain && m < r->lags.n_members; m++) {
            if (wire_str_is(r->lags.members[m].member_id, id)) {
                json_object_set_new(member, "silent",
                                    number(r->lags.members[m].silent_ms, 1000));
            }
        }
        json_array_foreach(json_object_get(member, "partitions"), k, partition)
        {
            json_object_set(r->owners, json_string_value(partition), member);
        }
    }
}

static json_t *owner_of(struct report *r, const offset *o)
{
    return json_object_get(
        r->owners, arena_printf(&r->arena, "%.*s/%d", o->topic.n, o->topic.p,
                                o->partition));
}

/* An open transaction that starts at or before `last`, or NULL. */
static json_t *open_transaction(struct report *r, const offset *o, int64_t last)
{
    size_t i;
    json_t *t;
    const char *topic = arena_printf(&r->arena, "%.*s", o->topic.n, o->topic.p);
    if (json_object_get(r->transactions, topic) == NULL) {
        t = txn_open_in(r->cli, topic);
        json_object_set_new(r->transactions, topic,
                            t != NULL ? t : json_null());
    }
    json_array_foreach(json_object_get(r->transactions, topic), i, t)
    {
        if (row_integer(t, "partition") == o->partition &&
            row_integer(t, "first") <= last) {
            return t;
        }
    }
    return NULL;
}

/* ---- Apache Kafka and earlier releases ----------------------------------- */
/* Whether the response is complete. A coordinator of an older release omits the
 * state, and an older leader omits the log start offset. */
static bool has_all_facts(const struct explain_group_response *lags)
{
    for (int i = 0; i < lags->n_offsets; i++) {
        const offset *o = &lags->offsets[i];
        if (o->state.n <= 0 || (o->end >= 0 && o->start < 0)) {
            return false;
        }
    }
    return lags->n_offsets > 0;
}

static void add_once(struct offset_list *list, const char *topic,
                     int32_t partition)
{
    for (int i = 0; i < list->n; i++) {
        if (list->items[i].partition == partition &&
            strcmp(list->items[i].topic, topic) == 0) {
            return;
        }
    }
    offset_list_add(list, topic, partition);
}

static void add_uncommitted(struct report *r, struct offset_list *list)
{
    const char *name;
    json_t *member;
    for (int i = 0; i < r->lags.n_offsets; i++) {
        const offset *o = &r->lags.offsets[i];
        if (o->offset < 0) {
            add_once(list,
                     arena_printf(&r->arena, "%.*s", o->topic.n, o->topic.p),
                     o->partition);
        }
    }
    json_object_foreach(r->owners, name, member)
    {
        char *topic = arena_strdup(&r->arena, name),
             *slash = strrchr(topic, '/');
        int32_t partition = (int32_t)strtol(slash + 1, NULL, 10);
        *slash = '\0';
        add_once(list, topic, partition);
    }
}

/* Builds complete rows from the committed offsets. They replace any incomplete
 * rows from the coordinator. */
static int collect(struct report *r)
{
    int status;
    struct offset_list *list =
        group_committed(r->cli, cli_argument(r->cli, 0), &status);
    if (list == NULL) {
        return status;
    }
    add_uncommitted(r, list);
    (void)explain_group_complete(&r->lags, 0, NULL); /* sorts the rows */
    offset *rows = arena_array(&r->arena, (size_t)list->n + 1, sizeof *rows);
    const struct partition_offset *p = list->items;
    for (int i = 0; i < list->n; i++) {
        struct wire_str topic =
            wire_str_of(arena_strdup(&r->arena, p[i].topic));
        rows[i] = *explain_group_find(&r->lags, topic, p[i].partition);
        rows[i].topic = topic;
        rows[i].partition = p[i].partition;
        rows[i].offset = p[i].offset;
        rows[i].state = WIRE_NULL_STR;
    }
    (void)where_ask(r->cli, WHERE_UNCOMMITTED, WHERE_EARLIEST, list, false);
    for (int i = 0; i < list->n; i++) {
        rows[i].start = p[i].error ? -1 : p[i].offset;
    }
    (void)where_ask(r->cli, WHERE_UNCOMMITTED, WHERE_LATEST, list, false);
    for (offset *o = rows; o < rows + list->n; o++, p++) {
        const json_t *owner = owner_of(r, o);
        o->end = p->error || o->start < 0 ? -1
                 : p->offset > o->end     ? p->offset
                                          : o->end;
        const json_t *t = r->explain && o->offset < o->end
                              ? open_transaction(r, o, o->offset)
                              : NULL;
        o->stable = t != NULL ? row_integer(t, "first") : -1;
        o->silent_ms = owner != NULL ? 1000 * row_integer(owner, "silent") : -1;
    }
    r->lags.offsets = rows;
    r->lags.n_offsets = list->n;
    offset_list_free(list);
    return EXIT_DONE;
}

/* ---- output -------------------------------------------------------------- */
/* Returns the row's explanation. Adds the id of a blocking transaction, which
 * only the transaction coordinators know. */
static json_t *why_of(struct report *r, const offset *o)
{
    const json_t *t = wire_str_is(o->state, "waits")
                          ? open_transaction(r, o, o->stable)
                          : NULL;
    const char *id = json_string_value(json_object_get(t, "transaction"));
    return id != NULL
               ? json_sprintf("%.*s (transactional id %s)", o->why.n, o->why.p,
                              id)
               : json_sprintf(
                     "%.*s%s", o->why.n, o->why.p,
                     t != NULL ? ": see `flotilla txn list --hanging`" : "");
}

static json_t *row_of(struct report *r, const offset *o)
{
    json_t *row = json_pack(
        "{s:o, s:i, s:o, s:o, s:o, s:o}", "topic", output_wire(o->topic),
        "partition", o->partition, "committed", number(o->offset, 1), "end",
        number(o->end, 1), "lag",
        wire_str_is(o->state, "unknown") ? json_null() : json_integer(o->lag),
        "seconds",
        number(wire_str_is(o->state, "read") ? 0 : o->unread_ms, 1000));
    if (r->explain) {
        json_object_update_new(
            row, json_pack("{s:o, s:o, s:O?, s:s#, s:o}", "committed_ago",
                           number(o->committed_ms, 1000), "moved_ago",
                           number(o->moved_ms, 1000), "member",
                           json_object_get(owner_of(r, o), "client"), "state",
                           o->state.p, o->state.n, "why", why_of(r, o)));
    }
    return row;
}

static void add_rows(struct report *r, json_t *group, int64_t stuck_ms)
{
    struct group_lag total =
        explain_group_complete(&r->lags, stuck_ms, &r->arena);
    json_t *rows = json_array();
    for (int i = 0; i < r->lags.n_offsets; i++) {
        const offset *o = &r->lags.offsets[i];
        if (o->offset >= 0 || owner_of(r, o) != NULL ||
            (r->explain && wire_str_is(o->state, "unknown"))) {
            json_array_append_new(rows, row_of(r, o));
        }
    }
    json_object_update_new(
        group,
        json_pack("{s:I, s:i, s:o}", "lag", (json_int_t)total.records,
                  "unknown_partitions", total.n_unknown, "offsets", rows));
}

int group_lag_add(const struct cli *cli, json_t *group, int64_t stuck_ms)
{
    const char *name = cli_argument(cli, 0);
    struct report r = {.cli = cli,
                       .explain = stuck_ms != GROUP_LAG_ONLY,
                       .owners = json_object(),
                       .transactions = json_object()};
    const struct explain_group_request in = {wire_str_of(name), stuck_ms};
    struct coordinator_call call = {.name = name,
                                    .api = API_EXPLAIN_GROUP,
                                    .request = &in,
                                    .response = &r.lags,
                                    .arena = &r.arena};
    bool explained = coordinator_try(cli, &call);
    if (!explained) {
        r.lags = (struct explain_group_response){0};
    }
    index_members(&r, group);
    int status = has_all_facts(&r.lags) ? EXIT_DONE : collect(&r);
    if (status == EXIT_DONE && r.lags.n_offsets == 0 && group_is_dead(group)) {
        status = client_no_group(cli, name);
    } else if (status == EXIT_DONE && r.explain && !explained) {
        status = cli_fail(cli, EXIT_REFUSED,
                          "The coordinator of group %s cannot explain its lag: "
                          "it runs an older release, or the coordinator is "
                          "changing. Retry, or use `flotilla group describe`.",
                          name);
    }
    add_rows(&r, group, stuck_ms);
    json_decref(r.owners);
    json_decref(r.transactions);
    arena_free(&r.arena);
    return status;
}

void group_lag_print(const json_t *group)
{
    long long n = row_integer(group, "unknown_partitions");
    printf("lag %lld", row_integer(group, "lag"));
    if (n > 0) {
        printf(" or more (unknown in %lld partition%s)", n, n == 1 ? "" : "s");
    }
    putchar('\n');
}

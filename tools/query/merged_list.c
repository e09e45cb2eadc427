#include "tools/query/merged_list.h"

#include <stdio.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/limits.h"
#include "base/mem.h"
#include "schema/metadata.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/query/nodes.h"

/* A partition that has no leader after this time has no majority. */
#define ELECTION_MS 5000
#define FIRST_CALL_MS 2000 /* timeout per broker; doubled if too short */

/* One broker's metadata of the internal topic. */
struct view {
    struct arena arena;
    struct metadata_response m;
    const struct metadata_response_partition *partitions;
    int n; /* 0: there is no such topic, or it is hidden */
    bool hidden;
};

struct round {
    const struct cli *cli;
    struct gather *g;
    int call_ms;
    json_t *rows;
    int n;
    bool *told;   /* per partition: its leader responded */
    bool slow;    /* a broker needed more than call_ms */
    bool loading; /* a coordinator is still loading */
    bool hidden;
};

static bool view_fetch(struct client_request call, const char *name,
                       struct view *out)
{
    *out = (struct view){0};
    if (client_topic(call, name, &out->arena, &out->m) == NULL) {
        return false;
    }
    out->partitions = out->m.topics->partitions;
    out->n = out->m.topics->n_partitions;
    out->hidden = out->m.topics->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return true;
}

static bool leads_any(const struct view *v, int32_t node)
{
    for (int i = 0; i < v->n; i++) {
        if (v->partitions[i].leader_id == node) {
            return true;
        }
    }
    return false;
}

/* Marks the partitions that the broker reported leading, in the same epoch,
 * both before and after its listing. */
static void mark_covered(struct round *r, int32_t node,
                         const struct view *before, const struct view *after)
{
    for (int i = 0; i < before->n && i < after->n; i++) {
        const struct metadata_response_partition *a = &before->partitions[i],
                                                 *b = &after->partitions[i];
        if (a->leader_id == node && b->leader_id == node &&
            a->leader_epoch == b->leader_epoch &&
            a->partition_index == b->partition_index &&
            a->partition_index >= 0 && a->partition_index < r->n) {
            r->told[a->partition_index] = true;
        }
    }
}

static int16_t fetch_part(struct round *r, struct client_request call,
                          int32_t node)
{
    struct view before, after;
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    if (view_fetch(call, r->g->topic, &before)) {
        error = r->g->ask(r->g->arg, call, node, r->rows);
    }
    if (error == KAFKA_NONE) {
        if (view_fetch(call, r->g->topic, &after)) {
            mark_covered(r, node, &before, &after);
        } else {
            error = KAFKA_NETWORK_EXCEPTION;
        }
        arena_free(&after.arena);
    }
    arena_free(&before.arena);
    return error;
}

static void query_broker(struct round *r,
                         const struct metadata_response_broker *b)
{
    char address[ADDRESS_TEXT_SIZE];
    int left = client_timeout_ms(r->cli);
    int64_t begun_ms = cli_now_ms();
    const struct client_request call = {
        .cli = r->cli,
        .address = address,
        .timeout_ms = left < r->call_ms ? left : r->call_ms,
        .session = true};
    address_write_wire(b->host, b->port, address);
    int16_t error = fetch_part(r, call, b->node_id);
    if (error == KAFKA_NONE) {
        return;
    }
    r->slow = r->slow || cli_now_ms() - begun_ms > r->call_ms / 2;
    r->loading = r->loading || coordinator_error_passes(error);
    snprintf(r->g->lacks, sizeof r->g->lacks,
             "broker %d did not list its %s (%s)", (int)b->node_id, r->g->what,
             error == KAFKA_NETWORK_EXCEPTION ? "no response"
                                              : kafka_error_name(error));
}

static void query_all(struct round *r, const struct view *v)
{
    struct gather *g = r->g;
    int untold = 0;
    g->lacks[0] = '\0';
    r->hidden = v->hidden;
    r->n = v->n;
    r->told = mem_zalloc((size_t)v->n * sizeof *r->told + 1);
    for (int i = 0; i < v->m.n_brokers; i++) {
        if (v->n == 0 || leads_any(v, v->m.brokers[i].node_id)) {
            query_broker(r, &v->m.brokers[i]);
        }
    }
    for (int i = 0; i < r->n; i++) {
        untold += !r->told[i];
    }
    if (r->n > 0 && untold == 0) {
        /* The list is complete: any broker that did not respond leads no
         * partition of the topic. */
        g->lacks[0] = '\0';
    } else if (untold > 0 && g->lacks[0] == '\0') {
        snprintf(g->lacks, sizeof g->lacks,
                 "%d of the %d partitions of %s %s no leader", untold, r->n,
                 g->topic, untold == 1 ? "has" : "have");
    }
    mem_free(r->told);
}

/* Queries all brokers once. If none responds, returns false and changes
 * nothing. */
static bool run_round(struct round *r)
{
    struct view v;
    const struct client_request call = {.cli = r->cli, .patient = true};
    bool answered = view_fetch(call, r->g->topic, &v);
    if (answered) {
        json_decref(r->rows);
        r->rows = json_object();
        r->slow = r->loading = false;
        query_all(r, &v);
    }
    arena_free(&v.arena);
    return answered;
}

/* A user who may not describe the topic cannot see its leaderless partitions.
 * Three replicas tolerate one failure, so the list counts as incomplete if more
 * brokers are down, or at least half of them. */
static void check_down_brokers(const struct cli *cli, struct gather *g)
{
    struct nodes nodes;
    int down = 0;
    if (!nodes_query_brokers(cli, FIRST_CALL_MS, &nodes)) {
        return;
    }
    for (int i = 0; i < nodes.n; i++) {
        down += !nodes.list[i].up;
    }
    if (down > 1 || (down > 0 && 2 * down >= nodes.n)) {
        snprintf(g->lacks, sizeof g->lacks,
                 "%d of %d brokers are down, and finding the %s that have no "
                 "coordinator requires Describe permission on topic %s",
                 down, nodes.n, g->what, g->topic);
    } else if (down > 0) {
        cli_fail(cli, EXIT_DONE,
                 "A broker is down, so some %s may be missing. Checking this "
                 "requires Describe permission on topic %s.",
                 g->what, g->topic);
    }
    nodes_free(&nodes);
}

json_t *gather(const struct cli *cli, struct gather *g, int *status)
{
    struct round r = {.cli = cli, .g = g, .call_ms = FIRST_CALL_MS};
    if (!client_meet(cli, status)) {
        return NULL;
    }
    int64_t end_ms = cli_now_ms() + ELECTION_MS;
    /* Start another round only if there is time to finish it, or it would
     * return fewer rows than the previous round. */
    while (run_round(&r) && g->lacks[0] != '\0' &&
           (r.slow || r.loading || cli_now_ms() < end_ms) &&
           client_timeout_ms(cli) > FIRST_CALL_MS / 4 && client_pause(cli)) {
        r.call_ms *= r.slow && r.call_ms < client_timeout_ms(cli) ? 2 : 1;
    }
    if (r.rows == NULL) {
        *status = client_no_answer(cli, "The metadata request got no response");
        return NULL;
    }
    if (r.hidden && g->lacks[0] == '\0') {
        check_down_brokers(cli, g);
    }
    const char *name;
    json_t *row, *rows = json_array();
    json_object_foreach(r.rows, name, row)
    {
        json_array_append(rows, row);
    }
    json_decref(r.rows);
    *status = EXIT_DONE;
    return rows;
}

int merged_list_status(const struct cli *cli, const struct gather *g)
{
    return g->lacks[0] == '\0'
               ? EXIT_DONE
               : cli_fail(cli, EXIT_PARTLY,
                          "The list of %s is incomplete: %s. Run `flotilla "
                          "cluster health` for details.",
                          g->what, g->lacks);
}

#include "tools/commands/node/node_watch.h"

#include <stdio.h>
#include <string.h>

#include "tools/client/client.h"
#include "tools/client/loop.h"
#include "tools/commands/partition/move_watch.h"
#include "tools/commands/node/node_disks.h"
#include "tools/commands/node/node_impact.h"
#include "tools/commands/node/node_plan.h"
#include "tools/cli/status_line.h"

#define LOOK_MS 500
/* the cluster counts as down if no broker responds in this time */
#define CALL_MS 10000
#define WAITS_MAX 20 /* stalled moves listed in the JSON output */

struct watch {
    const struct cli *cli;
    int32_t id;
    enum drain until;
    struct status_line line;
    struct move_watch moves;
    int total;
    int64_t begun_ms, end_ms;
    /* From the latest poll. */
    int left;
    int64_t bytes;
    const struct node *node; /* NULL if the broker was removed */
};

/* ---- counting ------------------------------------------------------------ */
int node_transferable_leaders(const struct nodes *nodes, int32_t id)
{
    const struct metadata_response *m = &nodes->metadata;
    int n = 0;
    for (int t = 0; t < m->n_topics; t++) {
        for (int i = 0; i < m->topics[t].n_partitions; i++) {
            const struct metadata_response_partition *p =
                &m->topics[t].partitions[i];
            n += p->leader_id == id && node_plan_successor(nodes, p, id) >= 0;
        }
    }
    return n;
}

static int n_moving(const json_t *rows)
{
    int n = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        n += json_object_get(json_array_get(rows, i), "state") != NULL;
    }
    return n;
}

/* The first WAITS_MAX stalled rows, each with "why". */
static json_t *waits_of(const json_t *rows)
{
    json_t *out = json_array(), *row;
    size_t i;
    json_array_foreach(rows, i, row)
    {
        const char *why = move_watch_why(row);
        if (why != NULL && json_array_size(out) < WAITS_MAX) {
            json_object_set_new(row, "why", json_string(why));
            json_array_append(out, row);
        }
    }
    return out;
}

/* ---- output -------------------------------------------------------------- */
static void describe(const struct watch *w, const json_t *rows, char *text,
                     size_t size)
{
    char bytes[32] = "";
    if (w->until == DRAIN_REMOVE && w->left == 0) {
        snprintf(text, size,
                 w->node->up ? "broker %d has no replicas left: stop it to "
                               "complete the removal"
                             : "broker %d has no replicas left, and will be "
                               "unregistered shortly",
                 (int)w->id);
        return;
    }
    if (w->bytes >= 0 && w->until != DRAIN_LEADERS) {
        snprintf(bytes, sizeof bytes, ", ");
        status_line_size(w->bytes, bytes + 2, sizeof bytes - 2);
    }
    int used =
        snprintf(text, size, "broker %d: %d of %d %s left%s", (int)w->id,
                 w->left, w->total,
                 w->until == DRAIN_LEADERS ? "leaderships" : "replicas", bytes);
    if (w->until == DRAIN_LEADERS) {
        status_line_left(w->total - w->left, w->total, w->begun_ms, text + used,
                         size - (size_t)used);
    } else {
        snprintf(text + used, size - (size_t)used, ", %d moving",
                 n_moving(rows));
        move_watch_append_progress(&w->moves, rows, text, size);
    }
}

static void show(struct watch *w, const json_t *rows)
{
    char text[sizeof w->line.shown];
    describe(w, rows, text, sizeof text);
    status_line_show(
        &w->line, text,
        move_watch_json(
            &w->moves,
            json_pack("{s:i, s:b, s:i, s:i, s:i, s:o, s:o}", "node", (int)w->id,
                      "up", w->node->up, "left", w->left, "total", w->total,
                      "moving", n_moving(rows), "bytes",
                      w->bytes < 0 ? json_null() : json_integer(w->bytes),
                      "waits", waits_of(rows))));
}

/* ---- the loop ------------------------------------------------------------ */
enum look { LOOK_DONE, LOOK_GOES_ON, LOOK_TAKEN_BACK, LOOK_SILENCE };

static enum look poll_progress(struct watch *w)
{
    struct nodes nodes;
    enum look found = LOOK_GOES_ON;
    if (!nodes_query_moves(w->cli, CALL_MS, &nodes)) {
        return LOOK_SILENCE;
    }
    w->node = nodes_find(&nodes, w->id);
    if (w->node == NULL) {
        found = LOOK_DONE;
    } else if (w->node->settings.told && w->node->settings.drain < w->until) {
        found = LOOK_TAKEN_BACK;
    } else {
        w->left = w->until == DRAIN_LEADERS
                      ? node_transferable_leaders(&nodes, w->id)
                      : w->node->replicas;
        if (w->left == 0 && w->until != DRAIN_REMOVE) {
            found = LOOK_DONE;
        }
    }
    if (found == LOOK_GOES_ON) {
        w->bytes =
            w->node->up ? nodes_query_bytes(w->cli, w->node, CALL_MS) : -1;
        if (w->until != DRAIN_LEADERS) {
            node_disks_query(w->cli, &nodes);
        }
        json_t *rows = w->until == DRAIN_LEADERS
                           ? json_array()
                           : node_impact_moves(w->cli, &nodes, w->id);
        move_watch_poll(&w->moves, w->cli, &nodes, rows);
        show(w, rows);
        json_decref(rows);
    }
    w->node = NULL;
    nodes_free(&nodes);
    return found;
}

static void begin(struct watch *w, const struct nodes *nodes)
{
    const struct node *node = nodes_find(nodes, w->id);
    w->total = w->until == DRAIN_LEADERS
                   ? node_transferable_leaders(nodes, w->id)
                   : node->replicas;
    status_line_begin(&w->line, w->cli);
    w->begun_ms = cli_now_ms();
    w->end_ms = cli_has(w->cli, "wait")
                    ? w->begun_ms + client_patience_ms(w->cli)
                    : INT64_MAX;
}

int node_watch(const struct cli *cli, const struct nodes *nodes, int32_t id,
               enum drain until)
{
    struct watch w = {.cli = cli, .id = id, .until = until};
    begin(&w, nodes);
    enum look found = poll_progress(&w);
    while (found == LOOK_GOES_ON && cli_now_ms() < w.end_ms) {
        loop_sleep(LOOK_MS);
        found = poll_progress(&w);
    }
    status_line_end(&w.line, found != LOOK_GOES_ON);
    move_watch_free(&w.moves);
    switch (found) {
        case LOOK_DONE:
            return EXIT_DONE;
        case LOOK_TAKEN_BACK:
            return cli_fail(cli, EXIT_FAILED,
                            "Broker %d is no longer being drained: the drain "
                            "was cancelled, or its --for time expired.",
                            (int)id);
        case LOOK_SILENCE:
            return cli_fail(cli, EXIT_TIMED_OUT,
                            "No broker responds at %s. The drain resumes when "
                            "the brokers are back.",
                            client_addresses(cli));
        case LOOK_GOES_ON:
            break;
    }
    return cli_fail(
        cli, EXIT_TIMED_OUT,
        "Timed out waiting for broker %d; the operation continues in the "
        "background. Run `flotilla %s list` to see its progress.",
        (int)id, until == DRAIN_LEADERS || w.left == 0 ? "node" : "plan");
}

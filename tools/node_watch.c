#include "tools/node_watch.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "schema/apis.h"
#include "schema/list_partition_reassignments.h"
#include "tools/client.h"
#include "tools/move_state.h"
#include "tools/node_plan.h"
#include "tools/watch_line.h"
#include "tools/wire_call.h"

#define LOOK_MS 500
#define CALL_MS                                                   \
    10000 /* a cluster that nobody of answers for so long is gone \
           */
#define ADDRESSES_MAX 16384
#define WAITS_MAX 20 /* told of as JSON */

struct watch {
    const struct cli *cli;
    int32_t id;
    enum drain until;
    char addresses[ADDRESSES_MAX]; /* of all, for some may go */
    struct watch_line line;
    int total;
    int64_t begun_ms, end_ms;
    /* now */
    int left, n_moving;
    int64_t bytes;
    const struct node *node; /* NULL: gone */
};

/* ---- looking ------------------------------------------------------------- */
int node_leads_in_vain(const struct nodes *nodes, int32_t id)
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

struct moves {
    struct arena arena;
    void *frame;
    struct list_partition_reassignments_response list;
};

static bool moves_ask(const struct watch *w, struct moves *out)
{
    char why[256];
    struct list_partition_reassignments_request in;
    const struct wire_call call = {.cli = w->cli,
                                   .addresses = w->addresses,
                                   .timeout_ms = CALL_MS,
                                   .api = API_LIST_PARTITION_REASSIGNMENTS,
                                   .version = 0};
    list_partition_reassignments_request_init(&in);
    in.n_topics = -1; /* all */
    arena_init(&out->arena, (size_t)1 << 30);
    return wire_call(&call, &in, &out->arena, &out->list, &out->frame, why,
                     sizeof why);
}

static void moves_free(struct moves *moves)
{
    mem_free(moves->frame);
    arena_free(&moves->arena);
}

static int n_moving(const struct moves *moves, int32_t id)
{
    int n = 0;
    for (int t = 0; t < moves->list.n_topics; t++) {
        for (int i = 0; i < moves->list.topics[t].n_partitions; i++) {
            const struct list_partition_reassignments_response_partition *p =
                &moves->list.topics[t].partitions[i];
            for (int k = 0; k < p->n_removing_replicas; k++) {
                n += p->removing_replicas[k] == id;
            }
        }
    }
    return n;
}

static bool is_moving(const struct moves *moves, const json_t *row)
{
    const char *topic = json_string_value(json_object_get(row, "topic"));
    json_int_t index = json_integer_value(json_object_get(row, "partition"));
    for (int t = 0; t < moves->list.n_topics; t++) {
        for (int i = 0; i < moves->list.topics[t].n_partitions; i++) {
            if (wire_str_is(moves->list.topics[t].name, topic) &&
                moves->list.topics[t].partitions[i].partition_index == index) {
                return true;
            }
        }
    }
    return false;
}

/* Rows of the plan for what stands still, and why. */
static json_t *waits_of(const struct nodes *nodes, const struct moves *moves,
                        int32_t id)
{
    json_t *all = node_plan(nodes, id), *out = json_array(), *row;
    size_t i;
    json_array_foreach(all, i, row)
    {
        if (json_is_null(json_object_get(row, "to")) &&
            !is_moving(moves, row)) {
            json_array_append(out, row);
        }
    }
    json_decref(all);
    return out;
}

/* ---- telling ------------------------------------------------------------- */
static void add_waits(const json_t *waits, char *text, size_t size)
{
    size_t n = json_array_size(waits), used = strlen(text);
    const json_t *row = json_array_get(waits, 0);
    if (n == 0) {
        return;
    }
    snprintf(
        text + used, size - used, "; %zu wait%s: %s/%d (%s)%s", n,
        n == 1 ? "s" : "", json_string_value(json_object_get(row, "topic")),
        (int)json_integer_value(json_object_get(row, "partition")),
        json_string_value(json_object_get(row, "why")), n > 1 ? ", ..." : "");
}

static void describe(const struct watch *w, const json_t *waits, char *text,
                     size_t size)
{
    char bytes[32] = "";
    if (w->until == DRAIN_REMOVE && w->left == 0) {
        snprintf(text, size,
                 w->node->up
                     ? "broker %d has nothing any more: stop it, then it is "
                       "forgotten"
                     : "broker %d has nothing any more, and is forgotten soon",
                 (int)w->id);
        return;
    }
    if (w->bytes >= 0 && w->until != DRAIN_LEADERS) {
        snprintf(bytes, sizeof bytes, ", ");
        watch_line_size(w->bytes, bytes + 2, sizeof bytes - 2);
    }
    char left[48];
    const char *pause =
        w->until == DRAIN_LEADERS ? "" : move_state_pause(w->cli);
    int used =
        snprintf(text, size, "broker %d: %d of %d %s left%s", (int)w->id,
                 w->left, w->total,
                 w->until == DRAIN_LEADERS ? "leaderships" : "replicas", bytes);
    if (w->until != DRAIN_LEADERS && used > 0 && (size_t)used < size) {
        used += snprintf(text + used, size - (size_t)used, ", %d move now",
                         w->n_moving);
    }
    watch_line_left(w->total - w->left, w->total, w->begun_ms, left,
                    sizeof left);
    if (used > 0 && (size_t)used < size) {
        snprintf(text + used, size - (size_t)used, "%s",
                 pause[0] != '\0' ? pause : left);
    }
    add_waits(waits, text, size);
}

static void show(struct watch *w, json_t *waits)
{
    char text[sizeof w->line.shown];
    describe(w, waits, text, sizeof text);
    while (json_array_size(waits) > WAITS_MAX) {
        json_array_remove(waits, json_array_size(waits) - 1);
    }
    watch_line_show(
        &w->line, text,
        json_pack("{s:i, s:b, s:i, s:i, s:i, s:o, s:O}", "node", (int)w->id,
                  "up", w->node->up, "left", w->left, "total", w->total,
                  "moving", w->n_moving, "bytes",
                  w->bytes < 0 ? json_null() : json_integer(w->bytes), "waits",
                  waits));
}

/* ---- the loop ------------------------------------------------------------ */
enum look { LOOK_DONE, LOOK_GOES_ON, LOOK_TAKEN_BACK, LOOK_SILENCE };

static enum look look(struct watch *w)
{
    char why[256];
    struct nodes nodes;
    struct moves moves;
    enum look found = LOOK_GOES_ON;
    if (!nodes_ask(w->cli, w->addresses, CALL_MS, &nodes, why, sizeof why)) {
        return LOOK_SILENCE;
    }
    w->node = nodes_find(&nodes, w->id);
    if (w->node == NULL) {
        found = LOOK_DONE;
    } else if (w->node->settings.drain < w->until) {
        found = LOOK_TAKEN_BACK;
    } else {
        w->left = w->until == DRAIN_LEADERS ? node_leads_in_vain(&nodes, w->id)
                                            : w->node->replicas;
        if (w->left == 0 && w->until != DRAIN_REMOVE) {
            found = LOOK_DONE;
        }
    }
    if (found == LOOK_GOES_ON) {
        w->bytes = w->node->up ? nodes_ask_bytes(w->cli, w->node, CALL_MS) : -1;
        json_t *waits = json_array();
        if (moves_ask(w, &moves) && w->until != DRAIN_LEADERS) {
            w->n_moving = n_moving(&moves, w->id);
            json_decref(waits);
            waits = waits_of(&nodes, &moves, w->id);
        }
        show(w, waits);
        json_decref(waits);
        moves_free(&moves);
    }
    w->node = NULL;
    nodes_free(&nodes);
    return found;
}

static void begin(struct watch *w, const struct nodes *nodes)
{
    size_t used = (size_t)snprintf(w->addresses, sizeof w->addresses, "%s",
                                   client_addresses(w->cli));
    for (int i = 0; i < nodes->n; i++) {
        const struct node *n = &nodes->list[i];
        if (n->up && n->id != w->id &&
            used + sizeof n->address + 1 < sizeof w->addresses) {
            used +=
                (size_t)snprintf(w->addresses + used,
                                 sizeof w->addresses - used, ",%s", n->address);
        }
    }
    const struct node *node = nodes_find(nodes, w->id);
    w->total = w->until == DRAIN_LEADERS ? node_leads_in_vain(nodes, w->id)
                                         : node->replicas;
    watch_line_begin(&w->line, w->cli);
    w->begun_ms = cli_now_ms();
    w->end_ms = cli_has(w->cli, "wait")
                    ? w->begun_ms + client_patience_ms(w->cli)
                    : INT64_MAX;
}

int node_watch(const struct cli *cli, const struct nodes *nodes, int32_t id,
               enum drain until)
{
    const struct timespec pause = {0, LOOK_MS * 1000000L};
    struct watch w = {.cli = cli, .id = id, .until = until};
    begin(&w, nodes);
    enum look found = look(&w);
    while (found == LOOK_GOES_ON && cli_now_ms() < w.end_ms) {
        nanosleep(&pause, NULL);
        found = look(&w);
    }
    watch_line_end(&w.line);
    switch (found) {
        case LOOK_DONE:
            return EXIT_DONE;
        case LOOK_TAKEN_BACK:
            return cli_fail(cli, EXIT_FAILED,
                            "Somebody has taken it back: broker %d is not "
                            "drained any more.",
                            (int)id);
        case LOOK_SILENCE:
            return cli_fail(cli, EXIT_TIMED_OUT,
                            "No broker answers at %s; what was begun goes on "
                            "when they are back.",
                            w.addresses);
        case LOOK_GOES_ON:
            break;
    }
    return cli_fail(cli, EXIT_TIMED_OUT,
                    "It is not done yet, but goes on: `flotilla node list` "
                    "shows how far it is.");
}

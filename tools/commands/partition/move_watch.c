#include "tools/commands/partition/move_watch.h"

#include <stdio.h>
#include <string.h>

#include "tools/cli/row.h"
#include "tools/client/client.h"
#include "tools/commands/partition/move_state.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/cli/status_line.h"
#include "tools/cli/partition_index.h"

#define CONFIG_MS 2000
#define STILL_MS 4000
#define RATE_MS 10000
#define RATE_LEAST_MS 1000
/* Throttles release data in chunks. Until a throttle has allowed this many
 * bytes, it may be the reason why a copy shows no progress. */
#define RANGES_BYTES (4 << 20)

/* ---- stalled moves ------------------------------------------------------- */
static bool is_in_progress(const json_t *row)
{
    return json_object_get(row, "state") != NULL;
}

/* Records the row's progress in `now`, and returns how long it has been
 * stalled. A restarted copy makes progress only once it passes its earlier
 * maximum. */
static int64_t stalled_ms(const json_t *before, json_t *now, const json_t *row,
                          int64_t ms)
{
    char name[TOPIC_NAME_MAX + 32];
    snprintf(name, sizeof name, "%s/%d%s", row_text(row, "topic"),
             (int)row_integer(row, "partition"),
             is_in_progress(row) ? "" : "?");
    json_t *mark = json_object_get(before, name);
    if (mark != NULL &&
        row_integer(row, "copied") <= row_integer(mark, "copied") &&
        move_watch_why(row) == NULL) {
        json_object_set(now, name, mark);
        return ms - row_integer(mark, "ms");
    }
    json_object_set_new(
        now, name,
        json_pack("{s:I, s:I}", "copied", row_integer(row, "copied"), "ms",
                  (json_int_t)ms));
    return 0;
}

/* The first broker that gains a replica, or NULL if replicas are only
 * removed. */
static const struct node *receiver_of(const struct nodes *nodes,
                                      const json_t *row)
{
    const json_t *to = json_object_get(row, "to");
    for (size_t i = 0; i < json_array_size(to); i++) {
        json_int_t id = json_integer_value(json_array_get(to, i));
        if (!move_state_has(json_object_get(row, "from"), id)) {
            return nodes_find(nodes, (int32_t)id);
        }
    }
    return NULL;
}

/* A message if this rate limit explains a stall of `ms`, or else NULL. */
static json_t *held_by(const char *what, int64_t rate, int64_t ms)
{
    char size[32];
    if (rate <= 0 || rate > (int64_t)RANGES_BYTES * 1000 / ms) {
        return NULL;
    }
    status_line_size(rate, size, sizeof size);
    return json_sprintf("throttled by %s to %s/s", what, size);
}

/* Context shared by all rows of one poll. */
struct look {
    const struct cli *cli;
    const struct nodes *nodes;
    json_t *served;    /* brokers that have received data */
    json_t *throttled; /* cache of whether each topic is throttled */
    json_t *moves;     /* nodes->moves, by partition */
};

static bool is_throttled(const struct look *l, const json_t *row)
{
    const char *topic = row_text(row, "topic");
    if (json_object_get(l->throttled, topic) == NULL) {
        json_object_set_new(
            l->throttled, topic,
            json_boolean(nodes_query_throttled(l->cli, CONFIG_MS, topic)));
    }
    return json_is_true(json_object_get(l->throttled, topic));
}

static json_t *why_throttled(const struct look *l, const json_t *row,
                             const struct node *to, int64_t ms)
{
    json_t *why = held_by("follower.replication.throttled.rate",
                          to->settings.receives, ms);
    for (int i = 0; why == NULL && i < l->nodes->n;
         i++) { /* any broker's throttle may be the cause */
        why = held_by("leader.replication.throttled.rate",
                      l->nodes->list[i].settings.sends, ms);
    }
    if (why != NULL && !is_throttled(l, row)) {
        json_decref(why);
        return NULL;
    }
    return why;
}

static json_t *why_held(const struct look *l, const json_t *row,
                        const struct node *to, int64_t ms)
{
    json_t *why = held_by("`flotilla plan limit`", l->nodes->limit, ms);
    if (why == NULL) {
        why = why_throttled(l, row, to, ms);
    }
    if (why == NULL && move_state_has(l->served, to->id)) {
        why = json_sprintf("broker %d is receiving other replicas first",
                           (int)to->id);
    }
    return why;
}

static void explain(const struct look *l, json_t *row, int64_t ms)
{
    const struct nodes *nodes = l->nodes;
    const struct metadata_response_partition *p = partition_of_row(nodes, row);
    const struct node *leader =
        p == NULL ? NULL : nodes_find(nodes, p->leader_id);
    const struct node *to = receiver_of(nodes, row);
    if (p != NULL && p->n_isr_nodes <= p->n_replica_nodes / 2 &&
        partition_index_find(l->moves, row) == NULL) {
        json_object_set_new(
            row, "waits",
            json_string("a majority of its replicas are behind and not "
                        "catching up; if their disks were lost, run `flotilla "
                        "partition force-recover`"));
        return;
    }
    json_t *why = to == NULL ? NULL : why_held(l, row, to, ms);
    if (why != NULL) {
        json_object_set_new(row, "held", json_true());
    } else if (leader != NULL && to != NULL && to != leader) {
        why = json_sprintf(
            "no data copied for %d s; see the logs of brokers %d and %d",
            (int)(ms / 1000), (int)leader->id, (int)to->id);
    } else if (leader != NULL) {
        why = json_sprintf("no progress for %d s; see the log of broker %d",
                           (int)(ms / 1000), (int)leader->id);
    } else {
        return;
    }
    json_object_set_new(row, "waits", why);
}

static void find_stalled(struct move_watch *w, const struct cli *cli,
                         const struct nodes *nodes, json_t *rows, int64_t now)
{
    json_t *seen = json_object(), *served = json_array(),
           *stills = json_array(), *row;
    const struct look look = {cli, nodes, served, json_object(),
                              partition_index_of(nodes->moves)};
    bool any_goes = false;
    size_t i;
    json_array_foreach(rows, i, row)
    {
        int64_t ms = stalled_ms(w->seen, seen, row, now);
        const struct node *to = receiver_of(nodes, row);
        json_array_append_new(stills, json_integer(ms));
        any_goes = any_goes || is_in_progress(row);
        if (ms < STILL_MS && to != NULL && is_in_progress(row) &&
            move_watch_why(row) == NULL && !move_state_has(served, to->id)) {
            json_array_append_new(served, json_integer(to->id));
        }
    }
    json_array_foreach(rows, i, row)
    {
        int64_t ms = json_integer_value(json_array_get(stills, i));
        if (ms >= STILL_MS && is_in_progress(row)) {
            explain(&look, row, ms);
        } else if (ms >= STILL_MS && !any_goes &&
                   json_array_size(nodes->moves) == 0) {
            json_object_set_new(
                row, "waits",
                json_string(
                    "no move has started; see `flotilla cluster status`"));
        }
    }
    json_decref(look.throttled);
    json_decref(look.moves);
    json_decref(stills);
    json_decref(served);
    json_decref(w->seen);
    w->seen = seen;
}

/* ---- copy rate ----------------------------------------------------------- */
static void find_rate(struct move_watch *w, int64_t now)
{
    const struct move_mark mark = {now, w->left};
    if (w->newer.ms == 0 || w->paused) {
        w->older = w->newer = mark;
    } else if (now - w->newer.ms >= RATE_MS) {
        w->older = w->newer;
        w->newer = mark;
    }
    int64_t ms = now - w->older.ms, copied = w->older.left - w->left;
    w->rate = ms >= RATE_LEAST_MS && copied > 0 ? copied * 1000 / ms : 0;
}

void move_watch_poll(struct move_watch *w, const struct cli *cli,
                     const struct nodes *nodes, json_t *rows)
{
    move_state_fill(cli, nodes, rows);
    int64_t now = cli_now_ms();
    w->paused = nodes->paused;
    w->left = move_state_sum(rows);
    find_stalled(w, cli, nodes, rows, now);
    find_rate(w, now);
}

void move_watch_free(struct move_watch *w)
{
    json_decref(w->seen);
    w->seen = NULL;
}

/* ---- output -------------------------------------------------------------- */
const char *move_watch_why(const json_t *row)
{
    const char *why = json_string_value(json_object_get(row, "waits"));
    return why != NULL ? why : json_string_value(json_object_get(row, "why"));
}

static int64_t seconds_left(const struct move_watch *w)
{
    return (w->left + w->rate - 1) / w->rate;
}

static void append_waits(const json_t *rows, char *text, size_t size)
{
    const json_t *first = NULL;
    size_t n = 0, used = strlen(text);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *why = move_watch_why(row);
        if (why != NULL && strcmp(why, MOVE_PAUSED) != 0) {
            /* report a lasting problem before a temporary one */
            bool graver = n++ == 0 || (json_object_get(first, "held") != NULL &&
                                       json_object_get(row, "held") == NULL);
            first = graver ? row : first;
        }
    }
    if (n > 0) {
        snprintf(text + used, size - used, "; %zu waiting: %s/%d (%s)%s", n,
                 row_text(first, "topic"), (int)row_integer(first, "partition"),
                 move_watch_why(first), n > 1 ? ", ..." : "");
    }
}

void move_watch_append_progress(const struct move_watch *w, const json_t *rows,
                                char *text, size_t size)
{
    size_t used = strlen(text);
    if (w->paused) {
        snprintf(text + used, size - used, "; " MOVE_PAUSED);
    } else if (w->rate > 0) {
        char rate[32];
        status_line_size(w->rate, rate, sizeof rate);
        snprintf(text + used, size - used, ", %s/s, about %lld:%02d remaining",
                 rate, (long long)(seconds_left(w) / 60),
                 (int)(seconds_left(w) % 60));
    }
    append_waits(rows, text, size);
}

json_t *move_watch_json(const struct move_watch *w, json_t *object)
{
    json_object_set_new(object, "rate", json_integer(w->rate));
    json_object_set_new(
        object, "seconds",
        w->rate > 0 ? json_integer(seconds_left(w)) : json_null());
    json_object_set_new(object, "paused", json_boolean(w->paused));
    return object;
}

#include "net/api/groups/lag_ranking.h"

#include <string.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"

#define NAMED_TOPICS 2

struct topic {
    UT_hash_handle hh;
    bool is_read; /* by a group that has ended */
    int64_t highest;
    bool partial;
    /* The current group's part. */
    bool in_group;
    struct topic *next_in_group;
    int64_t lag;
    bool unknown;
    char name[];
};

struct ranked_group {
    int64_t lag, lag_ms, waiting; /* lag and lag_ms: -1 until one is known */
    unsigned states;              /* a bit for each enum lag_state */
    uint32_t n_members;
    int32_t n_topics;
    const struct topic *named[NAMED_TOPICS];
    int32_t id_size;
    char id[];
};

struct lag_ranking {
    int32_t max_groups, n_checked, n_matching;
    bool readers_only;
    struct topic *topics; /* uthash, by name */
    size_t topic_bytes;
    struct ranked_group *current;
    struct topic *current_topics;
    /* A binary heap with the least lagging group first. */
    int32_t n;
    size_t group_bytes;
    struct ranked_group *heap[];
};

struct lag_ranking *lag_ranking_new(int32_t max_groups, bool readers_only)
{
    int32_t most = max_groups < 0                     ? 0
                   : max_groups > LIMIT_RANKED_GROUPS ? LIMIT_RANKED_GROUPS
                                                      : max_groups;
    struct lag_ranking *r = mem_zalloc(
        sizeof *r + ((size_t)most + 1) * sizeof(struct ranked_group *));
    r->max_groups = most;
    r->readers_only = readers_only;
    return r;
}

void lag_ranking_free(struct lag_ranking *r)
{
    while (r->topics != NULL) {
        struct topic *t = r->topics;
        HASH_DEL(r->topics, t);
        mem_free(t);
    }
    for (int32_t i = 0; i < r->n; i++) {
        mem_free(r->heap[i]);
    }
    mem_free(r->current);
    mem_free(r);
}

/* ---- the heap ------------------------------------------------------------ */
/* Records in a delay or a backoff are not late, so they do not count. */
static int64_t due_lag(const struct ranked_group *g)
{
    return g->lag > g->waiting ? g->lag - g->waiting : g->lag < 0 ? -1 : 0;
}

/* At equal lag, groups with members rank higher, and then those whose ids sort
 * first. So the result does not depend on the order of the input. */
static bool ranks_lower(const struct ranked_group *a,
                        const struct ranked_group *b)
{
    if (due_lag(a) != due_lag(b)) {
        return due_lag(a) < due_lag(b);
    }
    if (a->n_members != b->n_members) {
        return a->n_members < b->n_members;
    }
    return strcmp(a->id, b->id) > 0;
}

static size_t size_of(const struct ranked_group *g)
{
    return sizeof *g + (size_t)g->id_size;
}

static void heap_push(struct lag_ranking *r, struct ranked_group *g)
{
    ASSERT(r->n <= r->max_groups);
    int32_t at = r->n++;
    for (; at > 0 && ranks_lower(g, r->heap[(at - 1) / 2]); at = (at - 1) / 2) {
        r->heap[at] = r->heap[(at - 1) / 2];
    }
    r->heap[at] = g;
    r->group_bytes += size_of(g);
}

static void heap_drop_lowest(struct lag_ranking *r)
{
    struct ranked_group *lowest = r->heap[0], *last = r->heap[--r->n];
    int32_t at = 0;
    for (int32_t child = 1; child < r->n; at = child, child = 2 * at + 1) {
        child +=
            child + 1 < r->n && ranks_lower(r->heap[child + 1], r->heap[child]);
        if (!ranks_lower(r->heap[child], last)) {
            break;
        }
        r->heap[at] = r->heap[child];
    }
    r->heap[at] = last;
    r->group_bytes -= size_of(lowest);
    mem_free(lowest);
}

/* ---- adding -------------------------------------------------------------- */
void lag_ranking_drop_group(struct lag_ranking *r)
{
    for (struct topic *t = r->current_topics; t != NULL; t = t->next_in_group) {
        t->in_group = t->unknown = false;
        t->lag = 0;
    }
    r->current_topics = NULL;
    mem_free(r->current);
    r->current = NULL;
}

static void end_group(struct lag_ranking *r)
{
    struct ranked_group *g = r->current;
    for (struct topic *t = r->current_topics; t != NULL; t = t->next_in_group) {
        t->is_read = true;
        t->highest = t->lag > t->highest ? t->lag : t->highest;
        t->partial |= t->unknown;
    }
    r->n_checked += g != NULL;
    if (g != NULL && (g->n_topics > 0 || !r->readers_only)) {
        r->n_matching++;
        r->current = NULL;
        heap_push(r, g);
    }
    while (r->n > r->max_groups || r->group_bytes > LIMIT_RANKED_BYTES) {
        heap_drop_lowest(r);
    }
    lag_ranking_drop_group(r);
}

void lag_ranking_add_group(struct lag_ranking *r, struct wire_str id,
                           uint32_t n_members)
{
    end_group(r);
    struct ranked_group *g = mem_zalloc(sizeof *g + (size_t)id.n + 1);
    g->lag = g->lag_ms = -1;
    g->n_members = n_members;
    g->id_size = id.n;
    if (id.n > 0) {
        memcpy(g->id, id.p, (size_t)id.n);
    }
    r->current = g;
}

static void name_topic(struct ranked_group *g, const struct topic *t)
{
    g->n_topics++;
    for (int i = 0; i < NAMED_TOPICS && t != NULL; i++) {
        const struct topic *other = g->named[i];
        if (other == NULL || strcmp(t->name, other->name) < 0) {
            g->named[i] = t;
            t = other;
        }
    }
}

static struct topic *topic_of_group(struct lag_ranking *r, struct wire_str name)
{
    struct topic *t = NULL;
    HASH_FIND(hh, r->topics, name.p, (size_t)name.n, t);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t + (size_t)name.n + 1);
        memcpy(t->name, name.p, (size_t)name.n);
        HASH_ADD_KEYPTR(hh, r->topics, t->name, (size_t)name.n, t);
        r->topic_bytes += sizeof *t + (size_t)name.n;
    }
    if (!t->in_group) {
        t->in_group = true;
        t->next_in_group = r->current_topics;
        r->current_topics = t;
        name_topic(r->current, t);
    }
    return t;
}

void lag_ranking_add_partition(struct lag_ranking *r, struct wire_str topic,
                               const struct partition_lag *p)
{
    struct ranked_group *g = r->current;
    ASSERT(g != NULL && topic.n > 0);
    struct topic *t = topic_of_group(r, topic);
    g->states |= 1u << p->lag.state;
    g->waiting += p->waiting > 0 ? p->waiting : 0;
    if (p->lag.state == LAG_UNKNOWN) {
        t->unknown = true;
        return;
    }
    int64_t records = p->lag.records > 0 ? p->lag.records : 0;
    int64_t age_ms = p->lag.state == LAG_READ ? 0
                     : records > 0            ? p->age_ms
                                              : -1;
    t->lag += records;
    g->lag = (g->lag > 0 ? g->lag : 0) + records;
    g->lag_ms = age_ms > g->lag_ms ? age_ms : g->lag_ms;
}

/* ---- the result ---------------------------------------------------------- */
size_t lag_ranking_size(const struct lag_ranking *r)
{
    return 2 * r->group_bytes + r->topic_bytes;
}

static struct wire_str name_copy(struct arena *arena, const struct topic *t)
{
    return wire_str_of(arena_strdup(arena, t->name));
}

static struct list_group_lags_response_group_lag row_of(
    const struct ranked_group *g, struct arena *arena)
{
    struct wire_str topics[NAMED_TOPICS], states[LAG_STATES];
    struct list_group_lags_response_group_lag row = {
        .group_id = {arena_copy(arena, g->id, (size_t)g->id_size + 1),
                     g->id_size},
        .members = (int32_t)g->n_members,
        .topic_count = g->n_topics,
        .lag = g->lag,
        .partial = g->lag >= 0 && (g->states & 1u << LAG_UNKNOWN) != 0,
        .lag_ms = g->lag_ms,
        .waiting = g->waiting};
    for (int i = 0; i < NAMED_TOPICS && g->named[i] != NULL; i++) {
        topics[row.n_topics++] = name_copy(arena, g->named[i]);
    }
    for (int i = 0; i < LAG_STATES; i++) {
        if ((g->states & 1u << i) != 0) {
            states[row.n_states++] = wire_str_of(lag_state_names[i]);
        }
    }
    row.topics =
        arena_copy(arena, topics, (size_t)row.n_topics * sizeof *topics);
    row.states =
        arena_copy(arena, states, (size_t)row.n_states * sizeof *states);
    return row;
}

void lag_ranking_result(struct lag_ranking *r, bool include_topics,
                        struct arena *arena,
                        struct list_group_lags_response *out)
{
    end_group(r);
    out->checked_groups = r->n_checked;
    out->matching_groups = r->n_matching;
    out->groups = arena_array(arena, (size_t)r->n, sizeof *out->groups);
    for (out->n_groups = 0; out->n_groups < r->n; out->n_groups++) {
        out->groups[out->n_groups] = row_of(r->heap[out->n_groups], arena);
    }
    const struct topic *t = include_topics ? r->topics : NULL;
    out->topics = arena_array(arena, HASH_COUNT(t), sizeof *out->topics);
    for (out->n_topics = 0; t != NULL; t = t->hh.next) {
        if (t->is_read) {
            out->topics[out->n_topics++] =
                (struct list_group_lags_response_topic_lag){
                    name_copy(arena, t), t->highest, t->partial};
        }
    }
}

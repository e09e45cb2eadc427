#include "coordinator/consumer/assign.h"

#include "base/assert.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define NOBODY (-1)

/* All partitions of all topics, numbered consecutively. */
struct table {
    const struct assign_topic *topics;
    int n_topics;
    struct assign_member *members;
    int n_members;
    /* first[k] is the number of topic k's first partition, and first[n_topics]
     * is the total. */
    int32_t *first;
    int32_t *owner; /* per partition: an index into `members` */
    int32_t *load;  /* per member: the number of its partitions */
};

int share_compare(const void *a, const void *b)
{
    const struct share *x = a, *y = b;
    int order = memcmp(&x->topic, &y->topic, sizeof x->topic);
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

static int by_index(const void *a, const void *b)
{
    const int *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static bool subscribes(const struct assign_member *m, int topic)
{
    return m->n_topics > 0 && bsearch(&topic, m->topics, (size_t)m->n_topics,
                                      sizeof *m->topics, by_index) != NULL;
}

static void table_init(struct table *t, struct arena *arena)
{
    t->first = arena_array(arena, (size_t)t->n_topics + 1, sizeof *t->first);
    for (int i = 0; i < t->n_topics; i++) {
        t->first[i + 1] = t->first[i] + t->topics[i].n_partitions;
    }
    t->owner =
        arena_array(arena, (size_t)t->first[t->n_topics] + 1, sizeof *t->owner);
    for (int32_t p = 0; p < t->first[t->n_topics]; p++) {
        t->owner[p] = NOBODY;
    }
    t->load = arena_array(arena, (size_t)t->n_members + 1, sizeof *t->load);
}

static void set_owner(struct table *t, int32_t partition, int32_t member)
{
    ASSERT(partition >= 0 && partition < t->first[t->n_topics]);
    ASSERT(member >= 0 && member < t->n_members);
    if (t->owner[partition] != NOBODY) {
        t->load[t->owner[partition]]--;
    }
    t->owner[partition] = member;
    t->load[member]++;
}

/* Builds each member's sorted assignment from `owner`. */
static void table_export(const struct table *t, struct arena *arena)
{
    struct share **lists =
        arena_array(arena, (size_t)t->n_members + 1, sizeof *lists);
    for (int i = 0; i < t->n_members; i++) {
        lists[i] = arena_array(arena, (size_t)t->load[i] + 1, sizeof **lists);
        t->members[i].n_shares = 0;
        t->members[i].shares = lists[i];
    }
    for (int k = 0; k < t->n_topics; k++) {
        for (int32_t p = t->first[k]; p < t->first[k + 1]; p++) {
            int32_t i = t->owner[p];
            if (i != NOBODY) {
                lists[i][t->members[i].n_shares++] = (struct share){
                    .topic = t->topics[k].id, .partition = p - t->first[k]};
            }
        }
    }
    for (int i = 0; i < t->n_members; i++) {
        ASSERT(t->members[i].n_shares == t->load[i]);
    }
}

/* ---- uniform ------------------------------------------------------------- */
static int find_topic(const struct table *t, const struct uuid *id)
{
    int low = 0, high = t->n_topics;
    while (low < high) {
        int middle = low + (high - low) / 2;
        int order = memcmp(&t->topics[middle].id, id, sizeof *id);
        if (order == 0) {
            return middle;
        }
        low = order < 0 ? middle + 1 : low;
        high = order > 0 ? middle : high;
    }
    return -1;
}

/* Whether every member subscribes to every topic. */
static bool is_homogeneous(const struct table *t)
{
    for (int i = 0; i < t->n_members; i++) {
        if (t->members[i].n_topics != t->n_topics) {
            return false;
        }
    }
    return true;
}

/* Lets members keep their partitions. With identical subscriptions, each keeps
 * at most its quota, so that nothing moves between existing members. */
static void keep_current(struct table *t)
{
    ASSERT(t->n_members > 0);
    int32_t all = t->first[t->n_topics];
    int32_t part = is_homogeneous(t) ? all / t->n_members : all;
    int32_t more = is_homogeneous(t) ? all % t->n_members : 0;
    for (int i = 0; i < t->n_members; i++) {
        const struct assign_member *m = &t->members[i];
        for (int k = 0; k < m->n_shares; k++) {
            int topic = find_topic(t, &m->shares[k].topic);
            int32_t p = m->shares[k].partition;
            bool full = t->load[i] > part || (t->load[i] == part && more == 0);
            if (topic >= 0 && p >= 0 && p < t->topics[topic].n_partitions &&
                !full && t->owner[t->first[topic] + p] == NOBODY &&
                subscribes(m, topic)) {
                more -= t->load[i] == part;
                set_owner(t, t->first[topic] + p, i);
            }
        }
    }
}

/* The topic's subscriber with the fewest partitions, or NOBODY. */
static int32_t least_loaded(const struct table *t, int topic)
{
    int32_t best = NOBODY;
    for (int32_t i = 0; i < t->n_members; i++) {
        if ((best == NOBODY || t->load[i] < t->load[best]) &&
            subscribes(&t->members[i], topic)) {
            best = i;
        }
    }
    return best;
}

/* One pass: moves a partition if its owner has at least two more than another
 * subscriber. Each move reduces the imbalance, so repeated passes terminate. */
static bool balance(struct table *t)
{
    bool moved = false;
    for (int k = 0; k < t->n_topics; k++) {
        int32_t least =
            t->first[k] < t->first[k + 1] ? least_loaded(t, k) : NOBODY;
        for (int32_t p = t->first[k]; p < t->first[k + 1]; p++) {
            ASSERT(least == NOBODY || t->owner[p] != NOBODY);
            if (least == NOBODY || t->load[t->owner[p]] < t->load[least] + 2) {
                continue;
            }
            set_owner(t, p, least);
            least = least_loaded(t, k);
            moved = true;
        }
    }
    return moved;
}

void assign_uniform(struct arena *arena, const struct assign_topic *topics,
                    int n_topics, struct assign_member *members, int n_members)
{
    struct table t = {.topics = topics,
                      .n_topics = n_topics,
                      .members = members,
                      .n_members = n_members};
    table_init(&t, arena);
    keep_current(&t);
    for (int k = 0; k < n_topics; k++) {
        for (int32_t p = t.first[k]; p < t.first[k + 1]; p++) {
            int32_t to = t.owner[p] == NOBODY ? least_loaded(&t, k) : NOBODY;
            if (to != NOBODY) {
                set_owner(&t, p, to);
            }
        }
    }
    while (balance(&t)) {
    }
    table_export(&t, arena);
}

/* ---- range --------------------------------------------------------------- */
void assign_range(struct arena *arena, const struct assign_topic *topics,
                  int n_topics, struct assign_member *members, int n_members)
{
    struct table t = {.topics = topics,
                      .n_topics = n_topics,
                      .members = members,
                      .n_members = n_members};
    table_init(&t, arena);
    for (int k = 0; k < n_topics; k++) {
        int32_t readers = 0, at = t.first[k];
        for (int i = 0; i < n_members; i++) {
            readers += subscribes(&members[i], k);
        }
        for (int32_t i = 0, nth = 0; i < n_members && readers > 0; i++) {
            if (subscribes(&members[i], k)) {
                int32_t n = topics[k].n_partitions / readers +
                            (nth++ < topics[k].n_partitions % readers);
                for (; n > 0; n--) {
                    set_owner(&t, at++, i);
                }
            }
        }
        /* Every partition is assigned. */
        ASSERT(readers == 0 || at == t.first[k + 1]);
    }
    table_export(&t, arena);
}

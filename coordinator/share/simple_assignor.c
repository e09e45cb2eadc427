#include "coordinator/share/simple_assignor.h"

#include <stdbool.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/buffer.h"

struct candidate {
    const struct simple_member *member;
    /* Indexes of the next entries to visit in the member's `topics` and
     * `partitions`. */
    int next_topic, next_previous;
    /* The number of partitions assigned from the current pool, and the last
     * partition assigned. */
    int load, last;
    struct buffer assigned; /* partition numbers, as ints */
};

/* A range of partitions, and the members among which it is divided. */
struct pool {
    int begin, end;
    struct candidate **members;
    int n_members;
    int copies; /* the number of members that share each partition */
    /* Each member gets `base` partitions, and `extra` members get one more. */
    int base, extra;
    /* The fields below are kept from one pool to the next. */
    int *holders; /* per partition: the number of members assigned */
    int cursor;
};

static int ascending(const void *a, const void *b)
{
    const int *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Assigns the partition to the candidate if the quotas allow it. When
 * partitions have several members each, no member gets more than two
 * partitions, so checking the last one (c->last) is enough to avoid a
 * duplicate. */
static bool offer(struct pool *p, struct candidate *c, int partition)
{
    if (p->holders[partition] == p->copies || c->last == partition ||
        c->load >= p->base + (p->extra > 0)) {
        return false;
    }
    p->extra -= c->load == p->base;
    p->holders[partition]++;
    c->load++;
    c->last = partition;
    buffer_append(&c->assigned, &partition, sizeof partition);
    return true;
}

static void keep_previous(struct pool *p, struct candidate *c)
{
    const struct simple_member *m = c->member;
    c->load = 0;
    c->last = -1;
    while (c->next_previous < m->n_partitions &&
           m->partitions[c->next_previous] < p->end) {
        int partition = m->partitions[c->next_previous++];
        if (partition >= p->begin) {
            offer(p, c, partition);
        }
    }
}

static void divide(struct pool *p)
{
    int n = p->end - p->begin;
    if (n == 0 || p->n_members == 0) {
        return;
    }
    p->copies = (p->n_members + n - 1) / n;
    p->base = p->copies * n / p->n_members;
    p->extra = p->copies * n % p->n_members;
    for (int i = 0; i < p->n_members; i++) {
        keep_previous(p, p->members[i]);
    }
    for (int partition = p->begin; partition < p->end; partition++) {
        for (int tried = 0; p->holders[partition] < p->copies; tried++) {
            ASSERT(tried < p->n_members);
            p->cursor %= p->n_members;
            offer(p, p->members[p->cursor++], partition);
        }
    }
}

static void gather_subscribers(struct pool *p, struct candidate *all, int n,
                               int topic)
{
    p->n_members = 0;
    for (struct candidate *c = all; c < all + n; c++) {
        if (c->next_topic < c->member->n_topics &&
            c->member->topics[c->next_topic] == topic) {
            c->next_topic++;
            p->members[p->n_members++] = c;
        }
    }
}

void simple_assign(struct arena *arena, const int *first, int n_topics,
                   struct simple_member *members, int n_members)
{
    struct candidate *all = arena_array(arena, (size_t)n_members, sizeof *all);
    struct pool p = {
        .members = arena_array(arena, (size_t)n_members, sizeof *p.members),
        .holders = arena_array(arena, (size_t)first[n_topics], sizeof(int))};
    int topics_per_pool = n_topics;
    for (int i = 0; i < n_members; i++) {
        all[i].member = &members[i];
        if (members[i].n_topics != n_topics) {
            topics_per_pool = 1;
        }
    }
    for (int topic = 0; topic < n_topics; topic += topics_per_pool) {
        p.begin = first[topic];
        p.end = first[topic + topics_per_pool];
        gather_subscribers(&p, all, n_members, topic);
        divide(&p);
    }
    for (int i = 0; i < n_members; i++) {
        struct buffer *assigned = &all[i].assigned;
        size_t n = assigned->size / sizeof(int);
        members[i].n_partitions = (int)n;
        if (n > 0) {
            qsort(assigned->data, n, sizeof(int), ascending);
            members[i].partitions =
                arena_copy(arena, assigned->data, assigned->size);
        }
        buffer_free(assigned);
    }
}

/* What is always true of a partition, looked at when a turn ends. */
#include "base/assert.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

/* ---- its place in the log ------------------------------------------------ */
static void check_offsets(const struct partition *p)
{
    kafka_offset stable = partition_last_stable(p);
    ASSERT(p->settled.index.v <= p->applied.v);
    ASSERT(p->applied.v <= p->last.v);
    ASSERT(p->settled_log_start.v <= p->log_start.v);
    ASSERT(p->log_start.v <= stable.v && stable.v <= p->high_watermark.v);
    ASSERT(p->settled.next.v <= p->high_watermark.v);
    ASSERT(p->high_watermark.v <= p->end.v);
    ASSERT(p->settled.bytes <= p->applied_bytes);
    ASSERT(p->applied_bytes <= p->end_bytes);
    ASSERT(
        IMPLIES(p->led_term.v != 0, p->leader_epoch == (int32_t)p->led_term.v));
}

/* What is not settled is in memory. */
static void check_ring(const struct partition *p)
{
    const struct log_ring *ring = &p->ring;
    ASSERT(ring->count <= ring->capacity);
    ASSERT(ring->capacity == 0 || ring->head < ring->capacity);
    ASSERT((ring->capacity & (ring->capacity - 1)) == 0);
    ASSERT(IMPLIES(ring->count == 0, p->settled.index.v == p->last.v));
    ASSERT(IMPLIES(ring->count > 0, ring->first.v <= p->settled.index.v + 1));
    ASSERT(
        IMPLIES(ring->count > 0, ring->first.v + ring->count == p->last.v + 1));
}

/* ---- its files ----------------------------------------------------------- */
static void check_settled(const struct partition *p)
{
    const struct log_state *s = &p->settled;
    ASSERT(s->base.v <= s->next.v);
    ASSERT(s->snapshot_index.v <= s->index.v);
    ASSERT(s->snapshot_slot <= s->slots && s->aborted_slot <= s->slots);
    ASSERT(IMPLIES(s->slots == 0, s->position == 0));
    ASSERT(IMPLIES(s->slots == 0, p->n_closed_segments == 0));
    ASSERT(IMPLIES(s->slots > 0, p->dir_made));
    ASSERT(p->compacted.v <= s->base.v);
    ASSERT(IMPLIES(
        p->n_closed_segments > 0,
        p->closed_segments[p->n_closed_segments - 1].end.v <= s->base.v));
}

/* Of what writes or replaces files one goes on at a time. */
static void check_work(const struct partition *p)
{
    ASSERT(!p->settling || !p->switching);
    ASSERT(!p->settling || p->transfer == NULL);
    ASSERT(!p->switching || p->transfer == NULL);
    ASSERT(p->compaction == NULL || p->shard->compacting == p);
    ASSERT(p->refetch == NULL || p->shard->refetching == p);
    ASSERT(!p->repair_wanted || p->shard->repairs_wanted > 0);
    ASSERT((p->retired == NULL) == (p->n_retired == 0));
    ASSERT((p->n_retired == 0) == (p->views_before == 0));
    ASSERT(p->era != 0); /* a view's: it is not taken */
    ASSERT(p->compaction == NULL || p->refetch == NULL);
}

/* ---- who waits ----------------------------------------------------------- */
static const struct partition_produce *first_of(
    const struct partition_link *list)
{
    return LINK_OF(struct partition_produce, link, list->next);
}

static void check_waiting(const struct partition *p)
{
    ASSERT(IMPLIES(!list_empty(&p->wait_commit),
                   first_of(&p->wait_commit)->index.v > p->applied.v));
    ASSERT((p->n_wait_room == 0) == list_empty(&p->wait_room));
    ASSERT(IMPLIES(p->n_wait_room > 0, p->room != NULL));
    ASSERT(p->room == NULL || p->room->partition == p);
    ASSERT(p->n_wait_room <= LIMIT_PRODUCE_WAITING);
    ASSERT(p->n_held <= LIMIT_PRODUCE_WAITING);
    ASSERT(IMPLIES(p->n_held > 0, !list_empty(&p->held)));
    /* what is ready is called back at the end of a turn */
    ASSERT(IMPLIES(p->wake, p->turn_queued));
    ASSERT(IMPLIES(!list_empty(&p->done), p->turn_queued));
    ASSERT(IMPLIES(!list_empty(&p->deletes_done), p->turn_queued));
    ASSERT(IMPLIES(!list_empty(&p->offsets_done), p->turn_queued));
    /* those behind one that a worker checks wait for it */
    ASSERT(list_empty(&p->checks) || first_of(&p->checks)->on_worker);
}

static void check_life(const struct partition *p)
{
    bool closed = partition_is_closed(p);
    /* what is under way holds it, and so does the turn that ends */
    uint32_t held = 1u + !closed + p->settling + p->removals +
                    (p->compaction != NULL) + (p->refetch != NULL) +
                    (p->repair != NULL);
    ASSERT(p->refs >= held);
    ASSERT(p->refs > 0 && p->life != PARTITION_OPENING);
    ASSERT((p->group == NULL) == closed);
    ASSERT(IMPLIES(closed, p->room == NULL));
    ASSERT(IMPLIES(closed, list_empty(&p->wait_commit)));
    ASSERT(IMPLIES(closed, list_empty(&p->wait_durable)));
    ASSERT(IMPLIES(closed, list_empty(&p->deletes)));
    ASSERT(IMPLIES(closed, list_empty(&p->waiters) || p->wake));
    ASSERT(IMPLIES(closed, !env_timer_running(&p->leaderless)));
    ASSERT(IMPLIES(p->led_term.v != 0, !env_timer_running(&p->leaderless)));
    ASSERT(IMPLIES(!closed,
                   (p->led_term.v != 0) == group_role(p->group).is_leader));
}

/* ---- the same, whole ----------------------------------------------------- */
static void check_entries(const struct partition *p)
{
    for (uint32_t i = 0; i < p->ring.count; i++) {
        const struct log_entry *e = ring_at(&p->ring, i);
        bool last = i + 1 == p->ring.count;
        const struct log_entry *next = last ? NULL : ring_at(&p->ring, i + 1);
        uint64_t bytes = e->type == ENTRY_DATA ? e->size : 0;
        ASSERT((e->type == ENTRY_DATA) == (e->last_delta >= 0));
        ASSERT(IMPLIES(e->apart == APART_THERE, e->type == ENTRY_DATA));
        ASSERT(last || e->term.v <= next->term.v);
        ASSERT(e->base_offset.v + e->last_delta + 1 ==
               (last ? p->end.v : next->base_offset.v));
        ASSERT(e->bytes + bytes == (last ? p->end_bytes : next->bytes));
    }
}

static void check_epochs(const struct partition *p)
{
    const struct epochs *es = &p->epochs;
    ASSERT(es->count <= LIMIT_EPOCHS && es->count <= es->capacity);
    ASSERT(es->count == 0 || es->starts[es->count - 1].index.v <= p->last.v);
    ASSERT(es->count == 0 || es->starts[es->count - 1].offset.v <= p->end.v);
    for (uint32_t i = 1; i < es->count; i++) {
        ASSERT(es->starts[i - 1].epoch < es->starts[i].epoch);
        ASSERT(es->starts[i - 1].index.v < es->starts[i].index.v);
        ASSERT(es->starts[i - 1].offset.v <= es->starts[i].offset.v);
    }
}

static void check_segments(const struct partition *p)
{
    for (size_t i = 0; i < p->n_closed_segments; i++) {
        const struct segment *s = &p->closed_segments[i];
        ASSERT(s->base.v <= s->end.v && s->slots > 0);
        ASSERT(s->generation < p->next_generation);
        ASSERT(i == 0 || s[-1].end.v <= s->base.v);
        ASSERT(i == 0 || s[-1].base.v < s->base.v);
    }
}

/* Of applied markers alone, in their order: they are found by bisection. */
static void check_aborted(const struct partition *p)
{
    const struct aborted_list *list = &p->aborted;
    ASSERT(list->from + list->count <= list->capacity);
    ASSERT((list->count == 0) == (list->items == NULL));
    for (uint32_t i = 0; i < list->count; i++) {
        const struct aborted_transaction *t = &list->items[list->from + i];
        ASSERT(t->first.v >= 0);
        ASSERT(t->marker.v < p->high_watermark.v);
        ASSERT(i == 0 || t[-1].marker.v < t->marker.v);
    }
}

static uint32_t check_order(const struct partition *p,
                            const struct partition_link *list)
{
    uint32_t n = 0;
    uint64_t before = 0;
    for (struct partition_link *l = list->next; l != list; l = l->next) {
        const struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        ASSERT(req->partition == p && !req->on_worker);
        ASSERT(before <= req->index.v);
        before = req->index.v;
        n++;
    }
    return n;
}

void partition_check(const struct partition *p)
{
    check_life(p);
    check_offsets(p);
    check_ring(p);
    check_settled(p);
    check_work(p);
    check_waiting(p);
    if (assert_is_thorough()) {
        check_entries(p);
        check_epochs(p);
        check_segments(p);
        check_aborted(p);
        (void)check_order(p, &p->wait_commit);
        (void)check_order(p, &p->wait_durable);
        ASSERT(check_order(p, &p->wait_room) == p->n_wait_room);
        hold_check(p);
    }
}

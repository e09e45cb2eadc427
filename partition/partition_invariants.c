/* Asserts the invariants of a partition, at the end of an event loop
 * iteration. Each module checks its own state. */
#include "base/assert.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

/* ---- log positions ------------------------------------------------------- */
static void check_offsets(const struct partition *p)
{
    kafka_offset stable = partition_last_stable(p);
    ASSERT(flush_state(&p->flush)->index.v <= p->log.applied.v);
    ASSERT(p->log.applied.v <= p->log.last.v);
    ASSERT(flush_log_start(&p->flush).v <= p->log.start.v);
    ASSERT(p->log.start.v <= stable.v && stable.v <= p->log.high_watermark.v);
    ASSERT(flush_state(&p->flush)->next.v <= p->log.high_watermark.v);
    ASSERT(p->log.high_watermark.v <= p->log.end.v);
    ASSERT(flush_local_start(&p->flush).v <= partition_local_start(p).v);
    ASSERT(
        tier_list_is_valid(&p->tier.list, p->log.start, p->log.high_watermark));
    ASSERT(flush_state(&p->flush)->bytes <= p->log.applied_bytes);
    ASSERT(p->log.applied_bytes <= p->log.end_bytes);
    ASSERT(IMPLIES(p->leadership.led_term.v != 0,
                   p->leadership.epoch == (int32_t)p->leadership.led_term.v));
}

/* Every entry that is not flushed to segments is in memory. */
static void check_ring(const struct partition *p)
{
    const struct log_ring *ring = &p->log.ring;
    ASSERT(ring->count <= ring->capacity);
    ASSERT(ring->capacity == 0 || ring->head < ring->capacity);
    ASSERT((ring->capacity & (ring->capacity - 1)) == 0);
    ASSERT(IMPLIES(ring->count == 0,
                   flush_state(&p->flush)->index.v == p->log.last.v));
    ASSERT(IMPLIES(ring->count > 0,
                   ring->first.v <= flush_state(&p->flush)->index.v + 1));
    ASSERT(IMPLIES(ring->count > 0,
                   ring->first.v + ring->count == p->log.last.v + 1));
}

/* ---- life cycle ---------------------------------------------------------- */
static void check_life(const struct partition *p)
{
    bool closed = partition_is_closed(p);
    /* each job in progress holds a reference, as does the end-of-iteration
     * callback */
    uint32_t held = 1u + !closed + repair_is_running(&p->repair);
    static const enum file_job with_reference[] = {JOB_FLUSH,      JOB_REMOVE,
                                                   JOB_RECYCLE,    JOB_CUT,
                                                   JOB_COMPACTION, JOB_REFETCH};
    for (size_t i = 0; i < sizeof with_reference / sizeof *with_reference;
         i++) {
        held += files_holders(&p->files, with_reference[i]);
    }
    ASSERT(p->refs >= held);
    ASSERT(p->refs > 0 && p->life != PARTITION_OPENING);
    ASSERT((p->group == NULL) == closed);
    ASSERT(IMPLIES(closed, !env_timer_running(&p->leadership.leaderless)));
    ASSERT(IMPLIES(p->leadership.led_term.v != 0,
                   !env_timer_running(&p->leadership.leaderless)));
    ASSERT(IMPLIES(!closed, (p->leadership.led_term.v != 0) ==
                                group_role(p->group).is_leader));
}

/* ---- thorough checks ----------------------------------------------------- */
static void check_entries(const struct partition *p)
{
    for (uint32_t i = 0; i < ring_count(&p->log.ring); i++) {
        const struct log_entry *e = ring_at(&p->log.ring, i);
        bool last = i + 1 == ring_count(&p->log.ring);
        const struct log_entry *next =
            last ? NULL : ring_at(&p->log.ring, i + 1);
        uint64_t bytes = e->type == ENTRY_DATA ? e->size : 0;
        ASSERT((e->type == ENTRY_DATA) == (e->last_delta >= 0));
        ASSERT(last || e->term.v <= next->term.v);
        ASSERT(e->base_offset.v + e->last_delta + 1 ==
               (last ? p->log.end.v : next->base_offset.v));
        ASSERT(e->bytes + bytes == (last ? p->log.end_bytes : next->bytes));
    }
}

void partition_check(const struct partition *p)
{
    check_life(p);
    check_offsets(p);
    check_ring(p);
    files_check(p);
    flush_check(p);
    segments_check(p);
    compaction_check(p);
    repair_check(p);
    refetch_check(p);
    produce_check(p);
    validate_check(p);
    hold_check(p);
    waiters_check(p);
    list_offset_check(p);
    delete_records_check(p);
    if (assert_is_thorough()) {
        check_entries(p);
        epochs_check_invariants(&p->log.epochs, p->log.last, p->log.end);
        aborted_check_invariants(&p->aborted, p->log.high_watermark);
    }
}

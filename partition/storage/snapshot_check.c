#include "partition/storage/snapshot_check.h"

#include "partition/partition_impl.h"

static void keep_newest(void *arg, const struct producer_view *view)
{
    struct producer_view *newest = arg;
    if (view->last_offset.v > newest->last_offset.v) {
        *newest = *view;
    }
}

static bool is_last_batch_of(const struct side_entry *e,
                             const struct producer_view *producer)
{
    const struct producer_batch *last = producer->last;
    if (e->producer_id != producer->id ||
        side_last_offset(e).v != producer->last_offset.v) {
        return false;
    }
    /* Markers and batches without a sequence are not remembered. */
    return last == NULL || last->last_offset.v != producer->last_offset.v ||
           (last->first_sequence == e->base_sequence &&
            last->timestamp == e->max_timestamp);
}

bool snapshot_contradicts_log(const struct partition *p)
{
    struct producer_view newest = {.last_offset = {-1}};
    producers_each(p->producers, keep_newest, &newest);
    kafka_offset offset = newest.last_offset;
    if (offset.v >= flush_state(&p->flush)->next.v) {
        return true;
    }
    if (partition_segment_count(p) == 0) {
        return false;
    }
    struct segment_view v = {
        .env = p->env,
        .dir = p->dir,
        .group = &p->id,
        .segment = partition_segment_at(p, partition_segment_find(p, offset))};
    struct side_entry e;
    uint64_t slot;
    bool found = offset.v >= v.segment.base.v && v.segment.compaction == 0 &&
                 segment_view_open(&v, false) == ERR_OK &&
                 segment_find_offset(&v, offset, &slot, &e) == ERR_OK &&
                 e.base_offset.v <= offset.v;
    segment_view_close(&v);
    return found && !is_last_batch_of(&e, &newest);
}

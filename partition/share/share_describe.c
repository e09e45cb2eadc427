/* The statistics of a share-partition. Offsets and totals come from the
 * replicated state, so they do not go backwards after a failover. */
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"

static void count_waiting(const struct delivery *d, struct share_stats *out)
{
    int64_t due_ms = delivery_due_ms(d);
    out->waiting = d->summary.waiting;
    if (delivery_tail_is_held(d)) {
        out->waiting += share_max(0, out->end_offset - d->held_offset);
    }
    out->scheduled = d->summary.scheduled;
    out->next_due_ms = due_ms == SHARE_NEVER ? 0 : due_ms;
}

static void count_blocked(const struct delivery *d, struct share_stats *out)
{
    const struct key_order *keys = &d->order.keys;
    out->ordered = d->order.is_on;
    out->blocked = keys->n_records - keys->n_keys;
    out->blocked_behind = key_order_longest(keys, &out->blocking_offset);
}

static void count_records(const struct share_queue *q, struct share_stats *out)
{
    const struct share_state *s = q->state;
    const struct delivery *d = &q->delivery;
    int64_t log_start = q->partition->log.start.v;
    out->start_offset =
        share_max(share_map_find(&s->map, log_start).first, log_start);
    out->end_offset = share_queue_end(q);
    struct share_summary stored =
        share_map_summary(&s->map, log_start, out->end_offset - 1);
    out->lag = stored.available + stored.waiting + stored.archiving;
    /* A scheduled record's timestamp may be long before its delivery time. So
     * measure the lag from the last time that no record was available. */
    if (d->policy.time_header[0] != '\0' && out->lag > 0 &&
        q->drained_wall_ms > 0) {
        out->oldest_timestamp = q->drained_wall_ms;
    }
    out->in_flight = d->summary.acquired;
    count_waiting(d, out);
    count_blocked(d, out);
    out->archiving = d->summary.archiving;
    int64_t counted = share_budget_counted(q).n;
    out->waiting += counted;
    out->scheduled += counted;
    out->accepted = (int64_t)s->totals.accepted;
    out->redeliveries = (int64_t)s->totals.redeliveries;
    out->dead_letters = (int64_t)s->totals.dead_letters;
    out->discarded = (int64_t)s->totals.discarded;
    out->expired = (int64_t)s->totals.expired;
}

static struct share_op *take_timestamp(struct partition_timestamp *lookup)
{
    struct share_op *op = lookup->arg;
    int64_t *oldest = &op->call->stats.oldest_timestamp;
    *oldest = share_max(*oldest, lookup->timestamp_ms);
    mem_free(lookup);
    return op;
}

static void timestamp_found(struct partition_timestamp *lookup)
{
    struct share_op *op = take_timestamp(lookup);
    op->cb(op);
}

void share_describe(struct partition *p, const struct share_queue *q,
                    struct share_op *op)
{
    struct share_stats *stats = &op->call->stats;
    *stats = (struct share_stats){.start_offset = -1,
                                  .lag = -1,
                                  .oldest_timestamp = -1,
                                  .end_offset = p->log.high_watermark.v,
                                  .leader_epoch = p->leadership.epoch};
    if (q != NULL && q->delivery.map.n > 0) {
        count_records(q, stats);
        share_warnings_find(q, stats);
    }
    if (!share_table_admits(&p->shares.table, op->group)) {
        stats->limits |= 1 << SHARE_LIMIT_GROUPS;
    }
    if (op->disk_is_full) {
        stats->limits |= 1 << SHARE_LIMIT_DISK;
    }
    if (stats->lag <= 0) {
        share_complete(p, NULL, op, KAFKA_NONE);
        return;
    }
    struct partition_timestamp *lookup = mem_zalloc(sizeof *lookup);
    lookup->offset.v = stats->start_offset;
    lookup->cb = timestamp_found;
    lookup->arg = op;
    if (partition_timestamp_at(p, lookup)) {
        share_complete(p, NULL, take_timestamp(lookup), KAFKA_NONE);
    }
}

/* What the group tells: entries appended, truncated, committed, durable; the
 * role. Nothing is answered from inside these calls: the end of the turn does,
 * once for all that the turn brought. */
#include "base/assert.h"
#include "base/codec/be.h"
#include "partition/partition_impl.h"
#include "partition/stall.h"
#include "partition/tier/tier_leader.h"

/* An election after a hand-over takes a few milliseconds, after a broker's
 * death a few hundred. */
#define LEADERLESS_MS 300

/* ---- append and truncate ------------------------------------------------- */
static struct control_batch control_of(const struct partition *p,
                                       const struct group_entry *entry,
                                       const struct batch_header *h)
{
    struct control_batch control;
    if (control_batch_read(entry->payload, entry->size, h, &control) !=
        ERR_OK) {
        env_fatal(p->env, "%s: cannot parse the control batch at offset %lld",
                  p->name, (long long)h->base_offset.v);
    }
    return control;
}

/* A batch's header is read once, when it is appended: then the ring has what
 * producers need of it, but for markers. */
static struct control_batch header_of(const struct partition *p,
                                      const struct log_entry *e,
                                      const struct group_entry *entry,
                                      struct batch_header *h)
{
    ASSERT(e->type == ENTRY_DATA && e->size == entry->size);
    if ((e->attributes & BATCH_CONTROL) != 0) {
        ASSERT(batch_header_read(entry->payload, entry->size, h) == ERR_OK);
        return control_of(p, entry, h);
    }
    *h = (struct batch_header){.base_offset = e->base_offset,
                               .attributes = e->attributes,
                               .last_offset_delta = e->last_delta,
                               .max_timestamp = e->max_timestamp,
                               .producer_id = e->producer_id,
                               .producer_epoch = e->producer_epoch,
                               .base_sequence = e->base_sequence};
    return (struct control_batch){CONTROL_NONE, -1};
}

static void append_batch(struct partition *p, const struct group_entry *entry,
                         struct log_entry *e)
{
    struct batch_header h;
    if (batch_header_read(entry->payload, entry->size, &h) != ERR_OK ||
        batch_size(&h) != entry->size || h.base_offset.v != p->log.end.v ||
        h.last_offset_delta < 0) {
        env_fatal(
            p->env,
            "%s: Raft entry %llu is not the record batch expected at offset "
            "%lld: this replica's log has diverged from the leader's",
            p->name, (unsigned long long)entry->index.v,
            (long long)p->log.end.v);
    }
    struct control_batch control = control_of(p, entry, &h);
    e->last_delta = h.last_offset_delta;
    e->max_timestamp = h.max_timestamp;
    e->producer_id = h.producer_id;
    e->producer_epoch = h.producer_epoch;
    e->base_sequence = h.base_sequence;
    e->attributes = h.attributes;
    p->log.end.v += (int64_t)h.last_offset_delta + 1;
    p->log.end_bytes += entry->size;
    producers_append(p->producers, &h, &control);
    if (control.type != CONTROL_NONE) {
        hold_marker(p, h.producer_id);
    }
    if (p->ops.appended != NULL) {
        p->ops.appended(p->arg, p, h.base_offset, entry->payload, entry->size);
    }
}

static void on_appended(void *sm, const struct group_entry *entry)
{
    struct partition *p = sm;
    ASSERT(entry->index.v == p->log.last.v + 1);
    struct log_entry *e = ring_push(&p->log.ring, entry->index);
    *e = (struct log_entry){
        .term = entry->term,
        .type = entry->type,
        .size = entry->size,
        .crc = entry->crc,
        .base_offset = p->log.end,
        .last_delta = -1,
        .max_timestamp = -1,
        .bytes = p->log.end_bytes,
    };
    p->log.last = entry->index;
    mirror_appended(p, entry); /* and the leader epochs */
    if (entry->type == ENTRY_DATA) {
        append_batch(p, entry, e);
        if (p->group == NULL || group_entry_is_stored(p->group, entry->index)) {
            bypass_recovered(p, entry, e);
        }
    } else if (entry->type == ENTRY_CONTROL &&
               control_is_roll(entry->payload, entry->size)) {
        e->rolls = true;
        roll_appended(p, entry->index);
    }
}

/* The overlay of producers is made anew from what is left. */
void producers_rebuild(struct partition *p)
{
    producers_truncate(p->producers);
    for (uint32_t i = 0; i < ring_count(&p->log.ring); i++) {
        const struct log_entry *e = ring_at(&p->log.ring, i);
        if (e->type == ENTRY_DATA &&
            ring_index(&p->log.ring, i).v > p->log.applied.v) {
            struct batch_header h;
            struct group_entry view = ring_view(p, i);
            struct control_batch control = header_of(p, e, &view, &h);
            producers_append(p->producers, &h, &control);
        }
    }
}

static void on_truncated(void *sm, log_index first)
{
    struct partition *p = sm;
    if (first.v > p->log.last.v) {
        return;
    }
    ASSERT(first.v > p->log.applied.v);
    while (ring_count(&p->log.ring) > 0 && p->log.last.v >= first.v) {
        const struct log_entry *e =
            ring_at(&p->log.ring, ring_count(&p->log.ring) - 1);
        p->log.end = e->base_offset;
        p->log.end_bytes = e->bytes;
        ring_pop_back(&p->log.ring);
        p->log.last.v--;
    }
    ASSERT(p->log.last.v == first.v - 1);
    bypass_truncated(p, first);
    roll_truncated(p);
    epochs_truncate(&p->log.epochs, first);
    mirror_truncated(p);
    producers_rebuild(p);
    produce_truncated(p, first);
}

/* ---- commit -------------------------------------------------------------- */
static void apply_batch(struct partition *p, const struct group_entry *entry)
{
    struct batch_header h;
    uint32_t at = ring_find(&p->log.ring, entry->index);
    ASSERT(at < ring_count(&p->log.ring)); /* not settled: in memory */
    struct control_batch control =
        header_of(p, ring_at(&p->log.ring, at), entry, &h);
    ASSERT(h.base_offset.v == p->log.high_watermark.v);
    p->log.high_watermark.v = batch_last_offset(&h).v + 1;
    p->log.applied_bytes += entry->size;
    ASSERT(p->log.applied_bytes <= p->log.end_bytes);
    kafka_offset began =
        producers_apply(p->producers, &h, &control, env_now_ms(p->env));
    if (control.type == CONTROL_ABORT && began.v >= 0) {
        aborted_add(&p->aborted, &(struct aborted_transaction){
                                     h.producer_id, began, h.base_offset});
    }
    if (p->ops.applied != NULL) {
        p->ops.applied(p->arg, p, h.base_offset);
    }
    waiters_signal(&p->waiters);
}

static void on_applied(void *sm, const struct group_entry *entry)
{
    struct partition *p = sm;
    ASSERT(entry->index.v == p->log.applied.v + 1);
    p->log.applied = entry->index;
    mirror_applied(p, entry);
    switch (entry->type) {
        case ENTRY_DATA:
            apply_batch(p, entry);
            break;
        case ENTRY_CONTROL:
            control_apply(p, entry->payload, entry->size);
            waiters_signal(&p->waiters);
            break;
        case ENTRY_NOOP:
        case ENTRY_CONFIG:
            break;
    }
    ASSERT(p->log.start.v <= p->log.high_watermark.v);
    ASSERT(p->log.high_watermark.v <= p->log.end.v);
    partition_turn_later(p);
}

static void on_durable(void *sm, log_index upto)
{
    struct partition *p = sm;
    (void)upto;
    if (produce_awaits_durable(&p->produces)) {
        partition_turn_later(p);
    }
}

static void on_evicted(void *sm, log_index upto)
{
    struct partition *p = sm;
    ASSERT(upto.v <= p->log.applied.v);
    while (ring_count(&p->log.ring) > 0 &&
           ring_index(&p->log.ring, 0).v <= upto.v) {
        ring_pop_front(&p->log.ring);
    }
    if (!aborted_is_empty(&p->aborted)) {
        aborted_forget(&p->aborted, ring_count(&p->log.ring) > 0
                                        ? ring_at(&p->log.ring, 0)->base_offset
                                        : p->log.high_watermark);
    }
}

/* ---- role ---------------------------------------------------------------- */
void partition_fail_waiting(struct partition *p, enum kafka_error error)
{
    produce_fail_waiting(p, error);
    hold_fail(p, error);
    delete_records_fail(p, error);
    disk_reads_role_changed(p);
    partition_turn_later(p);
}

void partition_fail_stalled(struct partition *p)
{
    produce_fail_stalled(p);
    hold_fail(p, KAFKA_REQUEST_TIMED_OUT);
    share_fail_stalled(p);
    if (delete_records_are_waiting(p)) {
        delete_records_fail(p, KAFKA_REQUEST_TIMED_OUT);
        partition_turn_later(p);
    }
}

void partition_fail_closing(struct partition *p)
{
    share_fail_stalled(p);
    partition_fail_waiting(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

void partition_leaderless(struct env_timer *timer)
{
    partition_fail_waiting(timer->arg, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static void on_role_changed(void *sm, const struct group_role *role)
{
    struct partition *p = sm;
    ASSERT(role->term.v >= p->leadership.led_term.v);
    ASSERT(IMPLIES(role->is_leader, role->leader >= 0));
    ASSERT(IMPLIES(role->ready, role->is_leader));
    if (role->leader >= 0 && (int64_t)role->term.v > p->leadership.epoch) {
        p->leadership.epoch = (int32_t)role->term.v;
    }
    if (!role->is_leader && role->leader < 0) {
        /* The answer can soon name who leads now, which saves the client
         * asking (and waiting between its questions). */
        if (!env_timer_running(&p->leadership.leaderless)) {
            env_timer_start(&p->leadership.leaderless, LEADERLESS_MS);
        }
    } else if (!role->is_leader || role->term.v != p->leadership.led_term.v) {
        env_timer_stop(&p->leadership.leaderless);
        partition_fail_waiting(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    p->leadership.led_term = role->is_leader ? role->term : (raft_term_t){0};
    waiters_signal(&p->waiters);
    partition_turn_later(p);
    if (p->ops.role_changed != NULL) {
        p->ops.role_changed(p->arg, p, role);
    }
}

static void on_closed(void *sm)
{
    struct partition *p = sm;
    ASSERT(!partition_is_closed(p));
    p->group = NULL;
    p->life =
        p->life == PARTITION_DELETING ? PARTITION_REMOVING : PARTITION_CLOSED;
    produce_closed(p);
    waiters_signal(&p->waiters);
    env_timer_stop(&p->leadership.leaderless);
    partition_fail_waiting(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
    files_closed(p);
    partition_stop_jobs(p);
    tier_leader_turn(p); /* cancels its requests to peers */
    fetch_closed(p);
    partition_unref(p);
}

const struct group_ops partition_group_ops = {
    .restore = settled_restore,
    .set_aside = replica_files_set_aside,
    .appended = on_appended,
    .truncated = on_truncated,
    .applied = on_applied,
    .durable = on_durable,
    .role_changed = on_role_changed,
    .evicted = on_evicted,
    .settle_begin = settle_begin,
    .settled = settle_end,
    .bypass = bypass_begin,
    .bypass_failed = bypass_fail,
    .catchup = &partition_catchup_ops,
    .closed = on_closed,
};

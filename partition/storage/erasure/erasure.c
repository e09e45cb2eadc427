#include "partition/storage/erasure/erasure.h"

#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/record/roll_marker.h"

/* Records of unknown age are due after this part of the interval. Otherwise
 * every restart or move would postpone their erasure. */
#define RESTORED_PART 10
/* A shard logs this many late partitions at most, once per interval. */
#define WARNINGS_MAX 10

static uint64_t interval_ms(const struct partition *p)
{
    return p->shard->options.erase_ms;
}

/* Tiered segments must keep their bytes, and go by local retention. */
static bool is_enabled(const struct partition *p)
{
    return interval_ms(p) > 0 && !p->config.tier.enabled &&
           partition_tier_list(p)->count == 0;
}

int64_t erasure_segment_age_ms(const struct partition *p)
{
    return is_enabled(p) ? (int64_t)interval_ms(p) / 2 : INT64_MAX;
}

static uint64_t due_from_now(const struct partition *p)
{
    return env_now_ms(p->env) + interval_ms(p);
}

static bool is_due(const struct partition *p, uint64_t due_ms)
{
    return due_ms != 0 && env_now_ms(p->env) >= due_ms;
}

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

/* ---- records below the log start ----------------------------------------- */
static bool has_deleted_records(const struct partition *p)
{
    return is_enabled(p) && partition_segment_count(p) > 0 &&
           p->log.start.v > partition_segment_at(p, 0).base.v &&
           p->log.start.v > p->erasure.erased.v;
}

/* Each segment has its own due time, so a log that is trimmed quickly is never
 * rewritten. Only the newest one's matters, because the others expire. */
static void track_deleted_records(struct partition *p)
{
    struct erasure *e = &p->erasure;
    bool is_restored = e->is_restored;
    e->is_restored = false;
    if (!has_deleted_records(p)) {
        e->due_ms = e->newest_due_ms = 0;
        return;
    }
    size_t i = partition_segment_find(p, (kafka_offset){p->log.start.v - 1});
    kafka_offset newest = partition_segment_at(p, i).base;
    if (e->newest_due_ms == 0 || e->newest.v != newest.v) {
        e->newest = newest;
        e->newest_due_ms = due_from_now(p);
    }
    if (is_restored) {
        e->newest_due_ms =
            earlier(e->newest_due_ms,
                    env_now_ms(p->env) + interval_ms(p) / RESTORED_PART + 1);
    }
    e->due_ms = earlier(i == 0 ? 0 : e->due_ms, e->newest_due_ms);
}

/* This includes a log whose records are all deleted, if a job kept the flush
 * from dropping its segments. */
static bool active_is_due(const struct partition *p)
{
    const struct log_state *active = flush_state(&p->flush);
    return is_due(p, p->erasure.newest_due_ms) &&
           p->erasure.newest.v == active->base.v && active->position > 0;
}

bool erasure_wants_rewrite(const struct partition *p)
{
    const struct erasure *e = &p->erasure;
    return is_due(p, e->newest_due_ms) && is_enabled(p) &&
           segments_closed_count(&p->segments) > 0 &&
           segments_closed(&p->segments)[0].base.v == e->newest.v &&
           flush_log_start(&p->flush).v > e->newest.v &&
           flush_log_start(&p->flush).v > e->erased.v &&
           retention_expired_segments(p) == 0;
}

void erasure_rewritten(struct partition *p, kafka_offset offset)
{
    p->erasure.erased = offset;
    p->erasure.due_ms = p->erasure.newest_due_ms = 0;
}

void erasure_reset(struct partition *p)
{
    p->erasure.erased.v = 0;
    p->erasure.is_restored = true;
}

/* ---- max.compaction.lag.ms ----------------------------------------------- */
static bool exceeds_lag(const struct partition *p, int64_t first_ms)
{
    const struct partition_config *c = &p->config;
    return c->cleanup_compact && !c->compaction_off &&
           partition_tier_list(p)->count == 0 && c->max_compaction_lag_ms > 0 &&
           expiry_age_ms(env_expiry_time(p->env), first_ms) >
               c->max_compaction_lag_ms;
}

/* A batch that is not flushed yet may close the segment, but not by its age if
 * the segment began with a timestamp in the future. */
static bool may_close_by_itself(const struct partition *p)
{
    const struct log_state *active = flush_state(&p->flush);
    return active->next.v != p->log.end.v &&
           clocks_agree(active->first_timestamp, log_state_first_ms(active));
}

/* Release 0.6.0 has closed the previous segment, and no record has followed. */
static bool has_only_roll_marker(const struct log_state *active)
{
    return active->position == ROLL_MARKER_BYTES && active->running_max < 0 &&
           active->next.v == active->base.v + 1;
}

static bool active_exceeds_lag(const struct partition *p)
{
    const struct log_state *active = flush_state(&p->flush);
    return active->position > 0 && p->log.start.v < p->log.end.v &&
           !may_close_by_itself(p) && !has_only_roll_marker(active) &&
           exceeds_lag(p, log_state_first_ms(active));
}

/* Whether the oldest segment that is not compacted must be by now. */
static bool uncompacted_exceeds_lag(const struct partition *p)
{
    kafka_offset from = segments_compacted(&p->segments);
    if (!p->config.cleanup_compact || partition_segment_count(p) == 0) {
        return false;
    }
    size_t i = partition_segment_find(p, from);
    if (i == segments_closed_count(&p->segments)) {
        return active_exceeds_lag(p);
    }
    struct segment s = partition_segment_at(p, i);
    return exceeds_lag(p, s.first_ms) &&
           (p->config.min_compaction_lag_ms <= 0 ||
            expiry_age_ms(env_expiry_time(p->env), segment_time(&s)) >=
                p->config.min_compaction_lag_ms);
}

static void track_compaction(struct partition *p)
{
    struct erasure *e = &p->erasure;
    kafka_offset from = segments_compacted(&p->segments);
    if (!uncompacted_exceeds_lag(p)) {
        e->compaction_due_ms = 0;
    } else if (e->compaction_due_ms == 0 || e->uncompacted.v != from.v) {
        e->compaction_due_ms = due_from_now(p);
        e->uncompacted = from;
    }
}

/* ---- the status ---------------------------------------------------------- */
static uint64_t age_ms(const struct partition_shard *shard, uint64_t due_ms)
{
    uint64_t later_ms =
        env_now_ms(shard->options.env) + shard->options.erase_ms;
    return due_ms != 0 && later_ms > due_ms ? later_ms - due_ms : 0;
}

static enum erasure_wait wait_of(const struct partition *p)
{
    const struct erasure *e = &p->erasure;
    if (p->life != PARTITION_OPEN) {
        return ERASURE_WAITS_FOR_REMOVAL;
    }
    if (partition_awaits_repair(p)) {
        return ERASURE_WAITS_FOR_REPAIR;
    }
    if (e->needed_roll) {
        return roll_is_supported(p) ? ERASURE_WAITS_FOR_ROLL
                                    : ERASURE_WAITS_FOR_LEVEL;
    }
    if (compaction_waits_for_space(p)) {
        return ERASURE_WAITS_FOR_SPACE;
    }
    if (files_in_use(&p->files, FILES_SEND | FILES_RECEIVE)) {
        return ERASURE_WAITS_FOR_PEER;
    }
    return e->due_ms == 0 &&
                   partition_last_stable(p).v < flush_state(&p->flush)->base.v
               ? ERASURE_WAITS_FOR_TRANSACTION
               : ERASURE_WAITS_FOR_TURN;
}

static void add_status(struct partition_shard *shard, const char *name,
                       uint64_t due_ms, enum erasure_wait wait)
{
    struct shard_erasure *pass = &shard->erasure;
    struct erasure_status status = {
        .age_ms = age_ms(shard, due_ms),
        .wait = wait,
        .needs_level = wait == ERASURE_WAITS_FOR_LEVEL};
    erasure_status_add(&pass->status, status);
    if (status.age_ms > ERASURE_DEADLINE_INTERVALS * shard->options.erase_ms &&
        env_now_ms(shard->options.env) >= pass->next_warning_ms &&
        pass->n_warnings < WARNINGS_MAX) {
        pass->n_warnings++;
        log_warn("partition",
                 "%s: erasure is late: deleted data has been kept for %llu s, "
                 "because %s",
                 name, (unsigned long long)status.age_ms / 1000,
                 erasure_wait_text(wait));
    }
}

void erasure_pass_ended(struct partition_shard *shard)
{
    const struct partition_shard_options *o = &shard->options;
    struct shard_erasure *pass = &shard->erasure;
    if (o->erase_ms > 0 && o->wal_erasure_due_ms != NULL) {
        add_status(shard, "the WAL", o->wal_erasure_due_ms(o->erasure_arg),
                   ERASURE_WAITS_FOR_WAL);
    }
    if (o->erasure_status != NULL) {
        erasure_status_publish(o->erasure_status, pass->status);
    }
    *pass = (struct shard_erasure){.next_warning_ms =
                                       pass->n_warnings > 0
                                           ? env_now_ms(o->env) + o->erase_ms
                                           : pass->next_warning_ms};
}

/* ---- the periodic pass --------------------------------------------------- */
/* A follower gives its leader one pass to close the segment unasked. */
static void close_active_segment(struct partition *p)
{
    bool needed_before = p->erasure.needed_roll;
    p->erasure.needed_roll = active_is_due(p) || active_exceeds_lag(p);
    if (p->erasure.needed_roll && (needed_before || partition_role(p).ready)) {
        roll_request(p);
    }
}

void erasure_maintain(struct partition *p)
{
    struct erasure *e = &p->erasure;
    if (p->life == PARTITION_OPEN && !flush_is_unusable(&p->flush)) {
        track_deleted_records(p);
        track_compaction(p);
        close_active_segment(p);
    } else if (p->life == PARTITION_STUCK && e->removal_due_ms == 0) {
        e->removal_due_ms = due_from_now(p);
    }
    uint64_t due_ms = p->life == PARTITION_OPEN
                          ? earlier(e->due_ms, e->compaction_due_ms)
                          : e->removal_due_ms;
    if (due_ms != 0 && interval_ms(p) > 0) {
        add_status(p->shard, p->name, due_ms, wait_of(p));
    }
}

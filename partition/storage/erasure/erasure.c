#include "partition/storage/erasure/erasure.h"

#include "base/env/env_clock.h"
#include "base/feature_level.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"

#define ROLL_MARKER_BYTES 78

/* Tiered segments must keep their bytes, and go by local retention. */
static bool is_enabled(const struct partition *p)
{
    return p->shard->options.erase_ms > 0 && !p->config.tier.enabled &&
           partition_tier_list(p)->count == 0;
}

/* ---- roll markers -------------------------------------------------------- */
bool erasure_is_roll_marker(const struct log_entry *e)
{
    return (e->attributes & BATCH_CONTROL) != 0 &&
           e->producer_id == ROLL_MARKER_PRODUCER_ID;
}

int64_t erasure_segment_age_ms(const struct partition *p)
{
    return is_enabled(p) ? (int64_t)p->shard->options.erase_ms / 2 : INT64_MAX;
}

/* The marker has no timestamp, so it changes no lookup by time. */
static void append_roll_marker(struct partition *p, const char *reason)
{
    struct batch_builder builder;
    uint8_t header[BATCH_HEADER_SIZE];
    const uint8_t *batch;
    size_t size;
    log_index index;
    kafka_offset offset = p->log.end;
    control_batch_make(&builder, ROLL_MARKER_PRODUCER_ID, 0,
                       &(struct control_batch){.type = CONTROL_COMMIT}, -1,
                       &batch, &size);
    ASSERT(size == ROLL_MARKER_BYTES);
    batch_stamp(batch, size, offset, (int32_t)partition_role(p).term.v, -1, -1,
                header);
    struct iovec payload[] = {
        {header, sizeof header},
        {(void *)(uintptr_t)(batch + sizeof header), size - sizeof header}};
    if (group_propose(p->group, ENTRY_DATA, payload, 2, &index) == ERR_OK) {
        p->erasure.marker = index;
        log_info("partition",
                 "%s: closing the active segment at offset %lld, %s", p->name,
                 (long long)offset.v, reason);
    }
    batch_builder_free(&builder);
}

static bool may_append(struct partition *p)
{
    struct group_role role = partition_role(p);
    return role.is_leader && role.ready && !p->config.deleted &&
           mirror_check_write(p) == KAFKA_NONE &&
           group_level(p->group) >= LEVEL_TRANSACTIONS &&
           (p->erasure.marker.v <= flush_state(&p->flush)->index.v ||
            p->erasure.marker.v > p->log.last.v);
}

static bool has_only_roll_marker(const struct log_state *active)
{
    return active->position == ROLL_MARKER_BYTES && active->running_max < 0 &&
           active->next.v == active->base.v + 1;
}

/* A batch that is not flushed yet may close the segment without a marker, but
 * not by its age if the segment began with a timestamp in the future. */
static bool may_close_by_itself(const struct partition *p)
{
    const struct log_state *active = flush_state(&p->flush);
    return active->next.v != p->log.end.v &&
           clocks_agree(active->first_timestamp, log_state_first_ms(active));
}

static bool awaits_compaction(const struct partition *p)
{
    const struct log_state *active = flush_state(&p->flush);
    const struct partition_config *c = &p->config;
    return c->cleanup_compact && !c->compaction_off &&
           c->max_compaction_lag_ms > 0 && active->position > 0 &&
           !may_close_by_itself(p) && !has_only_roll_marker(active) &&
           expiry_age_ms(env_expiry_time(p->env), log_state_first_ms(active)) >
               c->max_compaction_lag_ms;
}

/* ---- records below the log start ----------------------------------------- */
static bool is_due(const struct partition *p)
{
    return p->erasure.due_ms != 0 && env_now_ms(p->env) >= p->erasure.due_ms;
}

/* Starts the wait when the first segment gets deleted records, and again for
 * the next segment: a log that is trimmed quickly is never rewritten. */
static void track_first_segment(struct partition *p)
{
    struct erasure *e = &p->erasure;
    kafka_offset start = flush_log_start(&p->flush);
    kafka_offset base = partition_segment_count(p) > 0
                            ? partition_segment_at(p, 0).base
                            : start;
    if (!is_enabled(p) || start.v <= base.v || start.v <= e->erased.v) {
        e->due_ms = 0;
    } else if (e->due_ms == 0 || e->base.v != base.v) {
        e->due_ms = env_now_ms(p->env) + p->shard->options.erase_ms;
        e->base = base;
    }
}

bool erasure_wants_rewrite(const struct partition *p)
{
    return is_due(p) && is_enabled(p) &&
           segments_closed_count(&p->segments) > 0 &&
           segments_closed(&p->segments)[0].base.v == p->erasure.base.v &&
           retention_expired_segments(p) == 0;
}

void erasure_rewritten(struct partition *p, kafka_offset offset)
{
    p->erasure.erased = offset;
    p->erasure.due_ms = 0;
}

void erasure_reset(struct partition *p)
{
    p->erasure.erased.v = 0;
}

/* A flush drops the segments of an empty log, unless a job was using them. Any
 * entry makes every replica flush again. */
static void flush_empty_log(struct partition *p)
{
    struct erasure *e = &p->erasure;
    if (!is_enabled(p) || p->log.start.v < p->log.end.v) {
        e->had_records = true;
        e->empty_due_ms = 0;
    } else if (e->had_records || (e->empty_due_ms == 0 && is_due(p))) {
        e->had_records = false;
        e->empty_due_ms = env_now_ms(p->env) + p->shard->options.erase_ms / 2;
    } else if (e->empty_due_ms != 0 && env_now_ms(p->env) >= e->empty_due_ms) {
        e->empty_due_ms = 0;
        retention_touch(p);
    }
}

void erasure_maintain(struct partition *p)
{
    track_first_segment(p);
    flush_empty_log(p);
    if (p->log.start.v == p->log.end.v) {
        return;
    }
    if (is_due(p) && segments_closed_count(&p->segments) == 0 &&
        may_append(p)) {
        append_roll_marker(p, "to erase its deleted records");
    } else if (awaits_compaction(p) && may_append(p)) {
        append_roll_marker(p, "because of max.compaction.lag.ms");
    }
}

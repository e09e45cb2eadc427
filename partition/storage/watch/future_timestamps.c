#include "partition/storage/watch/future_timestamps.h"

#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/stats.h"
#include "partition/tier/tier_leader.h"

/* Producers may be this far ahead by default (message.timestamp.after.max.ms).
 * The alert has the same threshold. */
#define WARN_AHEAD_MS 3600000

struct search {
    int64_t now_ms;
    struct future_timestamps found;
};

static void add(void *arg, int64_t timestamp_ms, kafka_offset end)
{
    struct search *s = arg;
    if (timestamp_ms <= s->now_ms + CLOCK_TOLERANCE_MS) {
        return;
    }
    int64_t ahead_ms = timestamp_ms - s->now_ms;
    if (ahead_ms > s->found.ahead_ms) {
        s->found.ahead_ms = ahead_ms;
    }
    if (ahead_ms > WARN_AHEAD_MS && end.v > s->found.end.v) {
        s->found.end = end;
    }
}

static struct future_timestamps search(const struct partition *p)
{
    const struct partition_config *c = &p->config;
    struct search s = {.now_ms = env_wall_ms(p->env)};
    /* A mirror follows the log start of its source. */
    bool expires = c->cleanup_delete && c->retention_ms >= 0 &&
                   mirror_check_write(p) == KAFKA_NONE;
    bool has_min_lag = c->cleanup_compact && c->min_compaction_lag_ms > 0;
    kafka_offset start = p->log.start;
    if (expires && partition_tier_list(p)->count > 0) {
        tier_leader_each_retention_time(p, add, &s);
        kafka_offset uploaded = partition_tiered_end(p);
        start = uploaded.v > start.v ? uploaded : start;
    }
    size_t n = expires || has_min_lag ? partition_segment_count(p) : 0;
    for (size_t i = 0; i < n; i++) {
        struct segment segment = partition_segment_at(p, i);
        if (segment.end.v <= start.v || segment.bytes == 0) {
            continue;
        }
        add(&s, segment_time(&segment), segment.end);
        s.found.is_in_active_segment =
            i == segments_closed_count(&p->segments) &&
            s.found.end.v == segment.end.v;
    }
    return s.found;
}

void future_timestamps_check(struct partition *p)
{
    struct future_timestamps before = p->retention.future, now = {0};
    if (partition_role(p).is_leader && partition_role(p).ready) {
        now = search(p);
    }
    p->retention.future = now;
    /* The offset is reported again once it is final. */
    if (now.end.v > 0 && (before.end.v == 0 || (before.is_in_active_segment &&
                                                !now.is_in_active_segment))) {
        log_warn("partition",
                 "%s: a timestamp in the future holds back retention or "
                 "compaction; check the clocks of the producers and brokers "
                 "ahead_seconds=%lld end_offset=%lld active_segment=%s",
                 p->name, (long long)now.ahead_ms / 1000, (long long)now.end.v,
                 now.is_in_active_segment ? "true" : "false");
    }
}

uint64_t partition_future_timestamp_ms(const struct partition *p)
{
    return (uint64_t)p->retention.future.ahead_ms;
}

#include "raft/host/wal_pacing.h"

#include "base/assert.h"
#include "base/env/scheduler/flow_limit.h"

/* Entries share a mark until it covers this many bytes. */
#define MARK_BYTES (WAL_PACING_BYTES_MIN / 4)

/* With three replicas, a broker leads a third of what it writes. */
#define OWN_PART 3

/* A longer wait in the queue shows that the disk is busy. */
#define BUSY_MS 50
#define BUSY_KEPT_MS 2000

#define PAUSE_MS_MAX 1500

#define HELD_GAP_MS 1000
#define HELD_MS_MAX 4000
/* A shorter backlog is a hiccup, which a pause would only prolong. */
#define OVERLOAD_MS 3000

static struct wal_pacing_mark *mark_at(struct wal_pacing *p, uint32_t i)
{
    return &p->marks[(p->head + i) % WAL_PACING_MARKS];
}

static bool needs_mark(struct wal_pacing *p)
{
    uint64_t before = p->n > 1 ? mark_at(p, p->n - 2)->total : p->durable_total;
    return p->n == 0 ||
           (p->n < WAL_PACING_MARKS && p->total - before >= MARK_BYTES);
}

void wal_pacing_appended(struct wal_pacing *p, uint64_t position, uint64_t size,
                         uint64_t now_ms)
{
    ASSERT(position >= p->position);
    p->n += needs_mark(p);
    p->total += size;
    p->position = position;
    *mark_at(p, p->n - 1) =
        (struct wal_pacing_mark){.position = position,
                                 .total = p->total,
                                 .heavy_total = p->heavy_total,
                                 .queued_bytes = p->total - p->durable_total,
                                 .ms = now_ms};
}

void wal_pacing_note_heavy(struct wal_pacing *p, uint64_t size)
{
    if (p->n == 0) {
        return; /* a host without a WAL */
    }
    p->heavy_total += size;
    mark_at(p, p->n - 1)->heavy_total = p->heavy_total;
    p->heavy_position = p->position;
}

uint64_t wal_pacing_pause_ms(uint64_t wait_ms)
{
    uint64_t ms =
        wait_ms > WAL_PACING_LATE_MS ? 2 * (wait_ms - WAL_PACING_LATE_MS) : 0;
    return ms < PAUSE_MS_MAX ? ms : PAUSE_MS_MAX;
}

void wal_pacing_durable(struct wal_pacing *p, uint64_t position,
                        uint64_t now_ms)
{
    p->durable_position = position;
    for (; p->n > 0 && mark_at(p, 0)->position <= position; p->n--) {
        const struct wal_pacing_mark *m = mark_at(p, 0);
        if (m->heavy_total > p->durable_heavy_total) {
            p->paused_until_ms = now_ms + wal_pacing_pause_ms(now_ms - m->ms);
        }
        p->durable_total = m->total;
        p->durable_heavy_total = m->heavy_total;
        p->limit = flow_limit_next(p->limit, m->queued_bytes, now_ms - m->ms,
                                   WAL_PACING_MS);
        if (now_ms - m->ms > BUSY_MS) {
            p->busy_until_ms = now_ms + BUSY_KEPT_MS;
        }
        p->head = (p->head + 1) % WAL_PACING_MARKS;
    }
}

bool wal_pacing_is_busy(const struct wal_pacing *p, uint64_t now_ms)
{
    return now_ms < p->busy_until_ms ||
           (p->n > 0 && now_ms - p->marks[p->head].ms > BUSY_MS);
}

bool wal_pacing_is_crowded(const struct wal_pacing *p)
{
    return p->position >= p->durable_position + WAL_PACING_RECORDS;
}

bool wal_pacing_admits(const struct wal_pacing *p, uint64_t size,
                       uint64_t now_ms)
{
    uint64_t limit =
        p->limit > WAL_PACING_BYTES_MIN ? p->limit : WAL_PACING_BYTES_MIN;
    bool fits =
        p->total - p->durable_total + size <= limit ||
        p->heavy_total - p->durable_heavy_total + size <= limit / OWN_PART;
    /* A pause must not leave the disk idle. */
    bool pauses = now_ms < p->paused_until_ms && p->n > 0 &&
                  wal_pacing_is_overloaded(p, now_ms);
    return !pauses && (p->heavy_position <= p->durable_position ||
                       (fits && !wal_pacing_is_crowded(p)));
}

void wal_pacing_note_held(struct wal_pacing *p, uint64_t now_ms)
{
    if (now_ms > p->held_last_ms + HELD_GAP_MS) {
        p->held_since_ms = now_ms;
    }
    p->held_last_ms = now_ms;
}

uint32_t wal_pacing_held_ms(const struct wal_pacing *p, uint64_t now_ms)
{
    ASSERT(now_ms >= p->held_last_ms); /* all callers use one clock */
    uint64_t ms = p->held_last_ms - p->held_since_ms;
    return now_ms > p->held_last_ms + HELD_GAP_MS ? 0
           : ms < HELD_MS_MAX                     ? (uint32_t)ms
                                                  : HELD_MS_MAX;
}

bool wal_pacing_is_overloaded(const struct wal_pacing *p, uint64_t now_ms)
{
    return wal_pacing_held_ms(p, now_ms) >= OVERLOAD_MS;
}

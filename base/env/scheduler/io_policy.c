#include "base/env/scheduler/io_policy.h"

#include "base/assert.h"
#include "base/env/env.h"

#define MS UINT64_C(1000000)

#define DEPTH_MIN (IO_DEPTH_ONE / 8)
#define DEPTH_INITIAL (2 * IO_DEPTH_ONE)
#define DEPTH_MAX (256 * IO_DEPTH_ONE)
#define INTERVAL_NS (100 * MS)
/* Commits and steps that are older no longer describe the load. */
#define RECENT_NS (2000 * MS)
/* Background I/O may delay a commit by its baseline, within these bounds. */
#define DELAY_MIN_NS (3 * MS)
#define DELAY_MAX_NS (20 * MS)
/* Background I/O gets at least one byte for this many committed bytes. */
#define COMMIT_WEIGHT 4
/* It remembers a shortfall or a surplus up to this size. */
#define OWED_MAX (INT64_C(2) << 20)
/* What a first commit or a flush may have to wait for. */
#define SLICE_MAX_NS (50 * MS)
/* A commit that takes longer shows that the device is saturated. */
#define SATURATED_NS (100 * MS)
#define SATURATED_SLICE (4 * IO_SLICE_MIN)
#define PAUSE_MAX_NS (500 * MS)
/* Running steps hang if none ends for four times the last step's duration,
 * within these bounds. */
#define HANG_MIN_NS (1000 * MS)
#define HANG_MAX_NS (10000 * MS)

static const uint64_t weights[IO_CLASSES] = {
    [IO_FLUSH] = 64,  [IO_CONSUME] = 16, [IO_COPY] = 8,
    [IO_COMPACT] = 4, [IO_UPLOAD] = 4,   [IO_SCRUB] = 1};

static uint64_t at_least(uint64_t value, uint64_t low)
{
    return value < low ? low : value;
}

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high)
{
    return value > high ? high : at_least(value, low);
}

static bool has_commits(const struct io_policy *p, uint64_t now_ns)
{
    return p->committed_ns != 0 && now_ns < p->committed_ns + RECENT_NS;
}

static uint32_t all_waiting(const struct io_policy *p)
{
    uint32_t n = 0;
    for (int c = 0; c < IO_CLASSES; c++) {
        n += p->waiting[c];
    }
    return n;
}

void io_policy_init(struct io_policy *p)
{
    *p = (struct io_policy){.depth = DEPTH_INITIAL};
}

/* ---- the depth ----------------------------------------------------------- */
/* The next depth in percent of the current one, by the commits' delay. Small
 * errors change it little, so that noise averages out. */
static uint64_t percent_for_commits(const struct io_policy *p)
{
    const struct io_interval *i = &p->interval;
    ASSERT(i->commits > 0 && i->steps > 0);
    uint64_t allowed = clamp(p->baseline_ns, DELAY_MIN_NS, DELAY_MAX_NS);
    uint64_t delay =
        at_least(i->commit_ns / i->commits, p->baseline_ns) - p->baseline_ns;
    if (p->owed > 0) {
        return p->owed < OWED_MAX ? 125 : 200;
    }
    if (p->depth <= IO_DEPTH_ONE && delay > allowed) {
        /* A commit waits for the device twice, so one slice can delay it twice.
         * Pauses would make that delay rarer, but not shorter. */
        allowed = at_least(allowed, 2 * i->slice_ns / i->steps);
        if (delay < allowed) {
            return clamp(100 * IO_DEPTH_ONE / p->depth, 100, 125);
        }
    }
    return 125 - clamp(25 * delay / allowed, 0, 65);
}

static uint64_t next_percent(const struct io_policy *p, uint64_t now_ns)
{
    const struct io_interval *i = &p->interval;
    if (i->commits > 0) {
        return percent_for_commits(p);
    }
    if (i->slice_ns / i->steps > SLICE_MAX_NS && p->depth > IO_DEPTH_ONE) {
        return 75;
    }
    return has_commits(p, now_ns) ? 100 : 150;
}

static void adjust_depth(struct io_policy *p, uint64_t now_ns)
{
    p->owed += (int64_t)(p->interval.commit_bytes / COMMIT_WEIGHT) -
               (int64_t)p->interval.step_bytes;
    p->owed = p->owed > OWED_MAX ? OWED_MAX : p->owed;
    p->owed = p->owed < -OWED_MAX ? -OWED_MAX : p->owed;
    if (!p->interval.waited && p->owed > 0) {
        p->owed = 0; /* it got all that it wanted */
    }
    uint64_t percent = next_percent(p, now_ns);
    if (percent < 100 || p->interval.waited || p->interval.sliced) {
        p->depth = (uint32_t)clamp((p->depth * percent + 50) / 100, DEPTH_MIN,
                                   DEPTH_MAX);
    }
    p->interval = (struct io_interval){.start_ns = now_ns};
}

void io_policy_commit(struct io_policy *p, uint64_t now_ns, uint64_t ns,
                      uint64_t bytes)
{
    bool undisturbed = now_ns >= p->ended_ns + ns &&
                       (p->running == 0 || now_ns <= p->resume_ns);
    if (undisturbed) {
        p->baseline_ns =
            p->baseline_ns == 0 ? ns : (7 * p->baseline_ns + ns) / 8;
        p->baseline_at_ns = now_ns;
    }
    if (ns > SATURATED_NS && bytes >= IO_SLICE_MIN) {
        p->saturated_until_ns = now_ns + RECENT_NS;
    }
    p->committed_ns = now_ns;
    p->last_commit_ns = ns;
    p->interval.commits++;
    p->interval.commit_ns += ns;
    p->interval.commit_bytes += bytes;
}

/* ---- turns --------------------------------------------------------------- */
void io_policy_add(struct io_policy *p, enum io_class io_class, uint64_t now_ns)
{
    ASSERT(io_class >= IO_FIRST_SCHEDULED && io_class < IO_CLASSES);
    if (p->running == 0 && now_ns > p->progress_ns + RECENT_NS) {
        p->depth = p->depth < DEPTH_INITIAL ? p->depth : DEPTH_INITIAL;
        p->interval = (struct io_interval){.start_ns = now_ns};
    }
    /* A class saves no share while it is idle. */
    p->used[io_class] = at_least(p->used[io_class], p->served);
    p->waiting[io_class]++;
}

static enum io_class next_class(const struct io_policy *p)
{
    enum io_class best = IO_COMMIT;
    for (enum io_class c = IO_FIRST_SCHEDULED; c < IO_CLASSES; c++) {
        if (p->waiting[c] > 0 &&
            (best == IO_COMMIT || p->used[c] < p->used[best])) {
            best = c;
        }
    }
    ASSERT(best != IO_COMMIT);
    return best;
}

/* One unreadable file must not stop all other work. Consumers' reads begin at
 * once, because their requests fail if the reads hang too. */
static void forget_hanging_steps(struct io_policy *p, uint64_t now_ns)
{
    uint64_t limit = clamp(4 * p->last_step_ns, HANG_MIN_NS, HANG_MAX_NS);
    if (p->running > 0 && now_ns >= p->progress_ns + limit) {
        p->epoch++;
        p->running = 0;
        p->draining = false;
        p->released = p->waiting[IO_CONSUME];
    }
}

bool io_policy_next(struct io_policy *p, uint64_t now_ns, struct io_grant *out)
{
    uint32_t steps_max = (uint32_t)at_least(p->depth / IO_DEPTH_ONE, 1);
    uint32_t waiting = all_waiting(p);
    if (waiting == 0) {
        return false;
    }
    forget_hanging_steps(p, now_ns);
    ASSERT(p->depth >= DEPTH_MIN && p->depth <= DEPTH_MAX);
    ASSERT(p->released <= p->waiting[IO_CONSUME]);
    bool is_urgent = p->released == 0 && p->waiting[IO_FLUSH] > 0 &&
                     now_ns < p->saturated_until_ns;
    if (p->released == 0 && !is_urgent &&
        (p->running >= steps_max || p->draining)) {
        p->interval.waited = true;
        return false;
    }
    enum io_class c = p->released > 0 ? IO_CONSUME
                      : is_urgent     ? IO_FLUSH
                                      : next_class(p);
    /* Few steps get larger slices, which are more efficient. */
    uint64_t sharers = clamp(p->running + waiting, 1, steps_max);
    uint64_t slice = IO_SLICE_MIN * p->depth / IO_DEPTH_ONE / sharers;
    *out = (struct io_grant){
        .io_class = c,
        .start_ns = is_urgent ? now_ns : at_least(p->resume_ns, now_ns),
        .slice_bytes = at_least(slice - slice % ENV_BLOCK_SIZE,
                                is_urgent ? SATURATED_SLICE : IO_SLICE_MIN),
        .epoch = p->epoch};
    ASSERT(p->waiting[c] > 0);
    p->released -= p->released > 0;
    p->waiting[c]--;
    p->running++;
    p->served = at_least(p->served, p->used[c]);
    p->progress_ns = at_least(p->progress_ns, out->start_ns);
    p->interval.waited |= out->start_ns > now_ns;
    return true;
}

/* The pause after a step that took `ns`. */
static uint64_t pause_ns(struct io_policy *p, uint64_t now_ns, uint64_t ns)
{
    uint64_t pause = 0;
    if (!has_commits(p, now_ns)) {
        p->draining = false;
        return 0;
    }
    /* A flush that is late no longer waits at all, which is worse. */
    if (p->depth < IO_DEPTH_ONE && p->waiting[IO_FLUSH] == 0) {
        pause = ns * (IO_DEPTH_ONE - p->depth) / p->depth;
    }
    p->draining |= now_ns >= p->baseline_at_ns + RECENT_NS;
    if (p->draining && p->running == 0) {
        /* Long enough for the write in flight to end, and for another. */
        pause = at_least(pause, 3 * p->last_commit_ns);
        p->draining = false;
        p->baseline_at_ns = now_ns;
    }
    return clamp(pause, 0, PAUSE_MAX_NS);
}

void io_policy_done(struct io_policy *p, const struct io_grant *grant,
                    uint64_t now_ns, uint64_t ns, uint64_t bytes)
{
    struct io_interval *i = &p->interval;
    ASSERT(grant->epoch <= p->epoch && grant->slice_bytes >= IO_SLICE_MIN);
    p->last_step_ns = ns;
    if (grant->epoch != p->epoch) {
        return;
    }
    ASSERT(p->running > 0);
    p->running--;
    p->used[grant->io_class] += 1 + ns / weights[grant->io_class];
    p->ended_ns = at_least(p->ended_ns, now_ns);
    p->progress_ns = at_least(p->progress_ns, now_ns);
    i->steps++;
    i->step_bytes += bytes;
    i->slice_ns += ns / at_least(bytes / grant->slice_bytes, 1);
    i->sliced |= bytes > grant->slice_bytes;
    if (now_ns >= i->start_ns + INTERVAL_NS) {
        adjust_depth(p, now_ns);
    }
    p->resume_ns = at_least(p->resume_ns, now_ns + pause_ns(p, now_ns, ns));
    ASSERT(p->running > 0 || !p->draining);
}

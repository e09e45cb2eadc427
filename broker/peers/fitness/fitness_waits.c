#include "broker/peers/fitness/fitness_waits.h"

#include <string.h>

#include "base/assert.h"
#include "broker/peers/fitness/fitness_links.h"
#include "broker/peers/fitness/fitness_meter.h"

/* A fault begins when waits of at least SLOW_WAIT_MS fill SLOW_TICKS of the
 * meter's ticks. That is a little longer than a stalled disk or a stuck link
 * needs to be found, so that those are reported under their own names. */
#define SLOW_TICKS 24
/* It ends when neither requests nor background work have been slow for so
 * long. */
#define CALM_TICKS 30
/* A flush is taken to run at the rate of the previous one, until it has taken
 * this many times as long as that rate predicts. */
#define FLUSH_OVERDUE_FACTOR 4
/* A shard that sends no sample for longer is blocked, and not just short of
 * CPU. */
#define SHARD_SILENT_MS 2000
/* No saturated disk moves so little. */
#define IDLE_DISK_KIB 1024

_Static_assert(WAIT_METER_TICKS < 64, "the slow ticks are a uint64_t");
_Static_assert(LIMIT_DATA_DIRS <= 32, "a set of directories is a uint32_t");

static uint32_t larger(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}

static uint32_t smaller(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

/* ---- the shards' samples --------------------------------------------------
 */
static void move_counts(struct wait_sample *to, struct wait_sample *from)
{
    to->bytes += from->bytes;
    to->batches += from->batches;
    from->bytes = from->batches = 0;
}

/* The counts of a sample that no tick has seen are kept. */
void shard_input_put(struct shard_input *shard, const struct wait_input *in)
{
    struct wait_samples old = shard->newest.requests;
    struct wait_samples *now = &shard->newest.requests;
    *shard = (struct shard_input){.newest = *in, .started = true};
    move_counts(&now->broker, &old.broker);
    for (int i = 0; i < LIMIT_DATA_DIRS; i++) {
        move_counts(&now->directories[i], &old.directories[i]);
    }
}

static void sample_take(struct wait_sample *sum, struct wait_sample *s)
{
    sum->cause = s->ms > sum->ms ? s->cause : sum->cause;
    sum->ms = larger(sum->ms, s->ms);
    sum->stuck_ms = larger(sum->stuck_ms, s->stuck_ms);
    move_counts(sum, s);
}

/* An estimate, because a flush of several seconds completes all at once. */
static uint64_t flushed_in_tick(const struct flush_sample *f, uint32_t age_ms)
{
    uint64_t expected = f->previous_bytes_per_ms * ((uint64_t)f->ms + age_ms);
    return expected / FLUSH_OVERDUE_FACTOR < f->bytes
               ? f->previous_bytes_per_ms * FITNESS_TICK_MS
               : 0;
}

void shard_input_take(struct shard_input *shard, struct wait_input *sum)
{
    struct wait_input *in = &shard->newest;
    sample_take(&sum->requests.broker, &in->requests.broker);
    sum->held_ms = larger(sum->held_ms, in->held_ms);
    if (shard->age_ms > SHARD_SILENT_MS) {
        struct wait_sample blocked = {.ms = shard->age_ms - SHARD_SILENT_MS,
                                      .stuck_ms = shard->age_ms,
                                      .cause = WAIT_EVENT_LOOP};
        sample_take(&sum->requests.broker, &blocked);
    }
    for (int i = 0; i < LIMIT_DATA_DIRS; i++) {
        struct wait_sample *directory = &sum->requests.directories[i];
        sample_take(directory, &in->requests.directories[i]);
        if (in->flushes[i].blocks_appends) {
            /* Other brokers' producers wait for the followers here. */
            struct wait_sample appends = {.ms = in->flushes[i].ms,
                                          .cause = WAIT_SEGMENT_FLUSH};
            sample_take(directory, &appends);
        }
        directory->bytes += flushed_in_tick(&in->flushes[i], shard->age_ms);
        sum->flushes[i].ms = larger(sum->flushes[i].ms, in->flushes[i].ms);
        sum->flushes[i].bytes += in->flushes[i].bytes;
    }
    if (shard->started) {
        shard->age_ms = larger(shard->age_ms, shard->age_ms + FITNESS_TICK_MS);
    }
}

/* ---- the meter ----------------------------------------------------------- */
/* A wait grows by at most one tick, whatever the clock did meanwhile. */
static void meter_tick(struct wait_meter *m, const struct wait_sample *requests,
                       uint32_t flush_ms, uint32_t link_ms)
{
    m->request_ms = smaller(requests->ms, m->request_ms + FITNESS_TICK_MS);
    m->flush_ms = smaller(flush_ms, m->flush_ms + FITNESS_TICK_MS);
    m->link_ms = smaller(link_ms, m->link_ms + FITNESS_TICK_MS);
    m->cause = requests->cause;
    m->slow <<= 1;
    if (m->request_ms >= SLOW_WAIT_MS) {
        uint32_t n = smaller(m->request_ms / FITNESS_TICK_MS, WAIT_METER_TICKS);
        m->slow |= (UINT64_C(1) << n) - 1;
    }
    m->slow &= (UINT64_C(1) << WAIT_METER_TICKS) - 1;
    memmove(m->ticks + 1, m->ticks, sizeof m->ticks - sizeof *m->ticks);
    m->ticks[0] = (struct wait_tick){
        .request_ms = m->request_ms,
        .flush_ms = m->flush_ms,
        .link_ms = m->link_ms,
        .served = {[WRITE_KIB] = (uint32_t)(requests->bytes >> 10),
                   [WRITE_BATCHES] = requests->batches}};
}

/* The longest wait of each kind in the newest ticks. */
static struct wait_tick peaks(const struct wait_meter *m, int n_ticks)
{
    struct wait_tick peak = {0};
    for (int i = 0; i < n_ticks; i++) {
        peak.request_ms = larger(peak.request_ms, m->ticks[i].request_ms);
        peak.flush_ms = larger(peak.flush_ms, m->ticks[i].flush_ms);
        peak.link_ms = larger(peak.link_ms, m->ticks[i].link_ms);
    }
    return peak;
}

static uint32_t peak_ms(const struct wait_meter *m, int n_ticks)
{
    struct wait_tick peak = peaks(m, n_ticks);
    return larger(peak.request_ms, larger(peak.flush_ms, peak.link_ms));
}

static uint32_t per_s(const struct wait_meter *m, enum write_unit unit)
{
    uint64_t n = 0;
    for (int i = 0; i < RATE_TICKS; i++) {
        n += m->ticks[i].served[unit];
    }
    return (uint32_t)(n * 1000 / RATE_TICKS / FITNESS_TICK_MS);
}

/* ---- the rules ----------------------------------------------------------- */
static void measure_waits(const struct wait_meter *m,
                          const struct wait_sample *requests, uint32_t *of)
{
    bool frequent = __builtin_popcountll(m->slow) >= SLOW_TICKS;
    of[MEASURE_WAIT_MS] = frequent ? m->request_ms : 0;
    of[MEASURE_STUCK_MS] = smaller(requests->stuck_ms, m->request_ms);
    of[MEASURE_RECENT_MS] = peak_ms(m, CALM_TICKS);
    of[MEASURE_RECENT_LINK_MS] = peaks(m, CALM_TICKS).link_ms;
    of[MEASURE_LINK_WAIT_MS] =
        smaller(of[MEASURE_WAIT_MS], of[MEASURE_RECENT_LINK_MS]);
}

static uint32_t busy_followers(const struct fitness_subject *s, uint32_t ms)
{
    uint32_t n = 0;
    for (uint64_t left = s->peers; left != 0; left &= left - 1) {
        const uint32_t *of = s->all[__builtin_ctzll(left)].of;
        n += (of[MEASURE_DISK_KIB] >= BUSY_DISK_KIB ||
              of[MEASURE_DISK_WRITES] >= BUSY_DISK_WRITES) &&
             of[MEASURE_PEAK_MS] > ms / OUTLIER_FACTOR;
    }
    return n;
}

/* Whether this broker waits for a flush although its WAL's disk is idle, or is
 * still demoted for such a wait. */
static bool has_slow_flush(const struct wait_judge *j,
                           const struct wait_input *in, const uint32_t *own)
{
    return (j->broker.meter.faulty && j->broker.cause == WAIT_SEGMENT_FLUSH) ||
           (in->requests.broker.cause == WAIT_SEGMENT_FLUSH &&
            in->disk_kib_per_s < IDLE_DISK_KIB &&
            own[MEASURE_WAL_PENDING_MS] < SLOW_WAIT_MS);
}

/* Peers also hold their producers back for a faulty follower, which that must
 * not excuse. The waits of their requests still do. */
static void ignore_held_producers(const struct fitness_cluster *c,
                                  struct fitness_measures *all)
{
    for (int i = 0; i < c->n; i++) {
        if (i != c->self && all[i].of[MEASURE_OVERLOADED]) {
            all[i].of[MEASURE_OVERLOADED] = 0;
            all[i].of[MEASURE_PEAK_MS] = all[i].of[MEASURE_BROKER_PEAK_MS];
        }
    }
}

static void judge_scope(struct wait_scope *s,
                        const struct fitness_subject *subject,
                        enum fitness_cause cause, uint64_t now_ms)
{
    struct wait_meter *m = &s->meter;
    bool faulty = fitness_rule_holds(cause, m->faulty, subject);
    if (faulty && !m->faulty) {
        s->cause = m->request_ms > 0 ? m->cause : WAIT_WAL_WRITE;
    } else if (!faulty && m->faulty) {
        /* Its old waits must not excuse the next broker that fails. */
        *m = (struct wait_meter){0};
    }
    m->faulty = faulty;
    fitness_backoff_step(&s->backoff, faulty ? cause : FITNESS_OK, now_ms);
}

/* The whole broker comes first, so that it stays demoted for its backoff. Of
 * the directories, one whose fault lasts comes first. */
static void report_scope(const struct wait_scope *s, struct wait_report *out)
{
    out->peak_ms = larger(out->peak_ms, peak_ms(&s->meter, WAIT_METER_TICKS));
    if (s->backoff.cause != FITNESS_OK &&
        (out->cause == FITNESS_OK ||
         (out->cause == s->backoff.cause && out->recovering))) {
        out->cause = s->backoff.cause;
        out->recovering = s->backoff.recovering;
        out->waits_for = s->cause;
    }
}

void wait_judge_tick(struct wait_judge *j, const struct fitness_cluster *c,
                     const struct wait_input *in, int n_directories,
                     uint64_t now_ms, struct wait_report *out)
{
    ASSERT(n_directories >= 1 && n_directories <= LIMIT_DATA_DIRS);
    struct wait_meter *m = &j->broker.meter;
    uint32_t flush_ms = in->held_ms;
    for (int i = 0; i < n_directories; i++) {
        flush_ms = larger(flush_ms, in->flushes[i].ms);
    }
    meter_tick(m, &in->requests.broker, flush_ms, fitness_links_delay_ms(c));
    *out = (struct wait_report){
        .known = true,
        .per_s = {[WRITE_KIB] = per_s(m, WRITE_KIB),
                  [WRITE_BATCHES] = per_s(m, WRITE_BATCHES)}};
    struct fitness_measures all[LIMIT_BROKERS];
    fitness_measure(c, all);
    if (has_slow_flush(j, in, all[c->self].of)) {
        ignore_held_producers(c, all);
    }
    struct fitness_measures own = all[c->self];
    struct fitness_subject subject = {&own, all, fitness_peers_of(c, c->self)};
    measure_waits(m, &in->requests.broker, own.of);
    /* A saturated disk ends its writes too rarely for the short period. */
    uint32_t disk_kib =
        own.of[MEASURE_OVERLOADED] && m->cause == WAIT_WAL_WRITE
            ? larger(own.of[MEASURE_DISK_KIB], in->disk_kib_per_s)
            : in->disk_kib_per_s;
    own.of[MEASURE_DISK_KIB] = m->cause != WAIT_EVENT_LOOP ? disk_kib : 0;
    own.of[MEASURE_DISK_WRITES] =
        m->cause != WAIT_EVENT_LOOP ? in->disk_writes_per_s : 0;
    /* A full link also carries copies, and entries that are sent again. */
    if (m->cause == WAIT_REPLICATION ||
        own.of[MEASURE_LINK_WAIT_MS] >= SLOW_WAIT_MS) {
        own.of[MEASURE_ACKED_KIB] =
            larger(own.of[MEASURE_ACKED_KIB], in->link_kib_per_s);
    }
    if (m->cause == WAIT_REPLICATION) {
        own.of[MEASURE_BUSY_FOLLOWERS] =
            busy_followers(&subject, m->request_ms);
    }
    judge_scope(&j->broker, &subject, FITNESS_REQUESTS_SLOW, now_ms);
    struct wait_tick peak = peaks(m, WAIT_METER_TICKS);
    out->broker_peak_ms = larger(peak.request_ms, peak.link_ms);
    report_scope(&j->broker, out);
    for (int i = 0; i < n_directories; i++) {
        struct wait_scope *s = &j->directories[i];
        const struct wait_sample *requests = &in->requests.directories[i];
        meter_tick(&s->meter, requests, in->flushes[i].ms, 0);
        measure_waits(&s->meter, requests, own.of);
        own.of[MEASURE_DIRECTORY_KIB] = per_s(&s->meter, WRITE_KIB);
        judge_scope(s, &subject, FITNESS_DIRECTORY_SLOW, now_ms);
        report_scope(s, out);
        out->directories |= (uint32_t)(s->backoff.cause != FITNESS_OK) << i;
    }
}

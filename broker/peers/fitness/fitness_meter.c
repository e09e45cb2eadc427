#include "broker/peers/fitness/fitness_meter.h"

#include <string.h>

#define SECOND_MS 1000
/* The latency of a disk is forgotten after this long without a write. */
#define DISK_IDLE_SECONDS 30
/* A long write excuses only those stalls of other disks that overlapped it, so
 * it is forgotten in the time that a stall needs to be found. */
#define DISK_PEAK_MS 2000

/* All brokers notice a crash within DOWN_CERTAIN_MS of each other, and
 * reconnect to a restarted broker within UP_CERTAIN_MS. Until then, either
 * event looks like a broken link. */
#define DOWN_CERTAIN_MS 1000
#define UP_CERTAIN_MS 3000
/* A connection with this much lag is stuck: TCP has resent a packet three times
 * by then. */
#define STUCK_LAG_MS 1500
/* How long a link stays marked as stuck after its lag ends. A stuck connection
 * is replaced, and the new connection takes time to get stuck too. */
#define STUCK_KEEP_MS 3000
/* Packet loss is ignored above this many bytes per second. A faulty link cannot
 * reach that rate, so the loss is due to saturation. */
#define BUSY_BYTES ((uint64_t)512 << 10)
/* A failure counts as repeated if the peer was up for less than this time. */
#define STABLE_MS 60000

static uint64_t count_down(uint64_t ms)
{
    return ms > FITNESS_TICK_MS ? ms - FITNESS_TICK_MS : 0;
}

/* ---- the disk ------------------------------------------------------------ */
/* Returns the k-th smallest mean write time; k = 0 is the smallest. */
static uint32_t ranked_mean(const struct disk_meter *m, uint32_t k)
{
    uint32_t result = 0;
    for (uint32_t i = 0; i < m->n_means; i++) {
        uint32_t smaller = 0;
        for (uint32_t j = 0; j < m->n_means; j++) {
            smaller += m->means_ms[j] < m->means_ms[i];
        }
        if (smaller <= k && m->means_ms[i] > result) {
            result = m->means_ms[i];
        }
    }
    return result;
}

static void disk_end_second(struct disk_meter *m, const struct wal_sample *now)
{
    /* Count no writes for a closed WAL. It reports zeros, so the subtraction
     * would wrap around. */
    uint64_t writes =
        now->writes == 0 ? 0 : now->writes - m->second_start.writes;
    uint64_t ns = now->write_ns - m->second_start.write_ns;
    m->second_start = *now;
    if (writes > 0) {
        memmove(m->means_ms + 1, m->means_ms,
                sizeof m->means_ms - sizeof *m->means_ms);
        m->means_ms[0] = (uint32_t)(ns / writes / 1000000) + 1;
        m->n_means += m->n_means < DISK_METER_SECONDS;
        m->idle_seconds = 0;
    } else if (++m->idle_seconds >= DISK_IDLE_SECONDS) {
        m->n_means = 0;
    }
    bool known = m->n_means == DISK_METER_SECONDS;
    m->timing.best_ms = known ? ranked_mean(m, 0) : 0;
    m->timing.typical_ms = known ? ranked_mean(m, DISK_METER_SECONDS / 2) : 0;
}

void disk_meter_tick(struct disk_meter *m, const struct wal_sample *sample)
{
    struct disk_timing *t = &m->timing;
    bool same_write = sample->writing && m->previous.writing &&
                      sample->writes == m->previous.writes;
    m->previous = *sample;
    t->pending_ms = same_write ? t->pending_ms + FITNESS_TICK_MS : 0;
    m->peak_age_ms += FITNESS_TICK_MS;
    t->peak_ms =
        m->peak_age_ms < DISK_PEAK_MS ? (uint32_t)count_down(t->peak_ms) : 0;
    if (t->pending_ms >= t->peak_ms) {
        t->peak_ms = t->pending_ms;
        m->peak_age_ms = 0;
    }
    if (++m->ticks % (SECOND_MS / FITNESS_TICK_MS) == 0) {
        disk_end_second(m, sample);
    }
}

void disk_meter_note_load(struct disk_meter *m)
{
    if (m->idle_seconds > 0 && !m->previous.writing) {
        m->n_means = m->timing.best_ms = m->timing.typical_ms = 0;
    }
}

void device_meter_tick(struct device_meter *m, uint64_t count)
{
    memmove(m->counts + 1, m->counts, sizeof m->counts - sizeof *m->counts);
    m->counts[0] = count;
}

static uint64_t device_rate(const struct device_meter *m, int n_ticks)
{
    uint64_t sum = 0;
    for (int i = 0; i < n_ticks; i++) {
        sum += m->counts[i];
    }
    return sum * (SECOND_MS / FITNESS_TICK_MS) / (uint64_t)n_ticks;
}

uint32_t device_meter_per_s(const struct device_meter *m, int n_ticks)
{
    return (uint32_t)device_rate(m, n_ticks);
}

uint32_t device_meter_kib_per_s(const struct device_meter *m, int n_ticks)
{
    return (uint32_t)(device_rate(m, n_ticks) >> 10);
}

/* ---- a link -------------------------------------------------------------- */
void link_meter_add(struct link_meter *m, const struct link_sample *sample)
{
    m->refused = sample->refused;
    m->bytes += sample->bytes;
    m->sent += sample->sent;
    m->delay_ms =
        sample->delay_ms > m->delay_ms ? sample->delay_ms : m->delay_ms;
    m->quiet = m->quiet || sample->quiet;
    m->lag_ms = sample->lag_ms > m->lag_ms ? sample->lag_ms : m->lag_ms;
    m->loss_ms = sample->loss_ms > m->loss_ms ? sample->loss_ms : m->loss_ms;
}

/* Accounts for a peer's failure. After a repeated failure, the peer is marked
 * unstable until it has stayed up longer than last time. A failure counts only
 * if the peer was a leader, or was already unstable and so led nothing. */
static void link_end_failure(struct link_meter *m)
{
    bool repeated = m->has_failed && m->uptime_ms < STABLE_MS;
    if (!m->blind && (m->led || m->unstable_ms > 0)) {
        m->unstable_ms = repeated ? m->uptime_ms + UP_CERTAIN_MS : 0;
        m->has_failed = true;
        m->uptime_ms = 0;
    }
    m->led = m->blind = false;
}

void link_meter_set_up(struct link_meter *m, bool up)
{
    if (up == m->up) {
        return;
    }
    if (up) {
        link_end_failure(m);
    }
    m->up = up;
    m->state_ms = 0;
    m->stuck_ms = 0;
}

void link_meter_resume(struct link_meter *m)
{
    if (m->up) {
        m->state_ms = 0;
    }
}

void link_meter_lost_leader(struct link_meter *m)
{
    m->led = true;
}

static void link_end_second(struct link_meter *m)
{
    m->lossy = m->lossy << 1 & ((1u << FITNESS_LOSS_SECONDS) - 1);
    for (uint32_t i = 0; i < FITNESS_LOSS_SECONDS; i++) {
        if (m->loss_ms > i * SECOND_MS && m->bytes < BUSY_BYTES) {
            m->lossy |= 1u << i;
        }
    }
    m->loss_ms = 0;
    m->bytes = 0;
    m->led = false;
}

static void link_tick_up(struct link_meter *m)
{
    /* The link counts as stuck only after two ticks with lag, because a peer
     * that resumes does not write to all its connections at once. Lag from
     * before the peer came up does not count. */
    bool stuck = m->lag_ms >= STUCK_LAG_MS && m->previous_lag_ms > 0 &&
                 m->state_ms >= STUCK_LAG_MS;
    m->stuck_ms = stuck ? STUCK_KEEP_MS : (uint32_t)count_down(m->stuck_ms);
    m->unstable_ms = count_down(m->unstable_ms);
    m->uptime_ms += FITNESS_TICK_MS;
    if (m->state_ms % SECOND_MS == 0) {
        link_end_second(m);
    }
}

static enum link_quality link_quality(const struct link_meter *m)
{
    if (m->stuck_ms > 0) {
        return QUALITY_STUCK;
    }
    if (m->state_ms < (m->up ? UP_CERTAIN_MS : DOWN_CERTAIN_MS)) {
        return QUALITY_UNKNOWN;
    }
    if (m->up) {
        return m->quiet ? QUALITY_UNKNOWN : QUALITY_WORKS;
    }
    return m->refused ? QUALITY_REFUSED : QUALITY_SILENT;
}

void link_meter_tick(struct link_meter *m, bool is_witness,
                     struct fitness_entry *out)
{
    m->state_ms += FITNESS_TICK_MS;
    if (m->up) {
        link_tick_up(m);
    } else {
        m->blind = m->blind || !is_witness;
        if (m->state_ms >= (uint64_t)FITNESS_LOSS_SECONDS * SECOND_MS) {
            m->lossy = 0;
        }
    }
    device_meter_tick(&m->output, m->sent);
    m->sent = 0;
    out->link = link_quality(m);
    m->previous_lag_ms = m->lag_ms;
    m->lag_ms = 0;
    out->delay_ms = m->delay_ms;
    m->delay_ms = 0;
    m->quiet = false;
    out->lossy_seconds = 0;
    for (uint32_t bits = m->lossy; bits != 0; bits &= bits - 1) {
        out->lossy_seconds++;
    }
    out->unstable = m->up && m->unstable_ms > 0;
}

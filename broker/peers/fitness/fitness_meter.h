/* Turns periodic samples of a WAL and of a link into the measurements of a
 * fitness report. Pure. Time is counted in ticks, so a pause of this process is
 * not mistaken for a fault of its disk or of a peer. Meters start zeroed. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_METER_H
#define BROKER_PEERS_FITNESS_FITNESS_METER_H

#include "broker/peers/fitness/fitness_report.h"
#include "raft/host/stats.h"
#include "raft/peer/link_sample.h"

#define FITNESS_TICK_MS 100
#define DISK_METER_SECONDS 5

struct disk_meter {
    struct disk_timing timing;
    struct wal_sample previous, second_start;
    uint32_t ticks, idle_seconds;
    uint32_t peak_age_ms; /* since the write of timing.peak_ms */
    uint32_t n_means, means_ms[DISK_METER_SECONDS]; /* the newest first */
};
void disk_meter_tick(struct disk_meter *m, const struct wal_sample *sample);
/* The disk has lately been under load. That explains an idle WAL's last writes,
 * which would otherwise be remembered for longer than the load. */
void disk_meter_note_load(struct disk_meter *m);

/* The bytes or writes that a disk or a link has delivered in each recent tick.
 */
#define DEVICE_METER_TICKS (DISK_METER_SECONDS * 1000 / FITNESS_TICK_MS)
struct device_meter {
    uint64_t counts[DEVICE_METER_TICKS]; /* the newest first */
};
void device_meter_tick(struct device_meter *m, uint64_t count);
/* The rate over the newest ticks. */
uint32_t device_meter_per_s(const struct device_meter *m, int n_ticks);
uint32_t device_meter_kib_per_s(const struct device_meter *m, int n_ticks);

struct link_meter {
    bool up, refused;
    uint64_t state_ms; /* time since the link came up or went down */
    /* A sample in this tick found the peer silent for so long that other
     * brokers may consider it down. */
    bool quiet;
    /* The link's lag in the current tick and in the previous tick. */
    uint32_t lag_ms, previous_lag_ms;
    uint32_t stuck_ms;
    uint32_t delay_ms; /* the longest of the current tick */
    uint64_t sent;     /* bytes, in the current tick */
    struct device_meter output;
    /* Packet loss: the totals of the current second, and one bit in `lossy` for
     * each earlier second. */
    uint32_t loss_ms;
    uint64_t bytes;
    uint32_t lossy;
    /* State of the peer's failures. `led`: the peer was a leader when it
     * failed. `blind`: the fault may be in this broker instead. */
    bool led, blind;
    bool has_failed;
    uint64_t uptime_ms; /* the peer's uptime since its last counted failure */
    uint64_t unstable_ms;
};
/* Adds one shard's sample to the current tick. */
void link_meter_add(struct link_meter *m, const struct link_sample *sample);
void link_meter_set_up(struct link_meter *m, bool up);
/* Call after this process was paused, because the peer may have dropped the
 * link meanwhile. */
void link_meter_resume(struct link_meter *m);
/* Records that the peer went down while leading a Raft group, which means that
 * it did not stop cleanly. */
void link_meter_lost_leader(struct link_meter *m);
/* Ends the tick, and stores the measurements in *out. If `is_witness` is false,
 * the local broker may be at fault, so a failure of the peer is not counted. */
void link_meter_tick(struct link_meter *m, bool is_witness,
                     struct fitness_entry *out);

#endif

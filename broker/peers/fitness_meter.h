/* Turns periodic samples of a WAL and of a link into the measurements of a
 * fitness report. Pure. Time is counted in ticks, so a pause of this process is
 * not mistaken for a fault of its disk or of a peer. Meters start zeroed. */
#ifndef BROKER_PEERS_FITNESS_METER_H
#define BROKER_PEERS_FITNESS_METER_H

#include "broker/peers/fitness_report.h"
#include "raft/host/stats.h"
#include "raft/peer/link_sample.h"

#define FITNESS_TICK_MS 100
#define DISK_METER_SECONDS 5

struct disk_meter {
    struct disk_timing timing;
    struct wal_sample previous, second_start;
    uint32_t ticks, idle_seconds;
    uint32_t n_means, means_ms[DISK_METER_SECONDS]; /* the newest first */
};
void disk_meter_tick(struct disk_meter *m, const struct wal_sample *sample);

struct link_meter {
    bool up, refused;
    uint64_t state_ms;                /* since it came up or went down */
    bool quiet;                       /* in this tick */
    uint32_t lag_ms, previous_lag_ms; /* in this tick and the one before */
    uint32_t stuck_ms;
    /* The current second, and one bit for each earlier one. */
    uint32_t loss_ms;
    uint64_t bytes;
    uint32_t lossy;
    /* Failures of the peer. */
    bool led, blind; /* the current one cost a leader; may be our own */
    bool has_failed;
    uint64_t uptime_ms; /* since the last one that counted */
    uint64_t unstable_ms;
};
/* Adds one shard's sample to the current tick. */
void link_meter_add(struct link_meter *m, const struct link_sample *sample);
void link_meter_set_up(struct link_meter *m, bool up);
/* This process was paused, so the peer may have given the link up. */
void link_meter_resume(struct link_meter *m);
/* The peer went down while it led a Raft group, so it did not stop cleanly. */
void link_meter_lost_leader(struct link_meter *m);
/* Ends the tick, and sets the measurements in *out. Unless `is_witness`, a
 * failure of the peer may be this broker's own, and does not count. */
void link_meter_tick(struct link_meter *m, bool is_witness,
                     struct fitness_entry *out);

#endif

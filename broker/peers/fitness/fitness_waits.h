/* Measures how long requests wait for the local broker and for each of its data
 * directories, and applies the two rules of fitness_rules.h that need no name
 * for a fault. Pure, and time is counted in ticks, as in fitness_meter.h. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_WAITS_H
#define BROKER_PEERS_FITNESS_FITNESS_WAITS_H

#include "broker/peers/fitness/fitness_judge.h"
#include "partition/request_waits.h"
#include "raft/host/stats.h"

#define WAIT_METER_TICKS 50
/* Load excuses a wait only while it is this recent. */
#define RATE_TICKS 20

/* The input of one tick. */
struct wait_input {
    struct wait_samples requests;
    /* Flushes continue after the requests have moved to other brokers, as do
     * the pings that measure the links. */
    struct flush_sample flushes[LIMIT_DATA_DIRS];
    /* Of raft_host_sample_held. An overloaded broker keeps its own waits short,
     * so this stands in for them when its peers compare. */
    uint32_t held_ms;
    /* What the WAL's device and the busiest link have delivered over
     * RATE_TICKS. Not set by the shards. */
    uint32_t disk_kib_per_s, disk_writes_per_s, link_kib_per_s;
};

/* The newest sample of one shard. Starts zeroed. */
struct shard_input {
    struct wait_input newest;
    bool started;
    uint32_t age_ms;
};

/* The recent waits for the broker as a whole, or for one directory. */
struct wait_meter {
    uint32_t request_ms, flush_ms, link_ms; /* the current waits */
    enum wait_cause cause;
    uint64_t slow; /* a bit for each tick that was part of a slow wait */
    struct wait_tick {
        uint32_t request_ms, flush_ms, link_ms;
        uint32_t served[WRITE_UNITS];
    } ticks[WAIT_METER_TICKS]; /* the newest first */
    bool faulty;
};

/* Starts zeroed. */
struct wait_judge {
    struct wait_scope {
        struct wait_meter meter;
        struct fitness_backoff backoff;
        enum wait_cause cause; /* of the latest finding */
    } broker, directories[LIMIT_DATA_DIRS];
};

void shard_input_put(struct shard_input *shard, const struct wait_input *in);
/* Adds the shard's part to the input of a tick. Call once per tick. */
void shard_input_take(struct shard_input *shard, struct wait_input *sum);
/* Ends a tick. Sets all of *out but its sequence number. */
void wait_judge_tick(struct wait_judge *j, const struct fitness_cluster *c,
                     const struct wait_input *in, int n_directories,
                     uint64_t now_ms, struct wait_report *out);

#endif

/* How long deleted data has been waiting for its erasure, for metrics and
 * health checks. Each shard publishes its part after a pass over its
 * partitions, and any thread may read it. */
#ifndef PARTITION_STORAGE_ERASURE_ERASURE_STATUS_H
#define PARTITION_STORAGE_ERASURE_ERASURE_STATUS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* The deadline, as a multiple of log.erase.interval.ms. */
#define ERASURE_DEADLINE_INTERVALS 3

/* What the data waits for. */
enum erasure_wait {
    ERASURE_WAITS_FOR_TURN,
    ERASURE_WAITS_FOR_LEVEL,
    ERASURE_WAITS_FOR_ROLL,
    ERASURE_WAITS_FOR_SPACE,
    ERASURE_WAITS_FOR_PEER,
    ERASURE_WAITS_FOR_TRANSACTION,
    ERASURE_WAITS_FOR_REPAIR,
    ERASURE_WAITS_FOR_REMOVAL,
    ERASURE_WAITS_FOR_WAL,
    N_ERASURE_WAITS
};

struct erasure_status {
    uint64_t age_ms; /* of the oldest data that is due; 0: there is none */
    enum erasure_wait wait; /* of that data */
    bool needs_level;       /* some data waits until the upgrade is finalized */
};

struct published_erasure {
    atomic_uint_fast64_t packed;
};

void erasure_status_add(struct erasure_status *sum, struct erasure_status part);
void erasure_status_publish(struct published_erasure *to,
                            struct erasure_status status);
struct erasure_status erasure_status_read(const struct published_erasure *from);
/* The reason for a delay, as a clause. */
const char *erasure_wait_text(enum erasure_wait wait);

#endif

/* Finds corruption in segments, through reads and a rate-limited background
 * scrub, and repairs it in place from peers. Corrupt bytes are never served,
 * and fetched bytes are verified before they are written. A partition
 * repairs one segment at a time, and a shard scrubs one partition at a time.
 * The shard's thread decides; workers read and write. */
#ifndef PARTITION_REPAIR_REPAIR_H
#define PARTITION_REPAIR_REPAIR_H

#include "partition/partition.h"

struct catchup_job;
struct repair;

struct partition_repair {
    struct repair *job;      /* a repair or scrub in progress, or NULL */
    kafka_offset offset;     /* an offset in the segment to repair */
    kafka_offset scrub_next; /* an offset in the next segment to scrub */
    uint64_t scrub_due_ms;   /* of the next scrub */
    uint64_t not_before_ms;  /* backoff after a failure */
    uint32_t failures;       /* consecutive failed repairs */
    bool wanted;
    /* The metrics count a corruption as found, but not yet as repaired. */
    bool corrupt;
    /* Corruption was logged since the last successful repair. */
    bool corruption_logged;
    /* All segments are being verified, newest first, without the rate limit. */
    bool verifying;
    /* An offset in the next segment to verify; -1: no segment is left. */
    kafka_offset verify_next;
    enum salvage_mode verify_mode;
};

struct shard_scrub {
    struct env_timer timer;
    /* The next partition to scrub; NULL: start with the first. */
    struct partition_link *next;
    struct partition *current; /* being scrubbed, or NULL */
    /* The limit that the last step was charged to, or NULL; and its ticket. */
    struct rate_limit *limit;
    uint64_t ticket;
    uint32_t repairs_wanted;      /* partitions that want a repair */
    uint64_t n_found, n_repaired; /* for metrics */
};

static inline bool repair_is_running(const struct partition_repair *r)
{
    return r->job != NULL;
}

static inline bool repair_is_verifying(const struct partition_repair *r)
{
    return r->verifying;
}

/* Starts a pass over all segments without the rate limit, unless a pass with at
 * least this mode is in progress. */
void repair_verify_all(struct partition *p, enum salvage_mode mode);

void scrub_start(struct partition_shard *shard);
void scrub_stop(struct partition_shard *shard);

/* Corruption was found at or near `offset`: scans and repairs its segment. */
void repair_found(struct partition *p, kafka_offset offset);
/* Like repair_found, but also logs an error the first time. */
void partition_tell_damage(struct partition *p, kafka_offset offset);
/* The repair at `offset` failed: retries after a backoff. */
void repair_again(struct partition *p, kafka_offset offset);
void repair_succeeded(struct partition *p);
/* Cancels the repair or scrub, when the Raft group closes or the replica's
 * state is replaced. */
void repair_stop(struct partition *p);
/* Drops the pending repair and scrub of a partition that leaves the shard. */
void repair_forget(struct partition *p);
void repair_check(const struct partition *p);

/* Serves one entry to a peer that is repairing a segment. A request with the
 * special offset REPAIR_SLOT_AT gets the entry's index slot instead. */
#define REPAIR_SLOT_AT (UINT64_C(1) << 40)
MUST_USE enum err repair_serve_begin(struct partition *p,
                                     struct catchup_job *job);
void repair_serve_end(struct catchup_job *job);

#endif

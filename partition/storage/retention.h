/* Advances the log start for DeleteRecords and retention, and expires idle
 * producers. The leader decides, and every replica applies the decision as a
 * control entry, so the log start never decreases or passes the high
 * watermark. Segments are removed only below the flushed local start. The
 * shard's periodic round also selects a partition to compact. Runs on the
 * shard's thread. */
#ifndef PARTITION_STORAGE_RETENTION_H
#define PARTITION_STORAGE_RETENTION_H

#include "partition/mirror/mirror_log.h"
#include "partition/partition.h"
#include "partition/storage/watch/future_timestamps.h"
#include "partition/tier/tier_list.h"

/* The DeleteRecords requests and producer expiry of one partition. */
struct retention {
    struct partition_link deletes;      /* waiting to be applied, by index */
    struct partition_link deletes_done; /* waiting for their callback */
    /* When a producer last sent a batch that had already expired; 0: never. */
    uint64_t expired_batch_ms;
    /* Producers that are idle since before this time are being expired. 0: none
     * are. */
    uint64_t forget_before_ms;
    /* The last entry that this replica proposed to expire producers. */
    log_index forget_index;
    raft_term_t forget_term;
    struct future_timestamps future;
};

struct shard_retention {
    struct env_timer timer;
    /* The next partition to check; NULL between retention rounds. */
    struct partition *next;
};

void retention_start_shard(struct partition_shard *shard);
void retention_stop_shard(struct partition_shard *shard);
/* Starts the next retention check of all partitions after a short pause. */
void retention_soon(struct partition_shard *shard);
/* Makes the current retention round skip a partition that leaves the shard. */
void retention_skip(struct partition *p);

/* The leader has appended a producer's batch. */
void retention_appended(struct partition *p, int64_t max_timestamp);

/* Applies a committed control entry. */
void control_apply(struct partition *p, const uint8_t *payload, uint32_t size);
void control_apply_log_start(struct partition *p, kafka_offset offset);
/* Applies a flushed control entry again at startup, to the state that the
 * checkpoint does not hold. */
void control_replay(struct partition *p, const uint8_t *payload, uint32_t size);
/* Proposes an encoded share_entry; fails as group_propose does. */
MUST_USE enum err control_propose_share(struct partition *p, const void *body,
                                        size_t size, log_index *index);
/* The following control_propose functions return group_propose's errors. */
MUST_USE enum err control_propose_mirror(struct partition *p,
                                         const struct mirror_entry *entry);
MUST_USE enum err control_propose_log_start(struct partition *p,
                                            kafka_offset offset);
MUST_USE enum err control_propose_tier(struct partition *p,
                                       const struct tier_change *change);
MUST_USE enum err control_propose_roll(struct partition *p);
/* Proposes to expire some producers last seen before `before_ms`. Returns
 * ERR_NOT_FOUND if no producer can be expired. */
MUST_USE enum err control_propose_forget(struct partition *p,
                                         uint64_t before_ms);
/* On a leader, proposes the next entry that expires idle or excess producers.
 * Called after entries are applied, so that expiry keeps up with any rate. */
void forget_producers_turn(struct partition *p);
/* Parses a mirror entry. Returns false for any other kind of control entry. */
bool control_read_mirror(const uint8_t *payload, uint32_t size,
                         struct mirror_entry *out);
/* The log start that a control entry sets; -1 for any other kind. */
kafka_offset control_log_start(const uint8_t *payload, uint32_t size);
/* Whether a control entry closes the active segment (erasure/roll.h). */
bool control_is_roll(const uint8_t *payload, uint32_t size);
/* On a leader, proposes a control entry that changes nothing. */
void retention_touch(struct partition *p);
/* Where the local segments would start under retention.*, and under
 * local.retention.*. */
kafka_offset retention_start(const struct partition *p);
kafka_offset retention_local_start(const struct partition *p);
/* The number of closed segments below the flushed local start. */
size_t retention_expired_segments(const struct partition *p);
/* Removes the expired segments, now or when the files are available. Call when
 * the flushed local start may have advanced. */
void retention_remove(struct partition *p);

void delete_records_init(struct partition *p);
/* Calls back the requests that are complete. */
void delete_records_turn(struct partition *p);
bool delete_records_are_waiting(const struct partition *p);
void delete_records_fail(struct partition *p, enum kafka_error error);
void delete_records_check(const struct partition *p);
/* Whether the topic's retention would delete this segment, which has just been
 * dropped from the list. */
struct segment;
bool retention_covers(const struct partition *p, const struct segment *s);

#endif

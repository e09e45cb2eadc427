/* A mirror is a partition that stores the batches of another log, with their
 * offsets, timestamps, leader epochs and bytes. Cluster links and restores
 * from a backup fill it through this interface.
 *
 * The leader begins and ends the mirror on its own, as partition_config.mirror
 * says. To end it, the leader records the fork offset, aborts the open
 * transactions and forgets the source's producers.
 *
 * Invariants:
 * - Clients change nothing in the log until the end is committed.
 * - Nothing is copied after the fork.
 * - The Raft term is above every copied leader epoch. The leader holds an
 *   election to keep it so, which a copy in progress waits for.
 *
 * Thread: the partition's shard. */
#ifndef PARTITION_MIRROR_MIRROR_H
#define PARTITION_MIRROR_MIRROR_H

#include "partition/partition.h"

/* Stored: only append. */
enum mirror_phase {
    MIRROR_PHASE_NONE, /* it has never been a mirror */
    MIRROR_PHASE_COPYING,
    MIRROR_PHASE_ENDING, /* open transactions are being aborted */
    MIRROR_PHASE_ENDED
};

struct mirror_position {
    enum mirror_phase phase; /* committed */
    kafka_offset end;        /* the next offset to copy; maybe uncommitted */
    /* The leader epoch of the batch before `end`, for the source's divergence
     * check; -1 if unknown. From ENDING on, of the batch before `fork`. */
    int32_t last_epoch;
    kafka_offset fork; /* the first offset not copied; -1 before ENDING */
    int64_t skipped;   /* offsets that the source deleted before their copy */
    /* They would be aborted now; partition_each_producer lists them. */
    uint32_t open_transactions;
};
struct mirror_position partition_mirror_position(const struct partition *p);
/* The leader epoch of the record at `offset`; -1 if unknown. */
int32_t partition_epoch_at(const struct partition *p, kafka_offset offset);
/* Of the committed records; -1 if there is none. Reads no file. */
int64_t partition_newest_timestamp(const struct partition *p);

enum copy_result {
    COPY_OK,
    /* Read the position again, and retry: */
    COPY_NOT_LEADER, /* also if the partition has closed */
    COPY_NOT_MIRROR, /* not yet on this broker, or no longer */
    COPY_STALE,      /* `from` is beyond the end of the log */
    COPY_BUSY,       /* the disk is full, or too many copies are queued */
    COPY_CORRUPT,    /* a checksum does not match */
    /* The same records will fail again: */
    COPY_INVALID,
    COPY_TOO_LARGE,
    COPY_DIVERGED /* they do not continue this log */
};

/* Copies are processed in order. After an error, the batches before the one
 * that failed stay in the log. Zero the fields that do not apply. */
struct partition_copy {
    /* As in a Fetch response, in any message format. They may be empty, begin
     * before the end of the log, have gaps, and stop inside a batch. They must
     * stay valid until `cb`. */
    const uint8_t *records;
    size_t size;
    /* The offset that was requested: the source has no other records between
     * it and these. At most the greater of the log's end and `log_start`. */
    kafka_offset from;
    /* The source's log start offset, which this log adopts. If it is beyond
     * the end, all that was copied before is deleted. A batch that contains it
     * keeps its bytes only if both come in the same copy. */
    kafka_offset log_start;
    /* The source has no records between these and this offset. */
    kafka_offset fill_to;
    int32_t source_epoch; /* the source's current leader epoch */
    bool until_committed; /* otherwise `cb` may come once all is appended */
    void (*cb)(struct partition_copy *copy); /* once, never inside the call */
    void *arg;
    /* out */
    enum copy_result result;
    const char *message; /* static; why the copy stopped at `end` */
    kafka_offset end;    /* of the log */
    uint64_t bytes;      /* appended */
    /* private */
    struct partition_link link;
};
void partition_copy(struct partition *p, struct partition_copy *copy);

#endif

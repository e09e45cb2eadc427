/* An administrative operation on one share-partition: the delivery state of one
 * share group in one partition. Coordinators and request handlers fill it in,
 * and broker/share/share_calls.h carries it to the partition's leader.
 *
 * State epochs order INITIALIZE, RESET and DELETE, which are safe to repeat. A
 * higher epoch takes effect, the current one succeeds without a change, and a
 * lower one fails with FENCED_STATE_EPOCH. */
#ifndef PARTITION_SHARE_SHARE_CALL_H
#define PARTITION_SHARE_SHARE_CALL_H

#include "base/codec/wire.h"
#include "base/kafka_error.h"
#include "partition/share/share_limit.h"
#include "raft/group.h"

/* The numbers are sent to peers. */
enum share_call_kind {
    SHARE_CALL_INITIALIZE = 1, /* creates the state, unless it exists */
    SHARE_CALL_DELETE = 2,     /* also succeeds if there is no state */
    SHARE_CALL_DESCRIBE = 3,
    SHARE_CALL_REDRIVE = 4, /* makes finished records available again */
    SHARE_CALL_RESET = 5,   /* INITIALIZE, but replaces existing state */
};

/* As a start offset: the first fetch applies share.auto.offset.reset. */
#define SHARE_START_UNKNOWN (-1)

struct share_span {
    int64_t first, last; /* inclusive */
};

struct share_stats {
    /* The first three are -1 without state, and while the start is unknown. */
    int64_t start_offset;
    int64_t lag;              /* offsets that are not finished */
    int64_t oldest_timestamp; /* of the oldest of them; -1 if there is none */
    int64_t end_offset;
    int32_t leader_epoch;
    /* The current number of records in each state. */
    int64_t in_flight; /* acquired by members */
    int64_t waiting;   /* for a backoff or a delay to end */
    int64_t archiving; /* not yet written to the dead-letter topic */
    /* Records since the state was initialized. These survive a failover. */
    int64_t accepted;
    int64_t redeliveries; /* returned for another attempt */
    int64_t dead_letters; /* written to the dead-letter topic */
    int64_t discarded;    /* rejected or exhausted without such a topic */
    int64_t expired;      /* deleted by retention before they were finished */
    /* The rest is 0 if the leader's release is too old to report it. */
    int64_t invalid_times; /* first attempts that ignored an invalid header */
    int64_t limits;        /* a bit for each enum share_limit that is reached */
    int64_t retention_needed_ms; /* with SHARE_LIMIT_RETENTION_MS */
};

/* The caller keeps it, and all that it points to, until `cb`. */
struct share_call {
    enum share_call_kind kind;
    struct wire_str group;
    struct partition_id partition;
    int64_t state_epoch;            /* INITIALIZE, DELETE; not negative */
    int64_t start_offset;           /* INITIALIZE */
    const struct share_span *spans; /* REDRIVE; ascending and disjoint */
    uint32_t n_spans;
    bool dry_run;        /* REDRIVE */
    uint32_t timeout_ms; /* for retries while there is no leader */
    void (*cb)(struct share_call *call); /* once, never inside the call */
    void *arg;

    /* Output. Errors:
     *   NOT_LEADER_OR_FOLLOWER      timed out or stopping; outcome unknown
     *   UNKNOWN_TOPIC_OR_PARTITION  not in this broker's metadata
     *   FENCED_STATE_EPOCH          see above
     *   GROUP_MAX_SIZE_REACHED      the partition has too many share groups
     *   INVALID_GROUP_ID            empty, or longer than 1024 bytes
     *   UNSUPPORTED_VERSION         the feature level is too low
     *   GROUP_ID_NOT_FOUND          REDRIVE without state
     *   THROTTLING_QUOTA_EXCEEDED   REDRIVE with too many unfinished ranges */
    enum kafka_error error;
    struct share_stats stats; /* DESCRIBE */
    int64_t n_redriven;       /* REDRIVE: records that were reopened */
    int64_t log_start;        /* REDRIVE: records below it no longer exist */
    int64_t stored_epoch;     /* after FENCED_STATE_EPOCH */
};

#endif

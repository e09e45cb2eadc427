/* What a partition's leader does for share groups, and what it needs from the
 * broker. Operations run on the partition's shard, and start in the order of
 * their submission. One that changes state completes when that is committed. */
#ifndef PARTITION_SHARE_SHARE_OP_H
#define PARTITION_SHARE_SHARE_OP_H

#include "partition/partition.h"
#include "partition/share/delivery.h"

/* The longest time that an operation takes on the leader. */
#define SHARE_WAIT_MS 2000    /* ACQUIRE and WATCH then succeed with nothing */
#define SHARE_COMMIT_MS 15000 /* the others fail with REQUEST_TIMED_OUT */

/* The numbers are sent to peers. */
enum share_op_kind {
    SHARE_OP_ACQUIRE = 1, /* does not wait for records to arrive */
    SHARE_OP_WATCH = 2,   /* completes when there may be records to acquire */
    SHARE_OP_ACKNOWLEDGE = 3,
    SHARE_OP_RELEASE = 4, /* all records of a member */
    SHARE_OP_ADMIN = 5,
    SHARE_OP_APPEND = 6, /* dead letters, to a partition of their topic */
};

/* Acquired records, with the memory that holds their batches. */
struct share_records {
    struct share_grant grant;
    struct share_window *window; /* of a local partition, or */
    uint8_t *copy;               /* received from another broker */
    struct buffer extracted;     /* from windows (share_extract.h) */
    struct env_post post;
    /* Private to share_serve.c. */
    struct partition *partition;
    struct env_work work;
    int64_t gather_until_ms;
    bool sweeps, has_more;
};
/* On any shard. Accepts NULL. */
void share_records_free(struct share_records *records);

/* The caller keeps it, and all that it points to, until `cb`. */
struct share_op {
    enum share_op_kind kind;
    struct partition_id partition;
    struct wire_str group;
    uint64_t member;            /* a hash of the member id */
    struct share_demand demand; /* ACQUIRE */
    /* ACQUIRE: acquires nothing if fewer bytes are available. */
    int32_t min_bytes;
    const struct share_ack *acks; /* ACKNOWLEDGE */
    uint32_t n_acks;
    struct share_call *call; /* ADMIN: arguments and results, but for `error` */
    struct wire_bytes batch; /* APPEND */
    bool disk_is_full;       /* ADMIN; set by the leader's broker */
    void (*cb)(struct share_op *op); /* once, never inside the call */
    void *arg;

    /* Output, zero at first. UNKNOWN_TOPIC_OR_PARTITION: the group has no
     * state in the partition. */
    enum kafka_error error;
    struct share_records *records; /* ACQUIRE: the caller's; NULL if none */
    bool drained;                  /* ACQUIRE: nothing else is available */
    int32_t declined_bytes;        /* ACQUIRE: available, but below min_bytes */

    /* private */
    struct share_op *prev, *next;
    log_index index;
    int64_t deadline_ms;
};
void partition_share(struct partition *p, struct share_op *op);

struct dead_letter_target {
    char source_topic[SHARE_NAME_SIZE];
    struct partition_id partition;
    int32_t max_bytes; /* of a batch */
};

/* partition_shard_options.share. */
struct share_host {
    /* Updates the policy, unless its version is current. */
    void (*read_policy)(void *arg, struct wire_str group,
                        struct share_policy *policy);
    /* Returns NULL, or the reason why `topic` takes no dead letters now. */
    const char *(*find_target)(void *arg, const struct partition_id *source,
                               const char *topic,
                               struct dead_letter_target *out);
    /* Carries an operation to the leader of its partition. */
    void (*send)(void *arg, struct share_op *op);
};

#endif

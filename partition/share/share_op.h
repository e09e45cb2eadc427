/* What a partition's leader does for share groups, and what it needs from the
 * broker. Operations run on the partition's shard, and start in the order of
 * their submission. An operation that changes state completes when the change
 * is committed. */
#ifndef PARTITION_SHARE_SHARE_OP_H
#define PARTITION_SHARE_SHARE_OP_H

#include "partition/partition.h"
#include "partition/share/delivery.h"

/* ACQUIRE and WATCH wait at most this long on the leader, and then succeed
 * without records. */
#define SHARE_WAIT_MS 2000
/* Other operations fail with REQUEST_TIMED_OUT after this time. */
#define SHARE_COMMIT_MS 15000

/* These values are sent to peers: do not renumber them. */
enum share_op_kind {
    SHARE_OP_ACQUIRE = 1, /* does not wait for records to arrive */
    SHARE_OP_WATCH = 2,   /* completes when there may be records to acquire */
    SHARE_OP_ACKNOWLEDGE = 3,
    SHARE_OP_RELEASE = 4, /* releases all records of a member */
    SHARE_OP_ADMIN = 5,
    SHARE_OP_APPEND = 6, /* appends to a dead-letter partition */
};

/* Acquired records, with the memory that holds their batches. */
struct share_records {
    struct share_grant grant;
    struct share_window *window; /* holds batches read on this broker */
    uint8_t *copy;               /* holds batches from another broker */
    struct buffer extracted;     /* holds the output of share_extract */
    struct env_post post;
    /* Private to share_serve.c. */
    struct partition *partition;
    struct env_work work;
    int64_t gather_until_ms;
    bool sweeps, has_more;
};
/* May be called on any shard. Accepts NULL. */
void share_records_free(struct share_records *records);

/* The caller keeps the operation, and all memory that it points to, valid until
 * `cb` runs. */
struct share_op {
    enum share_op_kind kind;
    struct partition_id partition;
    struct wire_str group;
    uint64_t member;            /* a hash of the member id */
    struct share_demand demand; /* ACQUIRE: how much to acquire */
    /* ACQUIRE: acquires nothing if fewer bytes are available. */
    int32_t min_bytes;
    const struct share_ack *acks; /* only for ACKNOWLEDGE */
    uint32_t n_acks;
    /* ADMIN: the arguments, and all results except `error`. */
    struct share_call *call;
    struct wire_bytes batch;         /* APPEND: the dead letters */
    bool disk_is_full;               /* ADMIN; set by the leader's broker */
    void (*cb)(struct share_op *op); /* called once, never synchronously */
    void *arg;

    /* Output, zero at first. UNKNOWN_TOPIC_OR_PARTITION: the group has no
     * state in the partition. */
    enum kafka_error error;
    /* ACQUIRE: the records, which the caller frees; NULL if there are none. */
    struct share_records *records;
    bool drained;           /* ACQUIRE: nothing else is available */
    int32_t declined_bytes; /* ACQUIRE: available, but below min_bytes */

    /* private */
    struct share_op *prev, *next;
    log_index index;
    int64_t deadline_ms;
};
void partition_share(struct partition *p, struct share_op *op);

struct dead_letter_target {
    char source_topic[SHARE_NAME_SIZE];
    struct partition_id partition;
    int32_t max_bytes; /* the maximum batch size */
};

/* Callbacks that the broker provides in partition_shard_options.share. */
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

/* Reads the many groups, or transactions, that one request names:
 *
 * 1. Each group is authorized and located. Meanwhile, one read barrier starts
 *    for each partition of __consumer_offsets that has any of the groups.
 * 2. Each shard copies its groups in pieces, with no further barrier. A piece
 *    takes one event loop iteration and one memory reservation.
 *
 * So the request waits for one round trip between brokers, however many groups
 * it names. The groups are not read in the request's order. */
#ifndef NET_ROUTE_GROUP_READS_H
#define NET_ROUTE_GROUP_READS_H

#include "net/api/walk.h"
#include "net/route/group_api.h"

struct group_reads;

/* `i` is a group's position in the request. All but `read` run on the request's
 * shard. */
struct group_reads_ops {
    /* How many partitions the request names for the group, and the bytes that
     * `locate` allocates for each. May be NULL. */
    size_t (*n_named)(const struct group_reads *reads, int i);
    size_t named_bytes;
    /* Finds the coordinator, as group_api_locate does. Returns false after it
     * has stored an error as the group's result. */
    bool (*locate)(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner);
    /* Runs on the coordinator's shard, for one group at a time. Copies the
     * group with `step`, as group_api_read describes, and then calls
     * group_reads_next, at once or later. */
    void (*read)(struct group_reads *reads, struct coordinator *c);
    /* Called once for each group that was read. */
    void (*back)(struct group_reads *reads, int i);
    /* Called at the end, unless the request was closed for its size. */
    void (*done)(struct group_reads *reads);
    bool without_barrier; /* `read` uses no `confirmation` */
};

struct group_reads {
    struct group_step step; /* must be first */
    /* For `read`: the group, its partition, and that partition's barrier. */
    int at;
    int32_t index;
    struct replicated_confirmation *confirmation;

    /* private */
    const struct group_reads_ops *ops;
    int n, n_located;
    struct group_reads_item *items;
    struct group_reads_queue *queues;        /* of each shard */
    struct group_reads_partition **buckets;  /* a hash table, by index */
    unsigned n_waiting;                      /* barriers, and the walk */
    unsigned shard;                          /* that is being read */
    const struct group_reads_item *upcoming; /* in the current piece */
    struct coordinator *piece_coordinator;
    size_t piece_cost;
    struct api_walk walk;
    struct env_deferred next_read;
    struct env_timer next_piece;
};

/* Reads `n` groups. `reads` must be zeroed, and live as long as the request. */
void group_reads_begin(struct group_reads *reads, struct request *rq,
                       const struct group_reads_ops *ops, int n);
void group_reads_next(struct group_reads *reads);

#endif

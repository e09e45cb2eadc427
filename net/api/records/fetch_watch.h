/* Reports the next change of a partition to a fetch session, which may be on
 * another shard. The session's shard ("home") creates and drops the watch. It
 * lends the watch to the partition's shard with a read, and gets it back when
 * the partition changes. A watch fires once for each time it is started. */
#ifndef NET_API_RECORDS_FETCH_WATCH_H
#define NET_API_RECORDS_FETCH_WATCH_H

#include "partition/partition.h"

/* The watches of one home shard. */
struct fetch_watches {
    struct env *env;
    void (*fired)(void *arg);   /* with the watch's argument */
    size_t count;               /* including those that are being dropped */
    void (*emptied)(void *arg); /* called once when none is left; or NULL */
    void *emptied_arg;
};

struct fetch_watch {
    struct fetch_watches *all;
    struct partition_id id;
    struct env *owner; /* of the partition's shard */

    /* Used by the home shard. */
    void *arg; /* NULL: firing has no effect */
    bool lent; /* set before the read that may start it; cleared by firing */
    struct fetch_watch *next; /* for the session */
    struct env_post drop_post;

    /* Used by the partition's shard. */
    struct partition *partition; /* NULL unless it is started */
    struct partition_waiter waiter;
    kafka_offset high_watermark, last_stable, log_start; /* at the start */
    raft_term_t led_term;
    struct env_post fire_post;
};

struct fetch_watch *fetch_watch_new(struct fetch_watches *all,
                                    const struct partition_id *id,
                                    struct env *owner, void *arg);
/* No read that uses the watch may be in flight. It is freed now or later. */
void fetch_watch_drop(struct fetch_watch *w);

/* On the partition's shard, in the event loop iteration of the read. */
void fetch_watch_start(struct fetch_watch *w, struct partition *p);
/* On the partition's shard: asserts that the watch has missed no change. */
void fetch_watch_check(const struct fetch_watch *w);

#endif

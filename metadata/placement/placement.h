/* Where replicas go, new ones and those that have to leave a broker. Pure: the
 * same brokers and loads give the same answer.
 *
 * The first replica of a partition is its preferred leader; leaders are spread
 * evenly within a topic, then over the cluster; replicas over racks, then
 * evenly within a topic, then over brokers. Every registered broker is a
 * candidate for a new partition, as in Kafka, but one that is not usable now
 * (fenced, or cannot be reached) is never chosen to lead, and only chosen at
 * all where its rack has no usable one left. A cordoned one is never chosen.
 * New partitions are numbered so that each broker's leaders of a topic are
 * spread over its shards.
 *
 * Disk space comes before racks (space.h). Ties go to the broker
 * that follows the leader in the fewest partitions, and followers are ordered
 * so that a stopped broker's leaderships go to many others. `bytes` is always
 * the size of one replica of the partition, or 0 if that is unknown. */
#ifndef METADATA_PLACEMENT_PLACEMENT_H
#define METADATA_PLACEMENT_PLACEMENT_H

#include "metadata/image/image.h"
#include "metadata/limits.h"
#include "metadata/placement/space.h"

struct placement_broker {
    node_id node;
    const char *rack; /* NULL: none; all such brokers are one rack */
    bool usable;
    bool cordoned; /* gets no more replicas */
    bool leaves;   /* and is to lose those it has; cordoned, too */
    int32_t rank; /* for the topic at hand: the lowest leads (leader_racks.h) */
    unsigned n_shards; /* 0: not known */
    /* What it holds already; kept up by placement_make and placement_count. */
    int64_t leaders, replicas;
    struct placement_disk disk; /* after all planned moves */
    /* The disk has been above its high mark, and not yet below its low mark. */
    bool filling;
    /* private */
    int64_t topic_leaders, topic_replicas;
    /* For each other broker, by its index: in how many of this broker's
     * partitions it is a follower, and the first follower. */
    int32_t followers[LIMIT_BROKERS], successors[LIMIT_BROKERS];
};

/* Whether the partition has a replica on the broker. */
bool placement_holds(const struct image_partition *p, node_id node);
/* How many may be chosen. */
int placement_candidates(const struct placement_broker *brokers, int n_brokers);
/* Counts a partition that exists. */
void placement_count(struct placement_broker *brokers, int n_brokers,
                     const struct image_partition *partition);
/* Chooses `n_replicas` brokers for each of `n` new partitions of a topic that
 * has `n_held` already (`held`, NULL when none); replica ids are left 0.
 * ERR_REFUSED: fewer brokers than replicas, or none of them usable; nothing is
 * changed then. */
MUST_USE enum err placement_make(struct placement_broker *brokers,
                                 int n_brokers,
                                 const struct image_partition *held,
                                 int32_t n_held, int n_replicas, int32_t n,
                                 struct image_partition *out);

/* Begins with a topic whose replicas are to be placed anew: what its partitions
 * hold. */
void placement_topic(struct placement_broker *brokers, int n_brokers,
                     const struct image_partition *held, int32_t n_held);
/* Adds one more partition of that topic. */
void placement_topic_add(struct placement_broker *brokers, int n_brokers,
                         const struct image_partition *partition);
/* Whether the counts can include the partition, as moving it requires. */
bool placement_is_counted(const struct placement_broker *brokers, int n_brokers,
                          const struct image_partition *partition);
/* Puts usable brokers in the place of those that leave, and of the replicas
 * that are `lost` (a bit for each); how many. A replica that nobody can take
 * stays. The replica ids are left as they are. */
int placement_replace(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *partition, unsigned lost,
                      int64_t bytes);
/* Adds replicas on usable brokers, or takes some away, until there are
 * `n_replicas`. False: too few brokers can take one. */
bool placement_resize(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *partition, int n_replicas,
                      int64_t bytes);
/* Makes one partition better, if any change of it makes the cluster more even:
 * a replica goes to a broker with fewer, or another one is preferred as leader.
 * Never fewer racks; and each change makes a sum smaller that has an end, so
 * that repeating it over all partitions comes to one. Brokers that are down or
 * cordoned neither give nor get. False: it is as good as it can be. */
bool placement_improve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *partition, int64_t bytes);
/* Puts another follower first, if the first would inherit more than half of the
 * leader's partitions. Copies no data. */
bool placement_spread_successors(struct placement_broker *brokers,
                                 int n_brokers, struct image_partition *p);

/* Whether the partition has no majority without one of the racks. */
bool placement_needs_one_rack(const struct placement_broker *brokers,
                              int n_brokers, const struct image_partition *p);
/* Whether the brokers that are not cordoned can hold `n_replicas` replicas so
 * that a majority remains without any one rack. */
bool placement_racks_suffice(const struct placement_broker *brokers,
                             int n_brokers, int n_replicas);
/* Moves one replica to a rack that has fewer, if placement_needs_one_rack and
 * placement_racks_suffice. False: nothing was moved. */
bool placement_spread_racks(struct placement_broker *brokers, int n_brokers,
                            struct image_partition *p, int64_t bytes);

/* Updates `filling` from the disks. Returns whether any broker is filling. */
bool placement_mark_filling(struct placement_broker *brokers, int n_brokers);
/* Moves one replica from a filling broker to the emptiest broker of its rack.
 * Call it for the largest partitions first. It discards the counts of
 * placement_topic. False: nothing was moved. */
bool placement_relieve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *p, int64_t bytes);

/* Orders the replicas by rank. False: they were in order. */
bool placement_sort(struct placement_broker *brokers, int n_brokers,
                    struct image_partition *p);
/* Whether a usable broker ranks before all of the replicas. */
bool placement_lacks_best_rack(const struct placement_broker *brokers,
                               int n_brokers, const struct image_partition *p);
/* Moves one replica to such a broker. False: there is none with space. */
bool placement_reach_best_rack(struct placement_broker *brokers, int n_brokers,
                               struct image_partition *p, int64_t bytes);

#endif

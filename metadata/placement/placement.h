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
 * spread over its shards. */
#ifndef METADATA_PLACEMENT_PLACEMENT_H
#define METADATA_PLACEMENT_PLACEMENT_H

#include "metadata/image/image.h"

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
    /* private */
    int64_t topic_leaders, topic_replicas;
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
/* Puts usable brokers in the place of those that leave, and of the replicas
 * that are `lost` (a bit for each); how many. A replica that nobody can take
 * stays. The replica ids are left as they are. */
int placement_replace(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *partition, unsigned lost);
/* Adds replicas on usable brokers, or takes some away, until there are
 * `n_replicas`. False: too few brokers can take one. */
bool placement_resize(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *partition, int n_replicas);
/* Makes one partition better, if any change of it makes the cluster more even:
 * a replica goes to a broker with fewer, or another one is preferred as leader.
 * Never fewer racks; and each change makes a sum smaller that has an end, so
 * that repeating it over all partitions comes to one. Brokers that are down or
 * cordoned neither give nor get. False: it is as good as it can be. */
bool placement_improve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *partition);

/* Orders the replicas by rank. False: they were in order. */
bool placement_sort(struct placement_broker *brokers, int n_brokers,
                    struct image_partition *p);
/* Moves one replica to a usable broker that ranks before all of them. False:
 * there is no such broker. */
bool placement_reach_best_rack(struct placement_broker *brokers, int n_brokers,
                               struct image_partition *p);

#endif

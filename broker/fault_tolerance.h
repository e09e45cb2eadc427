/* Decides whether the cluster would survive the loss of any one broker, and of
 * any one rack: whether every partition and the metadata group would keep a
 * majority, each partition its min.insync.replicas, and the lost brokers could
 * rejoin. Pure. The results never make a cluster unhealthy.
 *
 * The verdicts count only replicas that are in sync. The warnings are about
 * placement and settings, and name the command that corrects it. */
#ifndef BROKER_FAULT_TOLERANCE_H
#define BROKER_FAULT_TOLERANCE_H

#include "broker/cluster_health.h"

struct tolerance_broker {
    node_id node;
    const char *rack; /* NULL: none; all such brokers are one rack */
    bool up, votes;
    bool dedicated; /* a dedicated controller */
    bool cordoned;
    bool cannot_restart; /* self_check.h */
};

enum tolerance_warning {
    TOLERANCE_INTERNAL_TOPIC, /* an internal topic has one replica */
    TOLERANCE_ONE_REPLICA,
    TOLERANCE_TWO_REPLICAS,
    TOLERANCE_CROWDED,   /* a rack has too many replicas; moves can fix that */
    TOLERANCE_FEW_RACKS, /* the same, but the brokers allow nothing better */
    TOLERANCE_VOTERS,
    TOLERANCE_MIN_ISR, /* the placement is right, but too many must be in sync
                        */
    TOLERANCE_WARNINGS
};
extern const char *const tolerance_warning_names[TOLERANCE_WARNINGS];

struct fault_tolerance {
    bool survives_broker, survives_rack;
    int n_brokers, n_racks; /* without dedicated controllers */
    const char *warnings[TOLERANCE_WARNINGS]; /* NULL: none of that kind */
    /* private */
    int n_members, n_voters;
    struct tolerance_member {
        node_id node;
        int rack; /* the index of the rack's first member */
    } members[LIMIT_BROKERS];
    bool racks_suffice[GROUP_REPLICAS_MAX + 1]; /* by replication factor */
    bool voters_crowded;
    bool lacks_rack; /* some broker has no broker.rack */
    struct partition_examples found[TOLERANCE_WARNINGS];
    char internal_topic[TOPIC_NAME_MAX + 1]; /* the first with one replica */
};

/* Keeps no pointer into `brokers`. */
void fault_tolerance_begin(struct fault_tolerance *t,
                           const struct tolerance_broker *brokers, int n);
void fault_tolerance_add_partition(struct fault_tolerance *t, const char *topic,
                                   bool internal, int32_t partition,
                                   const struct partition_facts *p,
                                   int min_isr);
/* Writes the warnings. A cluster of fewer than three brokers gets none. */
void fault_tolerance_finish(struct fault_tolerance *t, struct arena *arena);

#endif

/* Decides whether the cluster is healthy, and lists its problems. The rule is
 * pure. A broker feeds the rule its metadata and peer status, for the metrics,
 * the REST API and the console. `flotilla cluster health` feeds the rule what a
 * client can observe, so the command also works without a majority and with
 * Apache Kafka. The command does not request a broker's verdict, because it
 * must contact each broker anyway, and a broker may not have noticed a failure
 * yet. */
#ifndef BROKER_CLUSTER_HEALTH_H
#define BROKER_CLUSTER_HEALTH_H

#include "base/arena.h"
#include "metadata/image/image.h"
#include "metadata/limits.h"
#include "metadata/placement/obstacle.h"

enum problem_kind { /* problems are reported in this order */
                    PROBLEM_UNFIT,
                    PROBLEM_NO_CONTROLLER,
                    PROBLEM_BROKER_DOWN,
                    PROBLEM_CORRUPT,
                    PROBLEM_DIVERGED,
                    PROBLEM_DISK_FULL,
                    PROBLEM_LEADERLESS,
                    PROBLEM_UNDER_REPLICATED,
                    PROBLEM_UNDER_MIN_ISR,
                    PROBLEM_KINDS
};
extern const char *const problem_kind_names[PROBLEM_KINDS];

/* Counts partitions, and names the first few: ": orders/3, orders/9". */
#define PARTITION_EXAMPLES_MAX 3
struct partition_examples {
    int n;
    char names[400];
};
void partition_examples_add(struct partition_examples *e, const char *topic,
                            int32_t partition);

struct cluster_health { /* starts zeroed, except for `arena` */
    struct arena *arena;
    struct problem {
        enum problem_kind kind;
        node_id broker; /* -1: the problem is not about one broker */
        const char *reason;
        struct problem *next;
    } * problems; /* NULL: healthy */
    int n_problems, brokers_up, partitions;
    struct partition_examples leaderless, under_replicated, under_min_isr;
};

struct broker_facts {
    node_id node;
    bool up;
    bool drained; /* the broker has no replicas left, and may be stopped */
    bool empty;   /* it runs with an empty data directory, and waits to join */
    const char *unfit_cause, *unfit_detail; /* NULL: no fault detected */
    /* Details of each problem, possibly "". NULL if the broker does not have
     * the problem. */
    const char *corrupt, *disk_full;
    bool diverged; /* it has files that were set aside (disk/diverged.h) */
};
void cluster_health_add_broker(struct cluster_health *h,
                               const struct broker_facts *b);
/* A partition as a Metadata response shows it, except that `replicas` excludes
 * those that a reassignment is still adding. */
struct partition_facts {
    node_id leader; /* -1: none */
    int n_replicas, n_isr;
    node_id *replicas, *isr;
};
/* Without a controller, the metadata marks no broker as down. This corrects the
 * leader and the in-sync replicas for the brokers that do not respond. */
void partition_facts_exclude(struct partition_facts *p,
                             bool (*is_silent)(const void *arg, node_id node),
                             const void *arg);
static inline bool partition_facts_under_replicated(
    const struct partition_facts *p)
{
    return p->n_isr < p->n_replicas;
}
void cluster_health_add_partition(struct cluster_health *h, const char *topic,
                                  int32_t partition, struct partition_facts p,
                                  int min_isr);
void cluster_health_finish(struct cluster_health *h, bool has_controller);

/* ---- a broker's view (shard/shard_health.c) ------------------------------ */
struct broker_shard;
struct fault_tolerance;
struct health_walk {
    struct cluster_health health;
    struct fault_tolerance *tolerance; /* set by the first step */
    /* Selects the topics to check. NULL selects all topics. */
    bool (*visible)(void *arg, const struct image_topic *topic);
    /* Gets each partition that is checked; optional. */
    void (*visit)(void *arg, const struct image_topic *topic, int32_t partition,
                  const struct partition_facts *facts);
    void *arg;
    /* private */
    char topic[TOPIC_NAME_MAX + 2];
    int32_t partition;
    int n_missed;
    node_id missed[LIMIT_BROKERS]; /* brokers that are down and have replicas */
};
/* Whether `node` is up. Without a controller the metadata marks no broker as
 * down, so reachability is checked too. */
bool shard_health_is_up(const struct broker_shard *s, node_id node);
/* The warnings of broker/self_check.h, for the brokers that have reported. */
struct self_warning *shard_self_warnings(const struct broker_shard *s,
                                         bool detailed, struct arena *arena);
/* Checks the next few partitions, on the shard's thread. Returns the work done,
 * or 0 when `health` has become complete. */
int shard_health_step(struct broker_shard *s, struct health_walk *w);
/* broker_impact_step (metadata/placement/broker_impact.h), with this shard's
 * image and peer status. */
struct impact_walk;
int shard_impact_step(const struct broker_shard *s, struct impact_walk *w);

#endif

#include "broker/cluster_health.h"

#include <stdio.h>
#include <string.h>

const char *const problem_kind_names[PROBLEM_KINDS] = {
    "unfit",      "no-controller",    "broker-down",
    "corrupt",    "diverged",         "disk-full",
    "leaderless", "under-replicated", "under-min-isr"};

void partition_examples_add(struct partition_examples *e, const char *topic,
                            int32_t partition)
{
    size_t used = strlen(e->names), left = sizeof e->names - used;
    if (e->n < PARTITION_EXAMPLES_MAX) {
        snprintf(e->names + used, left, "%s %.100s/%d", e->n > 0 ? "," : ":",
                 topic, (int)partition);
    } else if (e->n == PARTITION_EXAMPLES_MAX) {
        snprintf(e->names + used, left, ", ...");
    }
    e->n++;
}

static void add(struct cluster_health *h, enum problem_kind kind,
                node_id broker, const char *what, const char *detail)
{
    struct problem **at = &h->problems;
    while (*at != NULL && (*at)->kind <= kind) {
        at = &(*at)->next;
    }
    const char *reason = broker < 0 ? what
                                    : arena_printf(h->arena, "broker %d %s%s",
                                                   broker, what, detail);
    *at = arena_copy(h->arena, &(struct problem){kind, broker, reason, *at},
                     sizeof **at);
    h->n_problems++;
}

void cluster_health_add_broker(struct cluster_health *h,
                               const struct broker_facts *b)
{
    h->brokers_up += b->up;
    if (b->unfit_cause != NULL) {
        add(h, PROBLEM_UNFIT, b->node, "is unfit to lead",
            arena_printf(h->arena, " (%s): %s", b->unfit_cause,
                         b->unfit_detail));
    }
    if (!b->up && !b->drained) {
        add(h, PROBLEM_BROKER_DOWN, b->node, "is down",
            b->empty ? ": it has started with an empty data directory, and "
                       "waits to rejoin"
                     : "");
    }
    if (b->up && b->corrupt != NULL) {
        add(h, PROBLEM_CORRUPT, b->node,
            "has corrupt data that no other replica has repaired (see "
            "`flotilla partition force-recover --dry-run`)",
            b->corrupt);
    }
    if (b->up && b->diverged) {
        add(h, PROBLEM_DIVERGED, b->node,
            "has kept committed data that the other replicas have lost (see "
            "its log, and the folder `diverged` in its data directory)",
            "");
    }
    if (b->up && b->disk_full != NULL) {
        add(h, PROBLEM_DISK_FULL, b->node,
            "rejects writes because its disk is full", b->disk_full);
    }
}

void partition_facts_exclude(struct partition_facts *p,
                             bool (*is_silent)(const void *arg, node_id node),
                             const void *arg)
{
    int n = 0, n_silent = 0;
    for (int i = 0; i < p->n_replicas; i++) {
        n_silent += is_silent(arg, p->replicas[i]);
    }
    for (int i = 0; i < p->n_isr; i++) {
        if (!is_silent(arg, p->isr[i])) {
            p->isr[n++] = p->isr[i];
        }
    }
    p->n_isr = n;
    if (is_silent(arg, p->leader) ||
        (n_silent > 0 && 2 * n_silent >= p->n_replicas)) {
        p->leader = -1;
    }
}

void cluster_health_add_partition(struct cluster_health *h, const char *topic,
                                  int32_t partition, struct partition_facts p,
                                  int min_isr)
{
    h->partitions++;
    if (p.leader < 0) {
        partition_examples_add(&h->leaderless, topic, partition);
    }
    /* A fully replicated partition is never below its minimum, because the
     * replica count caps min.insync.replicas. */
    if (partition_facts_under_replicated(&p)) {
        partition_examples_add(&h->under_replicated, topic, partition);
        if (p.leader >= 0 && p.n_isr < min_isr) {
            partition_examples_add(&h->under_min_isr, topic, partition);
        }
    }
}

static void add_partitions(struct cluster_health *h, enum problem_kind kind,
                           const struct partition_examples *e, const char *what)
{
    if (e->n > 0) {
        add(h, kind, -1,
            arena_printf(h->arena, "%d partition%s %s%s", e->n,
                         e->n == 1 ? "" : "s", what, e->names),
            "");
    }
}

void cluster_health_finish(struct cluster_health *h, bool has_controller)
{
    if (!has_controller) {
        add(h, PROBLEM_NO_CONTROLLER, -1, "the cluster has no controller", "");
    }
    add_partitions(h, PROBLEM_LEADERLESS, &h->leaderless, "without a leader");
    add_partitions(h, PROBLEM_UNDER_REPLICATED, &h->under_replicated,
                   "with replicas that are not in sync");
    add_partitions(
        h, PROBLEM_UNDER_MIN_ISR, &h->under_min_isr,
        "below min.insync.replicas, so acks=all writes are rejected");
}

/* Collects the facts for cluster_health.h from metadata and peer status. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker_impl.h"
#include "broker/cluster_health.h"
#include "broker/fault_tolerance.h"
#include "broker/peers/fitness_text.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/image/config_effective.h"
#include "metadata/placement/broker_impact.h"

#define PARTITIONS_PER_STEP 64

bool shard_health_is_up(const struct broker_shard *s, node_id node)
{
    return shard_broker_is_up(s, node) &&
           (!atomic_load(&s->broker->controller_lost) ||
            (peer_status_is_reached(s->peer_status, node) &&
             !peer_status_is_empty(s->peer_status, node)));
}

static bool is_silent(const void *shard, node_id node)
{
    return shard_broker_is_up(shard, node) && !shard_health_is_up(shard, node);
}

static bool is_missed(struct health_walk *w, node_id node)
{
    return peer_status_nodes_have(
        &(struct peer_status_nodes){w->n_missed, w->missed}, node);
}

static void add_partition(struct broker_shard *s, struct health_walk *w,
                          const struct image_topic *t, int min_isr)
{
    const struct partition_id id = {.topic = t->id, .partition = w->partition};
    const struct image_partition *p = &t->partitions[id.partition];
    const struct image_move *move = image_move(s->image, &id);
    node_id leader, replicas[GROUP_REPLICAS_MAX], isr[GROUP_REPLICAS_MAX];
    int32_t epoch;
    shard_leader_of(s, t, id.partition, &leader, &epoch);
    struct partition_facts f = {
        .leader = shard_broker_is_up(s, leader) ? leader : -1,
        .replicas = replicas,
        .isr = isr};
    for (int i = 0; i < p->n_replicas; i++) {
        node_id node = p->replicas[i].node;
        if (!image_move_adds(move, node)) {
            replicas[f.n_replicas++] = node;
        }
        if (shard_replica_is_in_sync(s, &id, leader, node)) {
            isr[f.n_isr++] = node;
        }
        if (!shard_health_is_up(s, node) && w->n_missed < LIMIT_BROKERS &&
            !is_missed(w, node)) {
            w->missed[w->n_missed++] = node;
        }
    }
    partition_facts_exclude(&f, is_silent, s);
    cluster_health_add_partition(&w->health, t->name, id.partition, f, min_isr);
    fault_tolerance_add_partition(w->tolerance, t->name, t->internal,
                                  id.partition, &f, min_isr);
    if (w->visit != NULL) {
        w->visit(w->arg, t, id.partition, &f);
    }
}

static void add_broker(struct broker_shard *s, struct health_walk *w,
                       node_id node)
{
    char detail[FITNESS_TEXT_SIZE];
    struct fitness fitness = peer_status_fitness(s->peer_status, node);
    struct broker_facts f = {
        .node = node,
        .up = shard_health_is_up(s, node),
        .drained = image_drain(s->image, node) >= DRAIN_REPLICAS &&
                   !is_missed(w, node),
        .empty = peer_status_is_empty(s->peer_status, node),
        .corrupt = peer_status_is_corrupt(s->peer_status, node) ? "" : NULL,
        .diverged = peer_status_has_diverged(s->peer_status, node),
        .disk_full = peer_status_is_full(s->peer_status, node) ? "" : NULL};
    if (fitness_is_faulty(fitness)) {
        fitness_describe(fitness, detail, sizeof detail);
        f.unfit_cause = fitness_cause_name(fitness.cause);
        f.unfit_detail = detail;
    }
    cluster_health_add_broker(&w->health, &f);
}

static void begin_tolerance(const struct broker_shard *s, struct health_walk *w)
{
    const struct image_broker *const *brokers = NULL;
    struct tolerance_broker list[LIMIT_BROKERS];
    int n = image_brokers(s->image, &brokers);
    n = n < LIMIT_BROKERS ? n : LIMIT_BROKERS;
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        struct self_findings found;
        list[i] = (struct tolerance_broker){
            .node = node,
            .rack = brokers[i]->rack,
            .up = shard_health_is_up(s, node),
            .votes = peer_status_votes(s->peer_status, node),
            .dedicated = is_dedicated_controller(brokers[i]),
            .cordoned = image_is_cordoned(s->image, node),
            .cannot_restart =
                peer_status_findings(s->peer_status, node, &found) &&
                self_findings_block_restart(found)};
    }
    w->tolerance = arena_zalloc(w->health.arena, sizeof *w->tolerance);
    fault_tolerance_begin(w->tolerance, list, n);
}

struct self_warning *shard_self_warnings(const struct broker_shard *s,
                                         bool detailed, struct arena *arena)
{
    const struct image_broker *const *brokers = NULL;
    struct broker_findings list[LIMIT_BROKERS];
    struct self_findings own;
    int n = image_brokers(s->image, &brokers), n_found = 0;
    /* The brokers of the simulator and of unit tests do not check themselves.
     */
    if (!peer_status_findings(s->peer_status, broker_node(s->broker), &own) ||
        own.restart_problem == NULL) {
        return NULL;
    }
    for (int i = 0; i < n && n_found < LIMIT_BROKERS; i++) {
        struct broker_findings *b = &list[n_found];
        b->node = brokers[i]->node;
        n_found += peer_status_findings(s->peer_status, b->node, &b->findings);
    }
    return self_warnings_of(list, n_found, detailed, arena);
}

int shard_health_step(struct broker_shard *s, struct health_walk *w)
{
    if (w->tolerance == NULL) {
        begin_tolerance(s, w);
    }
    const struct image_topic *const *topics = NULL;
    int at = image_topics_place(s->image, w->topic), work = 1;
    if (at == image_topics(s->image, &topics)) {
        const struct image_broker *const *brokers = NULL;
        for (int i = 0, n = image_brokers(s->image, &brokers); i < n; i++) {
            if (!is_dedicated_controller(brokers[i])) {
                add_broker(s, w, brokers[i]->node);
            }
        }
        cluster_health_finish(&w->health,
                              !atomic_load(&s->broker->controller_lost));
        fault_tolerance_finish(w->tolerance, w->health.arena);
        return 0;
    }
    const struct image_topic *t = topics[at];
    int32_t n =
        w->visible == NULL || w->visible(w->arg, t) ? t->n_partitions : 0;
    w->partition = strcmp(w->topic, t->name) == 0 ? w->partition : 0;
    int min_isr = atoi(config_topic_effective(
        s->image, t, broker_current_config(s->broker), broker_node(s->broker),
        config_key_find(CONFIG_TOPIC, "min.insync.replicas"), &(int){0}));
    for (; w->partition < n && work <= PARTITIONS_PER_STEP;
         w->partition++, work++) {
        add_partition(s, w, t, min_isr);
    }
    /* Save the position. When the topic is finished, append a space, so that
     * the next search by name finds the following topic. */
    snprintf(w->topic, sizeof w->topic, "%s%s", t->name,
             w->partition < n ? "" : " ");
    return work;
}

/* ---- the impact of one broker -------------------------------------------- */
static bool view_is_up(const void *shard, node_id node)
{
    return shard_health_is_up(shard, node);
}

static node_id view_leader(const void *shard, const struct image_topic *topic,
                           int32_t index)
{
    node_id leader = -1;
    int32_t epoch = -1;
    shard_leader_of(shard, topic, index, &leader, &epoch);
    return shard_health_is_up(shard, leader) ? leader : -1;
}

static bool view_is_in_sync(const void *shard, const struct partition_id *id,
                            node_id leader, node_id replica)
{
    return shard_health_is_up(shard, replica) &&
           shard_replica_is_in_sync(shard, id, leader, replica);
}

int shard_impact_step(const struct broker_shard *s, struct impact_walk *w)
{
    const struct cluster_view view = {view_is_up, view_leader, view_is_in_sync,
                                      s};
    return broker_impact_step(s->image, &view, w);
}

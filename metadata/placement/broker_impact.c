#include "metadata/placement/broker_impact.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

/* ---- one partition ------------------------------------------------------- */
static void read_replicas(const struct image *image,
                          struct partition_impact *out)
{
    const struct partition_id id = {out->topic->id, out->index};
    const struct image_move *move = image_move(image, &id);
    out->from = out->to = out->topic->partitions[out->index];
    if (move != NULL) {
        out->from.n_replicas = move->n_origin;
        out->to.n_replicas = move->n_target;
        memcpy(out->from.replicas, move->origin, sizeof out->from.replicas);
        memcpy(out->to.replicas, move->target, sizeof out->to.replicas);
    }
}

static void assess_absence(const struct image *image,
                           const struct cluster_view *view, node_id node,
                           struct partition_impact *out)
{
    const struct partition_id id = {out->topic->id, out->index};
    const struct image_partition *p = &out->topic->partitions[out->index];
    node_id leader = view->leader(view->arg, out->topic, out->index);
    int others = 0;
    out->is_leader = leader == node;
    out->next_leader = -1;
    for (int k = 0; k < p->n_replicas; k++) {
        node_id other = p->replicas[k].node;
        if (other == node || !view->is_in_sync(view->arg, &id, leader, other)) {
            continue;
        }
        others++;
        if (out->is_leader && out->next_leader < 0 &&
            can_succeed_leader(true, image_drain(image, other))) {
            out->next_leader = other;
        }
    }
    out->stop_loses_majority =
        stop_loses_majority(out->from.n_replicas, others);
    if (placement_holds(p, node)) {
        out->disk_loss = disk_loss_of(p->n_replicas, leader < 0 ? 0 : others);
    }
}

static void visit(const struct image *image, const struct cluster_view *view,
                  struct impact_walk *w, struct partition_impact *impact)
{
    if (!placement_holds(&impact->from, w->node) &&
        !placement_holds(&impact->to, w->node) &&
        !placement_holds(&impact->topic->partitions[impact->index], w->node)) {
        return;
    }
    assess_absence(image, view, w->node, impact);
    if (w->plans_moves) {
        int64_t bytes =
            w->size_of == NULL
                ? 0
                : w->size_of(w->arg, impact->topic->name, impact->index);
        /* The partition may be new, or have moved, since it was counted. */
        if (!placement_is_counted(w->brokers, w->n_brokers, &impact->to)) {
            placement_count(w->brokers, w->n_brokers, &impact->to);
            placement_topic_add(w->brokers, w->n_brokers, &impact->to);
        }
        impact->move_obstacle =
            obstacle_to_move(w->brokers, w->n_brokers, &impact->from,
                             &impact->to, w->node, 0, bytes);
    }
    w->visit(w->arg, impact);
}

/* ---- the walk ------------------------------------------------------------ */
static void list_brokers(const struct image *image,
                         const struct cluster_view *view, struct impact_walk *w)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(image, &brokers);
    w->n_brokers = n < LIMIT_BROKERS ? n : LIMIT_BROKERS;
    w->brokers =
        arena_array(w->arena, (size_t)w->n_brokers, sizeof *w->brokers);
    for (int i = 0; i < w->n_brokers; i++) {
        node_id node = brokers[i]->node;
        const char *rack = brokers[i]->rack;
        bool leaves =
            node == w->node || image_drain(image, node) >= DRAIN_REPLICAS;
        w->brokers[i] = (struct placement_broker){
            .node = node,
            .rack = rack == NULL ? NULL : arena_strdup(w->arena, rack),
            .usable = view->is_up(view->arg, node),
            .cordoned = leaves || image_is_cordoned(image, node),
            .leaves = leaves};
        if (w->disk_of != NULL) {
            w->brokers[i].disk = w->disk_of(w->arg, node);
        }
    }
}

static void begin_topic(struct impact_walk *w, const struct image_topic *topic)
{
    snprintf(w->topic, sizeof w->topic, "%s", topic->name);
    w->partition = 0;
    if (w->plans_moves && w->stage != IMPACT_COUNT_CLUSTER) {
        w->stage = IMPACT_COUNT_TOPIC;
        placement_topic(w->brokers, w->n_brokers, NULL, 0);
    }
}

static void end_topic(struct impact_walk *w, const struct image_topic *topic)
{
    w->partition = 0;
    if (w->stage == IMPACT_COUNT_TOPIC) {
        w->stage = IMPACT_VISIT_TOPIC;
    } else {
        /* With a space appended, the next search finds the following topic. */
        snprintf(w->topic, sizeof w->topic, "%s ", topic->name);
    }
}

static void step_partition(const struct image *image,
                           const struct cluster_view *view,
                           struct impact_walk *w,
                           const struct image_topic *topic)
{
    struct partition_impact impact = {.topic = topic, .index = w->partition++};
    read_replicas(image, &impact);
    if (w->stage == IMPACT_COUNT_CLUSTER) {
        placement_count(w->brokers, w->n_brokers, &impact.to);
    } else if (w->stage == IMPACT_COUNT_TOPIC) {
        placement_topic_add(w->brokers, w->n_brokers, &impact.to);
    } else {
        visit(image, view, w, &impact);
    }
}

int broker_impact_step(const struct image *image,
                       const struct cluster_view *view, struct impact_walk *w)
{
    ASSERT(w->visit != NULL && (!w->plans_moves || w->arena != NULL));
    if (w->stage == IMPACT_BEGIN) {
        if (w->plans_moves) {
            list_brokers(image, view, w);
        }
        w->stage = w->plans_moves ? IMPACT_COUNT_CLUSTER : IMPACT_VISIT_TOPIC;
    }
    const struct image_topic *const *topics = NULL;
    int at = image_topics_place(image, w->topic), work = 1;
    if (at == image_topics(image, &topics)) {
        if (w->stage != IMPACT_COUNT_CLUSTER) {
            return 0;
        }
        w->stage = IMPACT_COUNT_TOPIC;
        w->topic[0] = '\0';
        return work;
    }
    const struct image_topic *topic = topics[at];
    if (strcmp(w->topic, topic->name) != 0) {
        begin_topic(w, topic);
    }
    for (; w->partition < topic->n_partitions &&
           work <= IMPACT_PARTITIONS_PER_STEP;
         work++) {
        step_partition(image, view, w, topic);
    }
    if (w->partition >= topic->n_partitions) {
        end_topic(w, topic);
    }
    return work;
}

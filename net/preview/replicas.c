/* The stage of replicas: whether a new replication factor is lower. */
#include <sys/param.h>

#include "net/preview/preview_impl.h"
#include "schema/list_partition_reassignments.h"

static const struct metadata_response_topic *find_topic(const struct preview *p,
                                                        struct wire_str name)
{
    for (int i = 0; i < p->cluster.n_topics; i++) {
        if (wire_str_equal(p->cluster.topics[i].name, name)) {
            return &p->cluster.topics[i];
        }
    }
    return NULL;
}

/* A partition that is being moved lists its old and its new replicas. */
static void subtract_leaving(
    const struct list_partition_reassignments_response *moves,
    struct wire_str topic, int *factors, int n)
{
    for (int i = 0; moves != NULL && i < moves->n_topics; i++) {
        const struct list_partition_reassignments_response_topic *t =
            &moves->topics[i];
        for (int k = 0; wire_str_equal(t->name, topic) && k < t->n_partitions;
             k++) {
            int32_t index = t->partitions[k].partition_index;
            if (index >= 0 && index < n) {
                factors[index] = t->partitions[k].n_replicas -
                                 t->partitions[k].n_removing_replicas;
            }
        }
    }
}

/* The highest replication factor among the partitions that the change names. */
static int factor_of(const struct preview *p, const struct preview_change *c,
                     const struct list_partition_reassignments_response *moves)
{
    const struct metadata_response_topic *t = find_topic(p, c->in->name);
    if (t == NULL || t->n_partitions == 0) {
        return 0;
    }
    struct arena arena = {0};
    int n = t->n_partitions, highest = 0;
    int *factors = arena_array(&arena, (size_t)n, sizeof *factors);
    for (int i = 0; i < n; i++) {
        int32_t index = t->partitions[i].partition_index;
        if (index >= 0 && index < n) {
            factors[index] = t->partitions[i].n_replica_nodes;
        }
    }
    subtract_leaving(moves, t->name, factors, n);
    bool all = c->in->n_partitions == 0;
    for (int i = 0; i < c->in->n_partitions; i++) {
        int32_t index = c->in->partitions[i].partition_index;
        all |= index == -1;
        if (index >= 0 && index < n) {
            highest = MAX(highest, factors[index]);
        }
    }
    for (int i = 0; all && i < n; i++) {
        highest = MAX(highest, factors[i]);
    }
    arena_free(&arena);
    return highest;
}

static void assess(struct preview *p, struct preview_change *c, int before)
{
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    risk_of_replication_factor(&risks, before, c->in->count);
    preview_add_risks(p, c, "topic", c->name, risks.first);
    arena_free(&arena);
}

static void mark_if_unknown(struct preview *p, struct preview_change *c)
{
    const struct metadata_response_topic *t = find_topic(p, c->in->name);
    c->out->incomplete |= t == NULL || t->n_partitions == 0;
}

static void assess_with_moves(struct preview *p)
{
    struct preview_change *c =
        preview_next_change(p, PREVIEW_SET_REPLICATION_FACTOR);
    if (c == NULL) {
        preview_end_stage(p);
    } else if (c->in->count > 0) {
        mark_if_unknown(p, c);
        assess(p, c, factor_of(p, c, p->response));
    }
}

/* Asks for the moves only once some partition seems to lose replicas. */
void preview_check_replicas(struct preview *p)
{
    struct preview_change *c =
        preview_next_change(p, PREVIEW_SET_REPLICATION_FACTOR);
    if (c == NULL) {
        preview_end_stage(p);
    } else if (c->in->count <= 0) {
        return;
    } else if (p->cluster_error != KAFKA_NONE) {
        preview_add_gap(p, "The present replication factor could not be read",
                        p->cluster_error);
        assess(p, c, INT32_MAX);
    } else if (factor_of(p, c, NULL) > c->in->count) {
        const struct list_partition_reassignments_request in = {
            .timeout_ms = p->in->timeout_ms, .n_topics = -1};
        p->at--;
        preview_ask(
            p,
            (struct preview_query){.api = API_LIST_PARTITION_REASSIGNMENTS,
                                   .request = &in},
            assess_with_moves);
    } else {
        mark_if_unknown(p, c);
    }
}

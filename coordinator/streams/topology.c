/* Converts a request's topology to its stored form, and checks its structure.
 */
#include "coordinator/streams/topology.h"

#include <stdlib.h>

#include "coordinator/limits.h"

typedef struct streams_group_topology_value_copartition_group copartition_group;

static streams_internal_topic *convert_topics(
    struct arena *a,
    const struct streams_group_heartbeat_request_topic_info *in, int n)
{
    streams_internal_topic *out = arena_array(a, (size_t)n, sizeof *out);
    for (int i = 0; i < n; i++) {
        size_t n_configs = (size_t)in[i].n_topic_configs;
        struct streams_group_topology_value_topic_config *configs =
            arena_array(a, n_configs, sizeof *configs);
        for (size_t k = 0; k < n_configs; k++) {
            configs[k].key = in[i].topic_configs[k].key;
            configs[k].value = in[i].topic_configs[k].value;
        }
        out[i] = (streams_internal_topic){
            .name = in[i].name,
            .partitions = in[i].partitions,
            .replication_factor = in[i].replication_factor,
            .topic_configs = configs,
            .n_topic_configs = in[i].n_topic_configs};
    }
    return out;
}

static copartition_group *convert_groups(
    struct arena *a,
    const struct streams_group_heartbeat_request_copartition_group *in, int n)
{
    copartition_group *out = arena_array(a, (size_t)n, sizeof *out);
    for (int i = 0; i < n; i++) {
        out[i] = (copartition_group){
            .source_topics = in[i].source_topics,
            .n_source_topics = in[i].n_source_topics,
            .repartition_source_topics = in[i].repartition_source_topics,
            .n_repartition_source_topics = in[i].n_repartition_source_topics};
    }
    return out;
}

static int by_id(const void *a, const void *b)
{
    const streams_subtopology *x = a, *y = b;
    return text_compare(&x->subtopology_id, &y->subtopology_id);
}

streams_topology *topology_from_request(
    struct arena *a, const struct streams_group_heartbeat_request_topology *in)
{
    size_t n = (size_t)in->n_subtopologies;
    streams_topology *t = arena_zalloc(a, sizeof *t);
    t->epoch = in->epoch;
    t->n_subtopologies = in->n_subtopologies;
    t->subtopologies = arena_array(a, n, sizeof *t->subtopologies);
    for (size_t i = 0; i < n; i++) {
        const struct streams_group_heartbeat_request_subtopology *s =
            &in->subtopologies[i];
        t->subtopologies[i] = (streams_subtopology){
            .subtopology_id = s->subtopology_id,
            .source_topics = s->source_topics,
            .n_source_topics = s->n_source_topics,
            .state_changelog_topics = convert_topics(
                a, s->state_changelog_topics, s->n_state_changelog_topics),
            .n_state_changelog_topics = s->n_state_changelog_topics,
            .repartition_sink_topics = s->repartition_sink_topics,
            .n_repartition_sink_topics = s->n_repartition_sink_topics,
            .repartition_source_topics =
                convert_topics(a, s->repartition_source_topics,
                               s->n_repartition_source_topics),
            .n_repartition_source_topics = s->n_repartition_source_topics,
            .copartition_groups = convert_groups(a, s->copartition_groups,
                                                 s->n_copartition_groups),
            .n_copartition_groups = s->n_copartition_groups,
        };
    }
    qsort(t->subtopologies, n, sizeof *t->subtopologies, by_id);
    return t;
}

int topology_find(const streams_topology *t, struct wire_str id)
{
    const streams_subtopology key = {.subtopology_id = id};
    const streams_subtopology *found =
        t->n_subtopologies == 0
            ? NULL
            : bsearch(&key, t->subtopologies, (size_t)t->n_subtopologies,
                      sizeof key, by_id);
    return found == NULL ? -1 : (int)(found - t->subtopologies);
}

int subtopology_n_inputs(const streams_subtopology *s)
{
    return s->n_source_topics + s->n_repartition_source_topics;
}

struct wire_str subtopology_input(const streams_subtopology *s, int i)
{
    return i < s->n_source_topics
               ? s->source_topics[i]
               : s->repartition_source_topics[i - s->n_source_topics].name;
}

static bool are_indexes(const int16_t *list, int n, int end)
{
    bool valid = true;
    for (int i = 0; valid && i < n; i++) {
        valid = list[i] >= 0 && list[i] < end;
    }
    return valid;
}

static const char *subtopology_defect(const streams_subtopology *s)
{
    if (s->subtopology_id.n > LIMIT_SUBTOPOLOGY_ID) {
        return "its id is too long";
    }
    if (subtopology_n_inputs(s) == 0) {
        return "it has no source topic";
    }
    for (int i = 0; i < s->n_state_changelog_topics; i++) {
        if (s->state_changelog_topics[i].partitions != 0) {
            return "a changelog topic's partition count must be 0, because the "
                   "broker derives it";
        }
    }
    for (int i = 0; i < s->n_repartition_source_topics; i++) {
        int32_t n = s->repartition_source_topics[i].partitions;
        if (n < 0 || n > LIMIT_STREAMS_TASKS) {
            return "a repartition topic's partition count must be between 0 "
                   "and the task limit of a streams group";
        }
    }
    for (int i = 0; i < s->n_copartition_groups; i++) {
        const copartition_group *g = &s->copartition_groups[i];
        if (!are_indexes(g->source_topics, g->n_source_topics,
                         s->n_source_topics) ||
            !are_indexes(g->repartition_source_topics,
                         g->n_repartition_source_topics,
                         s->n_repartition_source_topics)) {
            return "a copartition group refers to a topic that it does not "
                   "read";
        }
    }
    return NULL;
}

const char *topology_defect(struct arena *a, const streams_topology *t)
{
    if (t->n_subtopologies > LIMIT_SUBTOPOLOGIES) {
        return arena_printf(
            a,
            "The topology has more than %d subtopologies. Split the "
            "application, or use group.protocol=classic.",
            LIMIT_SUBTOPOLOGIES);
    }
    for (int i = 0; i < t->n_subtopologies; i++) {
        const streams_subtopology *s = &t->subtopologies[i];
        const char *defect = i > 0 && by_id(s - 1, s) >= 0
                                 ? "its id is not unique"
                                 : subtopology_defect(s);
        if (defect != NULL) {
            return arena_printf(a, "Subtopology %.*s is invalid: %s.",
                                (int)s->subtopology_id.n, s->subtopology_id.p,
                                defect);
        }
    }
    return NULL;
}

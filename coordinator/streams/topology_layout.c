/* Derives partition counts and tasks from a topology and the metadata. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "coordinator/limits.h"
#include "coordinator/streams/topology.h"

#define NAMES_IN_DETAIL 3

/* The topics of one subtopology. */
struct node {
    const streams_subtopology *subtopology;
    struct layout_topic **inputs,
        **sinks; /* a sink is NULL if nothing reads it */
    int n_inputs;
};

/* ---- the table of topics ------------------------------------------------- */
static int by_name(const void *a, const void *b)
{
    const struct layout_topic *x = a, *y = b;
    return text_compare(&x->name, &y->name);
}

struct layout_topic *layout_find_topic(const struct topology_layout *l,
                                       struct wire_str name)
{
    const struct layout_topic key = {.name = name};
    return bsearch(&key, l->topics, (size_t)l->n_topics, sizeof key, by_name);
}

static void add_internal(struct topology_layout *l,
                         const streams_internal_topic *list, int n)
{
    for (int i = 0; i < n; i++) {
        l->topics[l->n_topics++] =
            (struct layout_topic){.name = list[i].name, .internal = &list[i]};
    }
}

/* Sorts the topics and merges duplicates. A source topic that also serves as a
 * changelog remains a source topic. */
static void merge_repeats(struct topology_layout *l)
{
    int n = 0;
    qsort(l->topics, (size_t)l->n_topics, sizeof *l->topics, by_name);
    for (int i = 0; i < l->n_topics; i++) {
        if (n == 0 || by_name(&l->topics[n - 1], &l->topics[i]) != 0) {
            l->topics[n++] = l->topics[i];
        } else if (l->topics[i].internal == NULL) {
            l->topics[n - 1].internal = NULL;
        }
    }
    l->n_topics = n;
}

static void gather_topics(struct topology_layout *l, struct arena *a)
{
    const streams_subtopology *all = l->topology->subtopologies;
    int n = 0;
    for (int i = 0; i < l->topology->n_subtopologies; i++) {
        n += subtopology_n_inputs(&all[i]) + all[i].n_state_changelog_topics;
    }
    l->topics = arena_array(a, (size_t)n, sizeof *l->topics);
    for (int i = 0; i < l->topology->n_subtopologies; i++) {
        const streams_subtopology *s = &all[i];
        for (int k = 0; k < s->n_source_topics; k++) {
            l->topics[l->n_topics++].name = s->source_topics[k];
        }
        add_internal(l, s->repartition_source_topics,
                     s->n_repartition_source_topics);
        add_internal(l, s->state_changelog_topics, s->n_state_changelog_topics);
    }
    merge_repeats(l);
}

static void look_up_topics(struct topology_layout *l, const struct image *image)
{
    uint32_t crc = 0;
    int64_t total = 0;
    for (struct layout_topic *t = l->topics; t < l->topics + l->n_topics; t++) {
        t->existing = roster_find_topic(image, t->name);
        if (t->existing != NULL) {
            t->partitions = t->existing->n_partitions;
            total += t->partitions;
            crc = crc32c(crc, &t->existing->id, sizeof t->existing->id);
        }
        if (t->internal != NULL) {
            t->partitions = t->internal->partitions;
        }
    }
    l->hash = total << 32 | crc;
}

static struct node node_of(const struct topology_layout *l, struct arena *a,
                           const streams_subtopology *s)
{
    struct node node = {.subtopology = s, .n_inputs = subtopology_n_inputs(s)};
    node.inputs = arena_array(a, (size_t)node.n_inputs, sizeof *node.inputs);
    node.sinks = arena_array(a, (size_t)s->n_repartition_sink_topics,
                             sizeof *node.sinks);
    for (int i = 0; i < node.n_inputs; i++) {
        node.inputs[i] = layout_find_topic(l, subtopology_input(s, i));
    }
    for (int i = 0; i < s->n_repartition_sink_topics; i++) {
        node.sinks[i] = layout_find_topic(l, s->repartition_sink_topics[i]);
    }
    return node;
}

/* ---- partition counts ---------------------------------------------------- */
/* The steps below return false once they have set a status or a defect. */
static bool check_missing(struct topology_layout *l, struct arena *a,
                          bool internal)
{
    const char *names = "";
    int n = 0;
    for (struct layout_topic *t = l->topics; t < l->topics + l->n_topics; t++) {
        if (t->existing == NULL && (t->internal != NULL) == internal &&
            n++ < NAMES_IN_DETAIL) {
            names = arena_printf(a, "%s%s%.*s", names, n > 1 ? ", " : "",
                                 (int)t->name.n, t->name.p);
        }
    }
    if (n > NAMES_IN_DETAIL) {
        names = arena_printf(a, "%s and %d more", names, n - NAMES_IN_DETAIL);
    }
    if (n > 0) {
        l->status = internal ? STREAMS_MISSING_INTERNAL_TOPICS
                             : STREAMS_MISSING_SOURCE_TOPICS;
        l->detail = arena_printf(a, "These %s topics do not exist: %s.",
                                 internal ? "internal" : "source", names);
    }
    return n == 0;
}

static bool is_flexible(const struct layout_topic *t)
{
    return t != NULL && t->internal != NULL && t->internal->partitions == 0;
}

static int32_t largest_input(const struct node *node)
{
    int32_t n = 0;
    for (int i = 0; i < node->n_inputs; i++) {
        n = node->inputs[i]->partitions > n ? node->inputs[i]->partitions : n;
    }
    return n;
}

static bool raise_sinks(const struct node *node)
{
    int32_t n = largest_input(node);
    bool raised = false;
    for (int i = 0; i < node->subtopology->n_repartition_sink_topics; i++) {
        if (is_flexible(node->sinks[i]) && node->sinks[i]->partitions < n) {
            node->sinks[i]->partitions = n;
            raised = true;
        }
    }
    return raised;
}

/* A repartition topic gets the largest partition count of the subtopologies
 * that write it. */
static bool size_repartition_topics(struct topology_layout *l, struct arena *a,
                                    const struct node *nodes, int n)
{
    for (bool raised = true; raised;) {
        raised = false;
        for (int i = 0; i < n; i++) {
            raised |= raise_sinks(&nodes[i]);
        }
    }
    for (int i = 0; i < n; i++) {
        for (int k = 0; k < nodes[i].n_inputs; k++) {
            const struct layout_topic *t = nodes[i].inputs[k];
            if (t->partitions == 0) {
                l->defect = arena_printf(
                    a,
                    "The partition count of repartition topic %.*s cannot be "
                    "derived: no source topic leads to it. Set the count in "
                    "the topology.",
                    (int)t->name.n, t->name.p);
                return false;
            }
        }
    }
    return true;
}

static struct layout_topic *copartitioned(
    const struct node *node,
    const struct streams_group_topology_value_copartition_group *g, int i)
{
    return node->inputs
        [i < g->n_source_topics
             ? g->source_topics[i]
             : node->subtopology->n_source_topics +
                   g->repartition_source_topics[i - g->n_source_topics]];
}

/* Gives a copartition group one partition count. Topics whose count may be
 * chosen (flexible) adopt the count of the fixed topics, or the largest count
 * if no topic is fixed. */
static bool copartition(
    struct topology_layout *l, struct arena *a, const struct node *node,
    const struct streams_group_topology_value_copartition_group *g)
{
    int n = g->n_source_topics + g->n_repartition_source_topics;
    const struct layout_topic *fixed = NULL;
    int32_t largest = 0;
    for (int i = 0; i < n; i++) {
        const struct layout_topic *t = copartitioned(node, g, i);
        if (is_flexible(t)) {
            largest = t->partitions > largest ? t->partitions : largest;
        } else if (fixed == NULL) {
            fixed = t;
        } else if (fixed->partitions != t->partitions) {
            l->status = STREAMS_WRONG_PARTITION_COUNTS;
            l->detail = arena_printf(
                a,
                "Topics %.*s and %.*s must be copartitioned, but have %d and "
                "%d partitions. Repartition one of them.",
                (int)fixed->name.n, fixed->name.p, (int)t->name.n, t->name.p,
                (int)fixed->partitions, (int)t->partitions);
            return false;
        }
    }
    for (int i = 0; i < n; i++) {
        copartitioned(node, g, i)->partitions =
            fixed != NULL ? fixed->partitions : largest;
    }
    return true;
}

/* Copartitions the inputs, counts the tasks, and sizes the changelogs. */
static bool size_subtopology(struct topology_layout *l, struct arena *a,
                             const struct node *node, int index)
{
    const streams_subtopology *s = node->subtopology;
    for (int i = 0; i < s->n_copartition_groups; i++) {
        if (!copartition(l, a, node, &s->copartition_groups[i])) {
            return false;
        }
    }
    int32_t tasks = largest_input(node);
    for (int i = 0; i < s->n_state_changelog_topics; i++) {
        struct layout_topic *t =
            layout_find_topic(l, s->state_changelog_topics[i].name);
        if (is_flexible(t)) {
            t->partitions = tasks;
        }
    }
    l->first[index + 1] = l->first[index] + tasks;
    return true;
}

static bool check_size(struct topology_layout *l, struct arena *a,
                       const struct node *nodes, int n)
{
    int64_t inputs = 0;
    for (int i = 0; i < n; i++) {
        for (int k = 0; k < nodes[i].n_inputs; k++) {
            inputs += nodes[i].inputs[k]->partitions;
        }
    }
    if (l->first[n] > LIMIT_STREAMS_TASKS || inputs > LIMIT_STREAMS_INPUTS) {
        l->defect = arena_printf(
            a,
            "The topology has %d tasks that read %lld partitions, and the "
            "limits are %d and %d. Use group.protocol=classic.",
            l->first[n], (long long)inputs, LIMIT_STREAMS_TASKS,
            LIMIT_STREAMS_INPUTS);
    }
    return l->defect == NULL;
}

static bool check_existing(struct topology_layout *l, struct arena *a)
{
    for (struct layout_topic *t = l->topics; t < l->topics + l->n_topics; t++) {
        if (t->existing != NULL && t->existing->n_partitions != t->partitions) {
            l->status = STREAMS_WRONG_PARTITION_COUNTS;
            l->detail = arena_printf(
                a,
                "Internal topic %s has %d partitions, but needs %d. Reset the "
                "application to recreate it.",
                t->existing->name, (int)t->existing->n_partitions,
                (int)t->partitions);
            return false;
        }
    }
    return true;
}

struct topology_layout topology_layout(struct arena *a,
                                       const streams_topology *t,
                                       const struct image *image)
{
    int n = t->n_subtopologies;
    struct topology_layout l = {.topology = t,
                                .defect = topology_defect(a, t),
                                .status = STREAMS_READY};
    if (l.defect != NULL) {
        return l;
    }
    gather_topics(&l, a);
    look_up_topics(&l, image);
    l.first = arena_array(a, (size_t)n + 1, sizeof *l.first);
    struct node *nodes = arena_array(a, (size_t)n, sizeof *nodes);
    for (int i = 0; i < n; i++) {
        nodes[i] = node_of(&l, a, &t->subtopologies[i]);
    }
    bool fine =
        check_missing(&l, a, false) && size_repartition_topics(&l, a, nodes, n);
    for (int i = 0; fine && i < n; i++) {
        fine = size_subtopology(&l, a, &nodes[i], i);
    }
    if (fine && check_size(&l, a, nodes, n) && check_existing(&l, a)) {
        check_missing(&l, a, true);
    }
    return l;
}

/* ---- queries ------------------------------------------------------------- */
int layout_task_number(const struct topology_layout *l,
                       struct wire_str subtopology, int32_t partition)
{
    int i = topology_find(l->topology, subtopology);
    return i < 0 || partition < 0 || partition >= l->first[i + 1] - l->first[i]
               ? -1
               : l->first[i] + partition;
}

static char *c_string(struct arena *a, struct wire_str s)
{
    return arena_printf(a, "%.*s", (int)s.n, s.n > 0 ? s.p : "");
}

static struct metadata_new_topic new_topic(struct arena *a,
                                           const struct layout_topic *t)
{
    const streams_internal_topic *in = t->internal;
    struct image_config *configs =
        arena_array(a, (size_t)in->n_topic_configs, sizeof *configs);
    for (int i = 0; i < in->n_topic_configs; i++) {
        configs[i].name = c_string(a, in->topic_configs[i].key);
        configs[i].value = c_string(a, in->topic_configs[i].value);
    }
    return (struct metadata_new_topic){
        .name = c_string(a, t->name),
        .n_partitions = t->partitions,
        .replication_factor =
            (int16_t)(in->replication_factor == 0 ? -1
                                                  : in->replication_factor),
        .configs = configs,
        .n_configs = in->n_topic_configs};
}

int layout_missing_topics(const struct topology_layout *l, struct arena *a,
                          struct metadata_new_topic **out)
{
    int n = 0;
    if (l->status != STREAMS_MISSING_INTERNAL_TOPICS) {
        return 0;
    }
    *out = arena_array(a, (size_t)l->n_topics, sizeof **out);
    for (int i = 0; i < l->n_topics; i++) {
        if (l->topics[i].existing == NULL) {
            (*out)[n++] = new_topic(a, &l->topics[i]);
        }
    }
    return n;
}

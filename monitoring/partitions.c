#include "monitoring/partitions.h"

#include <string.h>

#include "broker/shard/shard.h"
#include "metadata/controller/dedicated_controllers.h"
#include "monitoring/limits.h"

static void list_brokers(struct exported_partitions *e, struct broker_shard *s)
{
    const struct image_broker *const *all = NULL;
    int n = image_brokers(s->image, &all);
    bool is_lowest = true, is_listed = false;
    e->brokers = arena_array(&e->arena, (size_t)n, sizeof *e->brokers);
    for (int i = 0; i < n; i++) {
        const struct image_broker *b = all[i];
        if (is_dedicated_controller(b) || !shard_health_is_up(s, b->node)) {
            continue;
        }
        bool ipv6 = strchr(b->host, ':') != NULL;
        e->brokers[e->n_brokers++] = (struct exported_broker){
            b->node, arena_printf(&e->arena, ipv6 ? "[%s]:%d" : "%s:%d",
                                  b->host, (int)b->port)};
        is_lowest &= b->node >= e->self;
        is_listed |= b->node == e->self;
    }
    e->has_leaderless =
        e->whole_cluster || (is_lowest && (is_listed || e->n_brokers == 0));
    e->n_brokers = e->has_leaderless ? e->n_brokers : 0;
}

/* The rows of one topic share a copy of its name. */
static const char *name_of(struct exported_partitions *e, const char *topic)
{
    const struct exported_partition *rows = (const void *)e->rows.data;
    return e->n > 0 && strcmp(rows[e->n - 1].topic, topic) == 0
               ? rows[e->n - 1].topic
               : arena_strdup(&e->arena, topic);
}

static void add_partition(void *arg, const struct image_topic *t, int32_t index,
                          const struct partition_facts *f)
{
    struct exported_partitions *e = arg;
    const struct image_partition *p = &t->partitions[index];
    if (!e->whole_cluster && f->leader != e->self &&
        !(f->leader < 0 && e->has_leaderless)) {
        return;
    }
    if (e->n == LIMIT_EXPORTED_PARTITIONS) {
        e->incomplete = true;
        return;
    }
    const struct exported_partition row = {
        .topic = name_of(e, t->name),
        .partition = index,
        .n_partitions = t->n_partitions,
        .n_replicas = p->n_replicas,
        .n_in_sync = f->n_isr,
        .leader = f->leader,
        .preferred = p->replicas[0].node == f->leader,
        .under_replicated = partition_facts_under_replicated(f)};
    const struct end end = {
        .id = {t->id, index}, .leader = f->leader, .offset = {INT64_MAX}};
    buffer_append(&e->rows, &row, sizeof row);
    buffer_append(&e->ends, &end, sizeof end);
    e->n++;
}

void exported_partitions_begin(struct exported_partitions *e,
                               struct broker_shard *s, bool whole_cluster,
                               struct health_walk *walk)
{
    e->self = broker_node(s->broker);
    e->whole_cluster = whole_cluster;
    list_brokers(e, s);
    walk->visit = add_partition;
    walk->arg = e;
}

void exported_partitions_free(struct exported_partitions *e)
{
    arena_free(&e->arena);
    buffer_free(&e->rows);
    buffer_free(&e->ends);
    *e = (struct exported_partitions){0};
}

/* StreamsGroupDescribe. */
#include "coordinator/streams/streams_impl.h"

typedef struct streams_group_describe_response_topic_info described_topic;
typedef struct streams_group_describe_response_topology described_topology;
typedef struct streams_group_describe_response_assignment described_tasks;
typedef struct streams_group_describe_response_member described_member;

/* Describes internal topics. Their derived partition counts are shown only once
 * all topics are ready. */
static described_topic *describe_topics(struct arena *a,
                                        const struct topology_layout *l,
                                        const streams_internal_topic *in, int n)
{
    described_topic *out = arena_array(a, (size_t)n, sizeof *out);
    bool ready = l->defect == NULL && l->status == STREAMS_READY;
    for (int i = 0; i < n; i++) {
        out[i] = (described_topic){
            .name = in[i].name,
            .partitions = ready ? layout_find_topic(l, in[i].name)->partitions
                                : in[i].partitions,
            .replication_factor = in[i].replication_factor,
            .topic_configs = arena_array(a, (size_t)in[i].n_topic_configs,
                                         sizeof *out->topic_configs),
            .n_topic_configs = in[i].n_topic_configs};
        for (int k = 0; k < in[i].n_topic_configs; k++) {
            out[i].topic_configs[k].key = in[i].topic_configs[k].key;
            out[i].topic_configs[k].value = in[i].topic_configs[k].value;
        }
    }
    return out;
}

static described_topology *describe_topology(struct arena *a,
                                             const struct roster *r)
{
    const streams_topology *t = r->records[ROSTER_TOPICS].value;
    struct topology_layout l =
        topology_layout(a, t, r->group->owner->c->options.image);
    described_topology *out = arena_zalloc(a, sizeof *out);
    out->epoch = t->epoch;
    out->n_subtopologies = t->n_subtopologies;
    out->subtopologies =
        arena_array(a, (size_t)t->n_subtopologies, sizeof *out->subtopologies);
    for (int i = 0; i < t->n_subtopologies; i++) {
        const streams_subtopology *s = &t->subtopologies[i];
        out->subtopologies[i] =
            (struct streams_group_describe_response_subtopology){
                .subtopology_id = s->subtopology_id,
                .source_topics = s->source_topics,
                .n_source_topics = s->n_source_topics,
                .repartition_sink_topics = s->repartition_sink_topics,
                .n_repartition_sink_topics = s->n_repartition_sink_topics,
                .state_changelog_topics =
                    describe_topics(a, &l, s->state_changelog_topics,
                                    s->n_state_changelog_topics),
                .n_state_changelog_topics = s->n_state_changelog_topics,
                .repartition_source_topics =
                    describe_topics(a, &l, s->repartition_source_topics,
                                    s->n_repartition_source_topics),
                .n_repartition_source_topics = s->n_repartition_source_topics,
            };
    }
    return out;
}

static described_tasks describe_tasks(struct arena *a,
                                      const struct task_set tasks[TASK_ROLES])
{
    described_tasks out = {0};
    TASK_SET_WRITE(a, &tasks[TASK_ACTIVE], &out, active_tasks);
    TASK_SET_WRITE(a, &tasks[TASK_STANDBY], &out, standby_tasks);
    return out;
}

static described_member describe_member(struct arena *a,
                                        const struct roster_member *m)
{
    const streams_member_metadata *v = roster_member_value(m, ROSTER_MEMBER);
    struct streams_current current = streams_current_read(a, m);
    struct task_set target[TASK_ROLES];
    streams_target_read(a, m, target);
    described_member out = {
        .member_id = bytes_text(&m->id),
        .member_epoch = current.epoch,
        .instance_id = v->instance_id,
        .rack_id = v->rack_id,
        .client_id = v->client_id,
        .client_host = v->client_host,
        .topology_epoch = v->topology_epoch,
        .process_id = v->process_id,
        .client_tags =
            arena_array(a, (size_t)v->n_client_tags, sizeof *out.client_tags),
        .n_client_tags = v->n_client_tags,
        .assignment = describe_tasks(a, current.assigned),
        .target_assignment = describe_tasks(a, target),
    };
    for (int i = 0; i < v->n_client_tags; i++) {
        out.client_tags[i].key = v->client_tags[i].key;
        out.client_tags[i].value = v->client_tags[i].value;
    }
    if (v->user_endpoint != NULL) {
        out.user_endpoint = arena_alloc(a, sizeof *out.user_endpoint);
        out.user_endpoint->host = v->user_endpoint->host;
        out.user_endpoint->port = v->user_endpoint->port;
    }
    return out;
}

static void describe_group(struct streams_group_describe *describe,
                           const struct roster *r)
{
    struct arena a;
    arena_init(&a, 0);
    struct streams_group_describe_response_group group = {
        .group_state = wire_str_of(roster_state(r)),
        .group_epoch = roster_epoch(r),
        .assignment_epoch = roster_target_epoch(r),
        .topology = describe_topology(&a, r),
        .members =
            arena_array(&a, HASH_COUNT(r->members), sizeof *group.members),
        .assignor_name = WIRE_STR("sticky"),
    };
    if (describe->include_description) {
        group.topology_description_status = (int8_t)streams_description_read(
            &a, r->records[ROSTER_TOPICS].value, &group.topology_description);
    }
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        group.members[group.n_members++] = describe_member(&a, m);
    }
    struct streams_group_describe_response kept = {.groups = &group,
                                                   .n_groups = 1};
    roster_keep(&describe->request, &streams_group_describe_response_message,
                &kept);
    describe->out = kept.groups[0];
    arena_free(&a);
}

static void describe_read(struct replicated_read *read, const void *state)
{
    struct streams_group_describe *describe = read->arg;
    const struct roster *r =
        roster_read_end(state, &streams_group_type, &describe->request);
    if (r != NULL) {
        describe_group(describe, r);
    }
    describe->request.cb(&describe->request);
}

void streams_group_describe(struct coordinator *c,
                            struct streams_group_describe *describe)
{
    struct roster_request *req = &describe->request;
    req->read = (struct replicated_read){.cb = describe_read,
                                         .arg = describe,
                                         .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}

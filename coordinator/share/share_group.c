/* The records of share groups, and the requests that only read them. */
#include "coordinator/share/share_group.h"

#include "coordinator/share/share_topics.h"

static const char *group_state(const struct roster *r)
{
    (void)r;
    return "Stable";
}

const struct roster_type share_group_type = {
    .name = "share",
    .records[ROSTER_EPOCH] = {SHARE_GROUP_METADATA_KEY_TYPE,
                              &share_group_metadata_value_message},
    .records[ROSTER_TARGET_EPOCH] =
        {SHARE_GROUP_TARGET_ASSIGNMENT_METADATA_KEY_TYPE,
         &share_group_target_assignment_metadata_value_message},
    .records[ROSTER_TOPICS] =
        {SHARE_GROUP_STATE_PARTITION_METADATA_KEY_TYPE,
         &share_group_state_partition_metadata_value_message},
    .records[ROSTER_MEMBER] = {SHARE_GROUP_MEMBER_METADATA_KEY_TYPE,
                               &share_group_member_metadata_value_message},
    .records[ROSTER_TARGET] =
        {SHARE_GROUP_TARGET_ASSIGNMENT_MEMBER_KEY_TYPE,
         &share_group_target_assignment_member_value_message},
    .records[ROSTER_CURRENT] =
        {SHARE_GROUP_CURRENT_MEMBER_ASSIGNMENT_KEY_TYPE,
         &share_group_current_member_assignment_value_message},
    .state = group_state,
};

static struct share_group_describe_response_member describe_member(
    struct arena *arena, const struct roster_member *m)
{
    typedef struct share_group_describe_response_topic_partitions assigned;
    const struct image *image = m->roster->group->owner->c->options.image;
    const struct share_group_member_metadata_value *v =
        roster_member_value(m, ROSTER_MEMBER);
    const struct share_group_current_member_assignment_value *current =
        roster_member_value(m, ROSTER_CURRENT);
    assigned *topics = arena_array(
        arena, (size_t)current->n_assigned_partitions, sizeof *topics);
    int n = 0;
    for (int i = 0; i < current->n_assigned_partitions; i++) {
        const struct image_topic *topic =
            image_topic_by_id(image, &current->assigned_partitions[i].topic_id);
        if (topic != NULL) {
            topics[n++] = (assigned){
                .topic_id = topic->id,
                .topic_name = wire_str_of(topic->name),
                .partitions = current->assigned_partitions[i].partitions,
                .n_partitions = current->assigned_partitions[i].n_partitions};
        }
    }
    return (struct share_group_describe_response_member){
        .member_id = bytes_text(&m->id),
        .rack_id = v->rack_id,
        .member_epoch = current->member_epoch,
        .client_id = v->client_id,
        .client_host = v->client_host,
        .subscribed_topic_names = v->subscribed_topic_names,
        .n_subscribed_topic_names = v->n_subscribed_topic_names,
        .assignment = {.topic_partitions = topics, .n_topic_partitions = n},
    };
}

static void describe_group(struct share_group_describe *describe,
                           const struct roster *r)
{
    struct arena scratch;
    arena_init(&scratch, 0);
    struct share_group_describe_response_group group = {
        .group_state = wire_str_of(roster_state(r)),
        .group_epoch = roster_epoch(r),
        .assignment_epoch = roster_target_epoch(r),
        .assignor_name = WIRE_STR("simple"),
        .members = arena_array(&scratch, HASH_COUNT(r->members),
                               sizeof *group.members),
    };
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        group.members[group.n_members++] = describe_member(&scratch, m);
    }
    struct share_group_describe_response kept = {.groups = &group,
                                                 .n_groups = 1};
    roster_keep(&describe->request, &share_group_describe_response_message,
                &kept);
    describe->out = kept.groups[0];
    arena_free(&scratch);
}

static void describe_read(struct replicated_read *read, const void *state)
{
    struct share_group_describe *describe = read->arg;
    const struct roster *r =
        roster_read_end(state, &share_group_type, &describe->request);
    if (r != NULL) {
        describe_group(describe, r);
    }
    describe->request.cb(&describe->request);
}

void share_group_describe(struct coordinator *c,
                          struct share_group_describe *describe)
{
    struct roster_request *req = &describe->request;
    req->read = (struct replicated_read){.cb = describe_read,
                                         .arg = describe,
                                         .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}

static void list_partitions(struct share_group_partitions *out,
                            const struct roster *r)
{
    struct arena scratch;
    struct share_topics ts;
    arena_init(&scratch, 0);
    share_topics_load(&ts, &scratch, r->group->owner->c->options.image, r);
    share_topics_sort(&ts);
    out->list = arena_array(out->request.arena, (size_t)ts.n_partitions,
                            sizeof *out->list);
    for (const struct share_topic *t = ts.table; t != NULL; t = t->hh.next) {
        for (int32_t p = 0; p < t->topic->n_partitions; p++) {
            if (share_topic_is_ready(t, p)) {
                out->list[out->n++] = (struct partition_id){t->topic->id, p};
            }
        }
    }
    share_topics_free(&ts);
    arena_free(&scratch);
}

static void partitions_read(struct replicated_read *read, const void *state)
{
    struct share_group_partitions *partitions = read->arg;
    struct roster_request *req = &partitions->request;
    const struct roster *r =
        roster_find(state, req->group_id, &share_group_type);
    req->error = read->error;
    partitions->n = 0;
    if (r != NULL) {
        list_partitions(partitions, r);
    }
    req->cb(req);
}

void share_group_partitions(struct coordinator *c,
                            struct share_group_partitions *partitions)
{
    struct roster_request *req = &partitions->request;
    req->read = (struct replicated_read){.cb = partitions_read,
                                         .arg = partitions,
                                         .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}

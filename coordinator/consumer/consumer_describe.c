/* ConsumerGroupDescribe. */
#include <stdlib.h>

#include "coordinator/consumer/consumer.h"

/* A member owns a partition until it has revoked it. */
static struct shares owned(struct arena *arena, const struct consumer_member *m)
{
    struct shares assigned = m->current.assigned;
    struct shares revoking = m->current.revoking;
    if (revoking.n == 0) {
        return assigned;
    }
    int n = assigned.n + revoking.n;
    struct share *all = arena_array(arena, (size_t)n, sizeof *all);
    for (int i = 0; i < n; i++) {
        all[i] =
            i < assigned.n ? assigned.list[i] : revoking.list[i - assigned.n];
    }
    qsort(all, (size_t)n, sizeof *all, share_compare);
    return (struct shares){.list = all, .n = n};
}

static void describe(const struct consumer_group *cg,
                     struct coordinator_consumer_describe *req)
{
    size_t n = HASH_COUNT(cg->members);
    struct arena arena = {0};
    struct coordinator_consumer_member *members =
        arena_array(&arena, n + 1, sizeof *members);
    int i = 0, votes = 0;
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        const struct consumer_subscription *s = &m->subscription;
        struct shares assigned = owned(&arena, m);
        members[i++] = (struct coordinator_consumer_member){
            .member_id = bytes_text(&m->id),
            .instance_id = s->instance_id,
            .rack_id = s->rack_id,
            .client_id = s->client_id,
            .client_host = s->client_host,
            .regex = s->regex.n < 0 ? WIRE_STR("") : s->regex,
            .epoch = m->current.epoch,
            .n_topics = s->n_topics,
            .topics = s->topics,
            .n_assigned = assigned.n,
            .assigned = assigned.list,
            .n_target = m->target.n,
            .target = m->target.list,
            .classic = consumer_is_classic(m),
        };
        votes += consumer_assignor_vote(s);
    }
    req->view = (struct coordinator_consumer_view){
        .state = wire_str_of(consumer_state(cg)),
        .epoch = cg->epoch,
        .target_epoch = cg->target_epoch,
        .assignor = consumer_range_wins(cg->group->owner->c, votes)
                        ? WIRE_STR("range")
                        : WIRE_STR("uniform"),
        .n_members = i,
        .members = members,
    };
    req->cb(req);
    arena_free(&arena);
}

static void describe_confirmed(struct replicated_read *read, const void *state)
{
    struct coordinator_consumer_describe *req = read->arg;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->error = read->error;
    if (req->error == KAFKA_NONE && (g == NULL || g->consumer == NULL)) {
        req->error = KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (req->error != KAFKA_NONE) {
        req->cb(req);
        return;
    }
    describe(g->consumer, req);
}

void coordinator_consumer_describe(struct coordinator *c,
                                   struct coordinator_consumer_describe *req)
{
    req->read = (struct replicated_read){.cb = describe_confirmed,
                                         .arg = req,
                                         .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}

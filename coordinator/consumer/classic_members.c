/* Classic protocol members in a consumer group, which let an application
 * migrate one process at a time.
 *
 *   JoinGroup  acts as a ConsumerGroupHeartbeat; its subscription lists the
 *              partitions that the member owns
 *   SyncGroup  returns the member's current assignment
 *   Heartbeat  returns REBALANCE_IN_PROGRESS while the target assignment
 *              differs; the member then revokes what it must and rejoins
 *
 * There is no group leader: the coordinator computes the assignment. A member's
 * generation is its epoch. Sources: KIP-848, Kafka's responses. */
#include "base/assert.h"
#include "coordinator/consumer/consumer.h"

bool classic_members_handles(const struct classic_group *g)
{
    return g != NULL && g->consumer != NULL && g->consumer->members != NULL &&
           g->state == GROUP_EMPTY;
}

/* Returns the member's protocol called `name`, or NULL. */
static const struct coordinator_protocol *protocol_of(
    const struct consumer_member *m, struct wire_str name)
{
    const struct consumer_subscription *s = &m->subscription;
    for (int i = 0; i < s->n_protocols; i++) {
        if (text_equal(s->protocols[i].name, name)) {
            return &s->protocols[i];
        }
    }
    return NULL;
}

bool classic_members_supports(const struct consumer_group *cg,
                              const struct coordinator_join *req,
                              const struct consumer_member *but)
{
    for (int i = 0; i < req->n_protocols; i++) {
        const struct consumer_member *m = cg->members;
        while (m != NULL && (m == but || !consumer_is_classic(m) ||
                             protocol_of(m, req->protocols[i].name) != NULL)) {
            m = m->hh.next;
        }
        if (m == NULL) {
            return true;
        }
    }
    return false;
}

/* Finds a member, whether it uses the classic or the consumer protocol. */
static enum kafka_error find_any(const struct consumer_group *cg,
                                 struct wire_str id, struct wire_str instance,
                                 struct consumer_member **out)
{
    struct consumer_member *m = consumer_find(cg, id);
    if (instance.n >= 0) {
        const struct consumer_member *same =
            consumer_by_instance(cg, instance, m);
        if (same != NULL && same != m) {
            return KAFKA_FENCED_INSTANCE_ID;
        }
        m = same == NULL ? NULL : m;
    }
    *out = m;
    return m == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

/* Finds the classic member that sent the request. */
static enum kafka_error find(const struct consumer_group *cg,
                             struct wire_str id, struct wire_str instance,
                             struct consumer_member **out)
{
    enum kafka_error e = find_any(cg, id, instance, out);
    return e == KAFKA_NONE && !consumer_is_classic(*out)
               ? KAFKA_UNKNOWN_MEMBER_ID
               : e;
}

/* ---- JoinGroup ----------------------------------------------------------- */
struct joining {
    struct coordinator_consumer_heartbeat beat;
    struct coordinator_join *req;
    struct arena memory;
};

static void joined(struct coordinator_consumer_heartbeat *beat)
{
    struct joining *j = beat->arg;
    struct coordinator_join *req = j->req;
    bool ok = beat->error == KAFKA_NONE;
    /* GROUP_ID_NOT_FOUND means that the group became a classic group meanwhile,
     * so make the member rejoin. */
    req->error = beat->error == KAFKA_GROUP_ID_NOT_FOUND
                     ? KAFKA_REBALANCE_IN_PROGRESS
                     : beat->error;
    req->generation_id = ok ? beat->out_epoch : -1;
    req->out_protocol_type = ok ? TEXT("consumer") : WIRE_NULL_STR;
    req->protocol_name = ok ? req->protocols[0].name : WIRE_NULL_STR;
    req->leader = TEXT("");
    req->out_member_id = ok ? beat->out_member_id : TEXT("");
    req->skip_assignment = false;
    req->n_members = 0;
    req->cb(req);
    arena_free(&j->memory);
    mem_free(j);
}

void classic_members_join(struct classic_group *g, struct coordinator_join *req)
{
    ASSERT(classic_members_handles(g) && req->n_protocols > 0);
    struct coordinator *c = g->owner->c;
    struct joining *j = mem_zalloc(sizeof *j);
    struct classic_subscription s;
    arena_init(&j->memory, 0);
    j->req = req;
    bool may_join =
        (c->options.groups_upgrade || c->options.groups_downgrade) &&
        wire_str_is(req->protocol_type, "consumer");
    if (may_join && req->member_id.n <= 0 && req->instance_id.n < 0 &&
        req->api_version >= 4) {
        char id[40];
        consumer_make_id(c, id);
        join_error(c, req, KAFKA_MEMBER_ID_REQUIRED, wire_str_of(id));
    } else if (!may_join ||
               !migrate_read_subscription(&j->memory, c->options.image,
                                          req->protocols[0].metadata, &s)) {
        join_error(c, req, KAFKA_INCONSISTENT_GROUP_PROTOCOL, TEXT(""));
    } else {
        j->beat = (struct coordinator_consumer_heartbeat){
            .index = req->index,
            .api_version = 1,
            .group_id = req->group_id,
            .member_id = req->member_id,
            .instance_id = req->instance_id,
            .rack_id = s.rack_id,
            .client_id = req->client_id,
            .client_host = req->client_host,
            .regex = TEXT(""), /* classic members have no regex */
            .assignor = WIRE_NULL_STR,
            .rebalance_timeout_ms = req->rebalance_timeout_ms,
            .n_topics = s.n_topics,
            .topics = s.topics,
            .n_owned = s.owned.n,
            .owned = arena_copy(&j->memory, s.owned.list,
                                (size_t)s.owned.n * sizeof *s.owned.list),
            .user = req->user,
            .roles = req->roles,
            .sees = req->sees,
            .sees_arg = req->sees_arg,
            .classic = req,
            .cb = joined,
            .arg = j,
        };
        consumer_submit_heartbeat(c, &j->beat);
        return;
    }
    arena_free(&j->memory);
    mem_free(j);
}

/* ---- SyncGroup ----------------------------------------------------------- */
/* A SyncGroup request. The response waits until the member's assignment is
 * committed. */
struct syncing {
    struct replicated_write write;
    struct coordinator_sync *req;
    struct arena memory;
};

static enum kafka_error sync_decide(struct replicated_write *w,
                                    const void *state)
{
    struct syncing *s = w->arg;
    struct coordinator_sync *req = s->req;
    const struct group_partition *gp = state;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    struct consumer_member *m = NULL;
    if (!classic_members_handles(g)) {
        return KAFKA_REBALANCE_IN_PROGRESS;
    }
    enum kafka_error e =
        find(g->consumer, req->member_id, req->instance_id, &m);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (req->generation_id != m->current.epoch) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    /* Accept any protocol that the member supports, because the member may have
     * joined while the group was still classic. */
    const struct coordinator_protocol *p =
        req->protocol_name.n < 0 ? &m->subscription.protocols[0]
                                 : protocol_of(m, req->protocol_name);
    if ((req->protocol_type.n >= 0 &&
         !wire_str_is(req->protocol_type, "consumer")) ||
        p == NULL) {
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    req->out_protocol_type = TEXT("consumer");
    req->out_protocol_name = (struct wire_str){
        .p = arena_copy(&s->memory, p->name.n > 0 ? p->name.p : "",
                        (size_t)p->name.n),
        .n = p->name.n};
    req->assignment = migrate_assignment(&s->memory, gp->c->options.image, m);
    return KAFKA_NONE;
}

static void sync_done(struct replicated_write *w, void *state)
{
    struct syncing *s = w->arg;
    struct coordinator_sync *req = s->req;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    struct consumer_member *m = classic_members_handles(g)
                                    ? consumer_find(g->consumer, req->member_id)
                                    : NULL;
    req->error = w->error;
    if (w->error != KAFKA_NONE) {
        req->out_protocol_type = req->out_protocol_name = WIRE_NULL_STR;
        req->assignment = (struct wire_bytes){0};
    } else if (m != NULL) {
        env_timer_stop(&m->revocation);
        consumer_touch(m);
    }
    req->cb(req);
    arena_free(&s->memory);
    mem_free(s);
}

void classic_members_sync(struct classic_group *g, struct coordinator_sync *req)
{
    struct syncing *s = mem_zalloc(sizeof *s);
    arena_init(&s->memory, 0);
    s->req = req;
    s->write = (struct replicated_write){
        .decide = sync_decide, .done = sync_done, .arg = s};
    replicated_write(g->owner->c->log, req->index, &s->write);
}

/* ---- Heartbeat ----------------------------------------------------------- */
/* Whether a partition that the member is waiting for has been released. */
static bool has_released_partition(const struct consumer_member *m)
{
    for (int i = 0; i < m->target.n; i++) {
        const struct share *one = &m->target.list[i];
        if (!shares_have(m->current.assigned, one) &&
            !consumer_others_have(m->group, m, one)) {
            return true;
        }
    }
    return false;
}

enum kafka_error classic_members_heartbeat(struct classic_group *g,
                                           struct wire_str id,
                                           struct wire_str instance,
                                           int32_t generation)
{
    struct consumer_group *cg = g->consumer;
    struct consumer_member *m = NULL;
    enum kafka_error e = find(cg, id, instance, &m);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (generation != m->current.epoch) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    consumer_touch(m);
    if (m->current.epoch == cg->epoch && m->current.phase != CONSUMER_REVOKES &&
        (m->current.phase != CONSUMER_WAITS || !has_released_partition(m))) {
        return KAFKA_NONE;
    }
    if (!env_timer_running(&m->revocation)) {
        /* Start the member's deadline to rejoin. */
        env_timer_start(&m->revocation,
                        (uint64_t)m->subscription.rebalance_timeout_ms);
    }
    return KAFKA_REBALANCE_IN_PROGRESS;
}

/* ---- LeaveGroup ---------------------------------------------------------- */
struct leaving {
    struct replicated_write write;
    struct coordinator_leave *req;
};

/* The members removed so far, because a request may name a member
 * repeatedly. */
struct left {
    const struct consumer_member *member; /* hash key */
    UT_hash_handle hh;
};

static bool add_if_new(struct left **all, const struct consumer_member *m)
{
    struct left *one = NULL;
    HASH_FIND_PTR(*all, &m, one);
    if (one != NULL) {
        return false;
    }
    one = mem_zalloc(sizeof *one);
    one->member = m;
    HASH_ADD_PTR(*all, member, one);
    return true;
}

static void left_free(struct left *all)
{
    struct left *one = all, *next;
    HASH_CLEAR(hh, all);
    for (; one != NULL; one = next) {
        next = one->hh.next;
        mem_free(one);
    }
}

static enum kafka_error leave_one(struct replicated_write *w,
                                  const struct classic_group *g,
                                  const struct coordinator_leaving *who,
                                  struct left **left)
{
    const struct consumer_member *m = NULL;
    struct consumer_member *own = NULL;
    enum kafka_error e = KAFKA_NONE;
    if (who->member_id.n > 0) {
        /* The member itself, or an administrator, gave the member id. */
        e = find_any(g->consumer, who->member_id, who->instance_id, &own);
        m = own;
    } else {
        /* An administrator gave only the instance id, and the member may use
         * either protocol. */
        m = consumer_by_instance(g->consumer, who->instance_id, NULL);
        e = m == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
    }
    if (e == KAFKA_NONE && add_if_new(left, m)) {
        consumer_forget_member(replicated_records(w),
                               env_wall_ms(classic_group_env(g)),
                               bytes_text(&g->id), bytes_text(&m->id));
    }
    return e;
}

static enum kafka_error leave_decide(struct replicated_write *w,
                                     const void *state)
{
    const struct group_partition *gp = state;
    struct coordinator_leave *req = ((struct leaving *)w->arg)->req;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    struct left *left = NULL;
    for (int i = 0; i < req->n_members; i++) {
        req->member_errors[i] = classic_members_handles(g)
                                    ? leave_one(w, g, &req->members[i], &left)
                                    : KAFKA_UNKNOWN_MEMBER_ID;
    }
    if (left != NULL) {
        consumer_put_group(replicated_records(w),
                           env_wall_ms(gp->c->options.env), req->group_id,
                           g->consumer->epoch + 1, g->consumer->topics_hash);
    }
    left_free(left);
    return KAFKA_NONE;
}

static void leave_done(struct replicated_write *w, void *state)
{
    struct leaving *l = w->arg;
    struct coordinator_leave *req = l->req;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->error = w->error;
    if (g != NULL) {
        migrate_down(g);
    }
    req->cb(req);
    mem_free(l);
}

void classic_members_leave(struct classic_group *g,
                           struct coordinator_leave *req)
{
    struct leaving *l = mem_zalloc(sizeof *l);
    l->req = req;
    l->write = (struct replicated_write){
        .decide = leave_decide, .done = leave_done, .arg = l};
    replicated_write(g->owner->c->log, req->index, &l->write);
}

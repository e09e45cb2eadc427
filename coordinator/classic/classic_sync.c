/* What the members of a classic group ask once they joined: SyncGroup,
 * Heartbeat, LeaveGroup, and whether a commit is theirs. */
#include "base/assert.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/limits.h"

enum kafka_error group_member_check(const struct classic_group *g,
                                    struct wire_str id,
                                    struct wire_str instance,
                                    struct group_member **out)
{
    struct group_member *m = g == NULL ? NULL : group_member_find(g, id);
    /* Only a mismatch needs the search through all members. */
    if (g != NULL && instance.n >= 0 &&
        (m == NULL || !bytes_is(&m->instance_id, instance))) {
        struct group_member *by_instance =
            group_member_by_instance(g, instance);
        if (by_instance != NULL && by_instance != m) {
            return KAFKA_FENCED_INSTANCE_ID;
        }
        if (by_instance == NULL) {
            return KAFKA_UNKNOWN_MEMBER_ID;
        }
    }
    *out = m;
    return m == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

static enum kafka_error sync_check(struct classic_group *g,
                                   const struct coordinator_sync *req,
                                   struct group_member **m)
{
    enum kafka_error e =
        group_member_check(g, req->member_id, req->instance_id, m);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (!group_member_is_at(*m, req->generation_id)) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    if ((req->protocol_type.n >= 0 &&
         !bytes_is(&g->protocol_type, req->protocol_type)) ||
        (req->protocol_name.n >= 0 && (*m)->since == 0 &&
         !bytes_is(&g->protocol, req->protocol_name))) {
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    return KAFKA_NONE;
}

void coordinator_sync(struct coordinator *c, struct coordinator_sync *req)
{
    struct group_partition *gp = NULL;
    struct group_member *m = NULL;
    enum kafka_error e = req->group_id.n <= 0
                             ? KAFKA_INVALID_GROUP_ID
                             : partition_live(c, req->index, &gp);
    struct classic_group *g =
        e == KAFKA_NONE ? classic_group_find(gp, req->group_id) : NULL;
    if (e == KAFKA_NONE && classic_members_handles(g)) {
        classic_members_sync(g, req);
        return;
    }
    if (e == KAFKA_NONE) {
        e = sync_check(g, req, &m);
    } else if (e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
        /* Java throws that from poll(). The member has to rejoin anyway. */
        e = KAFKA_REBALANCE_IN_PROGRESS;
    }
    if (e != KAFKA_NONE) {
        sync_error(c, req, e);
        return;
    }
    switch (g->state) {
        case GROUP_EMPTY:
            sync_error(c, req, KAFKA_UNKNOWN_MEMBER_ID);
            return;
        case GROUP_PREPARING:
            sync_error(c, req, KAFKA_REBALANCE_IN_PROGRESS);
            return;
        case GROUP_STABLE:
            group_member_touch(m);
            m->synced = true;
            sync_ok(m, req);
            return;
        case GROUP_COMPLETING:
            break;
    }
    if (m->sync != NULL) { /* it asked twice: only the newer one counts */
        sync_error(c, m->sync, KAFKA_REBALANCE_IN_PROGRESS);
    }
    ASSERT(m->join == NULL); /* all were answered when the generation began */
    m->sync = req;
    m->synced = true;
    if (group_member_leads(m)) {
        classic_group_plan(g, req);
    }
    coordinator_check(c, gp->index);
}

enum kafka_error coordinator_heartbeat(struct coordinator *c, int32_t index,
                                       struct wire_str group_id,
                                       struct wire_str member_id,
                                       struct wire_str instance_id,
                                       int32_t generation_id)
{
    struct group_partition *gp = NULL;
    struct group_member *m = NULL;
    if (group_id.n <= 0) {
        return KAFKA_INVALID_GROUP_ID;
    }
    enum kafka_error e = partition_live(c, index, &gp);
    if (e != KAFKA_NONE) {
        return e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ? KAFKA_NONE : e;
    }
    struct classic_group *g = classic_group_find(gp, group_id);
    if (classic_members_handles(g)) {
        return classic_members_heartbeat(g, member_id, instance_id,
                                         generation_id);
    }
    e = group_member_check(g, member_id, instance_id, &m);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (!group_member_is_at(m, generation_id)) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    group_member_touch(m);
    switch (g->state) {
        case GROUP_EMPTY:
            return KAFKA_UNKNOWN_MEMBER_ID;
        case GROUP_PREPARING:
            return KAFKA_REBALANCE_IN_PROGRESS;
        case GROUP_COMPLETING:
        case GROUP_STABLE:
            return KAFKA_NONE;
    }
    UNREACHABLE("unknown consumer group state");
}

static void leave_fire(struct answer *a)
{
    struct coordinator_leave *req = a->req;
    req->cb(req);
}

static enum kafka_error leave_one(struct classic_group *g,
                                  const struct coordinator_leaving *who)
{
    struct pending_member *pending = pending_member_find(g, who->member_id);
    if (pending != NULL) {
        pending_member_free(pending);
        classic_group_maybe_complete(g);
        return KAFKA_NONE;
    }
    struct group_member *m = NULL;
    enum kafka_error e = KAFKA_NONE;
    if (who->member_id.n > 0) {
        e = group_member_check(g, who->member_id, who->instance_id, &m);
    } else { /* an administrator names the instance only */
        m = group_member_by_instance(g, who->instance_id);
        e = m == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
    }
    if (e == KAFKA_NONE) {
        classic_group_remove(g, m);
    }
    return e;
}

void coordinator_leave(struct coordinator *c, struct coordinator_leave *req)
{
    struct group_partition *gp = NULL;
    req->error = req->group_id.n <= 0 ? KAFKA_INVALID_GROUP_ID
                                      : partition_live(c, req->index, &gp);
    if (req->error == KAFKA_NONE && req->n_members > LIMIT_GROUP_MEMBERS) {
        req->error = KAFKA_INVALID_REQUEST;
    }
    struct classic_group *g =
        req->error == KAFKA_NONE ? classic_group_find(gp, req->group_id) : NULL;
    if (classic_members_handles(g)) {
        classic_members_leave(g, req);
        return;
    }
    for (int i = 0; i < req->n_members && req->error == KAFKA_NONE; i++) {
        req->member_errors[i] = g == NULL ? KAFKA_UNKNOWN_MEMBER_ID
                                          : leave_one(g, &req->members[i]);
    }
    if (g != NULL) {
        classic_group_forget_unused(g);
    }
    coordinator_check(c, req->index);
    answer_send(c, answer_new(c, req, leave_fire));
}

enum kafka_error classic_group_check_commit(
    const struct classic_group *g, const struct coordinator_commit *req,
    struct group_member **who)
{
    bool managed = req->generation_id >= 0 || req->member_id.n > 0 ||
                   req->instance_id.n >= 0;
    if (req->generation_id < 0 && (g == NULL || g->state == GROUP_EMPTY)) {
        return KAFKA_NONE; /* a consumer without a group, or an administrator */
    }
    if (g == NULL) {
        return req->api_version >= 9 ? KAFKA_GROUP_ID_NOT_FOUND
                                     : KAFKA_ILLEGAL_GENERATION;
    }
    if (!managed) { /* older clients do not say who writes a transaction */
        return req->transactional ? KAFKA_NONE : KAFKA_UNKNOWN_MEMBER_ID;
    }
    enum kafka_error e =
        group_member_check(g, req->member_id, req->instance_id, who);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (!group_member_is_at(*who, req->generation_id)) {
        return KAFKA_ILLEGAL_GENERATION;
    }
    if (g->state == GROUP_COMPLETING && !req->transactional) {
        return KAFKA_REBALANCE_IN_PROGRESS;
    }
    return KAFKA_NONE;
}

/* ConsumerGroupHeartbeat: joining, staying in and leaving a group. One decision
 * reads the group and writes everything that the request changes: the member's
 * subscription, the group epoch, the target assignment if it is outdated, and
 * the member's current assignment.
 *
 * Sources: KIP-848, KIP-1251 (an epoch for each partition). */
#include <assert.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "coordinator/consumer/draft.h"
#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"

/* As in Kafka, a new group has this epoch before its first member joins. */
#define NEW_GROUP_EPOCH 1

/* ---- requests ------------------------------------------------------------ */
/* Whether the string is empty or all whitespace. A null string is not blank. */
static bool is_blank(struct wire_str t)
{
    int32_t i = 0;
    while (i < t.n && (uint8_t)t.p[i] <= ' ') {
        i++;
    }
    return t.n >= 0 && i == t.n;
}

static enum kafka_error check_request(
    const struct coordinator_consumer_heartbeat *req)
{
    bool joins = req->member_epoch == 0;
    if (is_blank(req->group_id) || is_blank(req->instance_id) ||
        is_blank(req->rack_id) || req->member_epoch < CONSUMER_AWAY ||
        (is_blank(req->member_id) && (!joins || req->api_version > 0)) ||
        (req->member_epoch == CONSUMER_AWAY && req->instance_id.n < 0)) {
        return KAFKA_INVALID_REQUEST;
    }
    if (joins && (req->rebalance_timeout_ms < 0 || req->n_owned != 0 ||
                  (req->n_topics < 0 && req->regex.n < 0))) {
        return KAFKA_INVALID_REQUEST;
    }
    if (req->assignor.n >= 0 && !wire_str_is(req->assignor, "uniform") &&
        !wire_str_is(req->assignor, "range")) {
        return KAFKA_UNSUPPORTED_ASSIGNOR;
    }
    if (req->regex.n > 0) {
        struct topic_pattern *p = topic_pattern_new(req->regex);
        topic_pattern_free(p);
        return p == NULL ? KAFKA_INVALID_REGULAR_EXPRESSION : KAFKA_NONE;
    }
    return KAFKA_NONE;
}

/* ---- finding the member -------------------------------------------------- */
/* Whether the member only missed a response: it sends its previous epoch, and
 * owns only partitions that are still assigned to it. */
static bool missed_a_response(const struct consumer_member *m,
                              const struct coordinator_consumer_heartbeat *req)
{
    bool fits =
        req->member_epoch == m->current.previous_epoch && req->n_owned >= 0;
    for (int i = 0; i < req->n_owned && fits; i++) {
        fits = shares_have(m->current.assigned, &req->owned[i]);
    }
    return fits;
}

/* Validates a classic member that joins or rejoins. */
static enum kafka_error check_classic(const struct draft *d)
{
    const struct coordinator_join *join = d->req->classic;
    if (d->cg == NULL || d->cg->members == NULL) {
        /* The group is no longer a consumer group, so make the member
         * rejoin. */
        return KAFKA_REBALANCE_IN_PROGRESS;
    }
    if (join->instance_id.n >= 0 && join->member_id.n > 0 &&
        (d->was == NULL || !bytes_is(&d->was->id, join->member_id))) {
        return d->was == NULL ? KAFKA_UNKNOWN_MEMBER_ID
                              : KAFKA_FENCED_INSTANCE_ID;
    }
    return classic_members_supports(d->cg, join, d->was)
               ? KAFKA_NONE
               : KAFKA_INCONSISTENT_GROUP_PROTOCOL;
}

uint32_t consumer_size_max(const struct coordinator *c)
{
    int32_t set = c->options.consumer_size_max;
    return set > 0 && set < LIMIT_GROUP_MEMBERS ? (uint32_t)set
                                                : LIMIT_GROUP_MEMBERS;
}

static enum kafka_error find_joining(struct draft *d)
{
    const struct coordinator_consumer_heartbeat *req = d->req;
    const struct consumer_group *cg = d->cg;
    d->was = cg == NULL ? NULL : consumer_find(cg, d->id);
    const struct consumer_member *same =
        cg == NULL ? NULL : consumer_by_instance(cg, req->instance_id, d->was);
    if (same != NULL && same != d->was) {
        /* The instance id's current member must have announced a temporary
         * leave, unless either member uses the classic protocol, which cannot
         * announce a leave. */
        if (same->current.epoch != CONSUMER_AWAY && req->classic == NULL &&
            !consumer_is_classic(same)) {
            return KAFKA_UNRELEASED_INSTANCE_ID;
        }
        d->was = same;
    }
    enum kafka_error e = req->classic == NULL ? KAFKA_NONE : check_classic(d);
    if (e != KAFKA_NONE) {
        return e;
    }
    uint32_t most = consumer_size_max(d->gp->c);
    return d->was == NULL && cg != NULL && HASH_COUNT(cg->members) >= most
               ? KAFKA_GROUP_MAX_SIZE_REACHED
               : KAFKA_NONE;
}

static enum kafka_error find_member(struct draft *d)
{
    const struct coordinator_consumer_heartbeat *req = d->req;
    if (req->member_epoch == 0) {
        return find_joining(d);
    }
    if (d->cg == NULL) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    d->was = consumer_find(d->cg, d->id);
    if (req->instance_id.n >= 0) {
        const struct consumer_member *same =
            consumer_by_instance(d->cg, req->instance_id, d->was);
        if (same != NULL && same != d->was) {
            return KAFKA_FENCED_INSTANCE_ID;
        }
        d->was = same;
    }
    if (d->was == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    int32_t epoch = d->was->current.epoch;
    return req->member_epoch < 0 || req->member_epoch == epoch ||
                   (req->member_epoch < epoch && missed_a_response(d->was, req))
               ? KAFKA_NONE
               : KAFKA_FENCED_MEMBER_EPOCH;
}

/* ---- leaving ------------------------------------------------------------- */
static void leave(struct draft *d)
{
    ASSERT(d->was != NULL);
    struct coordinator_consumer_heartbeat *req = d->req;
    req->out_epoch = req->member_epoch;
    if (req->member_epoch == CONSUMER_AWAY) {
        struct consumer_current away = d->was->current;
        away.previous_epoch = away.epoch;
        away.epoch = CONSUMER_AWAY;
        away.phase = CONSUMER_STABLE;
        away.revoking = (struct shares){0};
        consumer_put_current(draft_records(d), d->now_ms, req->group_id, d->id,
                             &away);
        return;
    }
    consumer_forget_member(draft_records(d), d->now_ms, req->group_id, d->id);
    d->epoch++;
    draft_put_epoch(d);
}

/* ---- the subscription ---------------------------------------------------- */
static void set_topics(struct draft *d)
{
    const struct coordinator_consumer_heartbeat *req = d->req;
    size_t n = (size_t)req->n_topics;
    struct wire_str *names = arena_array(d->arena, n, sizeof *names);
    if (n > 0) {
        memcpy(names, req->topics, n * sizeof *names);
        qsort(names, n, sizeof *names, text_compare);
    }
    d->subscription.topics = names;
    d->subscription.n_topics = req->n_topics;
}

static bool same_protocols(const struct consumer_subscription *a,
                           const struct consumer_subscription *b)
{
    bool same = a->n_protocols == b->n_protocols &&
                a->session_timeout_ms == b->session_timeout_ms;
    for (int i = 0; i < a->n_protocols && same; i++) {
        const struct wire_bytes *x = &a->protocols[i].metadata,
                                *y = &b->protocols[i].metadata;
        same = text_equal(a->protocols[i].name, b->protocols[i].name) &&
               x->n == y->n &&
               (x->n <= 0 || memcmp(x->p, y->p, (size_t)x->n) == 0);
    }
    return same;
}

/* Updates the subscription. Returns true if the target assignment may
 * change. */
static bool subscribe(struct draft *d)
{
    const struct coordinator_consumer_heartbeat *req = d->req;
    struct consumer_subscription *s = &d->subscription;
    static const struct consumer_subscription none = {
        .regex = {NULL, -1},
        .assignor = {NULL, -1},
        .rebalance_timeout_ms = -1};
    const struct consumer_subscription *old =
        d->was == NULL ? &none : &d->was->subscription;
    *s = *old;
    if (d->was == NULL || req->instance_id.n >= 0) {
        s->instance_id = req->instance_id;
    }
    s->client_id = req->client_id.n < 0 ? WIRE_STR("") : req->client_id;
    s->client_host = req->client_host;
    if (d->was == NULL || req->rack_id.n >= 0) {
        s->rack_id = req->rack_id;
    }
    if (req->rebalance_timeout_ms >= 0) {
        s->rebalance_timeout_ms = req->rebalance_timeout_ms;
    }
    if (req->n_topics >= 0) {
        set_topics(d);
    }
    if (req->regex.n >= 0) {
        s->regex = req->regex.n > 0 ? req->regex : WIRE_NULL_STR;
    }
    if (req->assignor.n >= 0) {
        s->assignor = req->assignor;
    }
    const struct coordinator_join *classic = req->classic;
    s->session_timeout_ms = classic == NULL ? 0 : classic->session_timeout_ms;
    s->n_protocols = classic == NULL ? 0 : classic->n_protocols;
    s->protocols = classic == NULL ? NULL : classic->protocols;
    bool other = !consumer_same_topics(s, old) ||
                 !text_equal(s->assignor, old->assignor);
    bool replaces = d->was == NULL || !bytes_is(&d->was->id, d->id);
    if (replaces || other || !text_equal(s->instance_id, old->instance_id) ||
        !text_equal(s->rack_id, old->rack_id) ||
        !text_equal(s->client_id, old->client_id) ||
        !text_equal(s->client_host, old->client_host) ||
        s->rebalance_timeout_ms != old->rebalance_timeout_ms ||
        !same_protocols(s, old)) {
        consumer_put_subscription(draft_records(d), d->now_ms, req->group_id,
                                  d->id, s);
    }
    return d->was == NULL || other;
}

/* ---- deciding ------------------------------------------------------------ */
/* Deletes the empty classic group with the same id. */
static void delete_classic_group(struct draft *d, const struct classic_group *g)
{
    if (g != NULL && g->consumer == NULL && g->log == GROUP_LOG_RECORD) {
        struct group_record r = {.group_id = d->req->group_id};
        records_add_group(draft_records(d), d->now_ms, &r, true);
    }
}

static bool same_current(const struct consumer_current *a,
                         const struct consumer_current *b)
{
    return a->epoch == b->epoch && a->previous_epoch == b->previous_epoch &&
           a->phase == b->phase && shares_equal(a->assigned, b->assigned) &&
           shares_equal(a->revoking, b->revoking);
}

/* Whether the target was computed without this member's current principal and
 * roles, which decide the topics that its pattern may match. */
static bool is_another_user(const struct draft *d)
{
    return d->req->sees != NULL && d->subscription.regex.n > 0 &&
           (d->was == NULL || d->was->user.p == NULL ||
            !bytes_is(&d->was->user, d->req->user) ||
            !name_list_equal(consumer_roles(d->was), d->req->roles));
}

static void update_member(struct draft *d, const struct classic_group *g)
{
    struct coordinator_consumer_heartbeat *req = d->req;
    bool replaces = d->was != NULL && !bytes_is(&d->was->id, d->id);
    delete_classic_group(d, g);
    if (replaces) {
        /* Delete the replaced member before writing the new member, because a
         * replay may stop between the two. */
        consumer_forget_member(draft_records(d), d->now_ms, req->group_id,
                               bytes_text(&d->was->id));
    }
    bool changed = subscribe(d);
    req->image_seen = image_content_version(d->gp->c->options.image).v;
    if (changed || replaces || d->cg == NULL || is_another_user(d) ||
        d->cg->image_seen != req->image_seen || d->epoch > d->target_epoch) {
        draft_update_target(d, changed, replaces);
    }
    draft_reconcile(d);
    if (d->was == NULL || replaces ||
        !same_current(&d->current, &d->was->current)) {
        consumer_put_current(draft_records(d), d->now_ms, req->group_id, d->id,
                             &d->current);
    }
}

static void fill_response(struct draft *d)
{
    struct coordinator_consumer_heartbeat *req = d->req;
    bool full = req->member_epoch == 0 ||
                (req->rebalance_timeout_ms >= 0 && req->n_owned >= 0 &&
                 (req->n_topics >= 0 || req->regex.n >= 0));
    req->out_epoch = d->current.epoch;
    req->assigns = full || d->was == NULL ||
                   !shares_equal(d->current.assigned, d->was->current.assigned);
    struct share *list =
        arena_array(d->arena, (size_t)d->current.assigned.n + 1, sizeof *list);
    if (d->current.assigned.n > 0) {
        memcpy(list, d->current.assigned.list,
               (size_t)d->current.assigned.n * sizeof *list);
    }
    req->assigned = list;
    req->n_assigned = d->current.assigned.n;
}

static enum kafka_error heartbeat_decide(struct replicated_write *w,
                                         const void *state)
{
    struct coordinator_consumer_heartbeat *req = w->arg;
    const struct group_partition *gp = state;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    const struct consumer_group *cg = g == NULL ? NULL : g->consumer;
    if (g != NULL && (g->state != GROUP_EMPTY || g->roster != NULL)) {
        return KAFKA_GROUP_ID_NOT_FOUND; /* the group has another protocol */
    }
    struct draft d = {
        .gp = gp,
        .req = req,
        .arena = &req->memory,
        .write = w,
        .now_ms = env_wall_ms(gp->c->options.env),
        .cg = cg,
        .epoch = cg == NULL ? NEW_GROUP_EPOCH : cg->epoch,
        .target_epoch = cg == NULL ? 0 : cg->target_epoch,
        .topics_hash = cg == NULL ? 0 : cg->topics_hash,
        .id = req->out_member_id,
    };
    enum kafka_error e = find_member(&d);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (req->member_epoch < 0) {
        leave(&d);
        return KAFKA_NONE;
    }
    if (d.was != NULL) {
        d.current = d.was->current;
        d.target = d.was->target;
    }
    bool goes_on = req->classic != NULL && d.was != NULL &&
                   consumer_is_classic(d.was) && bytes_is(&d.was->id, d.id);
    if (d.was != NULL && req->member_epoch == 0 && !goes_on) {
        /* A rejoining member owns nothing, but may get its former partitions
         * back. */
        d.current.epoch = d.current.previous_epoch = 0;
        d.current.phase = CONSUMER_WAITS;
        d.current.revoking = (struct shares){0};
    }
    update_member(&d, g);
    if (d.costs_too_much) {
        log_warn(
            "coordinator",
            "rejected a member's subscription: matching its regular expression "
            "against all topic names takes too long group=%.*s member=%.*s",
            (int)req->group_id.n, req->group_id.p, (int)d.id.n, d.id.p);
        return KAFKA_INVALID_REGULAR_EXPRESSION;
    }
    fill_response(&d);
    return KAFKA_NONE;
}

static void heartbeat_write(struct coordinator *c,
                            struct coordinator_consumer_heartbeat *req);

static void heartbeat_done(struct replicated_write *w, void *state)
{
    struct coordinator_consumer_heartbeat *req = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    if (w->error == KAFKA_GROUP_ID_NOT_FOUND && req->member_epoch == 0 &&
        req->classic == NULL && !req->converted && g != NULL &&
        g->roster == NULL && migrate_up(g)) {
        req->converted = true;
        /* Retry the heartbeat after the upgrade. */
        heartbeat_write(g->owner->c, req);
        return;
    }
    struct consumer_group *cg = g == NULL ? NULL : g->consumer;
    req->error = w->error == KAFKA_MESSAGE_TOO_LARGE
                     ? KAFKA_UNKNOWN_SERVER_ERROR
                 : w->error == KAFKA_GROUP_ID_NOT_FOUND && req->converted
                     ? KAFKA_COORDINATOR_NOT_AVAILABLE /* a retry may succeed */
                     : w->error;
    if (req->error == KAFKA_NONE && cg != NULL) {
        struct consumer_member *m = consumer_find(cg, req->out_member_id);
        if (req->member_epoch >= 0) {
            cg->image_seen = req->image_seen;
        }
        if (m != NULL) {
            consumer_touch(m);
            bytes_set(&m->user, req->user.p, req->user.n);
            bytes_set(&m->roles, req->roles.p,
                      req->roles.size > 0 ? (int32_t)req->roles.size : -1);
        }
        if (m != NULL && req->classic != NULL) {
            /* Start the deadline for the classic member's SyncGroup. */
            env_timer_start(&m->revocation,
                            (uint64_t)m->subscription.rebalance_timeout_ms);
        }
        req->heartbeat_ms = m == NULL ? 0 : consumer_heartbeat_ms(m);
        migrate_down(g);
    }
    struct arena memory = req->memory;
    req->cb(req);
    arena_free(&memory);
}

static void heartbeat_write(struct coordinator *c,
                            struct coordinator_consumer_heartbeat *req)
{
    req->write = (struct replicated_write){
        .decide = heartbeat_decide, .done = heartbeat_done, .arg = req};
    replicated_write(c->log, req->index, &req->write);
}

static void reply_rejected(struct answer *a)
{
    struct coordinator_consumer_heartbeat *req = a->req;
    req->cb(req);
}

/* Restarts the member's session timer now, so that a slow write does not let
 * the session expire. */
static void refresh_session(struct coordinator *c,
                            const struct coordinator_consumer_heartbeat *req)
{
    struct group_partition *gp = NULL;
    const struct classic_group *g =
        partition_live(c, req->index, &gp) != KAFKA_NONE
            ? NULL
            : classic_group_find(gp, req->group_id);
    struct consumer_member *m =
        g == NULL || g->consumer == NULL
            ? NULL
            : consumer_find(g->consumer, req->member_id);
    if (m != NULL && req->member_epoch > 0 &&
        req->member_epoch == m->current.epoch) {
        consumer_touch(m);
    }
}

void coordinator_consumer_heartbeat(struct coordinator *c,
                                    struct coordinator_consumer_heartbeat *req)
{
    req->error = check_request(req);
    req->out_member_id = req->member_id;
    if (req->error != KAFKA_NONE) {
        answer_send(c, answer_new(c, req, reply_rejected));
        return;
    }
    consumer_submit_heartbeat(c, req);
}

void consumer_make_id(struct coordinator *c, char out[40])
{
    struct uuid id;
    uint64_t random[2] = {env_random(c->options.env),
                          env_random(c->options.env)};
    static_assert(sizeof id == sizeof random, "an id is 16 bytes");
    memcpy(&id, random, sizeof id);
    uuid_format(&id, out);
}

/* Spends a bounded amount of work on matching the group's regexes against new
 * topics. That usually finishes the matching, so this heartbeat can already
 * assign those topics. */
static void advance_patterns(struct coordinator *c,
                             const struct coordinator_consumer_heartbeat *req)
{
    struct group_partition *gp = NULL;
    if (partition_live(c, req->index, &gp) != KAFKA_NONE ||
        !pattern_cache_refresh(c->patterns)) {
        return;
    }
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    const struct consumer_member *m =
        g == NULL || g->consumer == NULL ? NULL : g->consumer->members;
    for (uint64_t work = 0; m != NULL; m = m->hh.next) {
        if (m->pattern != NULL) {
            pattern_cache_advance(c->patterns, m->pattern, &work);
        }
    }
}

void consumer_submit_heartbeat(struct coordinator *c,
                               struct coordinator_consumer_heartbeat *req)
{
    req->out_member_id = req->member_id;
    if (req->member_id.n <= 0) {
        consumer_make_id(c, req->made_id);
        req->out_member_id = wire_str_of(req->made_id);
    }
    if (req->n_owned > 0) {
        qsort(req->owned, (size_t)req->n_owned, sizeof *req->owned,
              share_compare);
    }
    refresh_session(c, req);
    advance_patterns(c, req);
    arena_init(&req->memory, 0);
    heartbeat_write(c, req);
}

/* ConsumerGroupHeartbeat: joins, goes on and leaves. One decision looks at the
 * group as it is, and writes all that follows from the request: the member's
 * subscription, the group's epoch, a new plan when that is older, and what the
 * member has of it now.
 *
 * Sources: KIP-848, KIP-1251 (an epoch for each partition). */
#include "coordinator/consumer/consumer.h"

#include <assert.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"

/* The group as this decision leaves it, in the request's memory. */
struct draft {
    const struct group_partition *gp;
    struct coordinator_consumer_heartbeat *req;
    struct arena *arena;
    struct batch_builder *records; /* NULL: none yet */
    struct replicated_write *write;
    int64_t now_ms;
    const struct consumer_group *cg; /* NULL: there is none yet */
    int32_t epoch, target_epoch;
    int64_t topics_hash;
    /* whose request it is */
    struct wire_str id;
    const struct consumer_member *was; /* itself, or whose place it takes */
    struct consumer_subscription subscription;
    struct consumer_current current;
    struct shares target;
    bool costs_too_much; /* its expression, over the names of all topics */
    bool lacks_matches;  /* an expression is still being matched: no plan yet */
};

static struct batch_builder *records_of(struct draft *d)
{
    if (d->records == NULL) {
        d->records = replicated_records(d->write);
    }
    return d->records;
}

/* ---- requests ------------------------------------------------------------ */
/* Not null, and nothing but spaces. */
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

/* ---- who ----------------------------------------------------------------- */
/* Behind by an answer that was lost: what it has is what it had. */
static bool missed_an_answer(const struct consumer_member *m,
                             const struct coordinator_consumer_heartbeat *req)
{
    bool fits =
        req->member_epoch == m->current.previous_epoch && req->n_owned >= 0;
    for (int i = 0; i < req->n_owned && fits; i++) {
        fits = shares_have(m->current.assigned, &req->owned[i]);
    }
    return fits;
}

/* A member of the classic protocol comes, or comes again. */
static enum kafka_error check_classic(const struct draft *d)
{
    const struct coordinator_join *join = d->req->classic;
    if (d->cg == NULL || d->cg->members == NULL) {
        return KAFKA_REBALANCE_IN_PROGRESS; /* no group of this kind any more */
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
        /* Only the newer protocol has members say that they go for a while. */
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
                   (req->member_epoch < epoch && missed_an_answer(d->was, req))
               ? KAFKA_NONE
               : KAFKA_FENCED_MEMBER_EPOCH;
}

/* ---- leaving ------------------------------------------------------------- */
static void put_epoch(struct draft *d)
{
    consumer_put_group(records_of(d), d->now_ms, d->req->group_id, d->epoch,
                       d->topics_hash);
}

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
        consumer_put_current(records_of(d), d->now_ms, req->group_id, d->id,
                             &away);
        return;
    }
    consumer_forget_member(records_of(d), d->now_ms, req->group_id, d->id);
    d->epoch++;
    put_epoch(d);
}

/* ---- what it subscribes to ----------------------------------------------- */
static void take_topics(struct draft *d)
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

static bool same_topics(const struct consumer_subscription *a,
                        const struct consumer_subscription *b)
{
    bool same = a->n_topics == b->n_topics && text_equal(a->regex, b->regex);
    for (int i = 0; i < a->n_topics && same; i++) {
        same = text_equal(a->topics[i], b->topics[i]);
    }
    return same;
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

/* True: what members shall have may be another thing now. */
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
        take_topics(d);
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
    bool other =
        !same_topics(s, old) || !text_equal(s->assignor, old->assignor);
    bool replaces = d->was == NULL || !bytes_is(&d->was->id, d->id);
    if (replaces || other || !text_equal(s->instance_id, old->instance_id) ||
        !text_equal(s->rack_id, old->rack_id) ||
        !text_equal(s->client_id, old->client_id) ||
        !text_equal(s->client_host, old->client_host) ||
        s->rebalance_timeout_ms != old->rebalance_timeout_ms ||
        !same_protocols(s, old)) {
        consumer_put_subscription(records_of(d), d->now_ms, req->group_id,
                                  d->id, s);
    }
    return d->was == NULL || other;
}

/* ---- the topics of all --------------------------------------------------- */
typedef const struct image_topic *topic_ref;

/* The topics that a subscription means now; of all members that say the same.
 */
struct meant {
    uint64_t key; /* of what they say */
    const struct planned *first;
    int n, room;
    topic_ref *list;
    int *places; /* in the plan's topics, rising; NULL: not known yet */
    uint64_t
        hidden; /* changes with what matches and they may not see; 0: none */
    struct meant *next;
    UT_hash_handle hh;
};

struct planned {
    const struct consumer_subscription *subscription;
    struct wire_str id;
    const struct consumer_member *member; /* NULL: the draft's */
    struct wire_str user;
    struct meant *meant;
};

struct plan {
    int n;
    struct planned *members;
    struct meant *meant; /* all, each once */
    int n_topics;
    struct assign_topic *topics; /* of all, sorted by id */
    uint64_t hidden; /* changes with what patterns match and members may not
                      * see; 0: nothing */
};

static uint64_t hash_more(uint64_t h, const void *bytes, size_t n)
{
    const uint8_t *at = bytes;
    for (size_t i = 0; i < n; i++) {
        h = (h ^ at[i]) * UINT64_C(1099511628211); /* FNV-1a */
    }
    return h;
}

static void mean(struct arena *a, struct meant *m, topic_ref t)
{
    if (m->n == m->room) {
        m->room = m->room == 0 ? 8 : m->room * 2;
        topic_ref *more = arena_array(a, (size_t)m->room, sizeof *more);
        if (m->n > 0) {
            memcpy(more, m->list, (size_t)m->n * sizeof *more);
        }
        m->list = more;
    }
    m->list[m->n++] = t;
}

static bool sees(const struct draft *d, const struct planned *m, topic_ref t)
{
    const struct coordinator_consumer_heartbeat *req = d->req;
    struct wire_str host = m->subscription->client_host; /* "/10.0.0.1" */
    if (host.n > 0 && host.p[0] == '/') {
        host.p++;
        host.n--;
    }
    return req->sees == NULL ||
           req->sees(req->sees_arg, d->gp->c->options.image, m->user, host,
                     wire_str_of(t->name));
}

/* One that was taken goes on, also when there are more topics. */
static bool says_new_pattern(const struct draft *d)
{
    return d->req->regex.n > 0 &&
           (d->was == NULL ||
            !text_equal(d->was->subscription.regex, d->req->regex));
}

/* What a member may not see is as if it were not there. */
static void mean_match(struct draft *d, const struct planned *m, topic_ref t,
                       struct meant *out)
{
    if (sees(d, m, t)) {
        mean(d->arena, out, t);
    } else {
        out->hidden += hash_more(1, &t->id, sizeof t->id);
    }
}

static void mean_new_pattern(struct draft *d, const struct planned *m,
                             struct meant *out)
{
    struct topic_pattern *p = topic_pattern_new(m->subscription->regex);
    const struct image_topic *const *all;
    int n = image_topics(d->gp->c->options.image, &all);
    uint64_t work = 0;
    for (int i = 0; i < n && p != NULL && !d->costs_too_much; i++) {
        enum pattern_verdict verdict = topic_pattern_test(
            p, all[i]->name, strlen(all[i]->name), &work, LIMIT_PATTERN_WORK);
        d->costs_too_much = verdict == PATTERN_TOO_COSTLY;
        if (verdict == PATTERN_MATCHES) {
            mean_match(d, m, all[i], out);
        }
    }
    topic_pattern_free(p);
}

/* Only an expression that this request brings is matched here. */
static void mean_pattern(struct draft *d, const struct planned *m,
                         struct meant *out)
{
    const struct pattern_cache *cache = d->gp->c->patterns;
    const struct cached_pattern *p =
        pattern_cache_find(cache, m->subscription->regex);
    if (p != NULL && pattern_cache_is_ready(cache, p)) {
        size_t cursor = 0;
        topic_ref t;
        while ((t = pattern_cache_next(cache, p, &cursor)) != NULL) {
            mean_match(d, m, t, out);
        }
    } else if (m->member == NULL && says_new_pattern(d)) {
        mean_new_pattern(d, m, out);
    } else {
        d->lacks_matches = true;
    }
}

static void mean_topics(struct draft *d, const struct planned *m,
                        struct meant *out)
{
    const struct image *image = d->gp->c->options.image;
    const struct consumer_subscription *s = m->subscription;
    for (int k = 0; k < s->n_topics; k++) {
        topic_ref t = s->topics[k].n <= 0 ? NULL
                                          : image_topic(image, s->topics[k].p,
                                                        (size_t)s->topics[k].n);
        if (t != NULL) {
            mean(d->arena, out, t);
        }
    }
    if (s->regex.n > 0) {
        mean_pattern(d, m, out);
    }
}

/* Where somebody is asked who may see what, a pattern's meaning depends on who
 * says it. */
static bool depends_on_user(const struct draft *d, const struct planned *m)
{
    return d->req->sees != NULL && m->subscription->regex.n > 0;
}

static uint64_t hash_text(uint64_t h, struct wire_str t)
{
    h = hash_more(h, &t.n, sizeof t.n);
    return t.n > 0 ? hash_more(h, t.p, (size_t)t.n) : h;
}

static uint64_t meaning_key(const struct draft *d, const struct planned *m)
{
    const struct consumer_subscription *s = m->subscription;
    uint64_t h = hash_text(1, s->regex);
    for (int i = 0; i < s->n_topics; i++) {
        h = hash_text(h, s->topics[i]);
    }
    return depends_on_user(d, m)
               ? hash_text(hash_text(h, m->user), s->client_host)
               : h;
}

static bool mean_the_same(const struct draft *d, const struct planned *a,
                          const struct planned *b)
{
    const struct consumer_subscription *x = a->subscription,
                                       *y = b->subscription;
    return same_topics(x, y) && (!depends_on_user(d, a) ||
                                 (text_equal(a->user, b->user) &&
                                  text_equal(x->client_host, y->client_host)));
}

/* Members mostly say the same: then it is looked up once. */
static void mean_all(struct draft *d, struct plan *plan)
{
    struct meant *known = NULL;
    for (int i = 0; i < plan->n; i++) {
        struct planned *m = &plan->members[i];
        uint64_t key = meaning_key(d, m);
        HASH_FIND(hh, known, &key, sizeof key, m->meant);
        if (m->meant == NULL || !mean_the_same(d, m->meant->first, m)) {
            bool other = m->meant != NULL; /* with the same key */
            m->meant = arena_zalloc(d->arena, sizeof *m->meant);
            m->meant->key = key;
            m->meant->first = m;
            mean_topics(d, m, m->meant);
            m->meant->next = plan->meant;
            plan->meant = m->meant;
            if (!other) {
                HASH_ADD(hh, known, key, sizeof key, m->meant);
            }
        }
        ASSERT(m->meant->first != NULL && m->meant->n <= m->meant->room);
        if (m->meant->hidden != 0) {
            plan->hidden +=
                hash_more(m->meant->hidden, m->id.p, (size_t)m->id.n);
        }
    }
    HASH_CLEAR(hh, known);
}

static int by_id(const void *a, const void *b)
{
    const struct assign_topic *x = a, *y = b;
    return memcmp(&x->id, &y->id, sizeof x->id);
}

static void plan_topics(struct draft *d, struct plan *plan)
{
    size_t n = 0;
    for (const struct meant *m = plan->meant; m != NULL; m = m->next) {
        n += (size_t)m->n;
    }
    plan->topics = arena_array(d->arena, n + 1, sizeof *plan->topics);
    n = 0;
    for (const struct meant *m = plan->meant; m != NULL; m = m->next) {
        for (int k = 0; k < m->n; k++) {
            plan->topics[n++] = (struct assign_topic){
                .id = m->list[k]->id, .n_partitions = m->list[k]->n_partitions};
        }
    }
    qsort(plan->topics, n, sizeof *plan->topics, by_id);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || by_id(&plan->topics[i], &plan->topics[i - 1]) != 0) {
            plan->topics[plan->n_topics++] = plan->topics[i];
        }
    }
}

static int by_name(const void *a, const void *b)
{
    const struct planned *x = a, *y = b;
    struct wire_str p = x->subscription->instance_id.n >= 0
                            ? x->subscription->instance_id
                            : x->id;
    struct wire_str q = y->subscription->instance_id.n >= 0
                            ? y->subscription->instance_id
                            : y->id;
    return text_compare(&p, &q);
}

/* All members as they are now, in an order that does not change with them. */
static void plan_begin(struct draft *d, struct plan *plan)
{
    const struct consumer_member *first = d->cg == NULL ? NULL : d->cg->members;
    size_t n = d->cg == NULL ? 0 : HASH_COUNT(d->cg->members);
    *plan = (struct plan){
        .members = arena_array(d->arena, n + 1, sizeof *plan->members)};
    for (const struct consumer_member *m = first; m != NULL; m = m->hh.next) {
        if (m != d->was) {
            plan->members[plan->n++] = (struct planned){
                .subscription = &m->subscription,
                .id = bytes_text(&m->id),
                .member = m,
                .user = m->user.p == NULL ? d->req->user /* until it says */
                                          : bytes_text(&m->user)};
        }
    }
    plan->members[plan->n++] = (struct planned){
        .subscription = &d->subscription, .id = d->id, .user = d->req->user};
    qsort(plan->members, (size_t)plan->n, sizeof *plan->members, by_name);
    mean_all(d, plan);
    plan_topics(d, plan);
}

/* Includes the default assignor, so that changing it reassigns every group. */
static int64_t hash_of(const struct draft *d, const struct plan *plan)
{
    uint64_t h = hash_more(UINT64_C(14695981039346656037), plan->topics,
                           (size_t)plan->n_topics * sizeof *plan->topics);
    return (int64_t)(h + plan->hidden +
                     d->gp->c->options.consumer_assigns_ranges);
}

/* ---- the plan ------------------------------------------------------------ */
/* +1 for the range assignor, -1 for the uniform one, 0 for no preference. */
static int assignor_vote(const struct consumer_subscription *s)
{
    return s->assignor.n < 0 ? 0 : wire_str_is(s->assignor, "range") ? 1 : -1;
}

static bool range_wins(const struct coordinator *c, int votes)
{
    return votes == 0 ? c->options.consumer_assigns_ranges : votes > 0;
}

static assign_fn *assignor_of(const struct draft *d, const struct plan *plan)
{
    int votes = 0;
    for (int i = 0; i < plan->n; i++) {
        votes += assignor_vote(plan->members[i].subscription);
    }
    return range_wins(d->gp->c, votes) ? assign_range : assign_uniform;
}

static int by_place(const void *a, const void *b)
{
    const int *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void place_topics(struct draft *d, const struct plan *plan,
                         struct meant *meant)
{
    int *places = arena_array(d->arena, (size_t)meant->n + 1, sizeof *places);
    for (int i = 0; i < meant->n; i++) {
        const struct assign_topic sought = {.id = meant->list[i]->id};
        const struct assign_topic *t =
            bsearch(&sought, plan->topics, (size_t)plan->n_topics,
                    sizeof *plan->topics, by_id);
        ASSERT(t != NULL); /* made of the same lists */
        places[i] = (int)(t - plan->topics);
    }
    qsort(places, (size_t)meant->n, sizeof *places, by_place);
    meant->places = places;
}

static bool same_shares(struct shares a, struct shares b)
{
    bool same = a.n == b.n;
    for (int i = 0; i < a.n && same; i++) {
        same = share_compare(&a.list[i], &b.list[i]) == 0;
    }
    return same;
}

static void assign(struct draft *d, const struct plan *plan)
{
    ASSERT(plan->n > 0 && d->epoch > d->target_epoch);
    struct assign_member *members =
        arena_array(d->arena, (size_t)plan->n, sizeof *members);
    for (int i = 0; i < plan->n; i++) {
        const struct planned *m = &plan->members[i];
        struct shares old = m->member != NULL ? m->member->target : d->target;
        if (m->meant->places == NULL) {
            place_topics(d, plan, m->meant);
        }
        members[i] = (struct assign_member){.n_topics = m->meant->n,
                                            .topics = m->meant->places,
                                            .n_shares = old.n,
                                            .shares = old.list};
    }
    assign_fn *fn = assignor_of(d, plan);
    fn(d->arena, plan->topics, plan->n_topics, members, plan->n);
    for (int i = 0; i < plan->n; i++) {
        const struct planned *m = &plan->members[i];
        struct shares next = {members[i].n_shares, members[i].shares};
        struct shares old = m->member != NULL ? m->member->target : d->target;
        bool replaces = m->member == NULL &&
                        (d->was == NULL || !bytes_is(&d->was->id, d->id));
        if (replaces || !same_shares(next, old)) {
            consumer_put_target(records_of(d), d->now_ms, d->req->group_id,
                                m->id, next);
        }
        if (m->member == NULL) {
            d->target = next;
        }
    }
    d->target_epoch = d->epoch;
    consumer_put_target_epoch(records_of(d), d->now_ms, d->req->group_id,
                              d->epoch);
}

/* ---- what the member has ------------------------------------------------- */
/* Of `gone` the client has some still, as far as it tells. */
static bool holds(const struct draft *d, struct shares gone)
{
    bool any = d->req->n_owned < 0 && gone.n > 0;
    for (int i = 0; i < d->req->n_owned; i++) {
        any = any || shares_have(gone, &d->req->owned[i]);
    }
    return any;
}

/* Splits what it has by what it shall have, and adds what is free. */
static void follow_plan(struct draft *d)
{
    struct consumer_current *c = &d->current;
    struct share *stay = arena_array(
        d->arena, (size_t)(c->assigned.n + d->target.n) + 1, sizeof *stay);
    struct share *go =
        arena_array(d->arena, (size_t)c->assigned.n + 1, sizeof *go);
    int n_stay = 0, n_go = 0;
    bool waits = false;
    for (int i = 0; i < c->assigned.n; i++) {
        if (shares_have(d->target, &c->assigned.list[i])) {
            stay[n_stay++] = c->assigned.list[i];
        } else {
            go[n_go++] = c->assigned.list[i];
        }
    }
    ASSERT(n_stay + n_go == c->assigned.n);
    struct shares kept = {n_stay, stay}, gone = {n_go, go};
    if (n_go > 0 && holds(d, gone)) {
        c->phase = CONSUMER_REVOKES;
        c->assigned = kept;
        c->revoking = gone;
        return;
    }
    for (int i = 0; i < d->target.n; i++) {
        struct share one = d->target.list[i];
        if (shares_have(kept, &one)) {
            continue;
        }
        if (consumer_others_have(d->cg, d->was, &one)) {
            waits = true;
            continue;
        }
        one.epoch = d->target_epoch;
        stay[n_stay++] = one;
    }
    if (n_stay > 0) {
        qsort(stay, (size_t)n_stay, sizeof *stay, share_compare);
    }
    c->assigned = (struct shares){n_stay, stay};
    c->revoking = (struct shares){0};
    c->phase = waits ? CONSUMER_WAITS : CONSUMER_STABLE;
    if (c->epoch != d->target_epoch) {
        c->previous_epoch = c->epoch;
        c->epoch = d->target_epoch;
    }
}

static void reconcile(struct draft *d)
{
    const struct consumer_current *c = &d->current;
    if ((c->phase == CONSUMER_REVOKES && holds(d, c->revoking)) ||
        (c->phase == CONSUMER_STABLE && c->epoch == d->target_epoch)) {
        return;
    }
    follow_plan(d);
}

static bool same_current(const struct consumer_current *a,
                         const struct consumer_current *b)
{
    return a->epoch == b->epoch && a->previous_epoch == b->previous_epoch &&
           a->phase == b->phase && same_shares(a->assigned, b->assigned) &&
           same_shares(a->revoking, b->revoking);
}

/* ---- deciding ------------------------------------------------------------ */
/* The classic group of this name is empty: it goes. */
static void take_over(struct draft *d, const struct classic_group *g)
{
    if (g != NULL && g->consumer == NULL && g->log == GROUP_LOG_RECORD) {
        struct group_record r = {.group_id = d->req->group_id};
        records_add_group(records_of(d), d->now_ms, &r, true);
    }
}

/* The newest plan was made without knowing what this member may see. */
static bool is_another_user(const struct draft *d)
{
    return d->req->sees != NULL && d->subscription.regex.n > 0 &&
           (d->was == NULL || d->was->user.p == NULL ||
            !bytes_is(&d->was->user, d->req->user));
}

static void go_on(struct draft *d, const struct classic_group *g)
{
    struct coordinator_consumer_heartbeat *req = d->req;
    bool replaces = d->was != NULL && !bytes_is(&d->was->id, d->id);
    struct plan plan;
    take_over(d, g);
    if (replaces) { /* first: it may be read again up to here */
        consumer_forget_member(records_of(d), d->now_ms, req->group_id,
                               bytes_text(&d->was->id));
    }
    bool changed = subscribe(d);
    req->image_seen = image_version(d->gp->c->options.image).v;
    if (changed || replaces || d->cg == NULL || is_another_user(d) ||
        d->cg->image_seen != req->image_seen || d->epoch > d->target_epoch) {
        plan_begin(d, &plan);
        int64_t hash = d->lacks_matches ? d->topics_hash : hash_of(d, &plan);
        if (d->lacks_matches) {
            req->image_seen = 0; /* the next heartbeat tries again */
        }
        if (changed || hash != d->topics_hash) {
            d->topics_hash = hash;
            d->epoch++;
            put_epoch(d);
        }
        if (d->epoch > d->target_epoch && !d->lacks_matches) {
            assign(d, &plan);
        } else if (replaces) {
            consumer_put_target(records_of(d), d->now_ms, req->group_id, d->id,
                                d->target);
        }
    }
    reconcile(d);
    if (d->was == NULL || replaces ||
        !same_current(&d->current, &d->was->current)) {
        consumer_put_current(records_of(d), d->now_ms, req->group_id, d->id,
                             &d->current);
    }
}

static void tell(struct draft *d)
{
    struct coordinator_consumer_heartbeat *req = d->req;
    bool full = req->member_epoch == 0 ||
                (req->rebalance_timeout_ms >= 0 && req->n_owned >= 0 &&
                 (req->n_topics >= 0 || req->regex.n >= 0));
    req->out_epoch = d->current.epoch;
    req->assigns = full || d->was == NULL ||
                   !same_shares(d->current.assigned, d->was->current.assigned);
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
    if (g != NULL && g->state != GROUP_EMPTY) {
        return KAFKA_GROUP_ID_NOT_FOUND; /* it has the classic protocol */
    }
    struct draft d = {
        .gp = gp,
        .req = req,
        .arena = &req->memory,
        .write = w,
        .now_ms = env_wall_ms(gp->c->options.env),
        .cg = cg,
        .epoch = cg == NULL ? 0 : cg->epoch,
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
        /* It begins anew, and has nothing; what was its is free for it. */
        d.current.epoch = d.current.previous_epoch = 0;
        d.current.phase = CONSUMER_WAITS;
        d.current.revoking = (struct shares){0};
    }
    go_on(&d, g);
    if (d.costs_too_much) {
        log_warn("coordinator",
                 "a member's expression takes too long over the names of all "
                 "topics, and is refused group=%.*s member=%.*s",
                 (int)req->group_id.n, req->group_id.p, (int)d.id.n, d.id.p);
        return KAFKA_INVALID_REGULAR_EXPRESSION;
    }
    tell(&d);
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
        req->classic == NULL && !req->converted && g != NULL && migrate_up(g)) {
        req->converted = true;
        heartbeat_write(g->owner->c, req); /* is decided behind that */
        return;
    }
    struct consumer_group *cg = g == NULL ? NULL : g->consumer;
    req->error = w->error == KAFKA_MESSAGE_TOO_LARGE
                     ? KAFKA_UNKNOWN_SERVER_ERROR
                 : w->error == KAFKA_GROUP_ID_NOT_FOUND && req->converted
                     ? KAFKA_COORDINATOR_NOT_AVAILABLE /* it may be, later */
                     : w->error;
    if (req->error == KAFKA_NONE && cg != NULL) {
        struct consumer_member *m = consumer_find(cg, req->out_member_id);
        if (req->member_epoch >= 0) {
            cg->image_seen = req->image_seen;
        }
        if (m != NULL) {
            consumer_touch(m);
            bytes_set(&m->user, req->user.p, req->user.n);
        }
        if (m != NULL && req->classic != NULL) { /* its SyncGroup is awaited */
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

static void refused(struct answer *a)
{
    struct coordinator_consumer_heartbeat *req = a->req;
    req->cb(req);
}

/* It is heard now, however long the log takes. */
static void member_heard(struct coordinator *c,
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
        answer_send(c, answer_new(c, req, refused));
        return;
    }
    consumer_ask(c, req);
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

/* Usually this finishes what a new topic has left to match for the group, so
 * that this very heartbeat can assign it. */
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

void consumer_ask(struct coordinator *c,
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
    member_heard(c, req);
    advance_patterns(c, req);
    arena_init(&req->memory, 0);
    heartbeat_write(c, req);
}

/* ---- removing ------------------------------------------------------------ */
struct removing {
    struct replicated_write write;
    struct bytes group, member;
    int32_t epoch; /* it has gone on since when this is another one */
    bool silent;   /* until its session begins again */
};

static enum kafka_error remove_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct removing *r = w->arg;
    const struct group_partition *gp = state;
    const struct classic_group *g =
        classic_group_find(gp, bytes_text(&r->group));
    const struct consumer_group *cg = g == NULL ? NULL : g->consumer;
    const struct consumer_member *m =
        cg == NULL ? NULL : consumer_find(cg, bytes_text(&r->member));
    int64_t now = env_wall_ms(gp->c->options.env);
    if (m != NULL && m->current.epoch == r->epoch &&
        !(r->silent && env_timer_running(&m->session))) {
        struct batch_builder *b = replicated_records(w);
        consumer_forget_member(b, now, bytes_text(&g->id), bytes_text(&m->id));
        consumer_put_group(b, now, bytes_text(&g->id), cg->epoch + 1,
                           cg->topics_hash);
    }
    return KAFKA_NONE;
}

static void remove_done(struct replicated_write *w, void *state)
{
    struct removing *r = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, bytes_text(&r->group));
    struct consumer_member *m =
        g == NULL || g->consumer == NULL
            ? NULL
            : consumer_find(g->consumer, bytes_text(&r->member));
    if (m != NULL && !env_timer_running(&m->session)) {
        consumer_touch(m); /* it was not written: another session */
    }
    if (g != NULL) {
        migrate_down(g);
    }
    bytes_free(&r->group);
    bytes_free(&r->member);
    mem_free(r);
}

void consumer_remove(struct consumer_member *m, const char *why)
{
    const struct classic_group *g = m->group->group;
    struct removing *r = mem_zalloc(sizeof *r);
    log_info("coordinator", "a member %s and is removed group=%s member=%s",
             why, LOG_VALUE(g->id.p), LOG_VALUE(m->id.p));
    bytes_set(&r->group, g->id.p, g->id.n);
    bytes_set(&r->member, m->id.p, m->id.n);
    r->epoch = m->current.epoch;
    r->silent = !env_timer_running(&m->session);
    r->write = (struct replicated_write){
        .decide = remove_decide, .done = remove_done, .arg = r};
    replicated_write(g->owner->c->log, g->owner->index, &r->write);
}

/* ---- describe ------------------------------------------------------------ */
static void describe(const struct consumer_group *cg,
                     struct coordinator_consumer_describe *req)
{
    size_t n = HASH_COUNT(cg->members);
    struct coordinator_consumer_member *members =
        mem_zalloc((n + 1) * sizeof *members);
    int i = 0, votes = 0;
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        const struct consumer_subscription *s = &m->subscription;
        members[i++] = (struct coordinator_consumer_member){
            .member_id = bytes_text(&m->id),
            .instance_id = s->instance_id,
            .rack_id = s->rack_id,
            .client_id = s->client_id,
            .client_host = s->client_host,
            .regex = s->regex,
            .epoch = m->current.epoch,
            .n_topics = s->n_topics,
            .topics = s->topics,
            .n_assigned = m->current.assigned.n,
            .assigned = m->current.assigned.list,
            .n_target = m->target.n,
            .target = m->target.list,
            .classic = consumer_is_classic(m),
        };
        votes += assignor_vote(s);
    }
    req->view = (struct coordinator_consumer_view){
        .state = wire_str_of(consumer_state(cg)),
        .epoch = cg->epoch,
        .target_epoch = cg->target_epoch,
        .assignor = range_wins(cg->group->owner->c, votes)
                        ? WIRE_STR("range")
                        : WIRE_STR("uniform"),
        .n_members = i,
        .members = members,
    };
    req->cb(req);
    mem_free(members);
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
    req->read = (struct replicated_read){.cb = describe_confirmed, .arg = req};
    replicated_read(c->log, req->index, &req->read);
}

/* Computes a consumer group's target assignment: resolves each distinct
 * subscription to topics once, runs the assignor, and writes the targets
 * that have changed. */
#include <stdlib.h>

#include "base/assert.h"
#include "coordinator/consumer/draft.h"
#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"

/* ---- resolving subscriptions --------------------------------------------- */
typedef const struct image_topic *topic_ref;

/* The topics that a subscription resolves to. Members with equal subscriptions
 * share the struct. */
struct resolved {
    uint64_t key; /* hash of the subscription */
    const struct planned *first;
    int n, room;
    topic_ref *list;
    int *places; /* ascending indexes into plan.topics; NULL until computed */
    uint64_t hidden; /* hash of the matching but unauthorized topics; 0: none */
    struct resolved *next;
    UT_hash_handle hh;
};

struct planned {
    const struct consumer_subscription *subscription;
    struct wire_str id;
    /* NULL: the member that sent the request */
    const struct consumer_member *member;
    struct wire_str user;
    struct name_list roles;
    struct resolved *resolved;
};

struct plan {
    int n;
    struct planned *members;
    struct resolved *resolved; /* the distinct subscriptions */
    int n_topics;
    struct assign_topic *topics; /* all subscribed topics, sorted by id */
    /* hash of all members' matching but unauthorized topics; 0: none */
    uint64_t hidden;
};

static uint64_t hash_more(uint64_t h, const void *bytes, size_t n)
{
    const uint8_t *at = bytes;
    for (size_t i = 0; i < n; i++) {
        h = (h ^ at[i]) * UINT64_C(1099511628211); /* FNV-1a */
    }
    return h;
}

static void add_topic(struct arena *a, struct resolved *m, topic_ref t)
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
           req->sees(req->sees_arg, d->gp->c->options.image, m->user, m->roles,
                     host, wire_str_of(t->name));
}

/* Whether the request changes the member's regex. Only a new regex can be
 * rejected as too expensive; an accepted regex stays valid as topics are
 * added. */
static bool has_new_pattern(const struct draft *d)
{
    return d->req->regex.n > 0 &&
           (d->was == NULL ||
            !text_equal(d->was->subscription.regex, d->req->regex));
}

/* Adds a topic that matches the member's regex, unless the member is not
 * authorized to see the topic. */
static void add_match(struct draft *d, const struct planned *m, topic_ref t,
                      struct resolved *out)
{
    if (sees(d, m, t)) {
        add_topic(d->arena, out, t);
    } else {
        out->hidden += hash_more(1, &t->id, sizeof t->id);
    }
}

static void resolve_new_pattern(struct draft *d, const struct planned *m,
                                struct resolved *out)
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
            add_match(d, m, all[i], out);
        }
    }
    topic_pattern_free(p);
}

/* Adds the topics that match the member's regex to `out`, from the cache if it
 * is ready. Otherwise matches a regex now only if this request introduces it,
 * and sets d->lacks_matches for any other regex. */
static void resolve_pattern(struct draft *d, const struct planned *m,
                            struct resolved *out)
{
    const struct pattern_cache *cache = d->gp->c->patterns;
    const struct cached_pattern *p =
        pattern_cache_find(cache, m->subscription->regex);
    if (p != NULL && pattern_cache_is_ready(cache, p)) {
        size_t cursor = 0;
        topic_ref t;
        while ((t = pattern_cache_next(cache, p, &cursor)) != NULL) {
            add_match(d, m, t, out);
        }
    } else if (m->member == NULL && has_new_pattern(d)) {
        resolve_new_pattern(d, m, out);
    } else {
        d->lacks_matches = true;
    }
}

static void resolve_topics(struct draft *d, const struct planned *m,
                           struct resolved *out)
{
    const struct image *image = d->gp->c->options.image;
    const struct consumer_subscription *s = m->subscription;
    for (int k = 0; k < s->n_topics; k++) {
        topic_ref t = s->topics[k].n <= 0 ? NULL
                                          : image_topic(image, s->topics[k].p,
                                                        (size_t)s->topics[k].n);
        if (t != NULL) {
            add_topic(d->arena, out, t);
        }
    }
    if (s->regex.n > 0) {
        resolve_pattern(d, m, out);
    }
}

/* With an authorizer, the topics that a pattern matches depend on the user. */
static bool depends_on_user(const struct draft *d, const struct planned *m)
{
    return d->req->sees != NULL && m->subscription->regex.n > 0;
}

static uint64_t hash_text(uint64_t h, struct wire_str t)
{
    h = hash_more(h, &t.n, sizeof t.n);
    return t.n > 0 ? hash_more(h, t.p, (size_t)t.n) : h;
}

static uint64_t subscription_key(const struct draft *d, const struct planned *m)
{
    const struct consumer_subscription *s = m->subscription;
    uint64_t h = hash_text(1, s->regex);
    for (int i = 0; i < s->n_topics; i++) {
        h = hash_text(h, s->topics[i]);
    }
    return depends_on_user(d, m)
               ? hash_more(hash_text(hash_text(h, m->user), s->client_host),
                           m->roles.p, m->roles.size)
               : h;
}

static bool resolve_alike(const struct draft *d, const struct planned *a,
                          const struct planned *b)
{
    const struct consumer_subscription *x = a->subscription,
                                       *y = b->subscription;
    return consumer_same_topics(x, y) &&
           (!depends_on_user(d, a) ||
            (text_equal(a->user, b->user) &&
             name_list_equal(a->roles, b->roles) &&
             text_equal(x->client_host, y->client_host)));
}

/* Resolves every member's subscription to topics. Equal subscriptions, the
 * usual case, are resolved only once. */
static void resolve_all(struct draft *d, struct plan *plan)
{
    struct resolved *known = NULL;
    for (int i = 0; i < plan->n; i++) {
        struct planned *m = &plan->members[i];
        uint64_t key = subscription_key(d, m);
        HASH_FIND(hh, known, &key, sizeof key, m->resolved);
        if (m->resolved == NULL || !resolve_alike(d, m->resolved->first, m)) {
            bool other = m->resolved != NULL; /* a hash collision */
            m->resolved = arena_zalloc(d->arena, sizeof *m->resolved);
            m->resolved->key = key;
            m->resolved->first = m;
            resolve_topics(d, m, m->resolved);
            m->resolved->next = plan->resolved;
            plan->resolved = m->resolved;
            if (!other) {
                HASH_ADD(hh, known, key, sizeof key, m->resolved);
            }
        }
        ASSERT(m->resolved->first != NULL &&
               m->resolved->n <= m->resolved->room);
        if (m->resolved->hidden != 0) {
            plan->hidden +=
                hash_more(m->resolved->hidden, m->id.p, (size_t)m->id.n);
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
    for (const struct resolved *m = plan->resolved; m != NULL; m = m->next) {
        n += (size_t)m->n;
    }
    plan->topics = arena_array(d->arena, n + 1, sizeof *plan->topics);
    n = 0;
    for (const struct resolved *m = plan->resolved; m != NULL; m = m->next) {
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

/* Collects the current members in a stable order, and resolves their topics. */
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
                /* If this member's principal is unknown, use the sender's until
                 * the member's next heartbeat. */
                .user = m->user.p == NULL ? d->req->user : bytes_text(&m->user),
                .roles = m->user.p == NULL ? d->req->roles : consumer_roles(m)};
        }
    }
    plan->members[plan->n++] =
        (struct planned){.subscription = &d->subscription,
                         .id = d->id,
                         .user = d->req->user,
                         .roles = d->req->roles};
    qsort(plan->members, (size_t)plan->n, sizeof *plan->members, by_name);
    resolve_all(d, plan);
    plan_topics(d, plan);
}

/* Returns a hash of the subscribed topics and the default assignor. A new hash
 * triggers a new assignment, so changing the assignor reassigns every group. */
static int64_t hash_of(const struct draft *d, const struct plan *plan)
{
    uint64_t h = hash_more(UINT64_C(14695981039346656037), plan->topics,
                           (size_t)plan->n_topics * sizeof *plan->topics);
    return (int64_t)(h + plan->hidden +
                     d->gp->c->options.consumer_assigns_ranges);
}

/* ---- assigning ----------------------------------------------------------- */
int consumer_assignor_vote(const struct consumer_subscription *s)
{
    return s->assignor.n < 0 ? 0 : wire_str_is(s->assignor, "range") ? 1 : -1;
}

bool consumer_range_wins(const struct coordinator *c, int votes)
{
    return votes == 0 ? c->options.consumer_assigns_ranges : votes > 0;
}

static assign_fn *assignor_of(const struct draft *d, const struct plan *plan)
{
    int votes = 0;
    for (int i = 0; i < plan->n; i++) {
        votes += consumer_assignor_vote(plan->members[i].subscription);
    }
    return consumer_range_wins(d->gp->c, votes) ? assign_range : assign_uniform;
}

static int by_index(const void *a, const void *b)
{
    const int *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void index_topics(struct draft *d, const struct plan *plan,
                         struct resolved *resolved)
{
    int *places =
        arena_array(d->arena, (size_t)resolved->n + 1, sizeof *places);
    for (int i = 0; i < resolved->n; i++) {
        const struct assign_topic sought = {.id = resolved->list[i]->id};
        const struct assign_topic *t =
            bsearch(&sought, plan->topics, (size_t)plan->n_topics,
                    sizeof *plan->topics, by_id);
        ASSERT(t != NULL); /* plan->topics includes every resolved topic */
        places[i] = (int)(t - plan->topics);
    }
    qsort(places, (size_t)resolved->n, sizeof *places, by_index);
    resolved->places = places;
}

static void assign(struct draft *d, const struct plan *plan)
{
    ASSERT(plan->n > 0 && d->epoch > d->target_epoch);
    struct assign_member *members =
        arena_array(d->arena, (size_t)plan->n, sizeof *members);
    for (int i = 0; i < plan->n; i++) {
        const struct planned *m = &plan->members[i];
        struct shares old = m->member != NULL ? m->member->target : d->target;
        if (m->resolved->places == NULL) {
            index_topics(d, plan, m->resolved);
        }
        members[i] = (struct assign_member){.n_topics = m->resolved->n,
                                            .topics = m->resolved->places,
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
        if (replaces || !shares_equal(next, old)) {
            consumer_put_target(draft_records(d), d->now_ms, d->req->group_id,
                                m->id, next);
        }
        if (m->member == NULL) {
            d->target = next;
        }
    }
    d->target_epoch = d->epoch;
    consumer_put_target_epoch(draft_records(d), d->now_ms, d->req->group_id,
                              d->epoch);
}

void draft_update_target(struct draft *d, bool changed, bool replaces)
{
    struct coordinator_consumer_heartbeat *req = d->req;
    struct plan plan;
    plan_begin(d, &plan);
    int64_t hash = d->lacks_matches ? d->topics_hash : hash_of(d, &plan);
    if (d->lacks_matches) {
        /* Makes the next heartbeat resolve the topics again. */
        req->image_seen = 0;
    }
    if (changed || hash != d->topics_hash) {
        d->topics_hash = hash;
        d->epoch++;
        draft_put_epoch(d);
    }
    if (d->epoch > d->target_epoch && !d->lacks_matches) {
        assign(d, &plan);
    } else if (replaces) {
        consumer_put_target(draft_records(d), d->now_ms, req->group_id, d->id,
                            d->target);
    }
}

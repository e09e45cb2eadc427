/* The state of consumer groups: record replay and queries. */
#include "base/assert.h"
#include "coordinator/consumer/consumer.h"

#include <stdlib.h>

#include "coordinator/consumer/heartbeat_interval.h"
#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"
#include "coordinator/offsets.h"

/* ---- members ------------------------------------------------------------- */
struct consumer_member *consumer_find(const struct consumer_group *cg,
                                      struct wire_str id)
{
    struct consumer_member *m = NULL;
    if (id.n > 0) {
        HASH_FIND(hh, cg->members, id.p, (size_t)id.n, m);
    }
    return m;
}

const struct consumer_member *consumer_by_instance(
    const struct consumer_group *cg, struct wire_str instance,
    const struct consumer_member *likely)
{
    const struct consumer_member *m = cg->members;
    if (likely != NULL && instance.n >= 0 &&
        text_equal(likely->subscription.instance_id, instance)) {
        return likely;
    }
    while (m != NULL && (instance.n < 0 ||
                         !text_equal(m->subscription.instance_id, instance))) {
        m = m->hh.next;
    }
    return m;
}

bool consumer_others_have(const struct consumer_group *cg,
                          const struct consumer_member *but,
                          const struct share *one)
{
    const struct consumer_member *m = cg == NULL ? NULL : cg->members;
    for (; m != NULL; m = m->hh.next) {
        if (m != but && (shares_have(m->current.assigned, one) ||
                         shares_have(m->current.revoking, one))) {
            return true;
        }
    }
    return false;
}

static struct coordinator *coordinator_of(const struct consumer_group *cg)
{
    return cg->group->owner->c;
}

static struct env *env_of(const struct consumer_group *cg)
{
    return coordinator_of(cg)->options.env;
}

static void on_session_timeout(struct env_timer *timer)
{
    consumer_remove(timer->arg, "its session timed out");
}

static void on_revocation_timeout(struct env_timer *timer)
{
    struct consumer_member *m = timer->arg;
    consumer_remove(
        m,
        consumer_is_classic(m)
            ? "it did not rejoin within the rebalance timeout"
            : "it did not revoke its partitions within the rebalance timeout");
}

/* Whether the member is waiting for partitions, and so counts in the
 * coordinator's n_waiting. */
static bool waits(const struct consumer_member *m)
{
    return m->current.phase == CONSUMER_WAITS;
}

static void member_free(struct consumer_member *m)
{
    struct consumer_group *cg = m->group;
    struct coordinator *c = coordinator_of(cg);
    ASSERT(!consumer_is_classic(m) || cg->n_classic > 0);
    ASSERT(c->n_consumers > 0 && c->n_waiting >= waits(m));
    c->n_consumers--;
    c->n_waiting -= waits(m);
    env_timer_stop(&m->session);
    env_timer_stop(&m->revocation);
    pattern_cache_release(c->patterns, m->pattern);
    HASH_DEL(cg->members, m);
    cg->n_classic -= consumer_is_classic(m);
    if (cg->members == NULL) {
        cg->group->state_since_ms = env_wall_ms(env_of(cg));
    }
    for (int i = 0; i < 3; i++) {
        arena_free(&m->memory[i]);
    }
    bytes_free(&m->id);
    bytes_free(&m->user);
    bytes_free(&m->roles);
    mem_free(m);
}

static struct consumer_member *member_make(struct consumer_group *cg,
                                           struct wire_str id)
{
    struct consumer_member *m = consumer_find(cg, id);
    if (m != NULL || id.n <= 0) {
        return m;
    }
    m = mem_zalloc(sizeof *m);
    m->group = cg;
    bytes_set(&m->id, id.p, id.n);
    m->subscription = (struct consumer_subscription){
        .instance_id = WIRE_NULL_STR,
        .rack_id = WIRE_NULL_STR,
        .client_id = WIRE_STR(""),
        .client_host = WIRE_STR(""),
        .regex = WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
    };
    for (int i = 0; i < 3; i++) {
        arena_init(&m->memory[i], 0);
    }
    env_timer_init(env_of(cg), &m->session, on_session_timeout, m);
    env_timer_init(env_of(cg), &m->revocation, on_revocation_timeout, m);
    HASH_ADD_KEYPTR(hh, cg->members, m->id.p, (size_t)m->id.n, m);
    coordinator_of(cg)->n_consumers++;
    return m;
}

void consumer_group_free(struct consumer_group *cg)
{
    while (cg->members != NULL) {
        member_free(cg->members);
    }
    ASSERT(cg->n_classic == 0 && cg->group->consumer == cg);
    cg->group->consumer = NULL;
    mem_free(cg);
}

/* The group's own value of a setting, or 0 if it has none. */
static uint32_t group_config_ms(const struct consumer_group *cg,
                                const char *key)
{
    const char *value = image_resource_config(
        coordinator_of(cg)->options.image, CONFIG_GROUP, cg->group->id.p, key);
    return value == NULL ? 0 : (uint32_t)strtoul(value, NULL, 10);
}

/* The interval grows with the number of members on the shard. Members that wait
 * for partitions are counted separately, so that their interval stays short
 * among many stable members. */
int32_t consumer_heartbeat_ms(const struct consumer_member *m)
{
    const struct coordinator *c = coordinator_of(m->group);
    uint32_t own = group_config_ms(m->group, "consumer.heartbeat.interval.ms");
    uint32_t most = c->options.consumer_heartbeat_ms,
             least = c->options.consumer_heartbeat_least_ms;
    if (own > 0 || least == 0) {
        return (int32_t)(own > 0 ? own : most);
    }
    return (int32_t)heartbeat_interval_choose(
        waits(m) ? c->n_waiting : c->n_consumers, least, most);
}

void consumer_touch(struct consumer_member *m)
{
    ASSERT(m->group->group->owner->live);
    ASSERT(m->group->group->consumer == m->group);
    m->heard_ms = env_now_ms(classic_group_env(m->group->group));
    if (consumer_is_classic(m)) {
        /* a classic member sets its own session timeout */
        env_timer_start(&m->session,
                        (uint64_t)m->subscription.session_timeout_ms);
        return;
    }
    uint32_t own = group_config_ms(m->group, "consumer.session.timeout.ms");
    env_timer_start(
        &m->session,
        own > 0 ? own : coordinator_of(m->group)->options.consumer_session_ms);
    if (m->current.phase != CONSUMER_REVOKES) {
        env_timer_stop(&m->revocation);
    } else if (!env_timer_running(&m->revocation)) {
        env_timer_start(&m->revocation,
                        (uint64_t)m->subscription.rebalance_timeout_ms);
    }
}

void consumer_live(struct consumer_group *cg)
{
    for (struct consumer_member *m = cg->members; m != NULL; m = m->hh.next) {
        consumer_touch(m);
    }
}

/* ---- replaying ----------------------------------------------------------- */
static struct wire_str copy_text(struct arena *a, struct wire_str t)
{
    if (t.n > 0) {
        t.p = arena_copy(a, t.p, (size_t)t.n);
    } else if (t.n == 0) {
        t.p = "";
    }
    return t;
}

static struct shares copy_shares(struct arena *a, struct shares s)
{
    if (s.n > 0) {
        s.list = arena_copy(a, s.list, (size_t)s.n * sizeof *s.list);
    }
    return s;
}

static const struct coordinator_protocol *copy_protocols(
    struct arena *a, const struct consumer_subscription *s)
{
    struct coordinator_protocol *out =
        arena_array(a, (size_t)s->n_protocols + 1, sizeof *out);
    for (int i = 0; i < s->n_protocols; i++) {
        const struct wire_bytes *b = &s->protocols[i].metadata;
        out[i] = (struct coordinator_protocol){
            .name = copy_text(a, s->protocols[i].name),
            .metadata = {
                .p = b->n > 0 ? arena_copy(a, b->p, (size_t)b->n) : NULL,
                .n = b->n > 0 ? b->n : 0}};
    }
    return out;
}

static void set_subscription(struct consumer_member *m,
                             const struct consumer_subscription *s)
{
    struct arena *a = &m->memory[0];
    struct pattern_cache *cache = coordinator_of(m->group)->patterns;
    struct cached_pattern *before = m->pattern;
    m->pattern = s->regex.n > 0 ? pattern_cache_acquire(cache, s->regex) : NULL;
    pattern_cache_release(cache, before);
    m->group->n_classic += s->n_protocols > 0;
    m->group->n_classic -= consumer_is_classic(m);
    arena_free(a);
    struct wire_str *topics =
        arena_array(a, (size_t)s->n_topics + 1, sizeof *topics);
    for (int i = 0; i < s->n_topics; i++) {
        topics[i] = copy_text(a, s->topics[i]);
    }
    m->subscription = (struct consumer_subscription){
        .instance_id = copy_text(a, s->instance_id),
        .rack_id = copy_text(a, s->rack_id),
        .client_id = copy_text(a, s->client_id),
        .client_host = copy_text(a, s->client_host),
        .regex = copy_text(a, s->regex),
        .assignor = copy_text(a, s->assignor),
        .rebalance_timeout_ms = s->rebalance_timeout_ms,
        .n_topics = s->n_topics > 0 ? s->n_topics : 0,
        .topics = topics,
        .session_timeout_ms = s->session_timeout_ms,
        .n_protocols = s->n_protocols,
        .protocols = copy_protocols(a, s),
    };
}

static void replay_member(struct consumer_group *cg,
                          const struct consumer_record *r)
{
    if (r->tombstone) {
        /* A member's three records are deleted together, so act only on the
         * subscription's tombstone. */
        struct consumer_member *m = consumer_find(cg, r->member);
        if (m != NULL && r->kind == CONSUMER_SUBSCRIPTION) {
            member_free(m);
        }
        return;
    }
    struct consumer_member *m = member_make(cg, r->member);
    if (m == NULL) {
        return;
    }
    if (r->kind == CONSUMER_SUBSCRIPTION) {
        set_subscription(m, &r->subscription);
    } else if (r->kind == CONSUMER_TARGET) {
        arena_free(&m->memory[2]);
        m->target = copy_shares(&m->memory[2], r->target);
    } else {
        arena_free(&m->memory[1]);
        env_timer_stop(&m->revocation); /* each revocation gets a new timeout */
        coordinator_of(cg)->n_waiting -= waits(m);
        m->current = r->current;
        coordinator_of(cg)->n_waiting += waits(m);
        m->current.assigned = copy_shares(&m->memory[1], r->current.assigned);
        m->current.revoking = copy_shares(&m->memory[1], r->current.revoking);
    }
}

static void replay_record(struct group_partition *gp,
                          const struct consumer_record *r, int64_t at_ms)
{
    struct classic_group *g = r->tombstone ? classic_group_find(gp, r->group)
                              : r->group.n > 0
                                  ? classic_group_make(gp, r->group)
                                  : NULL;
    if (g == NULL || (r->tombstone && g->consumer == NULL)) {
        return;
    }
    if (g->consumer == NULL) {
        g->consumer = mem_zalloc(sizeof *g->consumer);
        g->consumer->group = g;
    }
    struct consumer_group *cg = g->consumer;
    if (r->kind == CONSUMER_GROUP && r->tombstone) {
        consumer_group_free(cg);
    } else if (r->kind == CONSUMER_GROUP) {
        cg->epoch = r->epoch;
        cg->topics_hash = r->hash;
        g->state_since_ms = at_ms;
        if (gp->live && (g->state != GROUP_EMPTY || g->pending != NULL)) {
            classic_group_hand_over(g);
        }
    } else if (r->kind == CONSUMER_TARGET_EPOCH) {
        cg->target_epoch = r->tombstone ? 0 : r->epoch;
    } else {
        replay_member(cg, r);
    }
}

enum err consumer_replay(struct group_partition *gp,
                         const struct batch_record *record)
{
    struct arena a;
    struct consumer_record r;
    arena_init(&a, LIMIT_REQUEST_DECODED);
    enum err e = consumer_record_read(record, &a, &r);
    if (e == ERR_OK) {
        replay_record(gp, &r, record->timestamp);
    }
    arena_free(&a);
    return e;
}

/* ---- queries ------------------------------------------------------------- */
bool shares_have(struct shares s, const struct share *one)
{
    return s.n > 0 && bsearch(one, s.list, (size_t)s.n, sizeof *s.list,
                              share_compare) != NULL;
}

const char *consumer_state(const struct consumer_group *cg)
{
    if (cg->members == NULL) {
        return "Empty";
    }
    if (cg->epoch > cg->target_epoch) {
        return "Assigning";
    }
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        if (m->current.phase != CONSUMER_STABLE ||
            m->current.epoch != cg->target_epoch) {
            return "Reconciling";
        }
    }
    return "Stable";
}

/* The matching budget for the patterns of all members together, in steps. */
#define MARKING_WORK (10 * (uint64_t)LIMIT_PATTERN_WORK)

static void mark_matching(struct wire_str regex, struct topic_set *marks,
                          uint64_t *work)
{
    struct topic_pattern *p = topic_pattern_new(regex);
    for (size_t i = 0; i < marks->n && p != NULL && *work <= MARKING_WORK;
         i++) {
        struct wire_str name = marks->names[i];
        marks->set[i] = marks->set[i] ||
                        topic_pattern_matches(p, name.p, (size_t)name.n, work);
    }
    topic_pattern_free(p);
}

bool consumer_mark_subscribed(const struct consumer_group *cg,
                              struct topic_set *marks)
{
    struct wire_str *said =
        mem_alloc((HASH_COUNT(cg->members) + 1) * sizeof *said);
    size_t n_said = 0;
    uint64_t work = 0;
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        for (int i = 0; i < m->subscription.n_topics; i++) {
            topic_set_mark(marks, m->subscription.topics[i]);
        }
        if (m->subscription.regex.n > 0) {
            said[n_said++] = m->subscription.regex;
        }
    }
    qsort(said, n_said, sizeof *said, text_compare);
    for (size_t i = 0; i < n_said && work <= MARKING_WORK; i++) {
        if (i == 0 || !text_equal(said[i], said[i - 1])) {
            mark_matching(said[i], marks, &work);
        }
    }
    mem_free(said);
    return work <= MARKING_WORK;
}

/* Whether the member has owned the partition since `epoch` or earlier. */
static bool owned_since(const struct consumer_member *m,
                        const struct uuid *topic, int32_t partition,
                        int32_t epoch)
{
    const struct share one = {.topic = *topic, .partition = partition};
    const struct shares *const lists[] = {&m->current.assigned,
                                          &m->current.revoking};
    for (int i = 0; i < 2; i++) {
        const struct share *s =
            lists[i]->n == 0
                ? NULL
                : bsearch(&one, lists[i]->list, (size_t)lists[i]->n, sizeof one,
                          share_compare);
        if (s != NULL) {
            return s->epoch <= epoch;
        }
    }
    return false;
}

enum kafka_error consumer_check_commit(const struct consumer_group *cg,
                                       const struct coordinator_commit *req)
{
    int32_t epoch = req->generation_id;
    if (epoch < 0 && cg->members == NULL) {
        return KAFKA_NONE;
    }
    if (epoch < 0 && req->transactional && req->member_id.n <= 0) {
        /* Accept the commit: older transactional clients send no member id. */
        return KAFKA_NONE;
    }
    const struct consumer_member *m = consumer_find(cg, req->member_id);
    if (m == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    /* A transactional producer would treat STALE_MEMBER_EPOCH as fatal, whereas
     * after ILLEGAL_GENERATION it can abort and continue. */
    bool has_generation = consumer_is_classic(m) || req->transactional;
    if (!has_generation && req->api_version < FIRST_COMMIT_WITH_EPOCHS) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    enum kafka_error stale =
        has_generation ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
    if (epoch > m->current.epoch || epoch < 0) {
        return stale;
    }
    for (int i = 0; i < req->n_offsets && epoch < m->current.epoch; i++) {
        if (!owned_since(m, &req->offsets[i].topic_id,
                         req->offsets[i].partition, epoch)) {
            return stale;
        }
    }
    return KAFKA_NONE;
}

enum kafka_error consumer_check_fetch(const struct consumer_group *cg,
                                      const struct coordinator_fetch *req)
{
    if (!offset_fetch_is_from_member(req)) {
        return KAFKA_NONE;
    }
    const struct consumer_member *m = consumer_find(cg, req->member_id);
    return m == NULL                              ? KAFKA_UNKNOWN_MEMBER_ID
           : req->member_epoch > m->current.epoch ? KAFKA_STALE_MEMBER_EPOCH
                                                  : KAFKA_NONE;
}

bool consumer_same_topics(const struct consumer_subscription *a,
                          const struct consumer_subscription *b)
{
    bool same = a->n_topics == b->n_topics && text_equal(a->regex, b->regex);
    for (int i = 0; i < a->n_topics && same; i++) {
        same = text_equal(a->topics[i], b->topics[i]);
    }
    return same;
}

bool shares_equal(struct shares a, struct shares b)
{
    bool same = a.n == b.n;
    for (int i = 0; i < a.n && same; i++) {
        same = share_compare(&a.list[i], &b.list[i]) == 0;
    }
    return same;
}

/* A member of a group: finds its coordinator, joins, asks where the group
 * stands, reads, commits, beats. Now and then it leaves, forgets who it is, or
 * falls silent and comes back as if nothing had happened. What the coordinator
 * says is compared with what the group knows (group.c). */
#include "tests/sim/whole/member.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "jepsen/support/random.h"
#include "schema/find_coordinator.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"

static uint64_t now_ns(const struct member *m)
{
    return sim_now_ns(m->coord.world->sim);
}

static void step_soon(struct member *m, uint64_t ms)
{
    env_timer_start(&m->timer, ms);
}

struct wire_str member_instance(const struct member *m)
{
    return m->is_static ? wire_str_of(m->instance) : WIRE_NULL_STR;
}

/* Who it is for the plan: each id that a coordinator may have made counts. */
int64_t member_key(const struct member *m)
{
    return (int64_t)m->at * 1000000 + (m->is_static ? 0 : m->incarnations);
}

/* ---- in and out ---------------------------------------------------------- */
static void drop_parts(struct member *m)
{
    for (int i = 0; i < PARTS_MAX; i++) {
        if (m->mine[i]) {
            m->mine[i] = false;
            consumer_revoke(m->consumer, i);
        }
    }
}

void member_rejoin(struct member *m, bool forget_id)
{
    drop_parts(m);
    if (forget_id) {
        m->id[0] = '\0';
    }
    m->plan = 0;
    m->state = MEMBER_JOINS;
}

/* What any answer may say; false: it is nothing to go on after. */
bool member_take_error(struct member *m, enum kafka_error e)
{
    if (e == KAFKA_NONE) {
        return true;
    }
    if (e == KAFKA_NOT_COORDINATOR || e == KAFKA_COORDINATOR_NOT_AVAILABLE ||
        e == KAFKA_REQUEST_TIMED_OUT) {
        m->coordinator = -1;
    } else if (e == KAFKA_REBALANCE_IN_PROGRESS ||
               e == KAFKA_FENCED_MEMBER_EPOCH) {
        member_rejoin(m, false);
    } else if (e == KAFKA_STALE_MEMBER_EPOCH) {
        m->beat_ns = now_ns(m); /* the answer has its epoch */
    } else if (e == KAFKA_ILLEGAL_GENERATION) {
        member_rejoin(m, prng_chance(&m->coord.prng, 1, 2));
    } else if (e == KAFKA_UNKNOWN_MEMBER_ID || e == KAFKA_FENCED_INSTANCE_ID ||
               e == KAFKA_GROUP_ID_NOT_FOUND) {
        member_rejoin(m, true);
    } else if (e != KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
        sim_fail(m->coord.world->sim, "%s in state %d: %s", m->coord.name,
                 (int)m->state, kafka_error_name((int16_t)e));
    }
    return false;
}

/* The request came to an end; true: with an answer. */
bool member_responded(struct member *m, const struct answer *a)
{
    m->asking = false;
    step_soon(m, prng_between(&m->coord.prng, 1, 100));
    if (a->fate != FATE_ANSWERED) {
        m->coordinator = -1;
        return false;
    }
    return true;
}

void member_request(struct member *m, int16_t api, const void *q, answer_cb cb)
{
    m->asking = true;
    client_ask(&m->coord, m->coordinator, api, q, cb, m);
}

void member_left(void *arg, const struct answer *a)
{
    struct member *m = arg;
    member_responded(m, a);
    member_rejoin(m, true);
    m->state = MEMBER_AWAY;
}

/* ---- FindCoordinator ----------------------------------------------------- */
static void find_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    if (!member_responded(m, a)) {
        return;
    }
    const struct find_coordinator_response *in = a->response;
    int16_t e = in->error_code;
    int32_t node = in->node_id;
    if (a->version >= 4) {
        if (in->n_coordinators != 1 ||
            !wire_str_is(in->coordinators[0].key, m->group_id)) {
            sim_fail(m->coord.world->sim, "%s: another coordinator's answer",
                     m->coord.name);
        }
        e = in->coordinators[0].error_code;
        node = in->coordinators[0].node_id;
    }
    if (member_take_error(m, (enum kafka_error)e)) {
        node = client_broker_of(node) + 1;
        if (node < 1 || node > m->coord.world->plan.n_brokers) {
            sim_fail(m->coord.world->sim, "%s: coordinator %d", m->coord.name,
                     node);
        }
        m->coordinator = node - 1;
    }
}

static void find(struct member *m)
{
    struct find_coordinator_request q;
    struct wire_str key = wire_str_of(m->group_id);
    find_coordinator_request_init(&q);
    q.key = key;
    q.coordinator_keys = &key;
    q.n_coordinator_keys = 1;
    m->coordinator = client_any_broker(&m->coord);
    member_request(m, API_FIND_COORDINATOR, &q, find_done);
    m->coordinator = -1;
}

/* ---- OffsetFetch --------------------------------------------------------- */
static void take_offset(struct member *m, int part, int64_t offset,
                        struct wire_str metadata, const struct answer *a)
{
    uint64_t id = 0;
    for (int32_t i = 0; i < metadata.n; i++) {
        id = id * 10 + (uint64_t)(metadata.p[i] - '0');
    }
    group_fetched(m->coord.world, m->group, part, a->asked_ns, offset, id);
    if (m->mine[part]) {
        m->committed[part] = offset < 0 ? 0 : offset;
        consumer_assign(m->consumer, part, m->committed[part]);
    }
}

static void take_offsets_8(struct member *m, const struct answer *a,
                           const struct offset_fetch_response_group *g)
{
    for (int t = 0; t < g->n_topics; t++) {
        int topic = a->version >= 10
                        ? topic_find_id(m->client, &g->topics[t].topic_id)
                        : topic_find(g->topics[t].name);
        for (int k = 0; topic >= 0 && k < g->topics[t].n_partitions; k++) {
            const struct offset_fetch_response_group_topic_partition *p =
                &g->topics[t].partitions[k];
            if (member_take_error(m, (enum kafka_error)p->error_code)) {
                take_offset(m, part_of(topic, p->partition_index),
                            p->committed_offset, p->metadata, a);
            }
        }
    }
}

static void take_offsets_1(struct member *m, const struct answer *a,
                           const struct offset_fetch_response *in)
{
    for (int t = 0; t < in->n_topics; t++) {
        int topic = topic_find(in->topics[t].name);
        for (int k = 0; topic >= 0 && k < in->topics[t].n_partitions; k++) {
            const struct offset_fetch_response_partition *p =
                &in->topics[t].partitions[k];
            if (p->error_code != KAFKA_NONE) {
                member_take_error(m, (enum kafka_error)p->error_code);
                return;
            }
            take_offset(m, part_of(topic, p->partition_index),
                        p->committed_offset, p->metadata, a);
        }
    }
}

static void fetch_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    if (!member_responded(m, a)) {
        return;
    }
    const struct offset_fetch_response *in = a->response;
    enum kafka_error e = (enum kafka_error)(
        a->version >= 8 ? in->groups[0].error_code : in->error_code);
    m->state = MEMBER_READS; /* an error takes it elsewhere */
    if (!member_take_error(m, e)) {
        m->state = m->state == MEMBER_READS ? MEMBER_ASKS : m->state;
        return;
    }
    for (int i = 0; i < PARTS_MAX; i++) {
        m->committed[i] = -1;
    }
    if (a->version >= 8) {
        take_offsets_8(m, a, &in->groups[0]);
    } else {
        take_offsets_1(m, a, in);
    }
    for (int i = 0; i < PARTS_MAX && m->state == MEMBER_READS; i++) {
        if (m->mine[i] && m->committed[i] < 0) {
            m->state = MEMBER_ASKS;
        }
    }
    m->beat_ns = m->commit_ns = now_ns(m);
    m->late = m->generation > 1 && prng_chance(&m->coord.prng, 1, 6);
}

static void ask_offsets(struct member *m)
{
    struct offset_fetch_request q;
    struct offset_fetch_request_topic topics[TOPICS_MAX];
    struct offset_fetch_request_group_topic topics8[TOPICS_MAX];
    struct offset_fetch_request_group group;
    int32_t parts[PARTS_MAX];
    char names[TOPICS_MAX][16];
    const struct world *w = m->coord.world;
    offset_fetch_request_init(&q);
    memset(&group, 0, sizeof group);
    for (int t = 0; t < w->plan.n_topics; t++) {
        int n = 0;
        for (int k = 0; k < w->n_parts_of[t]; k++) {
            if (m->mine[part_of(t, k)]) {
                parts[part_of(t, n++)] = k;
            }
        }
        topic_name(t, names[t]);
        if (n != 0) {
            topics[q.n_topics++] = (struct offset_fetch_request_topic){
                wire_str_of(names[t]), &parts[part_of(t, 0)], n};
            topics8[group.n_topics++] =
                (struct offset_fetch_request_group_topic){
                    wire_str_of(names[t]), m->client->topic_ids[t],
                    &parts[part_of(t, 0)], n};
        }
    }
    group.group_id = q.group_id = wire_str_of(m->group_id);
    group.member_id = WIRE_NULL_STR;
    group.member_epoch = -1;
    group.topics = topics8;
    q.topics = topics;
    q.groups = &group;
    q.n_groups = 1;
    member_request(m, API_OFFSET_FETCH, &q, fetch_done);
}

/* ---- OffsetCommit -------------------------------------------------------- */
struct commit_request {
    struct member *member;
    uint64_t id;
    bool late;     /* of an older generation */
    bool rightful; /* it has had all these partitions since that epoch */
    bool sent[PARTS_MAX];
    int64_t offsets[PARTS_MAX];
};

/* Errors after which the commit certainly never is. */
static bool is_refusal(enum kafka_error e)
{
    return e == KAFKA_ILLEGAL_GENERATION || e == KAFKA_UNKNOWN_MEMBER_ID ||
           e == KAFKA_REBALANCE_IN_PROGRESS || e == KAFKA_FENCED_INSTANCE_ID ||
           e == KAFKA_GROUP_ID_NOT_FOUND || e == KAFKA_STALE_MEMBER_EPOCH ||
           e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

static void commit_part(struct commit_request *c, int part, enum kafka_error e)
{
    struct member *m = c->member;
    if (!c->sent[part]) {
        sim_fail(m->coord.world->sim, "%s: t%d-%d was not committed",
                 m->coord.name, part_topic(part), part_index(part));
    }
    c->sent[part] = false;
    group_commit_done(m->coord.world, m->group, part, c->id,
                      e == KAFKA_NONE ? COMMIT_ACKED
                      : is_refusal(e) ? COMMIT_REFUSED
                                      : COMMIT_UNKNOWN);
    if (e == KAFKA_NONE && !c->late) {
        m->committed[part] = c->offsets[part];
    }
}

static void commit_done(void *arg, const struct answer *a)
{
    struct commit_request *c = arg;
    struct member *m = c->member;
    enum kafka_error e = KAFKA_NONE;
    if (member_responded(m, a)) {
        const struct offset_commit_response *in = a->response;
        for (int t = 0; t < in->n_topics; t++) {
            int topic = a->version >= 10
                            ? topic_find_id(m->client, &in->topics[t].topic_id)
                            : topic_find(in->topics[t].name);
            for (int k = 0; k < in->topics[t].n_partitions; k++) {
                e = (enum kafka_error)in->topics[t].partitions[k].error_code;
                commit_part(
                    c,
                    part_of(topic, in->topics[t].partitions[k].partition_index),
                    e);
            }
        }
        for (int i = 0; i < PARTS_MAX; i++) {
            if (c->sent[i]) {
                sim_fail(m->coord.world->sim, "%s: t%d-%d is not answered",
                         m->coord.name, part_topic(i), part_index(i));
            }
        }
        if (e == KAFKA_STALE_MEMBER_EPOCH && c->rightful) {
            sim_fail(m->coord.world->sim,
                     "%s: a commit of partitions that it kept is stale",
                     m->coord.name);
        }
        if (!c->late) {
            member_take_error(m, e);
        }
    }
    mem_free(c);
}

/* False: there is nothing to commit. What belongs to an older generation is
 * committed though nothing is new. */
static bool commit_in(struct member *m, int32_t generation)
{
    struct offset_commit_request q;
    struct offset_commit_request_topic topics[TOPICS_MAX];
    struct offset_commit_request_partition parts[PARTS_MAX];
    char names[TOPICS_MAX][16], metadata[24];
    const struct world *w = m->coord.world;
    struct commit_request *c = mem_zalloc(sizeof *c);
    c->member = m;
    c->late = generation != m->generation;
    c->rightful = m->protocol == PROTOCOL_CONSUMER;
    c->id = group_commit_id(m->coord.world, m->group);
    snprintf(metadata, sizeof metadata, "%llu", (unsigned long long)c->id);
    offset_commit_request_init(&q);
    for (int t = 0; t < w->plan.n_topics; t++) {
        int n = 0;
        for (int k = 0; k < w->n_parts_of[t]; k++) {
            int part = part_of(t, k);
            int64_t position =
                m->mine[part] ? consumer_position(m->consumer, part) : 0;
            if (!m->mine[part] ||
                (position == m->committed[part] && !c->late)) {
                continue;
            }
            parts[part_of(t, n++)] = (struct offset_commit_request_partition){
                k, position, -1, wire_str_of(metadata)};
            c->sent[part] = true;
            c->rightful =
                c->rightful && consumer_member_had(m, part, generation);
            c->offsets[part] = position;
            group_commit_sent(m->coord.world, m->group, part, c->id,
                              member_key(m), generation, position);
        }
        topic_name(t, names[t]);
        if (n != 0) {
            topics[q.n_topics++] = (struct offset_commit_request_topic){
                wire_str_of(names[t]), m->client->topic_ids[t],
                &parts[part_of(t, 0)], n};
        }
    }
    if (q.n_topics == 0) {
        mem_free(c);
        return false;
    }
    q.group_id = wire_str_of(m->group_id);
    q.generation_id_or_member_epoch = generation;
    q.member_id = wire_str_of(m->id);
    q.group_instance_id = member_instance(m);
    q.topics = topics;
    m->asking = true;
    client_ask(&m->coord, m->coordinator, API_OFFSET_COMMIT, &q, commit_done,
               c);
    return true;
}

bool member_commit(struct member *m)
{
    return commit_in(m, m->generation);
}

/* ---- what it does next --------------------------------------------------- */
static const struct {
    void (*join)(struct member *m);
    void (*beat)(struct member *m);
    void (*leave)(struct member *m);
} protocols[] = {
    [PROTOCOL_CLASSIC] = {classic_member_join, classic_member_beat,
                          classic_member_leave},
    [PROTOCOL_CONSUMER] = {consumer_member_join, consumer_member_beat,
                           consumer_member_leave},
};

static void change_mind(struct member *m)
{
    struct prng *rng = &m->coord.prng;
    m->mood_ns = now_ns(m) + prng_between(rng, 5000, 60000) * SIM_MS;
    m->back_ns = now_ns(m) + prng_between(rng, 100, 20000) * SIM_MS;
    switch (prng_below(rng, 4)) {
        case 0:
            protocols[m->protocol].leave(m);
            break;
        case 1: /* its process was started anew */
            member_rejoin(m, true);
            break;
        case 2: /* silent; it goes on reading, and thinks that it is there */
            m->state = MEMBER_AWAY;
            break;
        default:
            break;
    }
}

static void come_back(struct member *m)
{
    if (m->id[0] == '\0' || !member_commit(m)) {
        member_rejoin(m, false);
    } else {
        m->state = MEMBER_READS; /* the answer will tell it */
    }
}

static void read_on(struct member *m)
{
    struct prng *rng = &m->coord.prng;
    uint64_t now = now_ns(m);
    if (m->coord.world->phase == PHASE_CHAOS && now >= m->mood_ns) {
        change_mind(m);
    }
    if (m->asking || m->state != MEMBER_READS) {
        return;
    }
    if (m->late) { /* a thread of it had still to commit */
        m->late = false;
        if (commit_in(m, m->generation - 1)) {
            return;
        }
    }
    if (now >= m->commit_ns) {
        m->commit_ns = now + prng_between(rng, 100, 3000) * SIM_MS;
        if (member_commit(m)) {
            return;
        }
    }
    if (now >= m->beat_ns) {
        m->beat_ns = now + m->session_ms / 5 * SIM_MS;
        protocols[m->protocol].beat(m);
    }
}

static bool is_back(const struct member *m)
{
    return now_ns(m) >= m->back_ns || m->coord.world->phase == PHASE_LIVENESS;
}

static void step(struct env_timer *timer)
{
    struct member *m = timer->arg;
    bool needs_ids = m->protocol == PROTOCOL_CONSUMER ||
                     m->coord.version[API_OFFSET_COMMIT] >= 10 ||
                     m->coord.version[API_OFFSET_FETCH] >= 10;
    step_soon(m, m->state == MEMBER_READS
                     ? prng_between(&m->coord.prng, 100, 500)
                     : prng_between(&m->coord.prng, 50, 150));
    if (m->asking || (m->state == MEMBER_AWAY && !is_back(m))) {
        return;
    }
    if (needs_ids && !client_has_ids(m->client)) {
        client_refresh(m->client);
        return;
    }
    if (m->coordinator < 0) {
        find(m);
        return;
    }
    switch (m->state) {
        case MEMBER_JOINS:
            protocols[m->protocol].join(m);
            break;
        case MEMBER_SYNCS:
            classic_member_sync(m);
            break;
        case MEMBER_ASKS:
            ask_offsets(m);
            break;
        case MEMBER_READS:
            read_on(m);
            break;
        case MEMBER_AWAY:
            come_back(m);
            break;
    }
}

/* ---- making one ---------------------------------------------------------- */
static void boot(struct env *env, void *arg)
{
    struct member *m = arg;
    m->client = consumer_client(m->consumer);
    client_share(&m->coord, m->client);
    m->coord.request_ms = m->rebalance_ms + 5000;
    m->mood_ns = now_ns(m) + prng_between(&m->coord.prng, 5000, 60000) * SIM_MS;
    env_timer_init(env, &m->timer, step, m);
    step_soon(m, prng_between(&m->coord.prng, 1, 2000));
}

static void was_read(void *actor, int part, int64_t offset)
{
    struct member *m = actor;
    group_read(m->coord.world, m->group, part, offset);
}

static const struct consumer_ops reader = {boot, was_read};

void member_add(struct world *w, int at, int group)
{
    static const uint32_t sessions[] = {3000, 6000, 10000};
    struct member *m = calloc(1, sizeof *m);
    struct prng *rng = sim_prng(w->sim);
    char name[16];
    m->at = at;
    m->group = group;
    m->coordinator = -1;
    m->is_static = prng_chance(rng, 1, 4);
    m->session_ms = sessions[prng_below(rng, 3)];
    m->rebalance_ms = prng_chance(rng, 1, 2) ? 2000 : 5000;
    snprintf(name, sizeof name, "m%d", at);
    snprintf(m->instance, sizeof m->instance, "i%d", at);
    snprintf(m->group_id, sizeof m->group_id, "group-%d", group);
    w->members[at] = m;
    w->n_members = at + 1;
    m->consumer = consumer_new(w, name, &reader, m);
    m->client = consumer_client(m->consumer);
    m->protocol = w->plan.protocols[group];
    if (m->protocol == PROTOCOL_CONSUMER) {
        int *version = m->client->version;
        m->session_ms = CONSUMER_SESSION_MS;
        version[API_METADATA] = codec_api_find(API_METADATA)->offer_max;
        version[API_OFFSET_COMMIT] = (int)prng_between(
            rng, 9, (uint64_t)codec_api_find(API_OFFSET_COMMIT)->offer_max);
    } else if (m->is_static && (m->client->version[API_JOIN_GROUP] < 5 ||
                                m->client->version[API_SYNC_GROUP] < 3 ||
                                m->client->version[API_HEARTBEAT] < 3 ||
                                m->client->version[API_LEAVE_GROUP] < 3 ||
                                m->client->version[API_OFFSET_COMMIT] < 7)) {
        m->is_static = false; /* nothing of it there yet */
    }
}

struct sim_node *member_node(const struct member *m)
{
    return consumer_node(m->consumer);
}

bool member_settled(const struct member *m, int32_t *generation)
{
    *generation = m->generation;
    return m->state == MEMBER_READS;
}

bool member_has(const struct member *m, int part)
{
    return m->mine[part];
}

void member_print(const struct member *m)
{
    fprintf(stderr,
            "m%d of group-%d: state %d, generation %d, coordinator b%d%s\n",
            m->at, m->group, (int)m->state, m->generation, m->coordinator,
            m->asking ? ", asking" : "");
    for (int i = 0; i < PARTS_MAX; i++) {
        if (m->mine[i]) {
            fprintf(stderr, "  t%d-%d: at %lld, committed %lld\n",
                    part_topic(i), part_index(i),
                    (long long)consumer_position(m->consumer, i),
                    (long long)m->committed[i]);
        }
    }
    consumer_print(m->consumer);
}

void member_free(struct member *m)
{
    consumer_free(m->consumer);
    free(m);
}

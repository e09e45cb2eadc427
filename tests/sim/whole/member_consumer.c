/* A consumer protocol member (KIP-848). It sends only heartbeats, with the
 * fields that changed. It revokes partitions slowly, and reads and commits them
 * meanwhile: no other member may own them until it reports the revocation. */
#include <stdio.h>
#include <string.h>

#include "jepsen/support/random.h"
#include "schema/consumer_group_heartbeat.h"
#include "tests/sim/whole/member.h"

enum { EPOCH_JOINS = 0, EPOCH_LEAVES = -1, EPOCH_AWAY = -2 };

/* A request, and what it points to. */
struct heartbeat {
    struct consumer_group_heartbeat_request q;
    char pattern[16], names[TOPICS_MAX][16];
    struct wire_str topics[TOPICS_MAX];
    struct consumer_group_heartbeat_request_topic_partition owned[TOPICS_MAX];
    int32_t parts[PARTS_MAX];
};

static void take_assignment(
    struct member *m,
    const struct consumer_group_heartbeat_response_assignment *in)
{
    struct world *w = m->coord.world;
    memset(m->beat.assigned, 0, sizeof m->beat.assigned);
    for (int t = 0; t < in->n_topic_partitions; t++) {
        int topic = topic_find_id(m->client, &in->topic_partitions[t].topic_id);
        for (int k = 0; k < in->topic_partitions[t].n_partitions; k++) {
            int32_t index = in->topic_partitions[t].partitions[k];
            if (topic < 0 || topic >= w->plan.n_topics || index < 0 ||
                index >= w->n_parts_of[topic]) {
                sim_fail(w->sim, "%s is assigned t%d-%d", m->coord.name, topic,
                         index);
            }
            m->beat.assigned[part_of(topic, index)] = true;
        }
    }
    group_assigned(w, m->group, m->generation, member_key(m), m->beat.assigned);
}

/* Updates the epoch since which each partition is assigned. `unbroken` means
 * that the member has missed no change since its previous heartbeat. */
static void note_since(struct member *m, bool unbroken)
{
    for (int i = 0; i < PARTS_MAX; i++) {
        if (!m->beat.assigned[i]) {
            m->beat.since[i] = 0;
        } else if (m->beat.since[i] == 0 || !unbroken) {
            m->beat.since[i] = m->generation;
        }
    }
}

bool consumer_member_had(const struct member *m, int part, int32_t epoch)
{
    return !m->beat.lost && m->beat.told_by == m->coordinator &&
           m->beat.since[part] > 0 && m->beat.since[part] <= epoch;
}

static void beat_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    bool unbroken = m->beat.told_by == a->broker && m->state == MEMBER_READS;
    m->beat.tells_all = true; /* reset below if this heartbeat succeeded */
    m->beat.told_by = -1;
    m->beat.lost = m->beat.lost || a->fate == FATE_UNKNOWN;
    if (!member_responded(m, a)) {
        return;
    }
    const struct consumer_group_heartbeat_response *in = a->response;
    enum kafka_error e = (enum kafka_error)in->error_code;
    if (e == KAFKA_UNRELEASED_INSTANCE_ID && m->is_static) {
        return; /* retry until the previous member's session expires */
    }
    if (!member_take_error(m, e)) {
        return;
    }
    if (in->member_epoch < 1 || in->member_epoch < m->generation ||
        (m->state == MEMBER_JOINS && in->assignment == NULL)) {
        sim_fail(m->coord.world->sim, "%s: epoch %d after %d, %s an assignment",
                 m->coord.name, in->member_epoch, m->generation,
                 in->assignment == NULL ? "without" : "with");
    }
    /* Sometimes send all fields, to get the assignment again. The new
     * assignment may have gone to an abandoned heartbeat that arrived late. */
    m->beat.tells_all = prng_chance(&m->coord.prng, 1, 16);
    m->beat.tells_owned = false;
    if (m->state == MEMBER_READS && in->member_epoch > m->generation) {
        m->late = prng_chance(&m->coord.prng, 1, 2);
    }
    m->generation = in->member_epoch;
    m->state = MEMBER_READS;
    if (in->assignment != NULL) {
        take_assignment(m, in->assignment);
    }
    /* Behind a gateway, the member cannot tell which coordinator responded. */
    m->beat.told_by = m->coord.gateway ? -1 : a->broker;
    note_since(m, unbroken);
}

static void put_subscription(const struct member *m, struct heartbeat *h)
{
    int n = m->coord.world->plan.n_topics;
    h->q.rebalance_timeout_ms = (int32_t)m->rebalance_ms;
    h->q.server_assignor = m->at % 3 == 1 ? WIRE_STR("range") : WIRE_NULL_STR;
    if (m->at % 4 >= 2 && m->coord.version[API_CONSUMER_GROUP_HEARTBEAT] >= 1) {
        snprintf(h->pattern, sizeof h->pattern, "t[0-%c]", '0' + n - 1);
        h->q.subscribed_topic_regex = wire_str_of(h->pattern);
        return;
    }
    for (int t = 0; t < n; t++) {
        topic_name(t, h->names[t]);
        h->topics[t] = wire_str_of(h->names[t]);
    }
    h->q.subscribed_topic_names = h->topics;
    h->q.n_subscribed_topic_names = n;
}

static void put_owned(const struct member *m, struct heartbeat *h)
{
    const struct world *w = m->coord.world;
    h->q.topic_partitions = h->owned;
    h->q.n_topic_partitions = 0;
    for (int t = 0; t < w->plan.n_topics; t++) {
        int n = 0;
        for (int k = 0; k < w->n_parts_of[t]; k++) {
            if (m->mine[part_of(t, k)]) {
                h->parts[part_of(t, n++)] = k;
            }
        }
        if (n > 0) {
            h->owned[h->q.n_topic_partitions++] =
                (struct consumer_group_heartbeat_request_topic_partition){
                    m->client->topic_ids[t], &h->parts[part_of(t, 0)], n};
        }
    }
}

static void send_beat(struct member *m, int32_t epoch, answer_cb cb)
{
    struct heartbeat h;
    consumer_group_heartbeat_request_init(&h.q);
    h.q.group_id = wire_str_of(m->group_id);
    h.q.member_id = wire_str_of(m->id);
    h.q.instance_id = member_instance(m);
    h.q.member_epoch = epoch;
    if (m->beat.tells_all) {
        put_subscription(m, &h);
    }
    if (m->beat.tells_all || m->beat.tells_owned) {
        put_owned(m, &h);
    }
    member_request(m, API_CONSUMER_GROUP_HEARTBEAT, &h.q, cb);
}

void consumer_member_join(struct member *m)
{
    if (m->id[0] == '\0') {
        snprintf(m->id, ID_MAX, "m%d-%lld", m->at,
                 (long long)++m->incarnations);
        m->beat.lost = false;
    }
    m->generation = EPOCH_JOINS;
    m->beat.tells_all = true;
    send_beat(m, EPOCH_JOINS, beat_done);
}

static void reconcile(struct member *m)
{
    for (int i = 0; i < PARTS_MAX; i++) {
        if (m->mine[i] == m->beat.assigned[i]) {
            continue;
        }
        m->mine[i] = m->beat.assigned[i];
        m->beat.tells_owned = true;
        if (m->mine[i]) {
            m->state = MEMBER_ASKS;
        } else {
            consumer_revoke(m->consumer, i);
        }
    }
}

void consumer_member_beat(struct member *m)
{
    if (m->coord.world->phase != PHASE_CHAOS ||
        prng_chance(&m->coord.prng, 2, 3)) {
        reconcile(m);
    }
    if (m->state == MEMBER_READS) {
        send_beat(m, m->generation, beat_done);
    }
}

void consumer_member_leave(struct member *m)
{
    bool away = m->is_static && prng_chance(&m->coord.prng, 1, 2);
    send_beat(m, away ? EPOCH_AWAY : EPOCH_LEAVES, member_left);
}

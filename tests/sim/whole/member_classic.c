/* A classic protocol member: it joins, assigns if it is the leader, syncs and
 * sends heartbeats. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "jepsen/support/random.h"
#include "schema/heartbeat.h"
#include "schema/join_group.h"
#include "schema/leave_group.h"
#include "schema/sync_group.h"
#include "tests/sim/whole/member.h"

#define PROTOCOL "range"
#define TYPE "consumer"

/* ---- JoinGroup ----------------------------------------------------------- */
/* Encodes a subscription in Kafka's format, with the member's key as user
 * data. */
static size_t subscription(const struct member *m, uint8_t *out)
{
    struct wire_writer w;
    const struct plan *plan = &m->coord.world->plan;
    char name[16];
    wire_writer_init(&w, 0);
    wire_write_i16(&w, 0);
    wire_write_i32(&w, plan->n_topics);
    for (int t = 0; t < plan->n_topics; t++) {
        topic_name(t, name);
        wire_write_string(&w, wire_str_of(name), false, false);
    }
    wire_write_i32(&w, 8);
    wire_write_i64(&w, member_key(m));
    size_t n = w.size;
    wire_writer_copy(&w, out);
    wire_writer_free(&w);
    return n;
}

static int64_t subscription_key(struct member *m, struct wire_bytes in)
{
    struct wire_reader r;
    char name[16];
    wire_reader_init(&r, in.p, in.n < 0 ? 0 : (size_t)in.n);
    wire_read_i16(&r);
    int32_t n = wire_read_i32(&r);
    for (int32_t t = 0; t < n && r.err == ERR_OK; t++) {
        topic_name(t, name);
        if (!wire_str_is(wire_read_string(&r, false, false), name)) {
            wire_fail(&r, ERR_CORRUPT);
        }
    }
    int32_t size = wire_read_i32(&r);
    int64_t key = wire_read_i64(&r);
    if (r.err != ERR_OK || size != 8 || wire_left(&r) != 0) {
        sim_fail(m->coord.world->sim, "%s: a subscription changed",
                 m->coord.name);
    }
    return key;
}

/* Computes the assignment, as the group's leader. */
static void make_plan(struct member *m, const struct join_group_response *in)
{
    const struct world *w = m->coord.world;
    bool me = false;
    if (in->n_members < 1 ||
        in->n_members > (int)(sizeof m->keys / sizeof m->keys[0])) {
        sim_fail(w->sim, "%s leads %d members", m->coord.name, in->n_members);
    }
    m->n_ids = in->n_members;
    for (int i = 0; i < in->n_members; i++) {
        m->keys[i] = subscription_key(m, in->members[i].metadata);
        snprintf(m->ids[i], ID_MAX, "%.*s", (int)in->members[i].member_id.n,
                 in->members[i].member_id.p);
        me |= m->keys[i] == member_key(m) && strcmp(m->ids[i], m->id) == 0;
        for (int k = 0; k < i; k++) {
            if (m->keys[i] == m->keys[k] || !strcmp(m->ids[i], m->ids[k])) {
                sim_fail(w->sim, "%s: member %s is there twice", m->coord.name,
                         m->ids[i]);
            }
        }
    }
    if (!me) {
        sim_fail(w->sim, "%s leads, but is no member", m->coord.name);
    }
    m->planned.generation = in->generation_id;
    for (int i = 0; i < PARTS_MAX; i++) {
        m->planned.owner[i] = -1;
        if (part_topic(i) < w->plan.n_topics &&
            part_index(i) < w->n_parts_of[part_topic(i)]) {
            m->planned.owner[i] =
                m->keys[prng_below(&m->coord.prng, (uint64_t)m->n_ids)];
        }
    }
    m->plan = group_planned(m->coord.world, m->group, &m->planned);
}

static void join_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    if (!member_responded(m, a)) {
        return;
    }
    const struct join_group_response *in = a->response;
    enum kafka_error e = (enum kafka_error)in->error_code;
    if (e == KAFKA_NONE || e == KAFKA_MEMBER_ID_REQUIRED) {
        if (in->member_id.n <= 0 || in->member_id.n >= ID_MAX) {
            sim_fail(m->coord.world->sim, "%s: a member id of %d bytes",
                     m->coord.name, in->member_id.n);
        }
        snprintf(m->id, ID_MAX, "%.*s", (int)in->member_id.n, in->member_id.p);
    }
    if (e == KAFKA_MEMBER_ID_REQUIRED || !member_take_error(m, e)) {
        return;
    }
    if (in->generation_id < 1 || !wire_str_is(in->protocol_name, PROTOCOL)) {
        sim_fail(m->coord.world->sim, "%s joined generation %d", m->coord.name,
                 in->generation_id);
    }
    m->generation = in->generation_id;
    m->plan = 0;
    m->n_ids = 0;
    if (wire_str_is(in->leader, m->id) && !in->skip_assignment) {
        make_plan(m, in);
    } else if (in->n_members != 0 && !wire_str_is(in->leader, m->id)) {
        sim_fail(m->coord.world->sim, "%s follows, but sees %d members",
                 m->coord.name, in->n_members);
    }
    m->state = MEMBER_SYNCS;
}

void classic_member_join(struct member *m)
{
    struct join_group_request q;
    struct join_group_request_protocol protocol;
    uint8_t bytes[256];
    if (m->id[0] == '\0') {
        m->incarnations++;
    }
    join_group_request_init(&q);
    q.group_id = wire_str_of(m->group_id);
    q.session_timeout_ms = (int32_t)m->session_ms;
    q.rebalance_timeout_ms = (int32_t)m->rebalance_ms;
    q.member_id = wire_str_of(m->id);
    q.group_instance_id = member_instance(m);
    q.protocol_type = WIRE_STR(TYPE);
    protocol.name = WIRE_STR(PROTOCOL);
    protocol.metadata.p = bytes;
    protocol.metadata.n = (int32_t)subscription(m, bytes);
    q.protocols = &protocol;
    q.n_protocols = 1;
    member_request(m, API_JOIN_GROUP, &q, join_done);
}

/* ---- SyncGroup ----------------------------------------------------------- */
static void assignment(struct member *m, int64_t key, struct wire_writer *w)
{
    const struct plan *plan = &m->coord.world->plan;
    char name[16];
    wire_write_i16(w, 0);
    wire_write_i32(w, plan->n_topics);
    for (int t = 0; t < plan->n_topics; t++) {
        int32_t n = 0;
        for (int k = 0; k < TOPIC_PARTITIONS_MAX; k++) {
            n += m->planned.owner[part_of(t, k)] == key;
        }
        topic_name(t, name);
        wire_write_string(w, wire_str_of(name), false, false);
        wire_write_i32(w, n);
        for (int k = 0; k < TOPIC_PARTITIONS_MAX; k++) {
            if (m->planned.owner[part_of(t, k)] == key) {
                wire_write_i32(w, k);
            }
        }
    }
    wire_write_i32(w, 8);
    wire_write_i64(w, (int64_t)m->plan);
}

static void take_assignment(struct member *m, struct wire_bytes in)
{
    struct wire_reader r;
    struct world *w = m->coord.world;
    bool given[PARTS_MAX] = {false};
    wire_reader_init(&r, in.p, in.n < 0 ? 0 : (size_t)in.n);
    wire_read_i16(&r);
    int32_t topics = wire_read_i32(&r);
    for (int32_t t = 0; t < topics && r.err == ERR_OK; t++) {
        int topic = topic_find(wire_read_string(&r, false, false));
        int32_t n = wire_read_i32(&r);
        for (int32_t k = 0; k < n && r.err == ERR_OK; k++) {
            int32_t index = wire_read_i32(&r);
            if (topic < 0 || index < 0 || index >= TOPIC_PARTITIONS_MAX) {
                wire_fail(&r, ERR_CORRUPT);
                break;
            }
            given[part_of(topic, index)] = true;
        }
    }
    wire_read_i32(&r);
    uint64_t plan = (uint64_t)wire_read_i64(&r);
    if (r.err != ERR_OK || wire_left(&r) != 0) {
        sim_fail(w->sim, "%s: an assignment of %d bytes that nobody made",
                 m->coord.name, in.n);
    }
    group_synced(w, m->group, m->generation, plan, member_key(m), given);
    memcpy(m->mine, given, sizeof given);
}

static void sync_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    if (!member_responded(m, a)) {
        return;
    }
    const struct sync_group_response *in = a->response;
    if (member_take_error(m, (enum kafka_error)in->error_code)) {
        take_assignment(m, in->assignment);
        m->state = MEMBER_ASKS;
    }
}

void classic_member_sync(struct member *m)
{
    struct sync_group_request q;
    struct sync_group_request_assignment all[64];
    struct wire_writer w[64];
    sync_group_request_init(&q);
    q.group_id = wire_str_of(m->group_id);
    q.generation_id = m->generation;
    q.member_id = wire_str_of(m->id);
    q.group_instance_id = member_instance(m);
    q.protocol_type = WIRE_STR(TYPE);
    q.protocol_name = WIRE_STR(PROTOCOL);
    q.assignments = all;
    q.n_assignments = m->plan == 0 ? 0 : m->n_ids;
    for (int i = 0; i < q.n_assignments; i++) {
        wire_writer_init(&w[i], 0);
        assignment(m, m->keys[i], &w[i]);
        uint8_t *bytes = mem_alloc(w[i].size);
        wire_writer_copy(&w[i], bytes);
        all[i].member_id = wire_str_of(m->ids[i]);
        all[i].assignment.p = bytes;
        all[i].assignment.n = (int32_t)w[i].size;
        wire_writer_free(&w[i]);
    }
    member_request(m, API_SYNC_GROUP, &q, sync_done);
    for (int i = 0; i < q.n_assignments; i++) {
        mem_free((void *)(uintptr_t)all[i].assignment.p);
    }
}

/* ---- Heartbeat and LeaveGroup -------------------------------------------- */
static void beat_done(void *arg, const struct answer *a)
{
    struct member *m = arg;
    if (!member_responded(m, a)) {
        return;
    }
    const struct heartbeat_response *in = a->response;
    enum kafka_error e = (enum kafka_error)in->error_code;
    /* In a rebalance, sometimes commit before rejoining. */
    if (e == KAFKA_REBALANCE_IN_PROGRESS && m->state == MEMBER_READS &&
        prng_chance(&m->coord.prng, 1, 2) && member_commit(m)) {
        return;
    }
    member_take_error(m, e);
}

void classic_member_beat(struct member *m)
{
    struct heartbeat_request q;
    heartbeat_request_init(&q);
    q.group_id = wire_str_of(m->group_id);
    q.generation_id = m->generation;
    q.member_id = wire_str_of(m->id);
    q.group_instance_id = member_instance(m);
    member_request(m, API_HEARTBEAT, &q, beat_done);
}

void classic_member_leave(struct member *m)
{
    struct leave_group_request q;
    struct leave_group_request_member who = {wire_str_of(m->id),
                                             member_instance(m), WIRE_NULL_STR};
    leave_group_request_init(&q);
    q.group_id = wire_str_of(m->group_id);
    q.member_id = wire_str_of(m->id);
    q.members = &who;
    q.n_members = 1;
    member_request(m, API_LEAVE_GROUP, &q, member_left);
}

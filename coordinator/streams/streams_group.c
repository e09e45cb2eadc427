/* The records and states of streams groups, and the membership checks for
 * offset commits and fetches. */
#include "coordinator/consumer/topic_set.h"
#include "coordinator/offsets.h"
#include "coordinator/streams/streams_impl.h"

typedef struct streams_group_current_member_assignment_value current_record;

static const current_record *current_of(const struct roster_member *m)
{
    return roster_member_value(m, ROSTER_CURRENT);
}

static const char *group_state(const struct roster *r)
{
    const struct streams_group_metadata_value *group =
        r->records[ROSTER_EPOCH].value;
    const streams_topology *topology = r->records[ROSTER_TOPICS].value;
    if (group->validated_topology_epoch != topology->epoch) {
        return "NotReady";
    }
    if (roster_epoch(r) > roster_target_epoch(r)) {
        return "Assigning";
    }
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        if (current_of(m)->state != STREAMS_STABLE ||
            current_of(m)->member_epoch != roster_target_epoch(r)) {
            return "Reconciling";
        }
    }
    return "Stable";
}

static int32_t revocation_ms(const struct roster_member *m)
{
    const streams_member_metadata *v = roster_member_value(m, ROSTER_MEMBER);
    return current_of(m)->state == STREAMS_REVOKING ? v->rebalance_timeout_ms
                                                    : -1;
}

const struct roster_type streams_group_type = {
    .name = "streams",
    .records[ROSTER_EPOCH] = {STREAMS_GROUP_METADATA_KEY_TYPE,
                              &streams_group_metadata_value_message},
    .records[ROSTER_TARGET_EPOCH] =
        {STREAMS_GROUP_TARGET_ASSIGNMENT_METADATA_KEY_TYPE,
         &streams_group_target_assignment_metadata_value_message},
    .records[ROSTER_TOPICS] = {STREAMS_GROUP_TOPOLOGY_KEY_TYPE,
                               &streams_group_topology_value_message},
    .records[ROSTER_MEMBER] = {STREAMS_GROUP_MEMBER_METADATA_KEY_TYPE,
                               &streams_group_member_metadata_value_message},
    .records[ROSTER_TARGET] =
        {STREAMS_GROUP_TARGET_ASSIGNMENT_MEMBER_KEY_TYPE,
         &streams_group_target_assignment_member_value_message},
    .records[ROSTER_CURRENT] =
        {STREAMS_GROUP_CURRENT_MEMBER_ASSIGNMENT_KEY_TYPE,
         &streams_group_current_member_assignment_value_message},
    .state = group_state,
    .revocation_ms = revocation_ms,
};

/* The id of the subtopology that reads the topic, or null. */
static struct wire_str reader_of(const streams_topology *t,
                                 struct wire_str topic)
{
    for (int i = 0; i < t->n_subtopologies; i++) {
        const streams_subtopology *s = &t->subtopologies[i];
        for (int k = 0; k < subtopology_n_inputs(s); k++) {
            if (text_equal(subtopology_input(s, k), topic)) {
                return s->subtopology_id;
            }
        }
    }
    return WIRE_NULL_STR;
}

/* Whether the member has owned the task of every offset since the commit's
 * epoch. */
static bool has_owned_all(const struct roster_member *m,
                          const struct coordinator_commit *req)
{
    struct arena a;
    arena_init(&a, 0);
    struct streams_current c = streams_current_read(&a, m);
    struct task task = {0};
    bool owned = true;
    for (int i = 0; owned && i < req->n_offsets; i++) {
        const struct coordinator_commit_offset *o = &req->offsets[i];
        if (i == 0 || !text_equal(o[-1].topic, o->topic)) {
            task.subtopology =
                reader_of(m->roster->records[ROSTER_TOPICS].value, o->topic);
        }
        task.partition = o->partition;
        const struct task *held =
            task_set_find(&c.assigned[TASK_ACTIVE], &task);
        if (held == NULL) {
            held = task_set_find(&c.revoking[TASK_ACTIVE], &task);
        }
        owned = held != NULL && held->epoch <= req->generation_id;
    }
    arena_free(&a);
    return owned;
}

enum kafka_error streams_check_commit(const struct roster *r,
                                      const struct coordinator_commit *req)
{
    int32_t sent = req->generation_id;
    if (sent < 0 &&
        (r->members == NULL || (req->transactional && req->member_id.n <= 0))) {
        /* The sender is not a member, but an administrator or a producer
         * without a consumer. */
        return KAFKA_NONE;
    }
    const struct roster_member *m = roster_member(r, req->member_id);
    if (m == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    if (!req->transactional && req->api_version < FIRST_COMMIT_WITH_EPOCHS) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    int32_t epoch = current_of(m)->member_epoch;
    if (sent == epoch || (sent < epoch && has_owned_all(m, req))) {
        return KAFKA_NONE;
    }
    /* A producer gets ILLEGAL_GENERATION, because it treats STALE_MEMBER_EPOCH
     * as fatal. */
    return req->transactional ? KAFKA_ILLEGAL_GENERATION
                              : KAFKA_STALE_MEMBER_EPOCH;
}

/* As in consumer groups, a member with an old epoch may fetch offsets. */
enum kafka_error streams_check_fetch(const struct roster *r,
                                     const struct coordinator_fetch *req)
{
    if (!offset_fetch_is_from_member(req)) {
        return KAFKA_NONE;
    }
    const struct roster_member *m = roster_member(r, req->member_id);
    if (m == NULL) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    return req->member_epoch > current_of(m)->member_epoch
               ? KAFKA_STALE_MEMBER_EPOCH
               : KAFKA_NONE;
}

void streams_mark_subscribed(const struct roster *r, struct topic_set *marks)
{
    const streams_topology *t = r->records[ROSTER_TOPICS].value;
    for (int i = 0; r->members != NULL && i < t->n_subtopologies; i++) {
        for (int k = 0; k < subtopology_n_inputs(&t->subtopologies[i]); k++) {
            topic_set_mark(marks, subtopology_input(&t->subtopologies[i], k));
        }
    }
}

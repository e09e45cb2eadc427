#include "net/api/share/share_request.h"

#include <stdlib.h>

#include "broker/share/share_host.h"
#include "broker/share/share_route.h"
#include "metadata/image/features.h"
#include "net/limits.h"
#include "partition/limits.h"
#include "partition/share/share_table.h"

/* The most acknowledgements and releases that one request has in flight. */
#define PENDING_MAX 128

void share_request_fail(struct share_request *r, enum kafka_error error,
                        const char *message)
{
    if (r->error == KAFKA_NONE) {
        r->error = error;
        r->message = message;
    }
}

void share_request_schedule(struct share_request *r)
{
    env_defer(r->rq->env, &r->step);
}

/* ---- describing the request ---------------------------------------------- */
struct share_request *share_request_new(struct request *rq, int64_t n_parts)
{
    struct share_request *r = api_alloc(rq, 1, sizeof *r);
    r->rq = rq;
    rq->handler_data = r;
    if (n_parts > LIMIT_SHARE_SESSION_PARTITIONS) {
        share_request_fail(r, KAFKA_INVALID_REQUEST,
                           "The request names more partitions than a share "
                           "session can have. Subscribe to fewer topics.");
    } else {
        r->parts = api_alloc(rq, (size_t)n_parts, sizeof *r->parts);
    }
    return r;
}

static void finish_part(struct share_request *r)
{
    if (r->acks.size > 0) {
        r->parts[r->n_parts - 1].acks =
            arena_copy(&r->rq->arena, r->acks.data, r->acks.size);
        buffer_free(&r->acks);
    }
}

void share_request_add_part(struct share_request *r, struct uuid topic,
                            int32_t partition)
{
    finish_part(r);
    r->parts[r->n_parts++] =
        (struct share_part){.id = {topic, partition}, .named = true};
}

/* Adds an acknowledgement, and merges it with an adjacent range of the same
 * type. */
static bool add_ack(struct share_request *r, struct share_part *part,
                    struct share_ack ack)
{
    struct share_ack *acks = (void *)r->acks.data;
    struct share_ack *last = part->n_acks > 0 ? &acks[part->n_acks - 1] : NULL;
    if (ack.type > (r->is_renew ? SHARE_ACK_RENEW : SHARE_ACK_REJECT)) {
        return false;
    }
    if (last != NULL && last->type == ack.type && last->last == ack.first - 1) {
        last->last = ack.last;
        return true;
    }
    buffer_append(&r->acks, &ack, sizeof ack);
    return ++part->n_acks <= LIMIT_SHARE_CHANGES;
}

void share_request_add_acks(struct share_request *r, struct share_span span,
                            const int8_t *types, int32_t n_types)
{
    struct share_part *part = &r->parts[r->n_parts - 1];
    r->n_ack_types += n_types;
    bool valid = part->ack_error == KAFKA_NONE &&
                 r->n_ack_types <= LIMIT_SHARE_ACK_TYPES && span.first >= 0 &&
                 span.first <= span.last &&
                 (n_types == 1 || span.last - span.first == n_types - 1);
    for (int32_t i = 0; valid && i < n_types; i++) {
        struct share_ack ack = {span.first + i,
                                n_types == 1 ? span.last : span.first + i,
                                (uint8_t)types[i]};
        valid = add_ack(r, part, ack);
    }
    part->has_acks = true;
    part->ack_error = valid ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
}

/* Sorts the partitions and merges duplicates. Only one duplicate may have
 * acknowledgements. */
static void sort_parts(struct share_request *r)
{
    uint32_t n = 0;
    qsort(r->parts, r->n_parts, sizeof *r->parts, share_partition_compare);
    for (uint32_t i = 0; i < r->n_parts; i++) {
        const struct share_part *part = &r->parts[i];
        if (n == 0 || !partition_id_equal(&r->parts[n - 1].id, &part->id)) {
            r->parts[n++] = *part;
        } else if (!r->parts[n - 1].has_acks) {
            r->parts[n - 1] = *part;
        } else if (part->has_acks) {
            r->parts[n - 1].ack_error = KAFKA_INVALID_REQUEST;
        }
    }
    r->n_parts = n;
}

/* ---- parts --------------------------------------------------------------- */
enum kafka_error share_part_authorize(const struct share_request *r,
                                      const struct partition_id *id)
{
    const struct image_topic *topic;
    if (uuid_is_zero(&id->topic)) {
        return KAFKA_UNKNOWN_TOPIC_ID;
    }
    return access_partition(r->rq, ACCESS_READ, WIRE_NULL_STR, &id->topic,
                            id->partition, &topic);
}

bool share_part_redirect(const struct share_request *r,
                         const struct share_part *part, struct api_leader *to)
{
    if ((part->ack_error == KAFKA_NOT_LEADER_OR_FOLLOWER ||
         part->fetch_error == KAFKA_NOT_LEADER_OR_FOLLOWER) &&
        !r->rq->client->routed && api_leader_hint(r->rq, &part->id, to)) {
        return true;
    }
    *to = (struct api_leader){.node = -1, .epoch = -1};
    return false;
}

struct wire_str share_ack_message(enum kafka_error error)
{
    if (error == KAFKA_INVALID_RECORD_STATE) {
        return WIRE_STR(
            "This member does not hold all of the records, or may "
            "not renew them. If their locks expired, acknowledge "
            "sooner or raise share.record.lock.duration.ms.");
    }
    if (error == KAFKA_INVALID_REQUEST) {
        return WIRE_STR(
            "The acknowledgements are malformed or too many, or "
            "name records that this leader has not delivered.");
    }
    return WIRE_NULL_STR;
}

/* ---- acknowledging and releasing ----------------------------------------- */
struct part_op {
    struct share_op op;
    struct share_request *request;
    struct share_part *part;
};

static void change_done(struct share_op *op)
{
    const struct part_op *o = op->arg;
    if (op->kind == SHARE_OP_ACKNOWLEDGE) {
        o->part->ack_error = op->error;
    }
    o->request->n_pending--;
    share_request_schedule(o->request);
}

static void send_change(struct share_request *r, struct share_part *part,
                        enum share_op_kind kind)
{
    struct part_op *o = api_alloc(r->rq, 1, sizeof *o);
    o->request = r;
    o->part = part;
    o->op = (struct share_op){.kind = kind,
                              .partition = part->id,
                              .group = r->session.group,
                              .member = r->member,
                              .acks = part->acks,
                              .n_acks = part->n_acks,
                              .cb = change_done,
                              .arg = o};
    r->n_pending++;
    share_send(r->rq->shard, &o->op, r->rq->client->routed);
}

static void send_changes(struct share_request *r)
{
    while (r->n_sent < r->n_parts && r->n_pending < PENDING_MAX) {
        struct share_part *part = &r->parts[r->n_sent++];
        if (part->has_acks && part->ack_error == KAFKA_NONE) {
            part->ack_error = share_part_authorize(r, &part->id);
            if (part->ack_error == KAFKA_NONE) {
                send_change(r, part, SHARE_OP_ACKNOWLEDGE);
            }
        }
        if (part->releases) {
            send_change(r, part, SHARE_OP_RELEASE);
        }
    }
}

/* ---- running ------------------------------------------------------------- */
static void step(struct env_deferred *deferred)
{
    struct share_request *r = deferred->arg;
    send_changes(r);
    if (share_acquire_continue(r) && r->n_pending == 0) {
        env_timer_stop(&r->timer);
        r->rq->abandoned = NULL;
        share_acquire_collect(r);
        r->respond(r);
    }
}

static void timer_fired(struct env_timer *timer)
{
    struct share_request *r = timer->arg;
    struct share_acquire *a = &r->acquire;
    a->again |= a->set != NULL && a->n_visited == a->set->n;
    share_request_schedule(r);
}

static void abandoned(struct request *rq)
{
    share_request_schedule(rq->handler_data);
}

/* Merges a closing session's partitions into those that the request names. */
static void add_session_parts(struct share_request *r)
{
    const struct share_partitions *list = &r->session.partitions;
    const struct share_part *named = r->parts, *end = named + r->n_parts;
    r->parts = api_alloc(r->rq, (size_t)r->n_parts + list->n, sizeof *r->parts);
    r->n_parts = 0;
    for (uint32_t i = 0; i < list->n || named < end;) {
        int order = i == list->n ? -1
                    : named == end
                        ? 1
                        : share_partition_compare(named, &list->ids[i]);
        struct share_part *part = &r->parts[r->n_parts++];
        if (order <= 0) {
            *part = *named++;
        }
        if (order >= 0) {
            part->id = list->ids[i++];
            part->releases = true;
        }
    }
}

static void session_used(struct request *rq)
{
    struct share_request *r = rq->handler_data;
    share_request_fail(r, r->session.error, r->session.message);
    if (r->error == KAFKA_NONE) {
        r->lock_ms = share_lock_ms(rq->shard, r->session.group);
        if (r->session.epoch == SHARE_EPOCH_CLOSE) {
            add_session_parts(r);
        }
    } else {
        r->n_parts = 0;
    }
    if (!r->acquire.done) {
        share_acquire_begin(r);
    }
    r->step = (struct env_deferred){.cb = step, .arg = r};
    env_timer_init(rq->env, &r->timer, timer_fired, r);
    rq->abandoned = abandoned;
    share_request_schedule(r);
}

static void validate(struct share_request *r)
{
    const struct share_session_step *s = &r->session;
    if (!features_have_share_groups(r->rq->shard->image)) {
        share_request_fail(r, KAFKA_UNSUPPORTED_VERSION,
                           "Share groups are not enabled. Finish the upgrade "
                           "of the cluster, and set share.version to 1.");
    }
    if (!share_id_is_valid(s->group)) {
        share_request_fail(r, KAFKA_INVALID_REQUEST,
                           "The group id must have 1 to 1024 bytes.");
        return;
    }
    share_request_fail(r, access_group(r->rq, ACCESS_READ, s->group), NULL);
    if (s->member_id.n < 1 || s->member_id.n > SHARE_MEMBER_ID_MAX) {
        share_request_fail(r, KAFKA_INVALID_REQUEST,
                           "The member id must have 1 to 36 characters.");
    }
    if (s->epoch == SHARE_EPOCH_OPEN && !r->is_fetch) {
        share_request_fail(r, KAFKA_INVALID_SHARE_SESSION_EPOCH, NULL);
    }
    for (uint32_t i = 0; i < r->n_parts && s->epoch == SHARE_EPOCH_OPEN; i++) {
        if (r->parts[i].has_acks) {
            share_request_fail(r, KAFKA_INVALID_REQUEST,
                               "A request that opens a share session cannot "
                               "acknowledge records. Open the session first.");
        }
    }
}

void share_request_run(struct share_request *r)
{
    struct share_session_step *s = &r->session;
    finish_part(r);
    validate(r);
    if (r->error != KAFKA_NONE) {
        r->n_parts = 0;
        r->respond(r);
        return;
    }
    sort_parts(r);
    s->added.n = r->is_fetch ? r->n_parts : 0;
    s->added.ids = api_alloc(r->rq, s->added.n, sizeof *s->added.ids);
    for (uint32_t i = 0; i < s->added.n; i++) {
        s->added.ids[i] = r->parts[i].id;
    }
    r->member = share_owner_of(s->member_id);
    r->acquire.done = !r->is_fetch || s->epoch == SHARE_EPOCH_CLOSE;
    s->lists = r->is_fetch || s->epoch == SHARE_EPOCH_CLOSE;
    s->rq = r->rq;
    s->done = session_used;
    if (!r->acquire.done) {
        share_acquire_prepare(r);
    }
    share_session_use(s);
}

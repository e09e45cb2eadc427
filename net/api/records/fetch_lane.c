/* The part of a Fetch that runs on the shard that owns a partition: reading it,
 * and waiting for it to change.
 *
 * If replica.selector.class is set, the leader sends a consumer that names its
 * rack to a replica in that rack, which then serves it (KIP-392). */
#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "net/limits.h"
#include "broker/peers/peer_status.h"
#include "net/api/records/fetch_call.h"
#include "net/front.h"
#include "raft/limits.h"

/* NULL too if its topic is deleted, but kept. */
static struct partition *partition_of(const struct fetch_part *part)
{
    struct broker_shard *s = part->lane->shard;
    return access_is_deleted(s, &part->id.topic)
               ? NULL
               : shard_find_partition(s, &part->id);
}

/* Whether the consumer has knowingly chosen a follower. Without a rack, it must
 * name the leader epoch, which a former leader rejects. Otherwise it could take
 * a follower's high watermark for the end of the partition. */
static bool accepts_follower(const struct fetch_part *part)
{
    return part->call->by_rack ||
           (part->call->by_epoch && part->fetch.current_leader_epoch >= 0);
}

/* A follower that is out of sync sends its consumers back to the leader. */
static bool may_read(const struct fetch_part *part, struct partition *p)
{
    const struct broker_shard *s = part->lane->shard;
    struct group_role role = partition_role(p);
    return role.is_leader ||
           (accepts_follower(part) && role.leader >= 0 &&
            peer_status_serves_as_follower(s->peer_status,
                                           broker_node(s->broker)) &&
            peer_status_is_in_sync(s->peer_status, &part->id, role.leader,
                                   broker_node(s->broker)));
}

/* ---- reading ------------------------------------------------------------- */
static void lane_read_on(struct fetch_lane *lane);

static void part_account(struct fetch_lane *lane, struct fetch_part *part)
{
    part->pinned = part->fetch.n_iov > 0 || part->fetch.pins != NULL;
    if (part->fetch.error != KAFKA_NONE) {
        part->fetch.bytes = 0;
    }
    lane->budget -= part->fetch.bytes;
    lane->has_some |= part->fetch.bytes > 0;
}

/* It is not being read any more: what it was lent can be used again. */
static void part_take_back(struct fetch_lane *lane, struct fetch_part *part)
{
    ASSERT(lane->task.state == SHARD_TASK_RUNNING && lane->n_reading > 0);
    lane->budget += part->lent;
    part->lent = 0;
    lane->n_reading--;
}

static void part_was_read(struct partition_fetch *fetch)
{
    struct fetch_part *part = fetch->arg;
    struct fetch_lane *lane = part->lane;
    part_take_back(lane, part);
    part_account(lane, part);
    if (!lane->beginning) {
        lane_read_on(lane);
    }
}

static bool same_rack(const char *rack, const struct wire_str *of)
{
    return rack != NULL && of->n > 0 && strlen(rack) == (size_t)of->n &&
           memcmp(rack, of->p, (size_t)of->n) == 0;
}

/* The replica in the consumer's rack that it is sent to: one in sync that can
 * be reached; -1: it stays here, with the leader. Of several always the same
 * one for a partition. */
static node_id rack_replica(const struct fetch_lane *lane, struct partition *p)
{
    const struct wire_str *rack = &lane->call->in.rack_id;
    const struct image *image = lane->shard->image;
    struct group_replica_state replicas[GROUP_MEMBERS_MAX];
    int n = group_replicas(partition_group(p), replicas);
    node_id self = broker_node(lane->shard->broker), found = -1;
    for (int i = 0; i < n; i++) {
        const struct image_broker *b = image_broker(image, replicas[i].node);
        if (b == NULL || !same_rack(b->rack, rack)) {
            continue;
        }
        if (replicas[i].node == self) {
            return -1;
        }
        if (found < 0 && b->live && replicas[i].caught_up &&
            replicas[i].reachable &&
            peer_status_serves_as_follower(lane->shard->peer_status, b->node)) {
            found = replicas[i].node;
        }
    }
    return found;
}

/* True: the consumer is sent elsewhere, if its request is in order at all. */
static bool part_elsewhere(struct fetch_lane *lane, struct fetch_part *part,
                           struct partition *p)
{
    struct partition_fetch *f = &part->fetch;
    part->elsewhere = -1;
    if (!lane->call->by_rack || !partition_role(p).is_leader) {
        return false;
    }
    node_id to = rack_replica(lane, p);
    if (to < 0 || f->offset.v > partition_high_watermark(p).v) {
        return false;
    }
    int32_t wanted = f->max_bytes;
    f->max_bytes = 0;
    f->at_least_one = false;
    bool done = partition_fetch(p, f); /* reads nothing, checks everything */
    ASSERT(done);
    f->max_bytes = wanted;
    if (f->error == KAFKA_NONE && f->diverging_epoch < 0) {
        part->elsewhere = to;
    }
    return true;
}

/* Whether a part is read beside those that are being read: only if none of them
 * has to be the one that gives at least a batch, and it need not get less than
 * it asks for on account of what they may leave over. */
static bool may_begin(const struct fetch_lane *lane,
                      const struct fetch_part *part)
{
    return lane->n_reading == 0 ||
           (lane->has_some && lane->budget >= part->fetch.max_bytes);
}

/* After a read that completed at once: if the same read would find nothing
 * until the partition changes, starts the watch. */
static void part_watch(struct fetch_part *part, struct partition *p)
{
    const struct partition_fetch *f = &part->fetch;
    kafka_offset limit = f->isolation == 0 ? f->high_watermark : f->last_stable;
    part->caught_up = f->error == KAFKA_NONE && f->diverging_epoch < 0 &&
                      f->offset.v >= limit.v &&
                      f->offset.v <= f->high_watermark.v;
    if (part->caught_up && part->starts_watch) {
        fetch_watch_start(part->watch, p);
    }
}

/* True: the part is done with; false: it is being read from a file. */
static bool part_read(struct fetch_lane *lane, struct fetch_part *part)
{
    struct partition_fetch *f = &part->fetch;
    struct partition *p = partition_of(part);
    ASSERT(!part->pinned); /* the last round gave its pins back */
    f->error = KAFKA_NONE;
    f->bytes = 0;
    f->n_iov = 0;
    f->n_aborted = 0;
    f->pins = NULL;
    f->cold = false;
    f->diverging_epoch = -1;
    part->caught_up = false;
    if (part->watch != NULL) {
        fetch_watch_check(part->watch);
    }
    if (part->preset != KAFKA_NONE) {
        return true;
    }
    if (p == NULL) {
        f->error = shard_absent_error(lane->shard, &part->id);
        return true;
    }
    if (part_elsewhere(lane, part, p)) {
        return true;
    }
    f->from_follower_ok = may_read(part, p);
    int32_t wanted = f->max_bytes;
    if (lane->budget < wanted) {
        f->max_bytes = lane->budget < 0 ? 0 : lane->budget;
    }
    f->at_least_one = !lane->has_some;
    part->lent = f->max_bytes;
    lane->budget -= part->lent;
    lane->n_reading++;
    lane->beginning = true;
    bool done = partition_fetch(p, f);
    lane->beginning = false;
    f->max_bytes = wanted;
    if (done) {
        part_take_back(lane, part);
    }
    if (done && part->watch != NULL) {
        part_watch(part, p);
    }
    return done;
}

static void lane_read_on(struct fetch_lane *lane)
{
    struct env *env = lane->shard->env;
    int steps = 0;
    if (env_timer_running(&lane->pause)) {
        return;
    }
    while (lane->next != NULL && may_begin(lane, lane->next)) {
        if (steps++ >= LIMIT_TINY_STEPS && work_budget_is_spent(env)) {
            env_timer_start(&lane->pause, 0);
            return;
        }
        work_budget_spend(env, 1);
        struct fetch_part *part = lane->next;
        lane->next = part->next_in_lane;
        if (part_read(lane, part)) {
            part_account(lane, part);
        }
    }
    if (lane->n_reading == 0) {
        shard_task_end(&lane->task);
    }
}

static void lane_go_on(struct env_timer *timer)
{
    lane_read_on(timer->arg);
}

void fetch_lane_read(struct shard_task *task)
{
    struct fetch_lane *lane = task->arg;
    for (struct fetch_part *part = lane->parts; part != NULL;
         part = part->next_in_lane) {
        partition_unwait(&part->waiter);
    }
    lane->woken = false;
    lane->next = lane->parts;
    lane->n_reading = 0;
    lane->budget = lane->call->in.max_bytes;
    lane->has_some = false;
    lane_read_on(lane);
}

/* ---- waiting ------------------------------------------------------------- */
/* A lane's wake always arrives before the end of its next task, as posts of
 * one shard keep their order: the call is still there. */
static void wake_arrived(struct env_post *post)
{
    struct fetch_lane *lane = post->arg;
    ASSERT(request_is_active(lane->call->rq));
    fetch_call_wake(lane->call);
}

/* Whether there is an error to report now, or enough for min_bytes. */
static bool part_ends_wait(struct fetch_part *part, struct partition *p)
{
    struct fetch_call *call = part->call;
    if (p == NULL || !may_read(part, p)) {
        return true;
    }
    if (part->fetch.cold) {
        return !partition_is_still_cold(p, &part->fetch);
    }
    /* The first batch is returned even if it exceeds the limit. */
    int32_t most = part->fetch.max_bytes > 0 ? part->fetch.max_bytes : 1;
    int64_t more = partition_available(p, part->fetch.offset,
                                       call->in.isolation_level, most) -
                   part->available;
    part->available += more;
    return atomic_fetch_add(&call->available, more) + more >=
           call->in.min_bytes;
}

static void part_woken(struct partition_waiter *waiter)
{
    struct fetch_part *part = waiter->arg;
    struct fetch_call *call = part->call;
    struct fetch_lane *lane = part->lane;
    ASSERT(env_is_current(lane->shard->env));
    if (lane->woken) {
        return;
    }
    struct partition *p = partition_of(part);
    if (!part_ends_wait(part, p)) {
        partition_wait(p, waiter);
        return;
    }
    lane->woken = true;
    if (lane->shard == call->rq->shard) {
        fetch_call_wake(call);
        return;
    }
    lane->wake_post = (struct env_post){.cb = wake_arrived, .arg = lane};
    env_post(call->rq->shard->env, &lane->wake_post);
}

/* Since it was read: another shard's partition goes on until it is told that
 * somebody waits. */
static bool part_moved(const struct fetch_part *part, struct partition *p)
{
    return p == NULL || !may_read(part, p) || part->fetch.cold ||
           partition_high_watermark(p).v != part->fetch.high_watermark.v ||
           partition_last_stable(p).v != part->fetch.last_stable.v;
}

void fetch_lane_register(struct shard_task *task)
{
    struct fetch_lane *lane = task->arg;
    for (; lane->next != NULL; lane->next = lane->next->next_in_lane) {
        struct fetch_part *part = lane->next;
        struct partition *p = partition_of(part);
        part->available = fetch_part_progress(part);
        part->waiter.wake = part_woken;
        part->waiter.arg = part;
        if (part_moved(part, p)) {
            part_woken(&part->waiter);
        } else {
            partition_wait(p, &part->waiter);
        }
    }
    shard_task_end(task);
}

/* ---- on the request's shard ---------------------------------------------- */
void fetch_lane_add(struct fetch_part *part)
{
    struct fetch_call *call = part->call;
    struct broker_shard *owner = shard_owner(call->rq->shard, &part->id);
    struct fetch_lane *lane = NULL;
    for (int i = 0; i < call->n_lanes; i++) {
        if (call->lanes[i].shard == owner) {
            lane = &call->lanes[i];
        }
    }
    if (lane == NULL) {
        lane = &call->lanes[call->n_lanes++];
        lane->call = call;
        lane->shard = owner;
        env_timer_init(owner->env, &lane->pause, lane_go_on, lane);
    }
    part->lane = lane;
    *(lane->last == NULL ? &lane->parts : &lane->last->next_in_lane) = part;
    lane->last = part;
    lane->next = lane->next == NULL ? part : lane->next;
    part->fetch.cb = part_was_read;
    part->fetch.arg = part;
}

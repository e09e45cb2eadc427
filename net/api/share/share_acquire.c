/* The acquiring half of a ShareFetch. A round tries the session's partitions
 * one after another, so that max_records holds for the whole response. Each
 * fetch starts one partition further on, and skips partitions known to have no
 * records. After an empty round, the fetch waits until a partition's watch
 * reports records. */
#include "broker/share/share_route.h"
#include "net/api/share/share_request.h"
#include "net/front.h"
#include "net/route/router.h"

/* The polling interval for events that wake no fetch: reaching min_bytes, freed
 * memory or disk space, and a new leader behind a gateway. */
#define POLL_MS 50
/* Once a fetch has records, it tries at most this many more partitions. */
#define EXTRA_PARTITIONS 16
#define VISITS_PER_TURN 500
/* The most bytes that a remote acquisition returns, unless a single batch is
 * larger. */
#define REMOTE_BYTES (1 << 20)

static struct share_watch_key key_of(const struct share_request *r,
                                     const struct share_part *part)
{
    return (struct share_watch_key){r->session.group, part->id,
                                    r->rq->client->routed};
}

static void woken(void *request)
{
    struct share_request *r = request;
    r->acquire.again = true;
    share_request_schedule(r);
}

static bool join_watch(struct share_request *r, struct share_part *part)
{
    struct share_watch_key key = key_of(r, part);
    part->watcher.wake = woken;
    part->watcher.arg = r;
    return share_watch_join(r->rq->shard, &key, &part->watcher);
}

static void count_grant(struct share_demand *demand,
                        const struct share_grant *g)
{
    demand->has_records = true;
    demand->max_records = g->alone ? 0 : demand->max_records - g->n_records;
    demand->max_bytes -= g->bytes;
}

static struct router *router_of(const struct share_request *r)
{
    return r->rq->shard->clients->router;
}

/* Reserves memory before acquiring from another broker. The records arrive
 * already locked, so dropping them would waste a delivery attempt. */
static bool reserve_memory(struct share_request *r,
                           const struct share_part *part)
{
    const struct broker_shard *s = r->rq->shard;
    bool remote = r->rq->client->routed &&
                  share_leader_node(s, &part->id) != broker_node(s->broker);
    if (remote && !router_reserve(router_of(r), REMOTE_BYTES)) {
        return false;
    }
    r->acquire.reserved = remote ? REMOTE_BYTES : 0;
    return true;
}

static void charge_memory(struct share_request *r,
                          const struct share_records *records)
{
    router_unreserve(router_of(r), r->acquire.reserved);
    if (records != NULL && records->copy != NULL) {
        r->acquire.charged += (size_t)records->grant.bytes;
        router_charge(router_of(r), (size_t)records->grant.bytes);
    }
}

static void acquired(struct share_op *op)
{
    struct share_request *r = op->arg;
    struct share_acquire *a = &r->acquire;
    struct share_part *part = a->asking;
    struct share_watch_key key = key_of(r, part);
    a->asking = NULL;
    a->declined_bytes += op->declined_bytes;
    part->records = op->records;
    charge_memory(r, op->records);
    if (op->records != NULL) {
        count_grant(&a->demand, &op->records->grant);
    }
    if (op->drained && a->waits) {
        share_watch_start(r->rq->shard, &key);
    }
    /* Hide NOT_LEADER_OR_FOLLOWER from a gateway's client, which has no other
     * broker to try. */
    if (op->error != KAFKA_NONE &&
        !(key.forward && op->error == KAFKA_NOT_LEADER_OR_FOLLOWER)) {
        part->fetch_error = op->error;
        a->failed = true;
    } else if (op->records == NULL && !join_watch(r, part)) {
        a->polls = true;
    }
    share_request_schedule(r);
}

static void visit(struct share_request *r, struct share_part *part)
{
    struct share_acquire *a = &r->acquire;
    if (!part->in_session || part->watcher.watch != NULL) {
        return;
    }
    /* Authorize at every visit: permissions can change while the fetch
     * waits. */
    part->fetch_error = share_part_authorize(r, part);
    a->failed |= part->fetch_error != KAFKA_NONE;
    if (part->fetch_error != KAFKA_NONE || (a->waits && join_watch(r, part))) {
        return;
    }
    if (!reserve_memory(r, part)) {
        a->polls = true;
        return;
    }
    bool takes_any = a->last_round || a->failed || a->demand.has_records;
    a->n_extra += a->demand.has_records;
    a->asking = part;
    a->op = (struct share_op){
        .kind = SHARE_OP_ACQUIRE,
        .partition = part->id,
        .group = r->session.group,
        .member = r->member,
        .demand = a->demand,
        .min_bytes =
            takes_any ? 0 : (int32_t)(a->min_bytes - a->declined_bytes),
        .cb = acquired,
        .arg = r,
    };
    share_send(r->rq->shard, &a->op, r->rq->client->routed);
}

static bool has_enough(const struct share_request *r)
{
    const struct share_acquire *a = &r->acquire;
    if (a->demand.max_records <= 0 || a->demand.max_bytes <= 0 ||
        a->n_extra >= EXTRA_PARTITIONS || atomic_load(&r->rq->client_gone)) {
        return true;
    }
    /* Keep going until every partition was visited, unless slow leaders have
     * delayed the fetch well past its deadline. */
    if (a->n_visited < r->n_parts) {
        return env_now_ms(r->rq->env) >= a->deadline_ms + SHARE_WAIT_MS;
    }
    return a->demand.has_records || a->failed || a->last_round;
}

/* Starts another round over the partitions. Returns false if the fetch must
 * wait first. */
static bool next_round(struct share_request *r)
{
    struct share_acquire *a = &r->acquire;
    int64_t left = (int64_t)a->deadline_ms - (int64_t)env_now_ms(r->rq->env);
    if (left > 0 && !a->again) {
        env_timer_start(&r->timer,
                        (uint64_t)(a->polls ? share_min(left, POLL_MS) : left));
        return false;
    }
    /* End the fetch if the permission was revoked meanwhile. The client's next
     * request gets the error. */
    if (access_group(r->rq, ACCESS_READ, r->session.group) != KAFKA_NONE) {
        a->failed = true;
        return true;
    }
    a->last_round = left <= 0;
    a->again = a->polls = false;
    a->n_visited = 0;
    a->declined_bytes = 0;
    return true;
}

/* Takes one step. Returns false if the fetch must wait for a callback. */
static bool advance(struct share_request *r)
{
    struct share_acquire *a = &r->acquire;
    if (a->n_visited == r->n_parts) {
        return next_round(r);
    }
    if (a->n_turn_visits++ == VISITS_PER_TURN) {
        a->n_turn_visits = 0;
        env_timer_start(&r->timer, 0);
        return false;
    }
    uint64_t at = (uint64_t)r->session.rotation + a->n_visited++;
    visit(r, &r->parts[at % r->n_parts]);
    return a->asking == NULL;
}

bool share_acquire_continue(struct share_request *r)
{
    struct share_acquire *a = &r->acquire;
    if (a->done || a->asking != NULL) {
        return a->done;
    }
    a->last_round |= !a->waits;
    while (!has_enough(r)) {
        if (!advance(r)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < r->n_parts; i++) {
        share_watch_leave(&r->parts[i].watcher);
    }
    a->done = true;
    return true;
}

void share_acquire_release(struct request *rq)
{
    const struct share_request *r = rq->handler_data;
    for (uint32_t i = 0; i < r->n_parts; i++) {
        share_records_free(r->parts[i].records);
    }
    router_uncharge(router_of(r), r->acquire.charged);
}

/* The acquiring half of a ShareFetch. A round tries the session's partitions
 * one after another, so that max_records holds for the whole response. Each
 * fetch starts one partition further on, and skips partitions known to have no
 * records (share_watch_set.h). After an empty round, the fetch waits until a
 * partition's watch reports records. */
#include <stdlib.h>

#include "broker/share/share_route.h"
#include "net/api/share/share_request.h"
#include "net/front.h"
#include "net/route/router.h"
#include "net/usage/request_usage.h"
#include "net/wire/connection.h"

/* The polling interval for events that wake no fetch: reaching min_bytes, freed
 * memory or disk space, and a new leader behind a gateway. */
#define POLL_MS 50
/* Once a fetch has records, it tries at most this many more partitions. */
#define EXTRA_PARTITIONS 16
#define VISITS_PER_TURN 500
/* How often an idle session counts as a use of its topics. */
#define COUNT_IDLE_MS 10000
/* The most bytes that a remote acquisition returns, unless a single batch is
 * larger. */
#define REMOTE_BYTES (1 << 20)

static struct share_watch_key key_of(const struct share_request *r, uint32_t at)
{
    return (struct share_watch_key){
        r->session.group, r->acquire.set->slots[at].id, r->rq->client->routed};
}

/* The first round has not begun, and will visit the partition. */
static void ignore_wake(void *arg)
{
    (void)arg;
}

static void woken(void *request)
{
    struct share_request *r = request;
    r->acquire.again = true;
    share_request_schedule(r);
}

void share_acquire_prepare(struct share_request *r)
{
    struct share_watch_set *set =
        share_watch_set_take(r->rq->shard, r->rq->client->connection);
    r->acquire.set = set;
    if (set != NULL) {
        set->wake = ignore_wake;
        r->session.known_version = set->version;
    }
}

static void count_session_topics(const struct share_request *r)
{
    const struct share_watch_set *set = r->acquire.set;
    struct request_client *client = connection_client(r->rq);
    uint64_t now = env_now_ms(r->rq->env);
    if (client->share_version == set->version &&
        now - client->share_counted_ms < COUNT_IDLE_MS) {
        return;
    }
    client->share_version = set->version;
    client->share_counted_ms = now;
    for (uint32_t i = 0; i < set->n; i++) {
        const struct partition_id *id = &set->slots[i].id;
        if ((i == 0 || !uuid_equal(&id->topic, &set->slots[i - 1].id.topic)) &&
            share_part_authorize(r, id) == KAFKA_NONE) {
            topic_clients_add(request_topic_clients(r->rq), &id->topic,
                              ROLE_READS, (struct client_use){0});
        }
    }
}

void share_acquire_begin(struct share_request *r)
{
    struct share_acquire *a = &r->acquire;
    const struct share_session_step *s = &r->session;
    if (a->set == NULL || a->set->version != s->version) {
        share_watch_set_free(a->set);
        a->set = share_watch_set_new(r->rq->shard, r->rq->client->connection,
                                     s->partitions.ids, s->partitions.n,
                                     &r->rq->arena);
        a->set->version = s->version;
    }
    a->set->wake = woken;
    a->set->arg = r;
    count_session_topics(r);
    /* Respond to an error at once, except at the session limit, where the
     * client would retry in a tight loop. */
    a->failed =
        r->error != KAFKA_NONE && r->error != KAFKA_SHARE_SESSION_LIMIT_REACHED;
}

static bool join_watch(struct share_request *r, uint32_t at)
{
    struct share_watch_key key = key_of(r, at);
    return share_watch_set_join(r->acquire.set, at, &key);
}

/* A partition has at most one result, because any result makes its round the
 * last. */
static void put_result(struct share_request *r, uint32_t at,
                       struct share_records *records, enum kafka_error error)
{
    struct share_part result = {.id = r->acquire.set->slots[at].id,
                                .records = records,
                                .fetch_error = error};
    struct share_part *named = bsearch(&result, r->parts, r->n_parts,
                                       sizeof result, share_partition_compare);
    r->acquire.failed |= error != KAFKA_NONE;
    if (named != NULL) {
        named->records = records;
        named->fetch_error = error;
    } else if (records != NULL || error != KAFKA_NONE) {
        buffer_append(&r->acquire.unnamed, &result, sizeof result);
    }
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
                           const struct partition_id *id)
{
    const struct broker_shard *s = r->rq->shard;
    bool remote = r->rq->client->routed &&
                  share_leader_node(s, id) != broker_node(s->broker);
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
    struct share_watch_key key = key_of(r, a->asked_at);
    a->asking = false;
    a->declined_bytes += op->declined_bytes;
    charge_memory(r, op->records);
    if (op->records != NULL) {
        count_grant(&a->demand, &op->records->grant);
    }
    if (op->drained && a->waits) {
        share_watch_start(r->rq->shard, &key);
    }
    /* Hide NOT_LEADER_OR_FOLLOWER from a gateway's client, which has no other
     * broker to try. */
    bool hidden = key.forward && op->error == KAFKA_NOT_LEADER_OR_FOLLOWER;
    enum kafka_error error = hidden ? KAFKA_NONE : op->error;
    put_result(r, a->asked_at, op->records, error);
    if (error == KAFKA_NONE && op->records == NULL &&
        !join_watch(r, a->asked_at)) {
        a->polls = true;
    }
    share_request_schedule(r);
}

static void visit(struct share_request *r, uint32_t at)
{
    struct share_acquire *a = &r->acquire;
    const struct partition_id *id = &a->set->slots[at].id;
    r->rq->shard->shares->n_visits++;
    /* Authorize at every visit: permissions can change while the fetch
     * waits. */
    enum kafka_error error = share_part_authorize(r, id);
    if (error != KAFKA_NONE) {
        put_result(r, at, NULL, error);
        return;
    }
    if (a->waits && join_watch(r, at)) {
        return;
    }
    if (!reserve_memory(r, id)) {
        a->polls = true;
        return;
    }
    bool takes_any = a->last_round || a->failed || a->demand.has_records;
    a->n_extra += a->demand.has_records;
    a->asking = true;
    a->asked_at = at;
    a->op = (struct share_op){
        .kind = SHARE_OP_ACQUIRE,
        .partition = *id,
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
    if (a->n_visited < a->set->n) {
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
    uint32_t n = a->set->n;
    if (a->n_visited == n) {
        return next_round(r);
    }
    if (a->n_turn_visits++ == VISITS_PER_TURN) {
        a->n_turn_visits = 0;
        env_timer_start(&r->timer, 0);
        return false;
    }
    uint32_t at = (r->session.rotation % n + a->n_visited) % n;
    /* A fetch that does not wait asks the leader, because a watch may be about
     * to complete. */
    uint32_t skipped = a->waits ? share_watch_set_next(a->set, at) - at : 0;
    if (skipped > 0) {
        a->n_visited = (uint32_t)share_min(a->n_visited + skipped, n);
        return true;
    }
    a->n_visited++;
    visit(r, at);
    return !a->asking;
}

bool share_acquire_continue(struct share_request *r)
{
    struct share_acquire *a = &r->acquire;
    if (a->done || a->asking) {
        return a->done;
    }
    a->last_round |= !a->waits;
    while (!has_enough(r)) {
        if (!advance(r)) {
            return false;
        }
    }
    share_watch_set_give(a->set);
    a->set = NULL;
    a->done = true;
    return true;
}

void share_acquire_collect(struct share_request *r)
{
    struct buffer *all = &r->acquire.unnamed;
    if (all->size == 0) {
        return;
    }
    if (r->n_parts > 0) {
        buffer_append(all, r->parts, r->n_parts * sizeof *r->parts);
    }
    r->n_parts = (uint32_t)(all->size / sizeof *r->parts);
    r->parts = arena_copy(&r->rq->arena, all->data, all->size);
    qsort(r->parts, r->n_parts, sizeof *r->parts, share_partition_compare);
    buffer_free(all);
}

void share_acquire_release(struct request *rq)
{
    const struct share_request *r = rq->handler_data;
    for (uint32_t i = 0; i < r->n_parts; i++) {
        share_records_free(r->parts[i].records);
    }
    router_uncharge(router_of(r), r->acquire.charged);
}

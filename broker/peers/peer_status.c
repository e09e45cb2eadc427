/* Exchanges peer reports (peer_status.h). Each shard sends shard 0 a report on
 * the partitions that it leads. Shard 0 responds to other brokers, polls them,
 * and gives every shard the resulting view. */
#include "broker/peers/peer_status.h"

#include <string.h>
#include <utlist.h>

#include "base/codec/fields.h"
#include "base/env/disk_space.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/health.h"
#include "broker/limits.h"
#include "broker/peers/fitness_monitor.h"
#include "broker/shard/copy_rate.h"
#include "broker/shard/shard_stalls.h"
#include "metadata/member/empty_brokers.h"
#include "raft/host/broker_status.h"
#include "raft/peer/rpc_overtake.h"
#include "raft/recovery/catchup.h"

#define TICK_MS FITNESS_TICK_MS
#define ASK_TICKS 2
#define ASK_TIMEOUT_MS 1000
/* Without a response for this long, requests are queued behind Raft messages.
 */
#define CONGESTED_MS 500
/* How long a broker's last report stays valid after the broker is lost. That
 * gives the new leaders of its partitions time to report. */
#define GONE_MS 1000
#define FORMAT 1
#define HEAD_BYTES 9

/* Shard 0's state for another broker. */
struct neighbour {
    struct neighbour *prev, *next;
    struct peer_status_exchange *desk;
    node_id node;
    struct rpc_call call, overtaking;
    uint64_t responded_ms;
    bool asking, reached, silent, spoke, empty;
    uint64_t gone_ms;
    struct peer_report word;
};

struct peer_status_exchange {
    struct broker *broker;
    struct neighbour *neighbours;
    struct peer_report *parts; /* the reports of this broker's shards */
    struct peer_report own;
    bool own_changed, changed;
    bool partly_full; /* when `own` was made, even if its list overflowed */
    uint32_t ticks;
    int n_seats; /* the members of the metadata group */
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index seats_index;
    struct env_deferred meet; /* after a change of the registered brokers */
};

struct peer_status_source {
    struct shard_stalls stalls;
    struct broker_shard *shard;
    struct env_timer timer;
    uint64_t version; /* version of the last report */
    uint64_t full;    /* from shard_full_report, at the last report */
    bool told, recovering;
};

/* ---- the view, given to every shard -------------------------------------- */
struct view_post {
    struct env_post post;
    struct broker_shard *shard;
    struct peer_status_view *view;
};

static bool replica_is_full(void *arg, const struct partition_id *id,
                            node_id node)
{
    const struct broker_shard *s = arg;
    return peer_status_replica_is_full(s->peer_status, id, node);
}

static void take_view(struct broker_shard *s, struct peer_status_view *view)
{
    bool same_full = peer_status_same_full_replicas(s->peer_status, view);
    bool relieves = peer_status_any_full(s->peer_status) ||
                    peer_status_any_full(view) ||
                    peer_status_any_lacks_store(s->peer_status) ||
                    peer_status_any_lacks_store(view);
    peer_status_view_unref(s->peer_status);
    s->peer_status = view;
    if (relieves && s->host != NULL && !s->closing) {
        shard_relieve(s);
    }
    if (!same_full && s->host != NULL && !s->closing) {
        raft_host_relieve_replicas(s->host, replica_is_full, s);
    }
    if (s->host != NULL) {
        const struct peer_status_nodes *nodes = peer_status_recovering(view);
        raft_host_set_recovering(s->host, nodes->nodes, nodes->n);
        fitness_apply(s);
    }
}

static void view_arrived(struct env_post *post)
{
    struct view_post *news = post->arg;
    take_view(news->shard, news->view);
    mem_free(news);
}

static void publish(struct broker *b, const struct peer_status_broker *brokers,
                    int n)
{
    struct peer_status_view *view = peer_status_view_new(brokers, n);
    for (unsigned i = 1; i < b->options.n_shards; i++) {
        struct view_post *news = mem_zalloc(sizeof *news);
        news->post = (struct env_post){.cb = view_arrived, .arg = news};
        news->shard = b->shards[i];
        news->view = peer_status_view_ref(view);
        env_post(b->shards[i]->env, &news->post);
    }
    take_view(b->shards[0], view);
}

static void publish_all(struct peer_status_exchange *desk)
{
    struct neighbour *other = NULL;
    int n = 1;
    DL_COUNT(desk->neighbours, other, n);
    struct peer_status_broker *all = mem_zalloc(((size_t)n + 1) * sizeof *all);
    all[0] = (struct peer_status_broker){
        .node = broker_node(desk->broker), .reached = true, .word = &desk->own};
    n = 1;
    DL_FOREACH(desk->neighbours, other)
    {
        all[n++] = (struct peer_status_broker){
            .node = other->node,
            .reached = other->reached,
            .silent = other->silent,
            .empty = other->empty,
            .word = other->spoke ? &other->word : NULL};
    }
    for (int i = 0; i < n; i++) {
        all[i].fitness =
            fitness_monitor_verdict(desk->broker->fitness, all[i].node);
        for (int k = 0; k < desk->n_seats; k++) {
            all[i].votes |=
                desk->seats[k].node == all[i].node && desk->seats[k].votes;
        }
    }
    publish(desk->broker, all, n);
    mem_free(all);
}

/* ---- this broker's report ------------------------------------------------ */
static bool any_disk_is_tight(struct data_dirs *dirs)
{
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        if (!atomic_load(&data_dir(dirs, i)->failed) &&
            disk_space_is_tight(data_dir(dirs, i)->space)) {
            return true;
        }
    }
    return false;
}

/* The first directory holds the WAL, which all replicas need. */
static bool is_partly_full(struct data_dirs *dirs)
{
    return data_dirs_any_full(dirs) &&
           disk_space_level(data_dir(dirs, 0)->space) == DISK_ROOM;
}

static bool findings_changed(const struct peer_status_exchange *desk)
{
    const struct self_check *check = desk->broker->self_check;
    const struct peer_report *own = &desk->own;
    return check != NULL &&
           (own->restart_problem == NULL ||
            strcmp(own->restart_problem, check->findings.restart_problem) !=
                0 ||
            strcmp(own->warnings, check->findings.warnings) != 0);
}

static void own_renew(struct peer_status_exchange *desk)
{
    struct broker *b = desk->broker;
    struct neighbour *other = NULL;
    uint64_t version = desk->own.version + 1;
    peer_report_free(&desk->own);
    desk->own.version = version;
    desk->own.full = data_dirs_any_full(b->dirs);
    desk->own.partly_full = desk->partly_full = is_partly_full(b->dirs);
    desk->own.tight = any_disk_is_tight(b->dirs);
    desk->own.uses_store = atomic_load(&b->store_usable);
    desk->own.lacks_store = health_lacks_store(b);
    desk->own.corrupt = atomic_load(&b->corrupt_replicas) > 0;
    desk->own.diverged = atomic_load(&b->has_diverged_files);
    desk->own.slow = copy_rate_is_slow(b);
    desk->own.busy = copy_rate_is_busy(b);
    if (b->self_check != NULL) {
        const struct self_findings *found = &b->self_check->findings;
        desk->own.restart_problem = mem_strdup(found->restart_problem);
        desk->own.warnings = mem_strdup(found->warnings);
    }
    DL_FOREACH(desk->neighbours, other)
    {
        if (other->reached) {
            peer_status_nodes_add(&desk->own.reaches, other->node);
        }
    }
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        const struct peer_report *part = &desk->parts[i];
        desk->own.recovering |= part->recovering;
        for (int k = 0; k < part->n_lags; k++) {
            const struct peer_status_lag *lag = &part->lags[k];
            peer_report_add(&desk->own, &lag->id, lag->nodes, lag->n);
        }
        for (int k = 0; k < part->n_full_replicas; k++) {
            peer_report_add_full(&desk->own, &part->full_replicas[k]);
        }
        if (part->n_full_replicas == LIMIT_PEER_STATUS_FULL) {
            desk->own.partly_full = false;
        }
        for (int k = 0; k < part->vague.n; k++) {
            peer_status_nodes_add(&desk->own.vague, part->vague.nodes[k]);
        }
    }
}

static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct peer_status_exchange *desk = arg;
    struct reader r = codec_reader(body, size);
    struct buffer b = {0};
    if (codec_get_u8(&r) != FORMAT) {
        rpc_respond(request, ERR_UNSUPPORTED, NULL, 0);
        return;
    }
    uint64_t known = codec_get_u64(&r);
    if (!codec_ok(&r)) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    fitness_monitor_read(desk->broker->fitness, from, &r);
    peer_report_encode(&desk->own, &b);
    rpc_respond(request, ERR_OK, b.data,
                known == desk->own.version ? HEAD_BYTES : b.size);
    buffer_free(&b);
}

/* ---- other brokers' reports ---------------------------------------------- */
static struct neighbour *neighbour_find(struct peer_status_exchange *desk,
                                        node_id node)
{
    struct neighbour *other = NULL;
    DL_FOREACH(desk->neighbours, other)
    {
        if (other->node == node) {
            return other;
        }
    }
    return NULL;
}

static void neighbour_drop_report(struct neighbour *other)
{
    peer_report_free(&other->word);
    other->spoke = false;
    other->desk->changed = true;
}

static void exchange_publish(struct peer_status_exchange *desk);

static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct neighbour *other = call->arg;
    struct peer_report word;
    other->asking = false;
    if (status == ERR_OK) {
        other->responded_ms = env_now_ms(other->desk->broker->env);
    }
    if (status == ERR_UNSUPPORTED && !other->silent) {
        other->silent = other->desk->changed = true;
    } else if (status == ERR_OK && !(size == HEAD_BYTES && other->spoke) &&
               peer_report_decode(body, size, &word) == ERR_OK) {
        peer_report_free(&other->word);
        other->word = word;
        other->spoke = other->desk->changed = true;
    }
    exchange_publish(other->desk);
}

static void encode_request(const struct neighbour *other, bool may_probe,
                           struct buffer *b)
{
    codec_put_u8(b, FORMAT);
    codec_put_u64(b, other->spoke ? other->word.version : 0);
    fitness_monitor_write(other->desk->broker->fitness, other->node, may_probe,
                          b);
}

static void ignore_response(struct rpc_call *call, enum err status,
                            const uint8_t *body, size_t size)
{
    (void)call, (void)status, (void)body, (void)size;
}

/* Sends a second request, so that the fitness report gets past the congestion
 * that it is about. */
static void overtake_if_congested(struct neighbour *other)
{
    const struct broker *broker = other->desk->broker;
    struct transport *transport = broker->shards[0]->transport;
    struct buffer b = {0};
    if (!other->reached || other->silent ||
        env_now_ms(broker->env) < other->responded_ms + CONGESTED_MS) {
        return;
    }
    encode_request(other, false, &b);
    transport_cancel(transport, &other->overtaking);
    other->overtaking.cb = ignore_response;
    transport_call_overtaking(transport, other->node, RPC_PEER_STATUS, b.data,
                              b.size, ASK_TIMEOUT_MS, &other->overtaking);
    buffer_free(&b);
}

static void request_report(struct neighbour *other)
{
    struct buffer b = {0};
    if (other->asking || !other->reached || other->silent) {
        return;
    }
    encode_request(other, true, &b);
    other->asking = true;
    other->call.cb = on_response;
    other->call.arg = other;
    transport_call(other->desk->broker->shards[0]->transport, other->node,
                   RPC_PEER_STATUS, b.data, b.size, ASK_TIMEOUT_MS,
                   &other->call);
    buffer_free(&b);
}

static void neighbour_reached(struct neighbour *other, bool reached)
{
    struct peer_status_exchange *desk = other->desk;
    if (other->reached == reached) {
        return;
    }
    other->reached = reached;
    fitness_monitor_peer_changed(desk->broker->fitness, other->node, reached);
    other->silent = false;
    other->gone_ms = other->responded_ms = env_now_ms(desk->broker->env);
    desk->own_changed = true;
    if (reached) {
        /* Drop the stored report, because the peer may have restarted since. */
        neighbour_drop_report(other);
        request_report(other);
    }
}

/* ---- the first shard's tick ---------------------------------------------- */
static void neighbour_free(struct neighbour *other)
{
    struct peer_status_exchange *desk = other->desk;
    transport_cancel(desk->broker->shards[0]->transport, &other->call);
    transport_cancel(desk->broker->shards[0]->transport, &other->overtaking);
    neighbour_drop_report(other);
    DL_DELETE(desk->neighbours, other);
    mem_free(other);
}

/* Updates the list of neighbours from the metadata. */
static void update_neighbours(struct peer_status_exchange *desk)
{
    const struct broker_shard *s = desk->broker->shards[0];
    const struct image_broker *const *brokers = NULL;
    struct neighbour *other = NULL;
    struct neighbour *next = NULL;
    int n = image_brokers(s->image, &brokers);
    DL_FOREACH_SAFE(desk->neighbours, other, next)
    {
        if (image_broker(s->image, other->node) == NULL) {
            neighbour_free(other);
            desk->own_changed = true;
        }
    }
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        if (node == broker_node(desk->broker)) {
            continue;
        }
        other = neighbour_find(desk, node);
        if (other == NULL) {
            other = mem_zalloc(sizeof *other);
            other->desk = desk;
            other->node = node;
            DL_APPEND(desk->neighbours, other);
            desk->changed = true;
        }
        neighbour_reached(other, transport_peer_is_up(s->transport, node));
        bool empty = desk->broker->metadata != NULL &&
                     empty_brokers_have(desk->broker->metadata, node);
        desk->changed |= other->empty != empty;
        other->empty = empty;
    }
}

static void update_seats(struct peer_status_exchange *desk)
{
    const struct metadata *m = desk->broker->metadata;
    log_index before = desk->seats_index;
    int n_before = desk->n_seats;
    if (m != NULL && metadata_group(m) != NULL) {
        desk->n_seats =
            group_seats(metadata_group(m), &desk->seats_index, desk->seats);
    }
    desk->changed |=
        desk->seats_index.v != before.v || desk->n_seats != n_before;
}

static void exchange_publish(struct peer_status_exchange *desk)
{
    if (desk->own_changed) {
        own_renew(desk);
        desk->own_changed = false;
        desk->changed = true;
    }
    if (desk->changed) {
        desk->changed = false;
        publish_all(desk);
    }
}

static void exchange_tick(struct peer_status_exchange *desk)
{
    struct neighbour *other = NULL;
    uint64_t now = env_now_ms(desk->broker->env);
    bool lacks_store = health_lacks_store(desk->broker);
    update_neighbours(desk);
    update_seats(desk);
    desk->own_changed =
        desk->own_changed || findings_changed(desk) ||
        desk->own.uses_store != atomic_load(&desk->broker->store_usable) ||
        desk->own.lacks_store != lacks_store ||
        desk->own.full != data_dirs_any_full(desk->broker->dirs) ||
        desk->partly_full != is_partly_full(desk->broker->dirs) ||
        desk->own.tight != any_disk_is_tight(desk->broker->dirs) ||
        desk->own.corrupt !=
            (atomic_load(&desk->broker->corrupt_replicas) > 0) ||
        desk->own.diverged != atomic_load(&desk->broker->has_diverged_files) ||
        desk->own.slow != copy_rate_is_slow(desk->broker) ||
        desk->own.busy != copy_rate_is_busy(desk->broker);
    desk->ticks++;
    desk->changed |= fitness_monitor_tick(desk->broker->fitness);
    DL_FOREACH(desk->neighbours, other)
    {
        if (desk->ticks % ASK_TICKS == 0) {
            request_report(other);
            overtake_if_congested(other);
        }
        if (!other->reached && other->spoke &&
            now - other->gone_ms >= GONE_MS) {
            neighbour_drop_report(other);
        }
    }
    exchange_publish(desk);
    atomic_store(&desk->broker->controller_lost,
                 desk->broker->metadata == NULL ||
                     !metadata_is_heard(desk->broker->metadata));
    health_update_in_sync(desk->broker);
}

void peer_status_meet(struct broker *b)
{
    if (b->peer_status != NULL) {
        update_neighbours(b->peer_status);
        exchange_publish(b->peer_status);
    }
}

static void meet_deferred(struct env_deferred *deferred)
{
    peer_status_meet(deferred->arg);
}

void peer_status_brokers_changed(struct broker *b)
{
    ASSERT(env_is_current(b->env));
    /* Deferred, because a new view acts on the Raft groups, and the metadata
     * group is still applying the record. */
    if (b->peer_status != NULL && !b->stopping) {
        env_defer(b->env, &b->peer_status->meet);
    }
}

void peer_status_peer_changed(struct broker *b, node_id node, bool up)
{
    struct neighbour *other =
        b->peer_status == NULL ? NULL : neighbour_find(b->peer_status, node);
    if (other != NULL) {
        neighbour_reached(other, up);
        exchange_publish(b->peer_status);
    }
}

/* ---- each shard's report to shard 0 -------------------------------------- */
struct part_post {
    struct env_post post;
    struct broker_shard *shard; /* the shard that sent the report */
    struct peer_report part;
};

static void part_arrived(struct env_post *post)
{
    struct part_post *news = post->arg;
    struct peer_status_exchange *desk = news->shard->broker->peer_status;
    if (desk != NULL) {
        struct peer_report *part = &desk->parts[news->shard->index];
        peer_report_free(part);
        *part = news->part;
        desk->own_changed = true;
    } else {
        peer_report_free(&news->part);
    }
    mem_free(news);
}

static void add_lag(void *arg, const struct partition_id *id,
                    const node_id *nodes, int n)
{
    struct peer_report *part = arg;
    if (!partition_id_equal(id, &GROUP_METADATA)) {
        peer_report_add(part, id, nodes, n);
    }
}

static void send_part(struct peer_status_source *teller)
{
    struct broker_shard *s = teller->shard;
    struct part_post *news = mem_zalloc(sizeof *news);
    news->post = (struct env_post){.cb = part_arrived, .arg = news};
    news->shard = s;
    news->part.recovering = teller->recovering;
    shard_offline_report(s, &news->part);
    teller->full = shard_full_report(s, &news->part);
    raft_host_each_lagging(s->host, add_lag, &news->part);
    if (s->index == 0) {
        part_arrived(&news->post);
    } else {
        env_post(s->broker->env, &news->post);
    }
}

static void source_tick(struct env_timer *timer)
{
    struct peer_status_source *teller = timer->arg;
    struct broker_shard *s = teller->shard;
    uint64_t version =
        raft_host_lagging_version(s->host) + shard_offline_version(s);
    /* Leadership must not return to a broker that has closed its listeners. */
    bool recovering = raft_host_is_recovering(s->host) ||
                      (s->index == 0 && s->broker->stopping);
    if (!teller->told || teller->version != version ||
        teller->recovering != recovering ||
        teller->full != shard_full_report(s, NULL)) {
        teller->recovering = recovering;
        teller->told = true;
        teller->version = version;
        send_part(teller);
    }
    shard_stalls_tick(s, &teller->stalls);
    fitness_sample(s);
    if (s->index == 0) {
        exchange_tick(s->broker->peer_status);
    }
    env_timer_start(timer, TICK_MS);
}

static struct peer_status_exchange *exchange_new(struct broker *b)
{
    struct peer_status_exchange *desk = mem_zalloc(sizeof *desk);
    desk->broker = b;
    desk->parts = mem_zalloc(b->options.n_shards * sizeof *desk->parts);
    /* The version is random, so that it differs from that of an earlier run. */
    desk->own.version = env_random(b->env) | 1;
    desk->own_changed = true;
    desk->meet = (struct env_deferred){.cb = meet_deferred, .arg = b};
    return desk;
}

void peer_status_start(struct broker_shard *s)
{
    struct peer_status_source *teller = mem_zalloc(sizeof *teller);
    teller->shard = s;
    s->teller = teller;
    if (s->index == 0) {
        s->broker->fitness = fitness_monitor_new(s->broker);
        s->broker->peer_status = exchange_new(s->broker);
        transport_serve(s->transport, RPC_PEER_STATUS, serve,
                        s->broker->peer_status);
    }
    env_timer_init(s->env, &teller->timer, source_tick, teller);
    env_timer_start(&teller->timer, TICK_MS);
}

void peer_status_stop(struct broker_shard *s)
{
    if (s->teller != NULL) {
        env_timer_stop(&s->teller->timer);
    }
}

static void exchange_free(struct peer_status_exchange *desk)
{
    while (desk->neighbours != NULL) {
        neighbour_free(desk->neighbours);
    }
    for (unsigned i = 0; i < desk->broker->options.n_shards; i++) {
        peer_report_free(&desk->parts[i]);
    }
    peer_report_free(&desk->own);
    mem_free(desk->parts);
    mem_free(desk);
}

void peer_status_free(struct broker_shard *s)
{
    peer_status_stop(s);
    mem_free(s->teller);
    s->teller = NULL;
    peer_status_view_unref(s->peer_status);
    s->peer_status = NULL;
    if (s->index == 0 && s->broker->peer_status != NULL) {
        exchange_free(s->broker->peer_status);
        s->broker->peer_status = NULL;
        fitness_monitor_free(s->broker->fitness);
        s->broker->fitness = NULL;
    }
}

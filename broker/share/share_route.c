#include "broker/share/share_route.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "broker/shard/shard_disks.h"
#include "broker/share/share_wire.h"
#include "raft/peer/transport.h"

/* The allowance for network delay, added to the time that the leader may
 * take. */
#define NETWORK_MS 2000
#define STOPPING_MS 500

struct share_transit {
    struct share_transit *prev, *next;
    struct broker_shard *home;
    struct share_op *op;
    /* The sender's callback, saved while this module replaces op->cb. */
    void (*cb)(struct share_op *op);
    void *arg;
    struct shard_task task;
    struct rpc_call rpc;
    struct env_deferred end;
};

static void transit_end(struct env_deferred *deferred)
{
    struct share_transit *t = deferred->arg;
    struct share_op *op = t->op;
    op->cb = t->cb;
    op->arg = t->arg;
    t->home->shares->n_busy--;
    mem_free(t);
    op->cb(op);
}

/* Whether the WAL's or the replica's disk is full. No records are acquired
 * then, because their acknowledgements would use the space reserved for control
 * entries that free space. */
static bool disk_is_full(const struct broker_shard *s,
                         const struct partition_id *id)
{
    struct data_dirs *dirs = broker_data_dirs(s->broker);
    int own = data_dirs_count(dirs) > 1 ? shard_replica_dir(s, id) : 0;
    return disk_space_level(data_dir(dirs, 0)->space) == DISK_FULL ||
           (own > 0 &&
            disk_space_level(data_dir(dirs, own)->space) == DISK_FULL);
}

/* Runs `op` on the local replica. May call back immediately. */
static void submit(struct broker_shard *s, struct share_op *op)
{
    struct partition *p = shard_find_partition(s, &op->partition);
    /* Also reject the operation until the metadata has caught up, because the
     * group's settings may be missing. */
    if (p == NULL || !s->caught_up || !partition_role(p).is_leader) {
        op->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        op->cb(op);
    } else if (op->kind == SHARE_OP_ACQUIRE &&
               disk_is_full(s, &op->partition)) {
        /* Return no records and no error, because an error would end the
         * fetch's wait, and clients would spin. */
        op->cb(op);
    } else {
        op->disk_is_full =
            op->kind == SHARE_OP_ADMIN && disk_is_full(s, &op->partition);
        partition_share(p, op);
    }
}

/* ---- to a shard of this broker ------------------------------------------- */
static void local_done(struct share_op *op)
{
    struct share_transit *t = op->arg;
    shard_task_end(&t->task);
}

static void local_start(struct shard_task *task)
{
    struct share_transit *t = task->arg;
    t->op->cb = local_done;
    t->op->arg = t;
    submit(task->to, t->op);
}

static void local_finish(struct shard_task *task)
{
    struct share_transit *t = task->arg;
    env_defer(t->home->env, &t->end);
}

/* ---- to another broker --------------------------------------------------- */
static void remote_done(struct rpc_call *rpc, enum err status,
                        const uint8_t *body, size_t size)
{
    struct share_transit *t = rpc->arg;
    DL_DELETE(t->home->shares->remote, t);
    if (status != ERR_OK || !share_response_decode(body, size, t->op)) {
        t->op->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    env_defer(t->home->env, &t->end);
}

static void send_remote(struct share_transit *t, node_id leader)
{
    struct shard_shares *shares = t->home->shares;
    struct buffer b = {0};
    bool reads =
        t->op->kind == SHARE_OP_ACQUIRE || t->op->kind == SHARE_OP_WATCH;
    uint32_t ms = (reads ? SHARE_WAIT_MS : SHARE_COMMIT_MS) + NETWORK_MS;
    share_request_encode(t->op, &b);
    DL_APPEND(shares->remote, t);
    t->rpc = (struct rpc_call){.cb = remote_done, .arg = t};
    transport_call(t->home->transport, leader, RPC_SHARE, b.data, b.size,
                   shares->stopping ? STOPPING_MS : ms, &t->rpc);
    buffer_free(&b);
}

node_id share_leader_node(const struct broker_shard *s,
                          const struct partition_id *id)
{
    const struct image_topic *topic = image_topic_by_id(s->image, &id->topic);
    node_id leader = -1;
    int32_t epoch;
    if (topic != NULL && id->partition >= 0 &&
        id->partition < topic->n_partitions) {
        shard_leader_of(s, topic, id->partition, &leader, &epoch);
    }
    return leader;
}

void share_send(struct broker_shard *s, struct share_op *op, bool forward)
{
    ASSERT(env_is_current(s->env));
    node_id self = broker_node(s->broker);
    node_id to = forward ? share_leader_node(s, &op->partition) : self;
    struct share_transit *t = mem_alloc(sizeof *t);
    *t = (struct share_transit){
        .home = s,
        .op = op,
        .cb = op->cb,
        .arg = op->arg,
        .task = {.start = local_start, .finish = local_finish, .arg = t},
        .end = {.cb = transit_end, .arg = t},
    };
    s->shares->n_busy++;
    if (to < 0 || (s->shares->stopping && op->kind != SHARE_OP_RELEASE)) {
        op->error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        env_defer(s->env, &t->end);
    } else if (to == self) {
        shard_task_begin(&t->task, s, shard_owner(s, &op->partition));
    } else {
        send_remote(t, to);
    }
}

/* ---- serving other brokers ----------------------------------------------- */
struct served_op {
    struct share_op op;
    struct arena arena;
    struct rpc_request *request;
    unsigned level; /* the feature level that the sender supports */
};

static void served_free(struct served_op *served)
{
    share_records_free(served->op.records);
    arena_free(&served->arena);
    mem_free(served);
}

static void respond(struct share_op *op)
{
    struct served_op *served = op->arg;
    struct buffer b = {0};
    share_response_encode(op, served->level, &b);
    rpc_respond(served->request, ERR_OK, b.data, b.size);
    buffer_free(&b);
    served_free(served);
}

static void serve(void *shard, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct served_op *served = mem_zalloc(sizeof *served);
    const struct broker_shard *s = shard;
    served->level = transport_peer_level(s->transport, from);
    arena_init(&served->arena, 0);
    if (!share_request_decode(body, size, &served->arena, &served->op)) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        served_free(served);
        return;
    }
    served->request = request;
    served->op.cb = respond;
    served->op.arg = served;
    submit(shard, &served->op);
}

void share_route_open(struct broker_shard *s)
{
    s->shares = mem_zalloc(sizeof *s->shares);
    transport_serve(s->transport, RPC_SHARE, serve, s);
}

void share_route_stop(struct broker_shard *s)
{
    s->shares->stopping = true;
    while (s->shares->remote != NULL) {
        struct rpc_call *rpc = &s->shares->remote->rpc;
        transport_cancel(s->transport, rpc);
        remote_done(rpc, ERR_UNREACHABLE, NULL, 0);
    }
}

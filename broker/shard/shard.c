#include "broker/shard/shard.h"

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "broker/shard/shard_disks.h"
#include "broker/peers/fitness_monitor.h"
#include "broker/peers/peer_status.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/image/topic_history.h"

struct partition *shard_find_partition(struct broker_shard *s,
                                       const struct partition_id *id)
{
    struct shard_partition *sp = NULL;
    ASSERT(env_is_current(s->env));
    HASH_FIND(hh, s->partitions, id, sizeof *id, sp);
    return sp == NULL ? NULL : sp->partition;
}

bool shard_is_short(struct broker_shard *s)
{
    unsigned n = broker_n_shards(s->broker);
    for (unsigned i = 0; i < n; i++) {
        const struct broker_shard *other = broker_shard(s->broker, i);
        if (other->partitions_of != NULL &&
            partition_shard_is_short(other->partitions_of)) {
            return true;
        }
    }
    return false;
}

bool shard_broker_is_up(const struct broker_shard *s, node_id node)
{
    const struct image_broker *b = image_broker(s->image, node);
    return b != NULL && b->live && !peer_status_is_gone(s->peer_status, node);
}

bool shard_broker_is_out_of_service(const struct broker_shard *s, node_id node)
{
    return peer_status_fitness(s->peer_status, node).out_of_service;
}

bool shard_replica_is_in_sync(const struct broker_shard *s,
                              const struct partition_id *id, node_id leader,
                              node_id replica)
{
    return shard_broker_is_up(s, replica) &&
           !image_has_lost(s->image, id, replica) &&
           peer_status_is_in_sync(s->peer_status, id, leader, replica);
}

const char *shard_refuses_records(void *shard, const struct partition_id *id,
                                  int acks)
{
    const struct broker_shard *s = shard;
    ASSERT(env_is_current(s->env));
    struct data_dirs *dirs = broker_data_dirs(s->broker);
    int own = data_dirs_count(dirs) > 1 ? shard_replica_dir(s, id) : 0;
    if (disk_space_level(data_dir(dirs, 0)->space) != DISK_ROOM ||
        (own > 0 &&
         disk_space_level(data_dir(dirs, own)->space) != DISK_ROOM)) {
        return "The broker's disk is full";
    }
    if (acks != 0 && fitness_is_stalled(s)) { /* acks=0 is never retried */
        return "The broker's disk does not complete writes";
    }
    if (!peer_status_any_full(s->peer_status)) {
        return NULL;
    }
    const struct image_topic *topic = image_stored_topic(s->image, &id->topic);
    if (topic == NULL || id->partition >= topic->n_partitions) {
        return NULL;
    }
    const struct image_partition *p = &topic->partitions[id->partition];
    int full = 0, down = 0;
    for (int i = 0; i < p->n_replicas; i++) {
        node_id node = p->replicas[i].node;
        if (peer_status_replica_is_full(s->peer_status, id, node)) {
            full++;
        } else if (!shard_broker_is_up(s, node)) {
            down++;
        }
    }
    /* Records that cannot commit would block the commit of an upload. */
    if (topic->tiered && full > 0 && down > 0 &&
        full + down > (p->n_replicas - 1) / 2) {
        return "A majority of the partition's replicas are full or down";
    }
    return full > (p->n_replicas - 1) / 2
               ? "The disks of a majority of the partition's replicas are full"
               : NULL;
}

static void task_move(struct shard_task *task, const struct broker_shard *on,
                      enum shard_task_state from, enum shard_task_state to)
{
    ASSERT(env_is_current(on->env));
    ASSERT(task->state == from);
    task->state = to;
}

static void task_start(struct env_post *post)
{
    struct shard_task *task = post->arg;
    task_move(task, task->to, SHARD_TASK_SENT, SHARD_TASK_RUNNING);
    task->start(task);
}

static void task_finish(struct env_post *post)
{
    struct shard_task *task = post->arg;
    task_move(task, task->home, SHARD_TASK_RETURNING, SHARD_TASK_IDLE);
    if (task->in_flight != NULL) {
        ASSERT(*task->in_flight > 0);
        *task->in_flight -= 1;
    }
    task->finish(task);
}

static void task_send(struct shard_task *task, struct broker_shard *to,
                      void (*cb)(struct env_post *post))
{
    task->post = (struct env_post){.cb = cb, .arg = task};
    if (task->home == task->to) {
        cb(&task->post);
    } else {
        env_post(to->env, &task->post);
    }
}

void shard_task_begin(struct shard_task *task, struct broker_shard *home,
                      struct broker_shard *to)
{
    ASSERT(home->broker == to->broker);
    task_move(task, home, SHARD_TASK_IDLE, SHARD_TASK_SENT);
    task->home = home;
    task->to = to;
    if (task->in_flight != NULL) {
        *task->in_flight += 1;
    }
    task_send(task, to, task_start);
}

void shard_task_end(struct shard_task *task)
{
    task_move(task, task->to, SHARD_TASK_RUNNING, SHARD_TASK_RETURNING);
    task_send(task, task->home, task_finish);
}

struct broker_shard *shard_owner(struct broker_shard *s,
                                 const struct partition_id *id)
{
    return broker_shard(s->broker,
                        partition_id_shard(id, broker_n_shards(s->broker)));
}

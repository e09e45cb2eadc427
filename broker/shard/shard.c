#include "broker/shard/shard.h"

#include "base/env/disk_space.h"
#include "broker/shard/shard_disks.h"
#include "broker/peers/peer_status.h"
#include "metadata/placement/replace_disk.h"

struct partition *shard_find_partition(struct broker_shard *s,
                                       const struct partition_id *id)
{
    struct shard_partition *sp = NULL;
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

bool shard_replica_is_in_sync(const struct broker_shard *s,
                              const struct partition_id *id, node_id leader,
                              node_id replica)
{
    return shard_broker_is_up(s, replica) &&
           !image_has_lost(s->image, id, replica) &&
           peer_status_is_in_sync(s->peer_status, id, leader, replica);
}

const char *shard_refuses_records(void *shard, const struct partition_id *id)
{
    const struct broker_shard *s = shard;
    struct data_dirs *dirs = broker_data_dirs(s->broker);
    int own = data_dirs_count(dirs) > 1 ? shard_replica_dir(s, id) : 0;
    if (disk_space_level(data_dir(dirs, 0)->space) != DISK_ROOM ||
        (own > 0 &&
         disk_space_level(data_dir(dirs, own)->space) != DISK_ROOM)) {
        return "The broker's disk is full";
    }
    if (!peer_status_any_full(s->peer_status)) {
        return NULL;
    }
    const struct image_topic *topic = image_topic_by_id(s->image, &id->topic);
    if (topic == NULL || id->partition >= topic->n_partitions) {
        return NULL;
    }
    const struct image_partition *p = &topic->partitions[id->partition];
    int full = 0;
    for (int i = 0; i < p->n_replicas; i++) {
        full += peer_status_is_full(s->peer_status, p->replicas[i].node);
    }
    return full > (p->n_replicas - 1) / 2
               ? "The disks of a majority of the partition's replicas are full"
               : NULL;
}

static void task_start(struct env_post *post)
{
    struct shard_task *task = post->arg;
    task->start(task);
}

static void task_finish(struct env_post *post)
{
    struct shard_task *task = post->arg;
    task->finish(task);
}

void shard_task_begin(struct shard_task *task, struct broker_shard *home,
                      struct broker_shard *to)
{
    task->home = home;
    task->to = to;
    if (home == to) {
        task->start(task);
        return;
    }
    task->post = (struct env_post){.cb = task_start, .arg = task};
    env_post(to->env, &task->post);
}

void shard_task_end(struct shard_task *task)
{
    if (task->home == task->to) {
        task->finish(task);
        return;
    }
    task->post = (struct env_post){.cb = task_finish, .arg = task};
    env_post(task->home->env, &task->post);
}

struct broker_shard *shard_owner(struct broker_shard *s,
                                 const struct partition_id *id)
{
    return broker_shard(s->broker,
                        partition_id_shard(id, broker_n_shards(s->broker)));
}

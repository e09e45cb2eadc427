#include "broker/disk/early_purge.h"

#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/image/topic_history.h"

#define CHECK_MS 250
/* Until the files of a purged topic are gone, and free space is measured. */
#define PAUSE_MS 2000
/* A topic with less data here frees too little to wait for. */
#define PAUSE_BYTES (1 << 20)
#define CALL_MS 5000

struct early_purge {
    struct broker_shard *shard; /* NULL: stopped during a call */
    struct env_timer timer;
    struct shard_task task;
    struct metadata_call call;
    struct metadata_topic_ref topic;
    int64_t bytes;
    bool calling;
};

static bool any_runs_low(struct data_dirs *dirs)
{
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        if (disk_space_runs_low(data_dir(dirs, i)->space)) {
            return true;
        }
    }
    return false;
}

static int64_t bytes_on_low_disks(struct broker_shard *s,
                                  const struct image_topic *topic)
{
    int64_t bytes = 0;
    struct partition_id id = {.topic = topic->id};
    for (; id.partition < topic->n_partitions; id.partition++) {
        const struct partition *p = shard_find_partition(s, &id);
        if (p != NULL &&
            disk_space_runs_low(
                data_dir(s->broker->dirs, shard_replica_dir(s, &id))->space)) {
            bytes += partition_size_bytes(p);
        }
    }
    return bytes;
}

static void call_done(struct metadata_call *call)
{
    struct early_purge *purge = call->arg;
    shard_task_end(&purge->task);
}

static void call_start(struct shard_task *task)
{
    struct early_purge *purge = task->arg;
    purge->call = (struct metadata_call){.cb = call_done, .arg = purge};
    metadata_purge_topic(broker_metadata(task->to->broker), &purge->topic,
                         false, CALL_MS, &purge->call);
}

static void call_finish(struct shard_task *task)
{
    struct early_purge *purge = task->arg;
    bool pause = purge->bytes >= PAUSE_BYTES || purge->call.error != KAFKA_NONE;
    purge->calling = false;
    if (purge->shard == NULL) {
        mem_free(purge);
    } else {
        env_timer_start(&purge->timer, pause ? PAUSE_MS : 1);
    }
}

static void request_purge(struct early_purge *purge,
                          const struct image_topic *topic)
{
    struct broker_shard *s = purge->shard;
    log_warn("disk",
             "disk space is low: purging a deleted topic before its grace "
             "period ends topic=%s bytes=%lld",
             topic->name, (long long)purge->bytes);
    purge->topic = (struct metadata_topic_ref){.id = topic->id};
    purge->calling = true;
    purge->task = (struct shard_task){
        .start = call_start, .finish = call_finish, .arg = purge};
    shard_task_begin(&purge->task, s, broker_shard(s->broker, 0));
}

static void check(struct env_timer *timer)
{
    struct early_purge *purge = timer->arg;
    struct broker_shard *s = purge->shard;
    const struct image_topic *const *topics;
    int n = image_deleted_topics(s->image, &topics);
    bool low = s->caught_up && any_runs_low(s->broker->dirs);
    for (int i = 0; i < n && low; i++) {
        purge->bytes = bytes_on_low_disks(s, topics[i]);
        if (purge->bytes > 0) {
            request_purge(purge, topics[i]);
            return;
        }
    }
    if (n > 0) {
        env_timer_start(timer, CHECK_MS);
    }
}

void early_purge_watch(struct broker_shard *s)
{
    if (s->closing) {
        return;
    }
    struct early_purge *purge = s->early_purge;
    if (purge == NULL) {
        purge = s->early_purge = mem_zalloc(sizeof *purge);
        purge->shard = s;
        env_timer_init(s->env, &purge->timer, check, purge);
    }
    if (!purge->calling && !env_timer_running(&purge->timer)) {
        env_timer_start(&purge->timer, 0);
    }
}

void early_purge_stop(struct broker_shard *s)
{
    struct early_purge *purge = s->early_purge;
    if (purge == NULL) {
        return;
    }
    s->early_purge = NULL;
    purge->shard = NULL;
    env_timer_stop(&purge->timer);
    if (!purge->calling) {
        mem_free(purge);
    }
}

#include "broker/disk/early_purge.h"

#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/image/topic_history.h"

#define CHECK_MS 250
/* The pause after a purge, in which the topic's files are deleted and the free
 * space is measured again. */
#define PAUSE_MS 2000
/* There is no pause after purging a topic with less local data than this. */
#define PAUSE_BYTES (1 << 20)
/* A crash may have left unfinished copies. The start deletes them, and their
 * space is free within this time. */
#define STARTUP_MS 10000
#define CALL_MS 5000

struct early_purge {
    /* NULL if early_purge_stop was called during a query or purge. */
    struct broker_shard *shard;
    struct env_timer timer;
    struct shard_task task;
    struct metadata_call call;
    struct metadata_topic_ref topic;
    /* Size and deletion time of `topic`; `bytes` is 0 if no topic was found. */
    int64_t bytes, deleted_ms;
    uint64_t not_before_ms;
    unsigned next_shard;
    bool busy;
};

static bool any_needs_purge(struct data_dirs *dirs)
{
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        if (disk_space_needs_purge(data_dir(dirs, i)->space)) {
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
            disk_space_needs_purge(
                data_dir(s->broker->dirs, shard_replica_dir(s, &id))->space)) {
            bytes += partition_size_bytes(p);
        }
    }
    return bytes;
}

/* Finds the oldest deleted topic with data on a nearly full disk. Runs on each
 * shard in turn. */
static void find_oldest(struct shard_task *task)
{
    struct early_purge *purge = task->arg;
    struct broker_shard *s = task->to;
    const struct image_topic *const *topics = NULL;
    int n = s->closing ? 0 : image_deleted_topics(s->image, &topics);
    for (int i = 0; i < n; i++) {
        const struct image_topic *t = topics[i];
        /* A tiered topic frees its space by uploading, and a purge would also
         * delete its remote history. */
        int64_t bytes = t->tiered ? 0 : bytes_on_low_disks(s, t);
        if (purge->bytes > 0 && uuid_equal(&t->id, &purge->topic.id)) {
            purge->bytes += bytes;
        } else if (bytes > 0 && (purge->bytes == 0 ||
                                 t->history->changed_ms < purge->deleted_ms)) {
            purge->topic.id = t->id;
            purge->bytes = bytes;
            purge->deleted_ms = t->history->changed_ms;
        }
    }
    shard_task_end(task);
}

static void finish(struct early_purge *purge, uint64_t pause_ms)
{
    purge->busy = false;
    if (purge->shard == NULL) {
        mem_free(purge);
    } else {
        env_timer_start(&purge->timer, pause_ms);
    }
}

static void purged(struct metadata_call *call)
{
    struct early_purge *purge = call->arg;
    bool pause = purge->bytes >= PAUSE_BYTES || call->error != KAFKA_NONE;
    finish(purge, pause ? PAUSE_MS : 1);
}

static void request_purge(struct early_purge *purge)
{
    struct broker_shard *s = purge->shard;
    const struct image_topic *topic =
        s != NULL && purge->bytes > 0
            ? image_stored_topic(s->image, &purge->topic.id)
            : NULL;
    if (topic == NULL) {
        finish(purge, CHECK_MS);
        return;
    }
    log_warn("disk",
             "disk space is low: purging a deleted topic before its grace "
             "period ends topic=%s bytes=%lld",
             topic->name, (long long)purge->bytes);
    purge->call = (struct metadata_call){.cb = purged, .arg = purge};
    metadata_purge_topic(broker_metadata(s->broker), &purge->topic, false,
                         CALL_MS, &purge->call);
}

static void visit_next_shard(struct shard_task *task)
{
    struct early_purge *purge = task->arg;
    struct broker_shard *s = purge->shard;
    if (s != NULL && purge->next_shard < broker_n_shards(s->broker)) {
        shard_task_begin(task, s, broker_shard(s->broker, purge->next_shard++));
    } else {
        request_purge(purge);
    }
}

static void check(struct env_timer *timer)
{
    struct early_purge *purge = timer->arg;
    struct broker_shard *s = purge->shard;
    const struct image_topic *const *topics;
    if (image_deleted_topics(s->image, &topics) == 0) {
        return;
    }
    if (!s->caught_up) {
        purge->not_before_ms = env_now_ms(s->env) + STARTUP_MS;
    }
    if (env_now_ms(s->env) < purge->not_before_ms ||
        !any_needs_purge(s->broker->dirs)) {
        env_timer_start(timer, CHECK_MS);
        return;
    }
    purge->busy = true;
    purge->bytes = 0;
    purge->next_shard = 0;
    purge->task = (struct shard_task){
        .start = find_oldest, .finish = visit_next_shard, .arg = purge};
    visit_next_shard(&purge->task);
}

void early_purge_watch(struct broker_shard *s)
{
    if (s->closing || s->index > 0) {
        return;
    }
    struct early_purge *purge = s->early_purge;
    if (purge == NULL) {
        purge = s->early_purge = mem_zalloc(sizeof *purge);
        purge->shard = s;
        env_timer_init(s->env, &purge->timer, check, purge);
    }
    if (!purge->busy && !env_timer_running(&purge->timer)) {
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
    if (!purge->busy) {
        mem_free(purge);
    }
}

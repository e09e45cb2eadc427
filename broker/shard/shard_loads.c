#include "broker/shard/shard_loads.h"

#include "base/assert.h"
#include "base/env/stored_file.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/limits.h"
#include "metadata/image/topic_history.h"
#include "partition/load/opening.h"

struct shard_load {
    struct group_creation creation; /* its id is the hash key */
    struct shard_partition *sp;
    struct partition *partition;
    struct partition_config config;
    char *name;
    struct env_work work;
    struct env_timer again;
    bool working;   /* a worker has the partition */
    bool deferred;  /* it was not opened at once; the image may have changed */
    bool deleted;   /* it is to be deleted */
    bool cancelled; /* it has left s->loads, and waits for its worker */
    UT_hash_handle hh;
};

static struct shard_load *find(const struct broker_shard *s,
                               const struct partition_id *id)
{
    struct shard_load *l = NULL;
    HASH_FIND(hh, s->loads, id, sizeof *id, l);
    return l;
}

bool shard_is_loading(const struct broker_shard *s,
                      const struct partition_id *id)
{
    return find(s, id) != NULL;
}

bool shard_load_delete(struct broker_shard *s, const struct partition_id *id)
{
    struct shard_load *l = find(s, id);
    if (l != NULL) {
        l->deleted = true;
    }
    return l != NULL;
}

/* NULL: the topic is gone. */
static const struct image_topic *topic_of(const struct shard_load *l)
{
    const struct partition_id *id = &l->creation.id;
    const struct image_topic *topic =
        image_stored_topic(l->sp->shard->image, &id->topic);
    return topic != NULL && id->partition < topic->n_partitions ? topic : NULL;
}

/* ---- the end of a load --------------------------------------------------- */
static void leave(struct shard_load *l)
{
    struct broker_shard *s = l->sp->shard;
    ASSERT(!l->cancelled && find(s, &l->creation.id) == l);
    HASH_DEL(s->loads, l);
    atomic_fetch_sub(&s->broker->n_loading, 1);
    env_timer_stop(&l->again);
}

static void load_free(struct shard_load *l)
{
    ASSERT(!l->working && !env_timer_running(&l->again));
    mem_free(l->name);
    mem_free(l);
}

/* Frees a replica that was not opened, as soon as no worker has it. */
static void discard(struct shard_load *l)
{
    l->cancelled = true;
    if (!l->working) {
        partition_discard(l->partition);
        mem_free(l->sp);
        load_free(l);
    }
}

static void finish(struct shard_load *l, enum err status)
{
    struct broker_shard *s = l->sp->shard;
    const struct group_creation creation = l->creation;
    const struct partition_id *id = &creation.id;
    const struct image_topic *topic = topic_of(l);
    bool deleted = l->deleted, deferred = l->deferred;
    leave(l);
    if (status == ERR_OK) {
        shard_offline_forget(s, id);
        l->sp->partition = l->partition;
        shard_partition_opened(l->sp, topic);
        load_free(l);
    } else {
        shard_open_failed(s, id, status);
        discard(l);
    }
    if (!deferred) {
        return;
    }
    if (deleted) {
        shard_partition_delete(s, id);
    }
    /* The same replica is not opened again after a failure. */
    if (topic != NULL &&
        (status == ERR_OK || deleted ||
         shard_own_replica(s, id, &topic->partitions[id->partition]) !=
             creation.self)) {
        shard_partition_members(s, topic, id->partition);
    }
    shard_partitions_loaded(s);
}

void shard_loads_fail(struct broker_shard *s, int dir)
{
    struct shard_load *l, *next;
    HASH_ITER(hh, s->loads, l, next)
    {
        if (l->sp->dir == dir) {
            finish(l, ERR_IO);
        }
    }
}

void shard_loads_stop(struct broker_shard *s)
{
    while (s->loads != NULL) {
        struct shard_load *l = s->loads;
        leave(l);
        discard(l);
    }
}

/* ---- loading ------------------------------------------------------------- */
static void try_start(struct shard_load *l);

static void resume(struct shard_load *l)
{
    struct broker_shard *s = l->sp->shard;
    const struct image_topic *topic = topic_of(l);
    if (atomic_load(&data_dir(s->broker->dirs, l->sp->dir)->failed)) {
        finish(l, ERR_IO);
        return;
    }
    if (topic != NULL) {
        l->config = shard_topic_settings(s, topic);
    }
    try_start(l);
}

static void load_run(struct env_work *work)
{
    partition_load(((struct shard_load *)work->arg)->partition);
}

static void load_done(struct env_work *work)
{
    struct shard_load *l = work->arg;
    ASSERT(l->working && l->sp->shard->n_load_jobs > 0);
    l->working = false;
    l->sp->shard->n_load_jobs--;
    if (l->cancelled) {
        discard(l);
    } else {
        resume(l);
    }
}

static void load_again(struct env_timer *timer)
{
    resume(timer->arg);
}

static void try_start(struct shard_load *l)
{
    struct shard_partition *sp = l->sp;
    struct broker_shard *s = sp->shard;
    ASSERT(!l->working && !l->cancelled);
    /* The Raft group may call back while it starts. */
    HASH_ADD(hh, s->partitions, id, sizeof sp->id, sp);
    enum err e = partition_start(l->partition, &l->creation, &l->config);
    if (e != ERR_OK) {
        HASH_DEL(s->partitions, sp);
    }
    if (e != ERR_OK && e != ERR_NOT_READY) {
        log_error(
            "broker", "cannot open the local replica of partition %s: %s%s",
            l->name, err_text(e), e == ERR_CORRUPT ? ". " HOT_COPY_HINT : "");
    }
    if (e == ERR_NOT_READY) {
        l->deferred = l->working = true;
        s->n_load_jobs++;
        l->work =
            (struct env_work){.run = load_run, .done = load_done, .arg = l};
        env_disk_read_submit(
            s->env,
            sp->dir == 0 ? "" : data_dir(s->broker->dirs, sp->dir)->path,
            &l->work);
    } else if (err_is_shortage(e)) {
        l->deferred = true;
        env_timer_start(&l->again, LIMIT_OPEN_AGAIN_MS);
    } else {
        finish(l, e);
    }
}

void shard_load_begin(struct shard_partition *sp, struct partition *p,
                      const struct group_creation *creation, const char *name,
                      const struct partition_config *config)
{
    struct broker_shard *s = sp->shard;
    struct shard_load *l = mem_zalloc(sizeof *l);
    ASSERT(!shard_is_loading(s, &creation->id) && !s->closing);
    l->creation = *creation;
    l->sp = sp;
    l->partition = p;
    l->config = *config;
    l->name = mem_strdup(name);
    env_timer_init(s->env, &l->again, load_again, l);
    HASH_ADD(hh, s->loads, creation.id, sizeof creation->id, l);
    atomic_fetch_add(&s->broker->n_loading, 1);
    try_start(l);
}

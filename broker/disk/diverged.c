#include "broker/disk/diverged.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/restore/file_restore.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/relocations.h"
#include "metadata/image/topic_history.h"
#include "partition/storage/removal/removal.h"
#include "raft/recovery/divergence.h"
#include "raft/recovery/unusable.h"

#define FOLDER "diverged"
#define LOOK_MS 1000
#define STEP_MS 20
#define MOVES_AT_ONCE 16

enum stage { FLUSHING, CLOSING, EMPTIED };

struct replica {
    struct replica *next;
    struct partition_id id;
    replica_id replica;
    enum stage stage;
    enum divergence cause;
    int64_t end_offset;
    bool failure_logged;
    struct diverged *diverged;
    const char *data_dir;
    /* While `moving`, a worker owns the fields below. */
    bool moving;
    struct env_work work;
    char *from, *to; /* `to` is NULL until the first attempt */
    enum err status;
    bool has_files;
};

struct diverged {
    struct broker_shard *shard;
    struct env_timer timer;
    uint64_t seen; /* raft_host_divergences */
    struct replica *replicas;
    int n_moving;
};

static const char *cause_text(enum divergence cause)
{
    return cause == DIVERGENCE_FORCED
               ? "A forced recovery has chosen a replica without them"
               : "Another broker has lost writes that it had fsynced, for "
                 "example from a volatile disk cache in a power failure, or by "
                 "a restore from an old copy";
}

/* ---- the folder ---------------------------------------------------------- */
/* Chooses a path that no earlier divergence has used. */
static void choose_path(struct env *env, const char *dir, const char *name,
                        char path[LIMIT_PATH])
{
    unsigned number = 1;
    do {
        snprintf(path, LIMIT_PATH, "%s/" FOLDER "/%s.%u", dir, name, number++);
    } while (!env_path_is_missing(env, path) && number < 1000);
}

static void note_name(void *arg, const char *name)
{
    (void)name;
    *(bool *)arg = true;
}

bool diverged_files_exist(struct env *env, struct data_dirs *dirs)
{
    bool any = false;
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        char path[LIMIT_PATH];
        const struct data_dir *dir = data_dir(dirs, i);
        snprintf(path, sizeof path, "%s/" FOLDER, dir->path);
        if (!atomic_load(&dir->failed) && !env_path_is_missing(env, path) &&
            err_is_shortage(env_dir_list(env, path, note_name, &any))) {
            return true;
        }
    }
    return any;
}

/* ---- the metadata -------------------------------------------------------- */
/* After a forced recovery the operator decides (quorum_recovery.h). */
static bool metadata_has_diverged(const struct broker *b)
{
    const struct group *g =
        b->metadata == NULL ? NULL : metadata_group(b->metadata);
    return g != NULL && group_divergence(g) == DIVERGENCE_LOST_WRITES;
}

void diverged_set_metadata_aside(struct broker *b)
{
    char to[LIMIT_PATH];
    choose_path(b->env, b->dir, "metadata", to);
    enum err e = removal_move_files(b->env, b->dir, "metadata-", to);
    broker_fail(b,
                "The controller lacks metadata changes that are committed on "
                "this broker. %s. This broker may have the only copy of "
                "acknowledged records, so keep its data directory. Start it "
                "again: it rejoins the cluster, and keeps those records. Its "
                "old metadata %s %.300s%s%s",
                cause_text(DIVERGENCE_LOST_WRITES),
                e == ERR_OK ? "is in" : "could not be moved to", to,
                e == ERR_OK ? "" : ": ", e == ERR_OK ? "" : err_text(e));
}

/* ---- partitions ---------------------------------------------------------- */
static struct replica *find(const struct diverged *d,
                            const struct partition_id *id)
{
    struct replica *r = d->replicas;
    while (r != NULL && !partition_id_equal(&r->id, id)) {
        r = r->next;
    }
    return r;
}

bool diverged_holds(const struct diverged *d, const struct partition_id *id)
{
    const struct replica *r = find(d, id);
    return r != NULL && r->stage != FLUSHING;
}

static void replica_free(struct replica *r)
{
    ASSERT(!r->moving);
    mem_free(r->from);
    mem_free(r->to);
    mem_free(r);
}

static struct group *diverged_group(const struct shard_partition *sp)
{
    struct group *g = sp == NULL || sp->partition == NULL
                          ? NULL
                          : partition_group(sp->partition);
    return g != NULL && group_divergence(g) != DIVERGENCE_NONE &&
                   !group_is_alone(g)
               ? g
               : NULL;
}

static void find_diverged(struct diverged *d)
{
    for (const struct shard_partition *sp = d->shard->partitions; sp != NULL;
         sp = sp->hh.next) {
        if (diverged_group(sp) != NULL && find(d, &sp->id) == NULL) {
            struct replica *r = mem_zalloc(sizeof *r);
            r->id = sp->id;
            r->diverged = d;
            LL_PREPEND(d->replicas, r);
        }
    }
}

/* Returns false if the replica is gone. */
static bool close_when_flushed(struct broker_shard *s, struct replica *r)
{
    ASSERT(r->stage == FLUSHING && r->from == NULL);
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, s->partitions, &r->id, sizeof r->id, sp);
    struct group *g = diverged_group(sp);
    if (g == NULL) {
        return false;
    }
    /* This request cancels a move to another data directory. */
    if (relocation_request(s, &r->id, sp->dir) != KAFKA_NONE ||
        !group_flush_applied(g)) {
        return true;
    }
    const char *from = partition_dir(sp->partition);
    r->data_dir = data_dir(s->broker->dirs, sp->dir)->path;
    r->replica = sp->replica;
    r->cause = group_divergence(g);
    r->end_offset = partition_high_watermark(sp->partition).v;
    if (!shard_try_close_replica(s, sp, 0)) {
        r->stage = CLOSING;
        r->from = mem_strdup(from);
    }
    return true;
}

/* One rename moves all files. If a crash left some of them behind, the recovery
 * of the replica would delete those. */
static enum err move_directory(struct env *env, const char *from,
                               const char *to)
{
    char to_parent[LIMIT_PATH];
    bool has_files = false;
    snprintf(to_parent, sizeof to_parent, "%.*s", (int)(strrchr(to, '/') - to),
             to);
    enum err e = env_dir_list(env, from, note_name, &has_files);
    if (e == ERR_OK && has_files) {
        e = env_dir_sync(env, from);
        e = e == ERR_OK ? env_dir_make(env, to_parent) : e;
        e = e == ERR_OK ? env_file_rename(env, from, to) : e;
    }
    e = e == ERR_NOT_FOUND && env_path_is_missing(env, from) ? ERR_OK : e;
    if (e == ERR_OK && !env_path_is_missing(env, to)) {
        e = env_dir_sync(env, to_parent); /* also for an earlier attempt */
        /* This also fsyncs the old parent. */
        e = e == ERR_OK ? env_dir_make(env, from) : e;
    }
    return e;
}

static void move_run(struct env_work *work)
{
    struct replica *r = work->arg;
    char to[LIMIT_PATH];
    if (r->to == NULL) {
        choose_path(work->env, r->data_dir, strrchr(r->from, '/') + 1, to);
        r->to = mem_strdup(to);
    }
    r->status = move_directory(work->env, r->from, r->to);
    r->has_files = !env_path_is_missing(work->env, r->to);
}

static void move_done(struct env_work *work)
{
    struct replica *r = work->arg;
    struct broker_shard *s = r->diverged->shard;
    enum err e = r->status;
    ASSERT(r->moving && r->stage == CLOSING && r->diverged->n_moving > 0);
    r->moving = false;
    r->diverged->n_moving--;
    if (e != ERR_OK) {
        if (!r->failure_logged) {
            log_error("disk",
                      "the leader lacks records that are committed in %s, and "
                      "they cannot be moved to %s: %s. The replica stays "
                      "closed, and the move is retried",
                      r->from, r->to, err_text(e));
        }
        r->failure_logged = true;
        return;
    }
    if (!r->has_files) {
        log_warn("disk",
                 "the leader lacks entries that are committed in %s, none of "
                 "which has records. %s. The replica now copies the leader",
                 r->from, cause_text(r->cause));
    } else {
        atomic_store(&s->broker->has_diverged_files, true);
        log_error("disk",
                  "the leader lacks committed records. %s. This replica's "
                  "records before offset %lld are kept in %s: read them with "
                  "`flotilla log dump`. The replica now copies the leader",
                  cause_text(r->cause), (long long)r->end_offset, r->to);
    }
    /* After a stop, the next start finds that the files are missing. */
    if (s->host != NULL && raft_host_may_open(s->host, &r->id)) {
        raft_host_discard(s->host, &r->id);
        r->stage = EMPTIED;
    }
}

static void reopen(struct broker_shard *s, const struct replica *r)
{
    const struct image_topic *topic =
        image_stored_topic(s->image, &r->id.topic);
    if (topic == NULL || r->id.partition >= topic->n_partitions) {
        return;
    }
    if (shard_own_replica(s, &r->id, &topic->partitions[r->id.partition]) ==
        0) {
        shard_partition_abandon(s, topic, r->id.partition, r->replica);
    } else {
        shard_partition_open(s, topic, r->id.partition);
    }
}

/* Returns false when the replica needs nothing more. */
static bool advance(struct broker_shard *s, struct replica *r)
{
    if (r->moving) {
        return true;
    }
    if (r->stage == FLUSHING) {
        return close_when_flushed(s, r);
    }
    if (r->stage == EMPTIED) {
        return raft_host_awaits_checkpoint(s->host);
    }
    ASSERT(r->stage == CLOSING && r->from != NULL);
    if (raft_host_may_open(s->host, &r->id) &&
        !partition_shard_has_dir(s->partitions_of, strrchr(r->from, '/') + 1) &&
        r->diverged->n_moving < MOVES_AT_ONCE) {
        r->moving = true;
        r->diverged->n_moving++;
        r->work =
            (struct env_work){.run = move_run, .done = move_done, .arg = r};
        env_work_submit(s->env, ENV_POOL_IO, &r->work);
    }
    return raft_host_find(s->host, &r->id) != NULL;
}

static void step(struct env_timer *timer)
{
    struct diverged *d = timer->arg;
    struct broker_shard *s = d->shard;
    struct replica *r, *next;
    if (s->host != NULL && raft_host_divergences(s->host) != d->seen) {
        d->seen = raft_host_divergences(s->host);
        find_diverged(d);
    }
    LL_FOREACH_SAFE(d->replicas, r, next)
    {
        if (!advance(s, r)) {
            LL_DELETE(d->replicas, r);
            if (r->stage == EMPTIED) {
                reopen(s, r);
            }
            replica_free(r);
        }
    }
    env_timer_start(timer, d->replicas != NULL ? STEP_MS : LOOK_MS);
    /* The stop flushes the committed records, so that none is taken for an
     * uncommitted one and truncated after the restart. */
    if (s->index == 0 && !s->broker->stopping &&
        metadata_has_diverged(s->broker)) {
        s->broker->metadata_diverged = true;
        broker_stop(s->broker);
    }
}

/* ---- life cycle ---------------------------------------------------------- */
struct diverged *diverged_start(struct broker_shard *s)
{
    struct diverged *d = mem_zalloc(sizeof *d);
    d->shard = s;
    env_timer_init(s->env, &d->timer, step, d);
    env_timer_start(&d->timer, LOOK_MS);
    return d;
}

void diverged_stop(struct diverged *d)
{
    env_timer_stop(&d->timer);
}

bool diverged_is_busy(const struct diverged *d)
{
    return d->n_moving > 0;
}

void diverged_free(struct diverged *d)
{
    struct replica *r, *next;
    diverged_stop(d);
    LL_FOREACH_SAFE(d->replicas, r, next)
    {
        replica_free(r);
    }
    mem_free(d);
}

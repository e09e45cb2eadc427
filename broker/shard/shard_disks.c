#include "broker/shard/shard_disks.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/env/scheduler/env_device.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/disk_usage.h"
#include "broker/disk/diverged.h"
#include "broker/disk/kept_count.h"
#include "broker/disk/relocations.h"
#include "broker/disk/startup_files.h"
#include "broker/shard/shard_loads.h"
#include "broker/shard/shard_salvage.h"
#include "broker/shard/traffic.h"
#include "broker/peers/peer_status.h"
#include "metadata/member/stored_files.h"
#include "partition/stall.h"
#include "metadata/placement/drain.h"
#include "raft/host/disk.h"

/* How long a leader may try to transfer leadership before it is closed. */
#define HAND_OVER_MS 2000
#define POLL_MS 10
/* Replicas closed per event loop iteration, so that peers are still served. */
#define CLOSES_PER_STEP 64
/* Interval between directory checks, which cost a few system calls each. */
#define WATCH_MS 1000

struct shard_disk {
    struct raft_disk raft;
    struct broker_shard *shard;
    int dir;
    uint64_t until_ms; /* deadline for leadership transfers; 0: not failed */
};

struct shard_offline {
    struct partition_id id; /* hash key */
    bool corrupt; /* the disk works, but the replica's files are corrupt */
    UT_hash_handle hh;
};

/* The directory of a partition's newest replica, if it was set after
 * startup. */
struct shard_moved {
    struct partition_id id; /* hash key */
    replica_id replica;
    int dir;
    UT_hash_handle hh;
};

/* Periodic check, on shard 0, that the data directories are still
 * accessible, and have the files that the next start needs. It also counts the
 * kept files. */
struct watch {
    struct env_timer timer;
    struct env_work work;
    struct broker_shard *shard;
    struct shard_disks *disks; /* NULL if freed during a check */
    bool checking, over;
    log_index snapshot; /* of the metadata */
    struct startup_files files;
    enum err found[LIMIT_DATA_DIRS];
    /* Counting is a separate job, so that it delays no check. */
    struct kept_count kept;
    struct env_work count_work;
    bool counting;
};

struct shard_disks {
    struct watch *watch;
    struct kept_totals kept; /* a copy that no worker writes */
    struct diverged *diverged;
    struct shard_moved *moved;
    struct shard_disk *all; /* one per directory; the first holds the WAL */
    struct shard_offline *offline;
    uint64_t offline_version;
    struct env_timer timer;
};

/* ---- offline ------------------------------------------------------------- */
static struct shard_offline *offline_find(const struct broker_shard *s,
                                          const struct partition_id *id)
{
    struct shard_offline *one = NULL;
    HASH_FIND(hh, s->disks->offline, id, sizeof *id, one);
    return one;
}

static void offline_add(struct broker_shard *s, const struct partition_id *id)
{
    if (offline_find(s, id) == NULL) {
        struct shard_offline *one = mem_zalloc(sizeof *one);
        one->id = *id;
        HASH_ADD(hh, s->disks->offline, id, sizeof one->id, one);
        s->disks->offline_version++;
        data_dirs_offline(s->broker->dirs, 1);
    }
}

bool shard_is_offline(const struct broker_shard *s,
                      const struct partition_id *id)
{
    return offline_find(s, id) != NULL;
}

void shard_open_failed(struct broker_shard *s, const struct partition_id *id,
                       enum err why)
{
    offline_add(s, id);
    offline_find(s, id)->corrupt = why == ERR_CORRUPT;
}

bool shard_is_corrupt(const struct broker_shard *s,
                      const struct partition_id *id)
{
    const struct shard_offline *one = offline_find(s, id);
    return one != NULL && one->corrupt;
}

void shard_offline_report(const struct broker_shard *s,
                          struct peer_report *report)
{
    node_id self = broker_node(s->broker);
    for (const struct shard_offline *one = s->disks->offline; one != NULL;
         one = one->hh.next) {
        peer_report_add(report, &one->id, &self, 1);
    }
}

uint64_t shard_offline_version(const struct broker_shard *s)
{
    return s->disks->offline_version;
}

uint64_t shard_full_report(const struct broker_shard *s,
                           struct peer_report *report)
{
    struct data_dirs *dirs = s->broker->dirs;
    bool full[LIMIT_DATA_DIRS] = {false}, any = false;
    uint64_t checksum = 0;
    for (int i = 1; i < data_dirs_count(dirs); i++) {
        full[i] = !atomic_load(&data_dir(dirs, i)->failed) &&
                  disk_space_level(data_dir(dirs, i)->space) != DISK_ROOM;
        any = any || full[i];
    }
    for (const struct shard_partition *sp = any ? s->partitions : NULL;
         sp != NULL; sp = sp->hh.next) {
        if (full[sp->dir]) {
            checksum += (uint64_t)sp->hh.hashv + 1;
            if (report != NULL) {
                peer_report_add_full(report, &sp->id);
            }
        }
    }
    return checksum;
}

bool shard_offline_forget(struct broker_shard *s, const struct partition_id *id)
{
    struct shard_offline *one = offline_find(s, id);
    if (one == NULL) {
        return false;
    }
    HASH_DEL(s->disks->offline, one);
    mem_free(one);
    s->disks->offline_version++;
    data_dirs_offline(s->broker->dirs, -1);
    return true;
}

enum kafka_error shard_absent_error(const struct broker_shard *s,
                                    const struct partition_id *id)
{
    const struct image_topic *topic = image_topic_by_id(s->image, &id->topic);
    node_id leader = -1;
    int32_t epoch;
    if (offline_find(s, id) == NULL || topic == NULL ||
        id->partition >= topic->n_partitions) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    shard_leader_of(s, topic, id->partition, &leader, &epoch);
    return leader < 0 || leader == broker_node(s->broker)
               ? KAFKA_KAFKA_STORAGE_ERROR
               : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* ---- replica directories ------------------------------------------------- */
void shard_place_changed(struct broker_shard *s, const struct partition_id *id,
                         replica_id replica, int dir)
{
    struct shard_moved *one = NULL;
    HASH_FIND(hh, s->disks->moved, id, sizeof *id, one);
    if (one == NULL) {
        one = mem_zalloc(sizeof *one);
        one->id = *id;
        HASH_ADD(hh, s->disks->moved, id, sizeof one->id, one);
    }
    one->replica = replica;
    one->dir = dir;
}

void shard_place_forget(struct broker_shard *s, const struct partition_id *id)
{
    struct shard_moved *one = NULL;
    HASH_FIND(hh, s->disks->moved, id, sizeof *id, one);
    if (one != NULL) {
        HASH_DEL(s->disks->moved, one);
        mem_free(one);
    }
}

unsigned shard_places_changed(const struct broker_shard *s)
{
    return HASH_COUNT(s->disks->moved);
}

/* Like data_dirs_of_replica, but includes changes since startup. */
static int known_dir(const struct broker_shard *s,
                     const struct partition_id *id, replica_id replica)
{
    const struct shard_moved *one = NULL;
    HASH_FIND(hh, s->disks->moved, id, sizeof *id, one);
    return one != NULL && one->replica == replica
               ? one->dir
               : data_dirs_of_replica(s->broker->dirs, &id->topic, replica);
}

int shard_place(struct broker_shard *s, const struct partition_id *id,
                replica_id replica, struct partition_place *out)
{
    struct data_dirs *dirs = s->broker->dirs;
    int dir = known_dir(s, id, replica);
    bool lost =
        dir == DATA_DIR_IN_DOUBT || (dir < 0 && data_dirs_lack_one(dirs) &&
                                     partition_has_files(s->partitions_of, id));
    if (lost || (dir >= 0 && atomic_load(&data_dir(dirs, dir)->failed))) {
        offline_add(s, id);
        return -1;
    }
    out->is_new = dir < 0 && !data_dirs_lack_one(dirs);
    if (dir < 0) {
        /* A new replica. Below LEVEL_DIRECTORIES, use the first directory,
         * because older releases search no other. */
        dir = image_level(s->image) < LEVEL_DIRECTORIES
                  ? 0
                  : data_dirs_choose(
                        dirs,
                        image_broker_config(s->image, broker_node(s->broker),
                                            CORDON_KEY),
                        disk_usage_high_percent(s));
    }
    out->dir = data_dir(dirs, dir)->partitions;
    out->disk = dir == 0 ? NULL : &s->disks->all[dir].raft;
    return dir;
}

bool shard_holds_closed(const struct broker_shard *s,
                        const struct partition_id *id)
{
    return relocation_holds(s, id) || diverged_holds(s->disks->diverged, id);
}

int shard_replica_dir(const struct broker_shard *s,
                      const struct partition_id *id)
{
    const struct shard_partition *sp = NULL;
    HASH_FIND(hh, s->partitions, id, sizeof *id, sp);
    return sp == NULL ? -1 : sp->dir;
}

/* ---- a directory has failed ---------------------------------------------- */
bool shard_try_close_replica(struct broker_shard *s, struct shard_partition *sp,
                             uint64_t until_ms)
{
    struct group *g = partition_group(sp->partition);
    struct partition_id id = sp->id;
    struct group_role role = partition_role(sp->partition);
    bool led = role.leader == broker_node(s->broker);
    bool leads = role.is_leader && group_n_members(g) > 1 &&
                 env_now_ms(s->env) < until_ms;
    if (leads && !sp->handed_over) {
        sp->handed_over = group_transfer(g, -1) == ERR_OK;
        return true;
    }
    /* g is NULL if the Raft group was already closed because the state it
     * received was unreadable. */
    if ((leads && group_is_handing_over(g)) ||
        (g != NULL && !raft_host_shelve(s->host, g))) {
        return true;
    }
    partition_fail_closing(sp->partition);
    /* Record the directory, in case the replica was created after startup. */
    shard_place_changed(s, &id, sp->replica, sp->dir);
    past_traffic_add(s, &id.topic, sp->partition);
    HASH_DEL(s->partitions, sp); /* the close callback frees `sp` */
    if (sp->log != NULL) {
        replicated_partition_closed(sp->log, sp->partition, id.partition);
    }
    if (led) { /* Mark the leader as unknown, until a later term is reported. */
        shard_leader_tell(s, &id, -1, 0);
    }
    return false;
}

/* Returns true if the replica is still open and the caller must retry. */
static bool take_offline(struct broker_shard *s, struct shard_partition *sp,
                         uint64_t until_ms)
{
    struct partition_id id = sp->id;
    if (shard_try_close_replica(s, sp, until_ms)) {
        return true;
    }
    offline_add(s, &id);
    return false;
}

static void close_failed_replicas(struct env_timer *timer)
{
    struct broker_shard *s = timer->arg;
    struct shard_partition *sp, *next;
    int n = 0;
    bool waits = false;
    HASH_ITER(hh, s->partitions, sp, next)
    {
        uint64_t until_ms = s->disks->all[sp->dir].until_ms;
        if (until_ms == 0 || sp->partition == NULL) {
            continue;
        }
        if (++n > CLOSES_PER_STEP) {
            waits = true;
            break;
        }
        waits = take_offline(s, sp, until_ms) || waits;
    }
    if (waits) {
        env_timer_start(timer, POLL_MS);
    }
}

struct failure_notice {
    struct env_post post;
    struct broker_shard *shard;
    int dir;
};

static void on_failure_notice(struct env_post *post)
{
    struct failure_notice *notice = post->arg;
    struct broker_shard *s = notice->shard;
    if (s->disks != NULL && !s->closing) {
        struct shard_disk *disk = &s->disks->all[notice->dir];
        disk->until_ms = env_now_ms(s->env) + HAND_OVER_MS;
        raft_disk_fail(&disk->raft, ERR_IO);
        env_timer_start(&s->disks->timer, 0);
        shard_loads_fail(s, notice->dir);
    }
    mem_free(notice);
}

void shard_disks_fail(struct broker_shard *s, int dir, enum err status)
{
    struct broker *b = s->broker;
    struct data_dir *d = data_dir(b->dirs, dir);
    ASSERT(dir > 0);
    if (atomic_exchange(&d->failed, true)) {
        return;
    }
    log_error("disk",
              "the data directory %s has failed: %s; its replicas are offline, "
              "and other brokers lead their partitions. Repair or replace the "
              "disk, then restart the broker",
              d->path, err_text(status));
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        struct failure_notice *notice = mem_zalloc(sizeof *notice);
        notice->post =
            (struct env_post){.cb = on_failure_notice, .arg = notice};
        notice->shard = b->shards[i];
        notice->dir = dir;
        env_post(b->shards[i]->env, &notice->post);
    }
}

static void disk_failed(struct raft_disk *raft, enum err status)
{
    struct shard_disk *disk = raft->arg;
    shard_disks_fail(disk->shard, disk->dir, status);
}

/* ---- directory checks ---------------------------------------------------- */
static void watch_run(struct env_work *work)
{
    struct watch *w = work->arg;
    struct broker *b = w->shard->broker;
    startup_files_check(&w->files, work->env, b, w->snapshot);
    for (int i = 1; i < data_dirs_count(b->dirs); i++) {
        const struct data_dir *dir = data_dir(b->dirs, i);
        w->found[i] =
            atomic_load(&dir->failed)
                ? ERR_OK
                : data_dir_check_mounted(work->env, dir, broker_node(b));
    }
    data_dirs_forget_missing(work->env, b->dirs);
    atomic_store(&b->has_diverged_files,
                 diverged_files_exist(work->env, b->dirs));
}

static void watch_free_if_idle(struct watch *w)
{
    if (w->checking || w->counting) {
        return;
    }
    if (w->disks != NULL) {
        w->disks->watch = NULL;
    }
    kept_count_free(&w->kept);
    mem_free(w);
}

static void count_run(struct env_work *work)
{
    struct watch *w = work->arg;
    kept_count_step(&w->kept, work->env, w->shard->broker->dirs);
}

static void count_done(struct env_work *work)
{
    struct watch *w = work->arg;
    w->counting = false;
    if (w->over) {
        watch_free_if_idle(w);
    } else {
        w->disks->kept = w->kept.totals;
    }
}

static void restore_run(struct env_work *work)
{
    struct watch *w = work->arg;
    startup_files_restore(&w->files, work->env, w->shard->broker);
}

static void restore_done(struct env_work *work)
{
    struct watch *w = work->arg;
    w->checking = false;
    if (w->over) {
        watch_free_if_idle(w);
    } else {
        env_timer_start(&w->timer, WATCH_MS);
    }
}

static void watch_done(struct env_work *work)
{
    struct watch *w = work->arg;
    struct broker_shard *s = w->shard;
    w->checking = false;
    if (w->over) {
        watch_free_if_idle(w);
        return;
    }
    for (int i = 1; i < data_dirs_count(s->broker->dirs); i++) {
        if (w->found[i] != ERR_OK && !err_is_shortage(w->found[i])) {
            shard_disks_fail(s, i, w->found[i]);
        }
    }
    if (startup_files_prepare(&w->files, s->broker)) {
        w->checking = true;
        w->work = (struct env_work){
            .run = restore_run, .done = restore_done, .arg = w};
        env_work_submit(s->env, ENV_POOL_IO, &w->work);
    } else {
        env_timer_start(&w->timer, WATCH_MS);
    }
}

static void watch_submit(struct env_timer *timer)
{
    struct watch *w = timer->arg;
    const struct broker *b = w->shard->broker;
    if (b->ready) {
        w->snapshot = metadata_snapshot_index(b->metadata);
    }
    w->checking = true;
    w->work = (struct env_work){.run = watch_run, .done = watch_done, .arg = w};
    env_work_submit(w->shard->env, ENV_POOL_IO, &w->work);
    if (!w->counting && kept_count_tick(&w->kept)) {
        w->counting = true;
        w->count_work =
            (struct env_work){.run = count_run, .done = count_done, .arg = w};
        env_work_submit(w->shard->env, ENV_POOL_IO, &w->count_work);
    }
}

static void watch_begin(struct broker_shard *s)
{
    if (s->index > 0) {
        return;
    }
    struct watch *w = mem_zalloc(sizeof *w);
    atomic_store(&s->broker->has_diverged_files,
                 diverged_files_exist(s->env, s->broker->dirs));
    w->shard = s;
    w->disks = s->disks;
    env_timer_init(s->env, &w->timer, watch_submit, w);
    env_timer_start(&w->timer, WATCH_MS);
    s->disks->watch = w;
}

static void watch_end(struct broker_shard *s)
{
    struct watch *w = s->disks->watch;
    if (w == NULL) {
        return;
    }
    env_timer_stop(&w->timer);
    w->over = true;
    watch_free_if_idle(w);
}

struct kept_totals shard_disks_kept(const struct broker_shard *s)
{
    ASSERT(s->index == 0);
    return s->disks != NULL ? s->disks->kept : (struct kept_totals){0};
}

bool shard_disks_busy(const struct broker_shard *s)
{
    return s->disks->watch != NULL || diverged_is_busy(s->disks->diverged);
}

/* ---- life cycle ---------------------------------------------------------- */
void shard_disks_start(struct broker_shard *s)
{
    struct data_dirs *dirs = s->broker->dirs;
    int n = data_dirs_count(dirs);
    struct shard_disks *disks = mem_zalloc(sizeof *disks);
    disks->all = mem_zalloc((size_t)n * sizeof *disks->all);
    for (int i = 0; i < n; i++) {
        struct shard_disk *disk = &disks->all[i];
        disk->shard = s;
        disk->dir = i;
        disk->raft = (struct raft_disk){.dir = data_dir(dirs, i)->path,
                                        .index = i,
                                        .space = data_dir(dirs, i)->space,
                                        .io = data_dir(dirs, i)->io,
                                        .failed = disk_failed,
                                        .arg = disk};
        if (data_dir(dirs, i)->io == data_dir(dirs, 0)->io) {
            env_count_writes_in(s->env, data_dir(dirs, i)->partitions);
        }
    }
    env_timer_init(s->env, &disks->timer, close_failed_replicas, s);
    disks->diverged = diverged_start(s);
    s->disks = disks;
    watch_begin(s);
}

void shard_disks_stop(struct broker_shard *s)
{
    watch_end(s);
    env_timer_stop(&s->disks->timer);
    diverged_stop(s->disks->diverged);
}

void shard_disks_free(struct broker_shard *s)
{
    struct shard_disks *disks = s->disks;
    struct shard_offline *one, *next;
    if (disks == NULL) {
        return;
    }
    watch_end(s);
    if (disks->watch != NULL) {
        disks->watch->disks = NULL;
    }
    env_timer_stop(&disks->timer);
    HASH_ITER(hh, disks->offline, one, next)
    {
        HASH_DEL(disks->offline, one);
        mem_free(one);
    }
    struct shard_moved *moved, *after;
    HASH_ITER(hh, disks->moved, moved, after)
    {
        HASH_DEL(disks->moved, moved);
        mem_free(moved);
    }
    diverged_free(disks->diverged);
    mem_free(disks->all);
    mem_free(disks);
    s->disks = NULL;
}

/* Opening, closing and describing a partition; the shard they share. */
#include "partition/partition.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/load/opening.h"
#include "partition/partition_impl.h"
#include "partition/stall.h"
#include "partition/storage/removal/removal.h"
#include "partition/tier/tier_leader.h"
#include "raft/recovery/unusable.h"

/* A directory's name begins with this much of the partition's. */
#define DIR_NAME_PART 180

/* ---- lists --------------------------------------------------------------- */
void list_move(struct partition_link *to, struct partition_link *from)
{
    if (!list_empty(from)) {
        from->next->prev = to->prev;
        to->prev->next = from->next;
        from->prev->next = to;
        to->prev = from->prev;
        link_init(from);
    }
}

#define REMOVAL_AGAIN_MS 1000

/* ---- shard --------------------------------------------------------------- */
struct partition_shard *partition_shard_new(
    const struct partition_shard_options *options)
{
    struct partition_shard *shard = mem_zalloc(sizeof *shard);
    shard->options = *options;
    shard->dir = mem_strdup(options->dir);
    shard->files = file_cache_new(options->env, options->open_files_max);
    link_init(&shard->partitions);
    link_init(&shard->tier.waiting);
    link_init(&shard->conditions.histories);
    fetch_init_shard(shard);
    disk_reads_init(shard);
    request_waits_init(shard);
    read_buffers_init(shard);
    tier_cache_init(shard);
    retention_start_shard(shard);
    scrub_start(shard);
    segment_watch_start(shard);
    return shard;
}

void partition_shard_free(struct partition_shard *shard)
{
    ASSERT(list_empty(&shard->partitions) && shard->by_replica == NULL);
    ASSERT(fetch_shard_is_idle(shard));
    ASSERT(compaction_current(&shard->compaction) == NULL &&
           refetch_current(&shard->refetch) == NULL);
    retention_stop_shard(shard);
    scrub_stop(shard);
    segment_watch_stop(shard);
    disk_reads_free(shard);
    read_buffers_free(shard);
    tier_cache_free(shard);
    file_cache_free(shard->files);
    validate_free_shard(shard);
    mem_free(shard->dir);
    mem_free(shard);
}

static void removals_leave(struct partition_shard *shard);

static void shard_emptied(struct partition_shard *shard)
{
    void (*emptied)(void *arg) = shard->emptied;
    if (emptied != NULL && list_empty(&shard->partitions)) {
        shard->emptied = NULL;
        emptied(shard->emptied_arg);
    }
}

void partition_shard_when_empty(struct partition_shard *shard,
                                void (*cb)(void *arg), void *arg)
{
    ASSERT(shard->emptied == NULL);
    removals_leave(shard);
    shard->emptied = cb;
    shard->emptied_arg = arg;
    shard_emptied(shard);
}

void partition_work(struct env *env, struct env_work *work,
                    void (*run)(struct env_work *work),
                    void (*done)(struct env_work *work), void *arg)
{
    *work = (struct env_work){.run = run, .done = done, .arg = arg};
    env_work_submit(env, ENV_POOL_IO, work);
}

void partition_step(struct partition *p, enum io_class io_class,
                    struct env_work *work, void (*run)(struct env_work *work),
                    void (*done)(struct env_work *work), void *arg)
{
    *work = (struct env_work){.run = run, .done = done, .arg = arg};
    io_submit(partition_io(p), io_class, p->env, work);
}

void partition_read_work(struct env *env, struct env_work *work,
                         void (*run)(struct env_work *work),
                         void (*done)(struct env_work *work), void *arg)
{
    *work = (struct env_work){.run = run, .done = done, .arg = arg};
    env_read_submit(env, work);
}

/* ---- open and close ------------------------------------------------------ */
static char *dir_of(const char *dir, const struct group_creation *creation,
                    const char *name)
{
    char path[LIMIT_PATH], topic[UUID_TEXT_SIZE];
    uuid_format(&creation->id.topic, topic);
    /* The replica's number tells it from an earlier replica of the same
     * partition whose files are still being removed. */
    int n = snprintf(path, sizeof path, "%s/%.*s.%s.%llu", dir, DIR_NAME_PART,
                     name, topic, (unsigned long long)creation->self);
    ASSERT(n > 0 && n < LIMIT_PATH);
    return mem_strdup(path);
}

bool partition_dir_read(const char *name, struct uuid *topic,
                        replica_id *replica)
{
    char text[UUID_TEXT_SIZE];
    const char *number = strrchr(name, '.');
    if (number == NULL || number[1] == '\0' ||
        strspn(number + 1, "0123456789") != strlen(number + 1) ||
        number - name < UUID_TEXT_SIZE) {
        return false;
    }
    const char *id = number - (UUID_TEXT_SIZE - 1);
    memcpy(text, id, UUID_TEXT_SIZE - 1);
    text[UUID_TEXT_SIZE - 1] = '\0';
    *replica = strtoull(number + 1, NULL, 10);
    return id[-1] == '.' && uuid_parse(text, topic);
}

bool partition_shard_has_dir(const struct partition_shard *shard,
                             const char *name)
{
    struct uuid topic;
    replica_id replica;
    struct partition *p = NULL;
    if (partition_dir_read(name, &topic, &replica)) {
        HASH_FIND(hh, shard->by_replica, &replica, sizeof replica, p);
    }
    return p != NULL && strcmp(strrchr(p->dir, '/') + 1, name) == 0;
}

static void partition_turn(struct env_deferred *d);

struct partition *partition_new(struct partition_shard *shard,
                                const struct partition_place *place,
                                const struct group_creation *creation,
                                const char *name,
                                const struct partition_ops *ops, void *arg)
{
    struct partition *p = mem_zalloc(sizeof *p);
    p->shard = shard;
    p->env = shard->options.env;
    p->ops = *ops;
    p->arg = arg;
    p->id = creation->id;
    p->replica = creation->self;
    p->name = mem_strdup(name);
    p->disk = place == NULL ? NULL : place->disk;
    p->dir = dir_of(place == NULL ? shard->dir : place->dir, creation, name);
    p->producers = producers_new();
    p->leadership.epoch = -1;
    flush_init(&p->flush, place == NULL ? SALVAGE_EXACT : place->salvage);
    p->stored.are_absent = place != NULL && place->is_new;
    timestamp_cache_init(&p->timestamp_cache);
    segments_init(p);
    produce_init(p);
    validate_init(p);
    hold_init(p);
    waiters_init(p);
    list_offset_init(p);
    tier_reads_init(p);
    delete_records_init(p);
    p->refs = 1;
    env_timer_init(p->env, &p->leadership.leaderless, partition_leaderless, p);
    p->turn.deferred.cb = partition_turn;
    p->turn.deferred.arg = p;
    HASH_ADD(hh, shard->by_replica, replica, sizeof p->replica, p);
    return p;
}

static void partition_free(struct partition *p)
{
    struct partition_shard *shard = p->shard;
    ASSERT(!p->turn.queued && p->group == NULL);
    ASSERT(produce_is_idle(p) && hold_count(&p->holds) == 0);
    ASSERT(!fetch_is_reading_ahead(&p->read_ahead));
    ASSERT(p->conditions.history == NULL);
    ASSERT(p->tier.leader == NULL && p->roll.request == NULL);
    repair_forget(p);
    corruption_free(p);
    retention_skip(p);
    compaction_forget(p);
    link_remove(&p->link);
    HASH_DELETE(hh, shard->by_replica, p);
    file_cache_forget(p->shard->files, p->number, -1);
    epochs_free(&p->log.epochs);
    tier_list_free(&p->tier.list);
    flush_free(&p->flush);
    bypass_reset(&p->bypass);
    load_copy_free(p->stored.loaded);
    producers_free(p->producers);
    share_free(p);
    mirror_leader_free(p);
    aborted_free(&p->aborted);
    recycle_free(p);
    segments_free(p);
    files_free(p);
    space_waits_end(p);
    ring_free(&p->log.ring);
    mem_free(p->name);
    mem_free(p->dir);
    mem_free(p);
    shard_emptied(shard);
}

enum err partition_start(struct partition *p,
                         const struct group_creation *creation,
                         const struct partition_config *config)
{
    struct partition_shard *shard = p->shard;
    struct group *group = NULL;
    ASSERT(p->life == PARTITION_OPENING);
    p->config = *config;
    p->number = shard->next_number++;
    link_add(&shard->partitions, &p->link);
    enum err status = raft_host_create(shard->options.host, creation,
                                       &partition_group_ops, p, &group);
    if (status == ERR_EXISTS) {
        status = raft_host_open(shard->options.host, &creation->id,
                                &partition_group_ops, p, &group);
    }
    if (status != ERR_OK) {
        ASSERT(!p->turn.queued);
        link_remove(&p->link);
        return status;
    }
    p->group = group;
    p->life = PARTITION_OPEN;
    group_set_disk(group, p->disk);
    return ERR_OK;
}

void partition_discard(struct partition *p)
{
    ASSERT(p->life == PARTITION_OPENING);
    partition_free(p);
}

void partition_write_failed(struct partition *p, const char *what,
                            enum err status)
{
    if (p->disk == NULL) {
        env_fatal(p->env, "%s: cannot write %s in %s: %s", p->name, what,
                  p->dir, err_text(status));
    }
    raft_disk_fail(p->disk, status);
}

void partition_configure(struct partition *p,
                         const struct partition_config *config)
{
    /* Operators lower the retention to purge records or to free space. */
    if (p->life == PARTITION_OPEN &&
        (config->retention_ms != p->config.retention_ms ||
         config->retention_bytes != p->config.retention_bytes)) {
        recycle_pause(p);
    }
    p->config = *config;
    corruption_recount(p);
    tier_leader_wake(p);
    if ((config->mirror.goal != MIRROR_GOAL_NONE ||
         p->conditions.history != NULL) &&
        p->life == PARTITION_OPEN) {
        partition_turn_later(p);
    }
}

void partition_salvage(struct partition *p, enum salvage_mode mode)
{
    if (p->life != PARTITION_OPEN) {
        return;
    }
    if (!flush_is_unusable(&p->flush)) {
        repair_verify_all(p, mode);
    } else if (mode > SALVAGE_EXACT) {
        replica_files_rebuild(p, mode);
    }
}

void partition_force_recover(struct partition *p, raft_term_t term)
{
    if (flush_is_unusable(&p->flush) &&
        flush_salvage_tried(&p->flush) < SALVAGE_UNCLEAN) {
        partition_salvage(p, SALVAGE_UNCLEAN);
    } else if (p->life == PARTITION_OPEN && replica_files_save(p)) {
        (void)!group_force_recover(p->group, term);
    }
}

void partition_delete(struct partition *p)
{
    if (p->life != PARTITION_OPEN) {
        return;
    }
    p->life = PARTITION_DELETING;
    if (raft_host_delete(p->shard->options.host, p->group) != ERR_OK) {
        p->life = PARTITION_OPEN; /* its files stay with the group */
    } else {
        partition_fail_closing(p);
    }
}

void partition_stop_jobs(struct partition *p)
{
    compaction_stop(p);
    repair_stop(p);
    refetch_stop(p);
    roll_stop(p);
    space_waits_end(p);
}

static void partition_gone(struct partition *p)
{
    void (*closed)(void *arg, struct partition *partition) = p->ops.closed;
    if (closed != NULL) {
        closed(p->arg, p);
    }
    partition_free(p);
}

static void removal_run(struct env_work *work)
{
    struct partition *p = work->arg;
    if (p->leftovers.keep) {
        leftovers_keep(p);
    }
    p->removal.status =
        p->leftovers.keep ? ERR_IO
                          : removal_discard(p->env, p->dir, REMOVAL_DIRECTORY);
}

static void removal_again(struct env_timer *timer);

/* What could not be removed is tried again, told once; who stops leaves it to
 * the next start. */
static void removal_done(struct env_work *work)
{
    struct partition *p = work->arg;
    ASSERT(p->life == PARTITION_REMOVING);
    bool failed = p->removal.status != ERR_OK;
    if (failed && !p->removal.told) {
        log_warn("partition",
                 "%s: cannot remove the files of the deleted replica in %s, "
                 "will retry: %s",
                 p->name, p->dir, err_text(p->removal.status));
    } else if (!failed && p->removal.told) {
        log_info("partition", "%s: removed the files of the deleted replica",
                 p->name);
    }
    p->removal.told |= failed;
    if (!failed || p->shard->emptied != NULL) {
        partition_gone(p);
        return;
    }
    p->life = PARTITION_STUCK;
    env_timer_init(p->env, &p->removal.again, removal_again, p);
    env_timer_start(&p->removal.again, REMOVAL_AGAIN_MS);
}

/* A deleted topic can have thousands of replicas. On another disk than the
 * WAL's they use that disk's threads: if it hangs, they would occupy all the
 * shared ones. */
static void removal_submit(struct partition *p)
{
    struct env_work *work = &p->removal.work;
    *work =
        (struct env_work){.run = removal_run, .done = removal_done, .arg = p};
    if (p->disk == NULL) {
        env_work_submit(p->env, ENV_POOL_IO, work);
    } else {
        env_disk_read_submit(p->env, p->disk->dir, work);
    }
}

static void removal_again(struct env_timer *timer)
{
    struct partition *p = timer->arg;
    ASSERT(p->life == PARTITION_STUCK);
    p->life = PARTITION_REMOVING;
    removal_submit(p);
}

/* Nobody waits for a removal to be tried again. */
static void removals_leave(struct partition_shard *shard)
{
    struct partition_link *l, *next;
    for (l = shard->partitions.next; l != &shard->partitions; l = next) {
        struct partition *p = LINK_OF(struct partition, link, l);
        next = l->next;
        if (p->life == PARTITION_STUCK) {
            env_timer_stop(&p->removal.again);
            partition_gone(p);
        }
    }
}

void partition_ref(struct partition *p)
{
    ASSERT(p->refs > 0);
    p->refs++;
}

void partition_unref(struct partition *p)
{
    ASSERT(p->refs > 0);
    if (--p->refs > 0) {
        return;
    }
    ASSERT(partition_is_closed(p));
    if (p->life == PARTITION_CLOSED) {
        if (segment_watch_closed(p)) {
            partition_gone(p);
        }
        return;
    }
    segment_watch_release(p);
    ASSERT(p->life == PARTITION_REMOVING);
    file_cache_forget(p->shard->files, p->number, -1);
    removal_submit(p);
}

/* ---- the end of a turn --------------------------------------------------- */
static void partition_turn(struct env_deferred *d)
{
    struct partition *p = d->arg;
    ASSERT(p->turn.queued && p->refs > 0);
    p->turn.queued = false;
    files_wake(p);
    hold_turn(p);
    produce_finish_turn(p);
    delete_records_turn(p);
    forget_producers_turn(p);
    list_offset_turn(p);
    waiters_turn(p);
    conditions_turn(p);
    share_turn(p);
    mirror_turn(p);
    tier_leader_turn(p);
    partition_check(p);
    partition_unref(p);
}

void partition_turn_later(struct partition *p)
{
    if (!p->turn.queued) {
        p->turn.queued = true;
        partition_ref(p);
        env_defer(p->env, &p->turn.deferred);
    }
}

/* ---- what it is ---------------------------------------------------------- */
struct group *partition_group(struct partition *p)
{
    return p->group;
}

const char *partition_dir(const struct partition *p)
{
    return p->dir;
}

struct group_role partition_role(const struct partition *p)
{
    struct group_role none = {.leader = -1};
    return p->group == NULL ? none : group_role(p->group);
}

kafka_offset partition_log_start(const struct partition *p)
{
    return p->log.start;
}

kafka_offset partition_high_watermark(const struct partition *p)
{
    return p->log.high_watermark;
}

kafka_offset partition_last_stable(const struct partition *p)
{
    if (flush_is_unusable(&p->flush)) { /* its open transactions are unknown */
        return p->log.start;
    }
    kafka_offset open = producers_first_open(p->producers);
    return open.v < 0                ? p->log.high_watermark
           : open.v < p->log.start.v ? p->log.start
                                     : open;
}

kafka_offset partition_end(const struct partition *p)
{
    return p->log.end;
}

kafka_offset partition_limit(const struct partition *p, int8_t isolation)
{
    return isolation == 0 ? partition_high_watermark(p)
                          : partition_last_stable(p);
}

uint32_t partition_rewritten(const struct partition *p)
{
    return segments_rewritten(&p->segments);
}

int64_t partition_size_bytes(const struct partition *p)
{
    uint64_t bytes = p->log.end_bytes - flush_state(&p->flush)->bytes +
                     flush_state(&p->flush)->position;
    for (size_t i = 0; i < segments_closed_count(&p->segments); i++) {
        bytes += segments_closed(&p->segments)[i].bytes;
    }
    return (int64_t)bytes;
}

uint32_t partition_batch_bytes_max(const struct partition *p)
{
    const struct partition_config *c = &p->config;
    return (uint32_t)(c->max_message_bytes < c->segment_bytes
                          ? c->max_message_bytes
                          : c->segment_bytes);
}

void partition_each_producer(const struct partition *p,
                             void (*each)(void *arg,
                                          const struct producer_view *view),
                             void *arg)
{
    producers_each(p->producers, each, arg);
}

enum kafka_error partition_check_epoch(const struct partition *p,
                                       int32_t current_leader_epoch)
{
    if (current_leader_epoch == -1 || p->leadership.epoch < 0 ||
        current_leader_epoch == p->leadership.epoch) {
        return KAFKA_NONE;
    }
    return current_leader_epoch < p->leadership.epoch
               ? KAFKA_FENCED_LEADER_EPOCH
               : KAFKA_UNKNOWN_LEADER_EPOCH;
}

enum kafka_error partition_offset_for_epoch(const struct partition *p,
                                            int32_t current_leader_epoch,
                                            int32_t epoch, int32_t *found_epoch,
                                            kafka_offset *end)
{
    *found_epoch = -1;
    end->v = -1;
    enum kafka_error error = partition_check_epoch(p, current_leader_epoch);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (!partition_role(p).is_leader) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    (void)partition_epoch_end(p, epoch, found_epoch, end);
    return KAFKA_NONE;
}

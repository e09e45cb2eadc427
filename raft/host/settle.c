/* Settling (rules of the store 1, 5 and 8): applied entries go into the state
 * machines' own files, in rounds over many groups of one disk. A round:
 *
 *   begin       each due group's ops->settle_begin gives a job
 *   run         the jobs run on workers, a few at a time
 *   sync        their files, when all are written, so that the first sync
 *               commits the file system's journal for all: each by itself when
 *               they are few, else the file system as a whole where that is
 *               reliable
 *   checkpoint  one file for the whole shard, durable, with what the rounds of
 *               all disks have synced by then
 *   over        settled moves, the log may be recycled, ops->settled
 *
 * Each disk has its own round, so that one that is slow or hangs keeps nobody
 * else from settling. A shortage (a full disk, no descriptor) is no failure:
 * the round is over without effect and is tried again. Any other error ends the
 * process, but for one of a disk besides the log's: that costs the groups on it
 * (disk.h), and so does a disk where nothing ends any more. */
#include "raft/host/settle.h"

#include <stdatomic.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/env/scheduler/io_slice.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/host/host_store.h"
#include "raft/core/io.h"
#include "raft/group/group_impl.h"
#include "raft/log/watch/wal_watch.h"

/* Rounds begin at least this far apart, so that due groups accumulate. */
#define ROUND_GAP_MS 50
/* After a long round the next one waits only this long, because the log buffer
 * grows meanwhile. A move between data directories needs a moment without a
 * flush, and polls at this interval. */
#define ROUND_IDLE_MS 10
/* The longest additional wait for a backlog of WAL writes. */
#define ROUND_YIELD_MS 100
#define ROUND_GROUPS_MAX 256
/* A checkpoint names all groups: where they are many, so are a round's; but
 * it begins in one turn of the loop, and ends in one. */
#define ROUND_PART 4
#define ROUND_GROUPS_TURN 1500
/* A job's beginning takes time on the event loop for each entry. */
#define ROUND_ENTRIES_MAX 65536
/* Up to so many files are synced one by one. */
#define SYNC_EACH_MAX 16
/* In a larger round, a worker runs a batch of small jobs before it reports to
 * the event loop. Otherwise a busy loop would limit the flush to a few jobs per
 * iteration, and the log buffer would fill. */
#define BATCH_JOBS_MAX ENV_DIRS_MAX
#define BATCH_BYTES_MAX ((uint64_t)4 << 20)
#define SHORT_RETRY_MS 1000
/* How long deleted files have to come back (wal_watch.h). */
#define MISSING_MS 10000
/* The jobs of a round up to this size wait for the device's scheduler if nobody
 * waits for them, so that a commit does not queue behind the whole round. */
#define SCHEDULED_ROUND_BYTES ((uint64_t)48 << 20)
/* That ends when the round is this old, or when the WAL has taken this much
 * since it began, because the log buffer fills. */
#define SCHEDULED_MS 1500
#define SCHEDULED_LOGGED_BYTES ((uint64_t)16 << 20)
/* A larger job writes in slices even then. Otherwise a slow disk would have
 * seconds of buffered writes in its queue, ahead of every commit. */
#define UNSLICED_BYTES ((uint64_t)256 << 10)

struct settle_item {
    struct settle_round *round;
    struct group *group;
    struct settle_job job;
    enum err status;
    bool transferred; /* a finished transfer, not settle_begin's */
    bool fs_synced;   /* with its whole file system */
    /* of the group at job.upto, taken when the job began */
    uint64_t term;
    struct group_config config;
};

/* Consecutive items that one worker runs or syncs. */
struct settle_batch {
    struct env_work work;
    struct settle_round *round;
    struct settle_item *items;
    uint32_t n; /* 0: this batch is free */
    uint8_t *scratch;
};

/* Only goes on. */
enum round_stage {
    ROUND_RUNS,
    ROUND_SYNCS,
    ROUND_SYNCED, /* waits for a checkpoint that can take it */
    ROUND_SAVED   /* is in the checkpoint that is being written */
};

struct settle_round {
    struct raft_host *host;
    struct raft_disk *disk; /* NULL: that of the log */
    struct settle_item *items;
    uint32_t n, next, running;
    struct settle_batch batches[SETTLE_RUNNING_MAX];
    uint64_t bytes;           /* of its groups' entries */
    uint64_t scheduled_until; /* in logged_bytes; 0: the round is urgent */
    enum round_stage stage;
    bool whole_fs;
    struct env_work sync; /* of the file system as a whole */
    enum err sync_status;
    uint64_t begun_ms, moved_ms; /* moved: something of it began or ended */
    atomic_uint taken;           /* of its works, by workers */
    atomic_bool progressed;      /* a job has ended since the last check */
    bool told;                   /* that it hangs */
};

struct settle_checkpoint {
    struct raft_host *host;
    struct env_work work;
    enum err status;
    uint64_t seq;
    unsigned level; /* that it names */
    void *bytes;
    size_t size;
    uint32_t n_deleted; /* not in it */
};

/* ---- each disk has its lane ---------------------------------------------- */

static struct settle_lane *lane_of(struct raft_host *host,
                                   const struct raft_disk *disk)
{
    return disk != NULL ? disk->lane : &host->flush.lane;
}

static bool any_round_is_running(const struct raft_host *host)
{
    bool busy = host->flush.lane.round != NULL;

    for (const struct raft_disk *d = host->disks; d != NULL && !busy;
         d = d->next)
        busy = d->lane->round != NULL;
    return busy;
}

bool settle_busy(const struct raft_host *host)
{
    return host->flush.postponed || any_round_is_running(host);
}

bool settle_in_progress(const struct group *g)
{
    return lane_of(g->host, g->disk)->round != NULL;
}

bool settle_is_held(const struct group *g)
{
    const struct settle_round *round = lane_of(g->host, g->disk)->round;

    return raft_disk_is_dead(g->disk) && round != NULL &&
           round->stage < ROUND_SYNCED;
}

void settle_lane_add(struct raft_disk *disk)
{
    disk->lane = mem_zalloc(sizeof *disk->lane);
}

_Static_assert(SETTLE_RUNNING_MAX *SETTLE_SCRATCH == MEM_HUGE_PAGE,
               "a lane's scratch is one huge page");

static void scratch_free(struct settle_lane *lane)
{
    if (lane->scratch_huge)
        mem_free_huge(lane->scratch, MEM_HUGE_PAGE);
    else
        mem_free_aligned(lane->scratch);
}

/* Before a round of so many bytes. A huge page is resident as a whole, so it is
 * taken by the first round that would fill it. */
static void scratch_prepare(struct settle_lane *lane, uint64_t bytes)
{
    uint8_t *page =
        !lane->scratch_huge && bytes >= MEM_HUGE_PAGE ? mem_alloc_huge() : NULL;

    if (page != NULL) {
        scratch_free(lane);
        lane->scratch = page;
        lane->scratch_huge = true;
    } else if (lane->scratch == NULL) {
        lane->scratch = mem_alloc_aligned(ENV_BLOCK_SIZE, MEM_HUGE_PAGE);
    }
}

void settle_free(struct raft_host *host)
{
    checkpoint_writer_free(&host->flush.writer);
    scratch_free(&host->flush.lane);
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next) {
        scratch_free(d->lane);
        mem_free(d->lane);
        d->lane = NULL;
    }
}

/* ---- a disk that hangs --------------------------------------------------- */
/* Groups there take no more records when what they are owed fills the log
 * buffer, which is everybody's. */
#define LATE_MS 2000
#define LATE_PART 8
/* Nothing has ended there for so long: it is told, and then given up. */
#define HANGS_TOLD_MS 5000
/* This process did, after so long without a look: no disk is to blame. */
#define STOOD_STILL_MS 2000

/* A slow disk stays late into its next round. Otherwise each round would admit
 * more records than the disk can take, until they fill the log buffer. */
static bool disk_is_late(const struct raft_host *host,
                         const struct raft_disk *disk)
{
    return disk != NULL && host->wal != NULL && disk->lane->round != NULL &&
           (disk->lane->was_late ||
            env_now_ms(host->env) - disk->lane->round->begun_ms > LATE_MS) &&
           disk->owed > wal_buffer_bytes_max(host->wal) / LATE_PART;
}

struct flush_sample settle_sample(const struct raft_host *host,
                                  const struct raft_disk *disk)
{
    const struct settle_lane *lane =
        disk != NULL ? disk->lane : &host->flush.lane;

    if (lane->round == NULL || raft_disk_is_dead(disk))
        return (struct flush_sample){0};
    /* As of the last check, which excludes pauses of the process. */
    uint64_t checked_ms = host->flush.looked_ms;
    uint64_t hung_ms = disk != NULL && lane->round->running > 0 &&
                               checked_ms > lane->round->moved_ms
                           ? checked_ms - lane->round->moved_ms
                           : 0;

    return (struct flush_sample){
        .hung_ms = hung_ms < UINT32_MAX ? (uint32_t)hung_ms : UINT32_MAX,
        .ms = (uint32_t)(env_now_ms(host->env) - lane->round->begun_ms),
        .blocks_appends = disk_is_late(host, disk),
        .bytes = lane->round->bytes,
        .previous_bytes_per_ms = lane->bytes_per_ms};
}

bool settle_is_late(const struct group *g)
{
    return disk_is_late(g->host, g->disk);
}

/* Works for which no worker is free wait for other disks. */
static void look_whether_it_hangs(struct raft_host *host,
                                  struct raft_disk *disk, bool stood_still)
{
    struct settle_round *round = disk->lane->round;
    uint64_t ms;

    if (disk->is_dead || round == NULL || round->running == 0)
        return;
    if (atomic_exchange(&round->progressed, false) || stood_still ||
        atomic_load(&round->taken) == 0)
        round->moved_ms = env_now_ms(host->env);
    ms = env_now_ms(host->env) - round->moved_ms;
    if (ms >= LIMIT_DISK_HANGS_MS) {
        raft_disk_fail(disk, ERR_TIMEOUT);
    } else if (ms >= HANGS_TOLD_MS && !round->told) {
        round->told = true;
        log_warn(
            "disk",
            "I/O in %s is not completing: its partitions are blocked, and the "
            "directory is marked as failed after %d s without progress",
            disk->dir, LIMIT_DISK_HANGS_MS / 1000);
    }
}

static void look_at_disks(struct raft_host *host)
{
    uint64_t now = env_now_ms(host->env);
    bool stood_still = now - host->flush.looked_ms > STOOD_STILL_MS;

    host->flush.looked_ms = now;
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next)
        look_whether_it_hangs(host, d, stood_still);
}

/* ---- the tick ------------------------------------------------------------ */

/* The more Raft groups are dirty, the more rarely they are visited, unless the
 * WAL takes enough bytes to pay for the visit. */
#define VISIT_GROUPS_PER_TICK 64
#define VISIT_TICKS_MAX 10
#define VISIT_BYTES_PER_GROUP ((uint64_t)4 << 10)

static uint64_t logged_bytes(const struct raft_host *host)
{
    struct wal_stats stats;

    if (host->wal == NULL)
        return 0;
    wal_stats(host->wal, &stats);
    return stats.bytes_written + stats.bytes_bypassed;
}

static bool visit_is_due(const struct raft_host *host)
{
    uint32_t n = host->lists[LIST_DIRTY].n;

    return host->flush.wanted || host->flush.ticks >= VISIT_TICKS_MAX ||
           host->flush.ticks > n / VISIT_GROUPS_PER_TICK ||
           logged_bytes(host) - host->flush.visited_bytes >=
               n * VISIT_BYTES_PER_GROUP;
}

/* What settling all that this group's log holds will write. */
static uint64_t owed_bytes(const struct group *g)
{
    uint64_t last = group_last(g);

    return last <= g->settled ? 0
                              : entry_table_bytes(&g->table, g->settled, last) +
                                    (last - g->settled) * SETTLE_ENTRY_BYTES;
}

static bool stays_dirty(struct group *g)
{
    return g->flush.dirty_ms != 0;
}

/* Data directories on one file system share their `space`. */
static void report_owed(const struct raft_host *host, struct disk_space *space,
                        uint64_t owed_on_first)
{
    uint64_t owed = space == host->options.space ? owed_on_first : 0;

    for (const struct raft_disk *d = host->disks; d != NULL; d = d->next)
        owed += d->space == space ? d->owed : 0;
    disk_space_owed(space, host->options.shard, owed);
}

void settle_tick(struct raft_host *host)
{
    const struct group_list *dirty = &host->lists[LIST_DIRTY];
    uint64_t owed = host->uncommitted;

    look_at_disks(host);
    host->flush.ticks++;
    if (!visit_is_due(host))
        return;
    host->flush.ticks = 0;
    host->flush.visited_bytes = logged_bytes(host);
    host->flush.wanted = false;
    group_list_sift(host, LIST_DIRTY, stays_dirty);
    host->flush.owed = owed;
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next)
        d->owed = 0;
    for (uint32_t i = 0; i < dirty->n; i++) {
        struct group *g = dirty->groups[i];

        host->flush.owed += owed_bytes(g);
        *(g->disk != NULL ? &g->disk->owed : &owed) += owed_bytes(g);
        settle_check(g);
    }
    owed += catchup_owed(host);
    report_owed(host, host->options.space, owed);
    flush_due_by_age(host, NULL, &host->flush.lane.aged_next_ms);
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next) {
        report_owed(host, d->space, owed);
        flush_due_by_age(host, d, &d->lane->aged_next_ms);
    }
}

/* ---- the round ----------------------------------------------------------- */

static void item_run(struct settle_item *item, uint8_t *scratch)
{
    struct settle_job *job = &item->job;
    bool slices = job->bytes > UNSLICED_BYTES && item->round->disk == NULL &&
                  io_slice_bytes() == SIZE_MAX;

    if (slices)
        io_slices_begin(SETTLE_SCRATCH);
    job->scratch = scratch;
    job->status = job->run != NULL ? job->run(job) : ERR_OK;
    item->status = job->status;
    if (slices)
        io_slices_end();
}

static void item_sync(struct settle_item *item)
{
    struct settle_job *job = &item->job;
    enum err e = ERR_OK;

    for (int i = 0; i < job->n_files && e == ERR_OK; i++)
        e = env_file_sync(job->files[i]);
    for (int i = 0; i < job->n_dirs && e == ERR_OK; i++)
        e = env_dir_sync(item->round->host->env, job->dirs[i]);
    item->status = e;
}

/* Whether the round's current stage has nothing to do for the item. */
static bool item_is_skipped(const struct settle_item *item)
{
    return item->round->stage == ROUND_SYNCS &&
           (item->status != ERR_OK || item->fs_synced);
}

/* Saves an fsync for each partition in the first flush of a large topic. */
static void batch_prepare_dirs(const struct settle_batch *batch)
{
    const char *dirs[BATCH_JOBS_MAX];
    unsigned n = 0;

    ASSERT(batch->n <= BATCH_JOBS_MAX);
    for (uint32_t i = 0; i < batch->n; i++)
        if (batch->items[i].job.new_dir != NULL)
            dirs[n++] = batch->items[i].job.new_dir;
    env_dirs_prepare(batch->round->host->env, dirs, n);
}

static void batch_run(struct env_work *work)
{
    struct settle_batch *batch = work->arg;
    struct settle_round *round = batch->round;

    atomic_fetch_add(&round->taken, 1);
    if (round->stage == ROUND_RUNS)
        batch_prepare_dirs(batch);
    for (uint32_t i = 0; i < batch->n; i++) {
        if (round->stage == ROUND_SYNCS)
            item_sync(&batch->items[i]);
        else
            item_run(&batch->items[i], batch->scratch);
        atomic_store(&round->progressed, true);
    }
}

static void round_moved(struct settle_round *round)
{
    round->moved_ms = env_now_ms(round->host->env);
}

static void round_next(struct settle_round *round);

/* Nobody can go on without the log's disk. */
static void disk_failed(struct raft_host *host, struct raft_disk *disk,
                        const char *what, enum err status)
{
    if (disk == NULL)
        env_fatal(host->env, "%s %s: %s", what, host->dir, err_text(status));
    raft_disk_fail(disk, status);
}

/* If a file on the WAL's disk is missing, the WAL may have been deleted too.
 * The process must not end before it has restored that. */
static bool may_retry(struct raft_host *host, const struct raft_disk *disk,
                      enum err status)
{
    uint64_t now = env_now_ms(host->env);

    if (status != ERR_NOT_FOUND || disk != NULL)
        return err_is_shortage(status);
    if (host->flush.missing_until_ms == 0 || wal_watch_is_failing(host->wal))
        host->flush.missing_until_ms = now + MISSING_MS;
    return now < host->flush.missing_until_ms || wal_watch_is_busy(host->wal);
}

/* The scheduler that the round's next batch waits for, or NULL. */
static struct io_scheduler *scheduler_of(const struct settle_round *round)
{
    const struct raft_host *host = round->host;
    bool has_time = round->stage == ROUND_RUNS && host->life == HOST_RUNNING &&
                    logged_bytes(host) < round->scheduled_until &&
                    env_now_ms(host->env) - round->begun_ms < SCHEDULED_MS &&
                    !round->items[round->next].group->flush.wanted &&
                    !wal_buffer_is_nearly_full(host->wal);

    return has_time ? host->options.io : NULL;
}

static void item_check_status(const struct settle_item *item)
{
    const struct settle_round *round = item->round;

    if (item->status != ERR_OK &&
        !(item->transferred && item->status == item->job.status) &&
        !may_retry(round->host, round->disk, item->status))
        disk_failed(round->host, round->disk,
                    "cannot flush the WAL to segments in", item->status);
}

static void batch_done(struct env_work *work)
{
    struct settle_batch *batch = work->arg;
    struct settle_round *round = batch->round;
    const struct settle_item *first = batch->items;

    ASSERT(round->running > 0 && batch->n > 0);
    round->running--;
    atomic_fetch_sub(&round->taken, 1);
    round_moved(round);
    for (uint32_t i = 0; i < batch->n; i++)
        item_check_status(&first[i]);
    batch->n = 0;
    round_next(round);
}

static void transferred_over(struct settle_item *item, bool durable)
{
    struct group *g = item->group;

    mem_free(item->config.data);
    if (!durable && item->job.status == ERR_OK)
        item->job.status = ERR_NOSPACE;
    if (durable && g->life == GROUP_OPEN) {
        catchup_switch(g, &item->job);
        wal_settled(g->host->wal, &g->creation.id, item->job.upto);
        flush_mark_clean(g);
    } else {
        catchup_settle_failed(g, &item->job);
    }
}

static void item_over(struct settle_item *item, bool durable)
{
    struct group *g = item->group;

    ASSERT(g->flush.in_progress);
    g->flush.in_progress = false;
    if (item->transferred) {
        transferred_over(item, durable);
        return;
    }
    /* Taken out while its disk hung: no checkpoint names what came of this, and
     * what the last one names must stay. */
    if (g->life != GROUP_OPEN && raft_disk_is_dead(g->disk))
        durable = false;
    if (!durable && item->job.status == ERR_OK)
        item->job.status = ERR_NOSPACE;
    if (durable) {
        ASSERT(item->job.upto.v >= g->settled);
        ASSERT(item->job.upto.v <= g->applied);
        g->settled = item->job.upto.v;
        g->settled_term = item->term;
        mem_free(g->config.data);
        g->config = item->config;
        item->config.data = NULL;
        mem_free(g->blob);
        g->blob_size = item->job.blob_size;
        g->blob = mem_alloc(g->blob_size);
        if (g->blob_size > 0)
            memcpy(g->blob, item->job.blob, g->blob_size);
        flush_mark_clean(g);
        if (g->life == GROUP_OPEN)
            wal_settled(g->host->wal, &g->creation.id, item->job.upto);
    }
    mem_free(item->config.data);
    g->ops->settled(g->sm, &item->job);
    catchup_round_over(g);
    if (g->life == GROUP_OPEN)
        settle_mark(g);
}

/* `status`: of the checkpoint. */
static void round_over(struct settle_round *round, enum err status)
{
    struct raft_host *host = round->host;
    struct settle_lane *lane = lane_of(host, round->disk);
    enum err lacks = status;
    const char *dir = round->disk != NULL ? round->disk->dir : host->dir;

    ASSERT(lane->round == round && round->running == 0);
    lane->round = NULL;
    lane->was_late = env_now_ms(host->env) - round->begun_ms > LATE_MS;
    lane->next_ms = env_now_ms(host->env) + ROUND_IDLE_MS;
    if (lane->next_ms < round->begun_ms + ROUND_GAP_MS)
        lane->next_ms = round->begun_ms + ROUND_GAP_MS;
    for (uint32_t i = 0; i < round->n; i++) {
        struct settle_item *item = &round->items[i];

        if (lacks == ERR_OK &&
            (err_is_shortage(item->status) ||
             (item->status == ERR_NOT_FOUND && !item->transferred)))
            lacks = item->status;
        if (item->status == ERR_NOSPACE)
            disk_space_ran_out(group_space(item->group));
        item_over(item, status == ERR_OK && item->status == ERR_OK);
        mem_free(item->job.blob);
    }
    if (lacks != ERR_OK && lane->lacks != lacks)
        log_warn("raft",
                 "flushing the WAL to segments is paused and will be retried: "
                 "%s dir=%s",
                 err_text(lacks), LOG_VALUE(dir));
    if (lacks == ERR_OK && lane->lacks != ERR_OK)
        log_info("raft", "flushing the WAL to segments has resumed dir=%s",
                 LOG_VALUE(dir));
    lane->lacks = lacks;
    lane->bytes_per_ms =
        lacks != ERR_OK
            ? 0
            : round->bytes / (env_now_ms(host->env) - round->begun_ms + 1);
    if (lacks != ERR_NOT_FOUND && round->disk == NULL)
        host->flush.missing_until_ms = 0;
    if (lacks != ERR_OK)
        lane->next_ms = env_now_ms(host->env) + SHORT_RETRY_MS;
    mem_free(round->items);
    mem_free(round);
}

/* ---- the checkpoint ------------------------------------------------------ */

static void checkpoint_next(struct raft_host *host);

static void checkpoint_run(struct env_work *work)
{
    struct settle_checkpoint *c = work->arg;

    c->status = checkpoint_write(&c->host->flush.writer, c->host->env,
                                 c->host->dir, c->bytes, c->size);
}

static void lane_saved(struct settle_lane *lane, enum err status)
{
    if (lane->round != NULL && lane->round->stage == ROUND_SAVED)
        round_over(lane->round, status);
}

static void checkpoint_done(struct env_work *work)
{
    struct settle_checkpoint *c = work->arg;
    struct raft_host *host = c->host;
    enum err status = c->status;

    ASSERT(host->flush.checkpoint == c);
    if (status != ERR_OK && !may_retry(host, NULL, status))
        env_fatal(host->env, "cannot write the checkpoint in %s: %s", host->dir,
                  err_text(status));
    if (status == ERR_OK) {
        host->flush.checkpoint_seq = c->seq;
        host->level_saved = c->level;
        wal_checkpointed(host->wal, c->seq);
        host_store_forget_deleted(host, c->n_deleted);
    }
    if (status == ERR_NOSPACE)
        disk_space_ran_out(host->options.space);
    lane_saved(&host->flush.lane, status);
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next)
        lane_saved(d->lane, status);
    host->flush.checkpoint = NULL; /* not before: another would take these */
    mem_free(c->bytes);
    mem_free(c);
    checkpoint_next(host);
    raft_host_room(host);
    raft_host_want_turn(host); /* groups closed meanwhile */
    host_store_round_over(host);
}

/* What the checkpoint that is made says of it anew; NULL: what the last one
 * said. */
static struct settle_item *item_of(const struct group *g)
{
    struct settle_round *round;

    if (!g->flush.in_progress)
        return NULL;
    round = lane_of(g->host, g->disk)->round;
    ASSERT(round != NULL && g->flush.item < round->n);
    ASSERT(round->items[g->flush.item].group == g);
    return round->stage == ROUND_SAVED ? &round->items[g->flush.item] : NULL;
}

static void checkpoint_fill(const struct group *g, struct checkpoint_group *out)
{
    const struct settle_item *item = item_of(g);
    const struct group_config *config = &g->config;

    out->creation = g->creation;
    out->term.v = g->term;
    out->vote = g->vote;
    out->settled.v = g->settled;
    out->settled_term.v = g->settled_term;
    out->blob = g->blob;
    out->blob_size = g->blob_size;
    out->unproven = proof_lacks_entries(&g->proof);
    if (item != NULL && item->status == ERR_OK) {
        out->settled = item->job.upto;
        out->settled_term.v = item->term;
        out->blob = item->job.blob;
        out->blob_size = item->job.blob_size;
        config = &item->config;
    }
    out->config_index.v = config->index;
    out->config = config->data;
    out->config_size = config->size;
}

static void *checkpoint_bytes(struct raft_host *host, size_t *size)
{
    struct checkpoint c = {
        .seq = host->flush.checkpoint_seq + 1,
        .log_id = wal_log_id(host->wal),
        .position = wal_durable_position(host->wal),
        .level = host->level,
        .n_groups = host->n_groups,
    };
    struct buffer bytes = checkpoint_encode_begin(&c);

    for (uint32_t i = 0; i < host->n_groups; i++) {
        struct checkpoint_group group;

        checkpoint_fill(host->groups[i], &group);
        checkpoint_encode_group(&bytes, &group);
    }
    return checkpoint_encode_end(&bytes, size);
}

void flush_request_checkpoint(struct raft_host *host)
{
    host->flush.checkpoint_wanted =
        host->flush.checkpoint_seq + 1 + (host->flush.checkpoint != NULL);
}

void flush_found_checkpoint(struct raft_host *host,
                            const struct checkpoint *found)
{
    ASSERT(found->seq <= found->newest_seq);
    host->flush.checkpoint_seq = found->newest_seq;
    host->flush.writer.base_seq = found->base_seq;
}

enum err settle_checkpoint_again(struct raft_host *host)
{
    size_t size;
    void *bytes = checkpoint_bytes(host, &size);
    enum err e = checkpoint_write(&host->flush.writer, host->env, host->dir,
                                  bytes, size);

    mem_free(bytes);
    if (err_is_shortage(e))
        return ERR_OK; /* the one that was read is there */
    if (e == ERR_OK)
        wal_checkpointed(host->wal, ++host->flush.checkpoint_seq);
    return e;
}

static void lane_save(struct settle_lane *lane, bool *any)
{
    if (lane->round == NULL || lane->round->stage != ROUND_SYNCED)
        return;
    lane->round->stage = ROUND_SAVED;
    *any = true;
}

/* Begins one if a round waits for it. A checkpoint without a group must not be
 * durable before the record of its deletion: the log would then show a group
 * whose older entries are gone. */
static void checkpoint_next(struct raft_host *host)
{
    struct settle_checkpoint *c;
    bool any = false;

    if (host->flush.checkpoint != NULL ||
        wal_durable_position(host->wal) <
            host_store_deleted_position(&host->store))
        return;
    lane_save(&host->flush.lane, &any);
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next)
        lane_save(d->lane, &any);
    if (!any)
        return;
    c = mem_zalloc(sizeof *c);
    c->host = host;
    c->seq = host->flush.checkpoint_seq + 1;
    c->level = host->level;
    c->n_deleted = host_store_n_deleted(&host->store);
    c->bytes = checkpoint_bytes(host, &c->size);
    c->work = (struct env_work){
        .run = checkpoint_run, .done = checkpoint_done, .arg = c};
    host->flush.checkpoint = c;
    env_work_submit(host->env, ENV_POOL_IO, &c->work);
}

void settle_durable(struct raft_host *host)
{
    if (host->wal != NULL) /* else it is being closed */
        checkpoint_next(host);
}

/* ---- a round's steps ----------------------------------------------------- */

static void round_synced(struct settle_round *round)
{
    round->stage = ROUND_SYNCED;
    checkpoint_next(round->host);
}

/* A job's directories are those of its files. */
static bool fs_sync_covers(const char *dir, const struct settle_job *job)
{
    for (int i = 0; i < job->n_files; i++)
        if (!env_fs_sync_covers(dir, job->files[i]))
            return false;
    return job->n_files > 0 || job->n_dirs == 0;
}

static void sync_run(struct env_work *work)
{
    struct settle_round *round = work->arg;
    const struct raft_host *host = round->host;
    const char *dir = round->disk != NULL ? round->disk->dir : host->dir;

    atomic_fetch_add(&round->taken, 1);
    enum err e = env_fs_sync(host->env, dir);

    for (uint32_t i = 0; i < round->n && e == ERR_OK; i++) {
        struct settle_item *item = &round->items[i];

        item->fs_synced =
            item->status == ERR_OK && fs_sync_covers(dir, &item->job);
    }
    round->sync_status = e == ERR_UNSUPPORTED ? ERR_OK : e;
}

static void sync_done(struct env_work *work)
{
    struct settle_round *round = work->arg;
    enum err status = round->sync_status;

    round->running--;
    atomic_fetch_sub(&round->taken, 1);
    for (uint32_t i = 0; i < round->n && status != ERR_OK; i++)
        round->items[i].status = status;
    if (status != ERR_OK && !err_is_shortage(status))
        disk_failed(round->host, round->disk,
                    "cannot fsync the files flushed from the WAL in", status);
    round_next(round); /* fsyncs the files that it did not cover */
}

static bool has_written(const struct settle_round *round)
{
    for (uint32_t i = 0; i < round->n; i++)
        if (round->items[i].status == ERR_OK)
            return true;
    return false;
}

static void sync_whole(struct settle_round *round)
{
    if (!has_written(round)) {
        round_synced(round);
        return;
    }
    round->running = 1;
    round->sync =
        (struct env_work){.run = sync_run, .done = sync_done, .arg = round};
    env_work_submit(round->host->env, ENV_POOL_IO, &round->sync);
}

/* How many of the next items make a batch. Every worker gets some. */
static uint32_t batch_size(const struct settle_round *round)
{
    const struct settle_item *items = &round->items[round->next];
    uint32_t max = round->whole_fs ? round->n / SETTLE_RUNNING_MAX : 1;
    uint64_t bytes = items[0].job.bytes;
    uint32_t n = 1;

    for (; n < max && n < BATCH_JOBS_MAX && round->next + n < round->n; n++) {
        bytes += items[n].job.bytes;
        if (bytes > BATCH_BYTES_MAX || item_is_skipped(&items[n]))
            break;
    }
    return n;
}

/* Sends the next items to a worker, with one of the pieces of scratch. */
static void batch_submit(struct settle_round *round)
{
    struct settle_lane *lane = lane_of(round->host, round->disk);
    struct io_scheduler *io = scheduler_of(round);
    uint32_t slot = 0;

    ASSERT(round->running < SETTLE_RUNNING_MAX);
    while (round->batches[slot].n > 0)
        slot++;
    struct settle_batch *batch = &round->batches[slot];

    *batch = (struct settle_batch){
        .work = {.run = batch_run, .done = batch_done, .arg = batch},
        .round = round,
        .items = &round->items[round->next],
        .n = batch_size(round),
        .scratch = lane->scratch + slot * SETTLE_SCRATCH};
    round->next += batch->n;
    round->running++;
    ASSERT(round->next <= round->n);
    io_submit(io, IO_FLUSH, round->host->env, &batch->work);
}

static void round_next(struct settle_round *round)
{
    round_moved(round);
    while (round->next < round->n && round->running < SETTLE_RUNNING_MAX) {
        if (item_is_skipped(&round->items[round->next]))
            round->next++;
        else
            batch_submit(round);
    }
    if (round->running > 0)
        return;
    if (round->stage == ROUND_SYNCS) {
        round_synced(round);
        return;
    }
    round->stage = ROUND_SYNCS;
    round->next = 0;
    if (round->whole_fs)
        sync_whole(round);
    else
        round_next(round);
}

static void item_config(struct settle_item *item,
                        const struct group_config *config)
{
    item->config = *config;
    item->config.data = mem_alloc(config->size);
    memcpy(item->config.data, config->data, config->size);
}

static void item_init(struct settle_round *round, struct settle_item *item,
                      struct group *g)
{
    struct group_config config;

    ASSERT(!g->flush.in_progress && g->life == GROUP_OPEN);
    item->round = round;
    item->group = g;
    item->status = ERR_OK;
    if (item->transferred) {
        catchup_settle_state(g, &item->term, &config);
    } else {
        item->term = group_term_at(g, item->job.upto.v);
        group_config_at(g, item->job.upto.v, &config);
    }
    item_config(item, &config);
    g->flush.in_progress = true;
    g->flush.item = (uint32_t)(item - round->items);
}

static bool checkpoint_is_due(const struct raft_host *host)
{
    return host->level != host->level_saved ||
           flush_awaits_checkpoint(&host->flush) ||
           wal_watch_lacks_checkpoint(host->wal);
}

/* Though nothing is to be settled. */
static bool needs_checkpoint(const struct raft_host *host)
{
    return host_store_n_deleted(&host->store) > 0 || checkpoint_is_due(host);
}

/* On a full disk nothing is begun that will not fit, so that what makes room
 * finds some. */
static bool item_fits(struct group *g, const struct settle_job *job,
                      uint64_t *spent)
{
    struct disk_space *space = group_space(g);
    uint64_t spare = disk_space_spare(space, job->frees);

    if (lane_of(g->host, g->disk)->lacks != ERR_NOSPACE &&
        disk_space_level(space) != DISK_FULL)
        return true;
    if (*spent + job->bytes > spare) {
        if (job->frees)
            disk_space_ran_out(space);
        return false;
    }
    *spent += job->bytes;
    return true;
}

static void item_refused(struct raft_host *host, struct group *g,
                         struct settle_job *job)
{
    job->status = ERR_NOSPACE;
    lane_of(host, g->disk)->next_ms = env_now_ms(host->env) + SHORT_RETRY_MS;
    g->ops->settled(g->sm, job);
}

/* What becomes of a group that was due. */
enum taken { TAKEN, LEFT_OUT, REFUSED };

static enum taken item_take(struct group *g, struct settle_item *item,
                            uint64_t *spent)
{
    item->job.upto.v = g->applied;
    if (catchup_ready(g)) {
        item->transferred = true;
        catchup_settle_begin(g, &item->job);
        return TAKEN;
    }
    if (catchup_holds_files(g))
        return LEFT_OUT; /* until the transfer is over */
    if (g->applied <= g->settled || raft_disk_is_dead(g->disk) ||
        !g->ops->settle_begin(g->sm, &item->job)) {
        flush_mark_clean(g);
        return LEFT_OUT;
    }
    return item_fits(g, &item->job, spent) ? TAKEN : REFUSED;
}

/* Its groups among those that are due; the others stay there. */
static void round_take(struct settle_round *round, uint32_t max)
{
    struct raft_host *host = round->host;
    struct group_list *due = &host->lists[LIST_DUE];
    uint32_t left = 0;
    uint64_t bytes = 0, to_write = 0, spent = 0, entries = 0;
    bool waited_for = false;

    for (uint32_t i = 0; i < due->n; i++) {
        struct group *g = due->groups[i];
        struct settle_item *item = &round->items[round->n];
        enum taken taken;

        if (g->disk != round->disk || round->n == max ||
            entries >= ROUND_ENTRIES_MAX) {
            due->groups[left++] = g;
            continue;
        }
        g->listed &= ~LISTED(LIST_DUE);
        taken = item_take(g, item, &spent);
        if (taken == REFUSED)
            item_refused(host, g, &item->job);
        if (taken != TAKEN) {
            mem_free(item->job.blob);
            memset(item, 0, sizeof *item);
            continue;
        }
        bytes += flush_pending_bytes(g);
        entries += g->applied - g->settled;
        to_write += item->job.bytes;
        waited_for = waited_for || item->transferred || g->flush.wanted;
        item_init(round, item, g);
        round->n++;
    }
    due->n = left;
    round->bytes = bytes;
    round->whole_fs = round->n > SYNC_EACH_MAX;
    /* Mostly written by the WAL bypass: the disk is busy, and the rest is too
     * little to delay a commit. */
    waited_for = waited_for || to_write < bytes / 2;
    if (!waited_for && bytes <= SCHEDULED_ROUND_BYTES && round->disk == NULL)
        round->scheduled_until = logged_bytes(host) + SCHEDULED_LOGGED_BYTES;
}

static uint32_t n_due_on(const struct raft_host *host,
                         const struct raft_disk *disk)
{
    const struct group_list *due = &host->lists[LIST_DUE];
    uint32_t n = 0;

    for (uint32_t i = 0; i < due->n; i++)
        n += due->groups[i]->disk == disk;
    return n;
}

/* The log buffer grows until a round ends, so a busy WAL halves the rounds. */
static uint32_t round_groups_max(const struct raft_host *host)
{
    uint32_t max = host->n_groups / ROUND_PART;

    max = max > ROUND_GROUPS_MAX ? max : ROUND_GROUPS_MAX;
    if (host->life == HOST_RUNNING && wal_has_backlog(host->wal))
        max /= 2;
    return max < ROUND_GROUPS_TURN ? max : ROUND_GROUPS_TURN;
}

static void round_begin(struct raft_host *host, struct raft_disk *disk)
{
    struct settle_lane *lane = lane_of(host, disk);
    struct settle_round *round;
    uint32_t due = n_due_on(host, disk);
    uint32_t max = round_groups_max(host);

    ASSERT(lane->round == NULL && host->life < HOST_CLOSING);
    if (due == 0 && (disk != NULL || !needs_checkpoint(host))) {
        lane->next_ms = env_now_ms(host->env) + ROUND_GAP_MS;
        return; /* what is due is on other disks */
    }
    round = mem_zalloc(sizeof *round);
    max = due < max ? due : max;
    round->host = host;
    round->disk = disk;
    round->begun_ms = env_now_ms(host->env);
    round->items = mem_zalloc((max + (size_t)1) * sizeof *round->items);
    round_take(round, max);
    if (round->n == 0 && (disk != NULL || !needs_checkpoint(host))) {
        mem_free(round->items);
        mem_free(round);
        return;
    }
    scratch_prepare(lane, round->bytes);
    lane->round = round;
    round_next(round);
}

/* ---- when ---------------------------------------------------------------- */

static bool any_is_urgent(const struct raft_host *host)
{
    const struct group_list *due = &host->lists[LIST_DUE];

    for (uint32_t i = 0; i < due->n; i++)
        if (due->groups[i]->flush.wanted || catchup_ready(due->groups[i]))
            return true;
    return false;
}

/* With more groups due than a round takes, rounds would follow each other at
 * once and write little for each. A flush costs several writes whatever its
 * size, so a saturated disk gains from waiting while the log buffer has room.
 */
static bool yields_to_wal(const struct raft_host *host)
{
    return env_now_ms(host->env) < host->flush.lane.next_ms + ROUND_YIELD_MS &&
           wal_has_backlog(host->wal) &&
           !wal_buffer_is_nearly_full(host->wal) &&
           n_due_on(host, NULL) > round_groups_max(host) &&
           !any_is_urgent(host);
}

static void lane_poll(struct raft_host *host, struct raft_disk *disk, bool now)
{
    const struct settle_lane *lane = lane_of(host, disk);

    if (lane->round == NULL && (now || env_now_ms(host->env) >= lane->next_ms))
        round_begin(host, disk);
}

static bool any_lane_is_free(const struct raft_host *host)
{
    uint64_t now = env_now_ms(host->env);
    const struct settle_lane *lane = &host->flush.lane;
    bool is_free = lane->round == NULL && now >= lane->next_ms &&
                   !wal_is_bypassing(host->wal) && !yields_to_wal(host);

    for (const struct raft_disk *d = host->disks; d != NULL && !is_free;
         d = d->next)
        is_free = d->lane->round == NULL && now >= d->lane->next_ms;
    return is_free;
}

static void lanes_poll(struct raft_host *host, bool now)
{
    flush_due_soon(host);
    /* A job skips the blocks of runs, so their writes must have succeeded. */
    if (!wal_is_bypassing(host->wal) && (now || !yields_to_wal(host)))
        lane_poll(host, NULL, now);
    for (struct raft_disk *d = host->disks; d != NULL; d = d->next)
        lane_poll(host, d, now);
}

void settle_poll(struct raft_host *host)
{
    if (host->flush.postponed) {
        settle_now(host);
        host_store_round_over(host);
    }
    /* One that stops waits until no disk has a round: no new ones then. */
    if (host->wal == NULL || host->life != HOST_RUNNING ||
        (host->lists[LIST_DUE].n == 0 && !checkpoint_is_due(host)) ||
        !any_lane_is_free(host))
        return;
    lanes_poll(host, false);
}

void settle_now(struct raft_host *host)
{
    host->flush.postponed = host->wal != NULL && (any_round_is_running(host) ||
                                                  wal_is_bypassing(host->wal) ||
                                                  wal_watch_is_busy(host->wal));
    if (host->flush.postponed)
        return;
    flush_for_stop(host);
    if (host->wal != NULL &&
        (host->lists[LIST_DUE].n > 0 || needs_checkpoint(host)))
        lanes_poll(host, true);
}

void flush_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->flush.in_progress, settle_in_progress(g)));
    ASSERT(!g->flush.in_progress || !group_is_listed(g, LIST_DUE));
    ASSERT(IMPLIES(g->flush.dirty_ms != 0, group_is_listed(g, LIST_DIRTY)));
}

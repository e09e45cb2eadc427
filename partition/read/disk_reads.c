#include "partition/read/disk_reads.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/scheduler/env_device.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/read/segment_reads.h"

#define TICK_MS 100
/* Every request may wait this long, which is enough for a healthy disk. */
#define GRACE_TICKS 3
#define STALL_TICKS (LIMIT_READ_STALL_MS / TICK_MS)
#define STALL_TICKS_MAX (LIMIT_READ_STALL_MAX_MS / TICK_MS)
/* A partition with this many overdue reads starts no other. */
#define OVERDUE_MAX 8
#define NO_SEGMENT (-1)

struct disk_read {
    struct env_work work;
    struct env_work *job;       /* the caller's */
    const struct io_step *step; /* NULL: it is not scheduled */
    struct partition_link link;
    struct partition *partition;
    struct read_disk *disk;
    int64_t segment; /* the base offset of a fetch's segment, or NO_SEGMENT */
    uint64_t limit;  /* the disk's stall_ticks when it began */
    uint64_t begun;
    uint64_t advanced; /* when it began, or the read before it returned */
    bool overdue;
    atomic_bool running;       /* a thread has taken it */
    uint64_t running_ms;       /* when a sample first saw that; 0: none has */
    _Atomic uint64_t ended_ns; /* not 0: it waits only for the event loop */
};

static struct disk_read *read_at(struct partition_link *link)
{
    return LINK_OF(struct disk_read, link, link);
}

static uint64_t later(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static struct read_disk *disk_of(struct partition *p)
{
    struct shard_disk_reads *all = &p->shard->disk_reads;
    for (int i = 0; i < all->n_disks; i++) {
        if (all->disks[i].disk == p->disk) {
            return &all->disks[i];
        }
    }
    ASSERT(all->n_disks < LIMIT_DATA_DIRS);
    struct read_disk *d = &all->disks[all->n_disks++];
    d->disk = p->disk;
    link_init(&d->reads);
    return d;
}

/* ---- stalls -------------------------------------------------------------- */
/* A disk that is only slow gets more time, or no retry would ever succeed. */
static uint64_t stall_ticks(const struct read_disk *d, uint64_t now)
{
    uint64_t ticks = now < d->slow_until ? 2 * d->slow_ticks : 0;
    return ticks > STALL_TICKS_MAX ? STALL_TICKS_MAX
                                   : later(ticks, STALL_TICKS);
}

/* A read that hung and then returned looks like a slow one. So a read at most
 * doubles the limit, and the extension ends once only prompt reads are seen. */
static void adapt_limit(struct read_disk *d, const struct disk_read *r,
                        uint64_t now)
{
    uint64_t ticks = now - r->begun;
    if (2 * ticks > STALL_TICKS) {
        d->slow_ticks = ticks < r->limit ? ticks : r->limit;
        d->slow_until = now + STALL_TICKS_MAX;
    } else if (ticks < GRACE_TICKS && list_empty(&d->reads) &&
               now + STALL_TICKS_MAX >= d->slow_until + STALL_TICKS) {
        d->slow_until = 0;
    }
}

static bool disk_is_stalled(const struct read_disk *d, uint64_t now)
{
    return !list_empty(&d->reads) && read_at(d->reads.next)->overdue &&
           now - d->completed >= stall_ticks(d, now);
}

bool disk_reads_are_stalled(struct partition *p)
{
    return p->disk_reads.n_overdue > 0 ||
           disk_is_stalled(disk_of(p), p->shard->disk_reads.now);
}

/* A follower sends its consumers back to the leader. */
static enum kafka_error stall_error(const struct partition *p)
{
    return partition_role(p).is_leader ? KAFKA_KAFKA_STORAGE_ERROR
                                       : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

/* Only some files of a silent disk may hang, so the others may be tried for a
 * moment now and then. */
static enum kafka_error disk_admit(struct partition *p)
{
    struct read_disk *d = disk_of(p);
    uint64_t now = p->shard->disk_reads.now;
    if (!disk_is_stalled(d, now)) {
        return KAFKA_NONE;
    }
    if (now - d->probed >= STALL_TICKS) {
        d->probed = now;
    }
    return now - d->probed < GRACE_TICKS ? KAFKA_NONE : stall_error(p);
}

enum kafka_error disk_reads_admit(struct partition *p)
{
    return p->disk_reads.n_overdue > 0 ? stall_error(p) : disk_admit(p);
}

static int64_t segment_of(const struct partition *p, kafka_offset offset)
{
    if (partition_segment_count(p) == 0) {
        return NO_SEGMENT;
    }
    return partition_segment_at(p, partition_segment_find(p, offset)).base.v;
}

static bool segment_hangs(struct partition *p, int64_t segment)
{
    struct read_disk *d = disk_of(p);
    for (struct partition_link *l = d->reads.next;
         l != &d->reads && read_at(l)->overdue; l = l->next) {
        if (read_at(l)->partition == p && read_at(l)->segment == segment) {
            return true;
        }
    }
    return false;
}

enum kafka_error segment_reads_admit(struct partition *p, kafka_offset offset)
{
    uint32_t n = p->disk_reads.n_overdue;
    if (n >= OVERDUE_MAX ||
        (n > 0 && segment_hangs(p, segment_of(p, offset)))) {
        return stall_error(p);
    }
    return disk_admit(p);
}

/* Threads take the reads in order, so a read that is merely queued sees earlier
 * reads return. */
static void find_overdue(struct read_disk *d, uint64_t now)
{
    uint64_t advanced = 0, limit = stall_ticks(d, now);
    for (struct partition_link *l = d->reads.next; l != &d->reads;
         l = l->next) {
        struct disk_read *r = read_at(l);
        if (io_step_is_waiting(r->step)) {
            r->begun = r->advanced = now;
        }
        advanced = later(advanced, r->advanced);
        if (now - advanced < limit) {
            return;
        }
        if (!r->overdue && l == d->reads.next) {
            log_warn("disk",
                     "%s: a read in %s is not completing; requests that need "
                     "it get a retriable error",
                     r->partition->name, r->partition->dir);
        }
        r->partition->disk_reads.n_overdue += !r->overdue;
        r->overdue = true;
    }
}

static enum kafka_error wait_error(const struct read_waiter *w)
{
    struct partition *p = w->partition;
    if (p->shard->disk_reads.now - w->begun < GRACE_TICKS) {
        return KAFKA_NONE;
    }
    if (w->role_changes != p->disk_reads.role_changes) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    return disk_reads_are_stalled(p) ? stall_error(p) : KAFKA_NONE;
}

/* A callback may begin and end other waits. */
static void fail_waits(struct shard_disk_reads *all)
{
    struct partition_link unchecked;
    link_init(&unchecked);
    list_move(&unchecked, &all->waits);
    while (!list_empty(&unchecked)) {
        struct read_waiter *w =
            LINK_OF(struct read_waiter, link, unchecked.next);
        enum kafka_error error = wait_error(w);
        link_remove(&w->link);
        if (error == KAFKA_NONE) {
            link_add(&all->waits, &w->link);
        } else {
            w->fail(w, error);
        }
    }
}

static void keep_ticking(struct shard_disk_reads *all)
{
    if (!env_timer_running(&all->timer)) {
        env_timer_start(&all->timer, TICK_MS);
    }
}

static void tick(struct env_timer *timer)
{
    struct shard_disk_reads *all = timer->arg;
    bool busy = !list_empty(&all->waits);
    all->now++;
    for (int i = 0; i < all->n_disks; i++) {
        struct read_disk *d = &all->disks[i];
        find_overdue(d, all->now);
        busy = busy || !list_empty(&d->reads) || all->now < d->slow_until;
    }
    if (busy) {
        keep_ticking(all);
    }
    fail_waits(all);
}

/* ---- reads --------------------------------------------------------------- */
static void read_run(struct env_work *work)
{
    struct disk_read *r = work->arg;
    atomic_store(&r->running, true);
    r->job->run(r->job);
    env_note_io_end(work->env, &r->ended_ns);
}

static void read_done(struct env_work *work)
{
    struct disk_read *r = work->arg;
    struct env_work *job = r->job;
    struct partition *p = r->partition;
    struct read_disk *d = r->disk;
    uint64_t now = p->shard->disk_reads.now;
    ASSERT(env_is_current(p->env) && r->begun <= now);
    if (r->link.next != &d->reads) {
        read_at(r->link.next)->advanced = now;
    }
    d->completed = now;
    link_remove(&r->link);
    adapt_limit(d, r, now);
    if (r->overdue) {
        ASSERT(p->disk_reads.n_overdue > 0);
        p->disk_reads.n_overdue--;
        partition_wake_waiters(p);
    }
    mem_free(r);
    job->done(job);
}

static void submit(struct partition *p, int64_t segment, struct env_work *work,
                   void (*run)(struct env_work *work),
                   void (*done)(struct env_work *work), void *arg)
{
    struct shard_disk_reads *all = &p->shard->disk_reads;
    struct disk_read *r = mem_alloc(sizeof *r);
    ASSERT(env_is_current(p->env));
    *work =
        (struct env_work){.run = run, .done = done, .arg = arg, .env = p->env};
    *r = (struct disk_read){
        .work = {.run = read_run, .done = read_done, .arg = r},
        .job = work,
        .partition = p,
        .disk = disk_of(p),
        .segment = segment,
        .limit = stall_ticks(disk_of(p), all->now),
        .begun = all->now,
        .advanced = all->now};
    link_add(&r->disk->reads, &r->link);
    keep_ticking(all);
    /* Reads from the page cache and short lookups do not wait for a turn. */
    bool waits = segment != NO_SEGMENT && page_cache_expects_miss(&p->cache);
    r->step =
        io_submit_read(waits ? partition_io(p) : NULL,
                       p->disk == NULL ? "" : p->disk->dir, p->env, &r->work);
}

void disk_read_submit(struct partition *p, struct env_work *work,
                      void (*run)(struct env_work *work),
                      void (*done)(struct env_work *work), void *arg)
{
    submit(p, NO_SEGMENT, work, run, done, arg);
}

void segment_read_submit(struct partition *p, kafka_offset offset,
                         struct env_work *work,
                         void (*run)(struct env_work *work),
                         void (*done)(struct env_work *work), void *arg)
{
    submit(p, segment_of(p, offset), work, run, done, arg);
}

void disk_reads_sample(struct partition_shard *shard,
                       uint64_t ms[LIMIT_DATA_DIRS])
{
    uint64_t now = env_now_ms(shard->options.env);
    for (int i = 0; i < shard->disk_reads.n_disks; i++) {
        struct read_disk *d = &shard->disk_reads.disks[i];
        if (list_empty(&d->reads) || raft_disk_is_dead(d->disk)) {
            continue;
        }
        for (struct partition_link *l = d->reads.next;
             l != &d->reads && atomic_load(&read_at(l)->running); l = l->next) {
            struct disk_read *r = read_at(l);
            uint64_t *longest = &ms[raft_disk_index(d->disk)];
            r->running_ms = r->running_ms == 0 ? now : r->running_ms;
            if (r->ended_ns == 0) {
                *longest = later(*longest, now - r->running_ms);
            }
        }
    }
}

/* ---- requests ------------------------------------------------------------ */
void read_waiter_begin(struct partition *p, struct read_waiter *wait,
                       void (*fail)(struct read_waiter *wait,
                                    enum kafka_error error),
                       void *arg)
{
    struct shard_disk_reads *all = &p->shard->disk_reads;
    ASSERT(wait->link.next == NULL);
    *wait = (struct read_waiter){.fail = fail,
                                 .arg = arg,
                                 .partition = p,
                                 .begun = all->now,
                                 .role_changes = p->disk_reads.role_changes};
    link_add(&all->waits, &wait->link);
    keep_ticking(all);
}

void read_waiter_end(struct read_waiter *wait)
{
    link_remove(&wait->link);
}

void disk_reads_role_changed(struct partition *p)
{
    p->disk_reads.role_changes++;
}

/* ---- life cycle ---------------------------------------------------------- */
void disk_reads_init(struct partition_shard *shard)
{
    struct shard_disk_reads *all = &shard->disk_reads;
    link_init(&all->waits);
    env_timer_init(shard->options.env, &all->timer, tick, all);
}

void disk_reads_free(struct partition_shard *shard)
{
    struct shard_disk_reads *all = &shard->disk_reads;
    ASSERT(list_empty(&all->waits));
    for (int i = 0; i < all->n_disks; i++) {
        ASSERT(list_empty(&all->disks[i].reads));
    }
    env_timer_stop(&all->timer);
}

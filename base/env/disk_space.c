#include "base/env/disk_space.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"

#define TICK_MS 100
/* Ticks between checks while there is plenty of free space. */
#define CALM_TICKS 10
/* A file system may report the space of a deleted file as free only with its
 * next journal commit. That space is expected for one to two such periods. */
#define RETURN_TICKS 50
#define SAY_AGAIN_MS 60000
#define KEPT_FILE "kept-space"
#define KEPT_UNKNOWN 1 /* an earlier run may have left the file */
#define TRIAL_FILE "trial-file"

/* The results of one free space check. The worker thread owns the struct while
 * the check runs. */
struct disk_look {
    uint64_t total, available;
    uint64_t kept; /* size of the reserve file, or KEPT_UNKNOWN */
    bool may_keep;
    bool needed;  /* a write needs the reserved space */
    bool wholly;  /* and may have the part that is kept for startup */
    bool refuses; /* creating a file fails, although bytes are free */
    enum err status;
    unsigned dir;   /* the index of the directory that is measured */
    uint64_t taken; /* total bytes appended to the WALs when the check began */
    /* Unflushed bytes when the check began, which are subtracted from the free
     * space. A flush during the check makes the result too low, never too
     * high. */
    int64_t owed;
};

struct disk_shard {
    atomic_uint_fast64_t taken; /* total bytes appended to the WAL */
    /* `taken` + `less` is the number of the shard's unflushed bytes. */
    atomic_int_fast64_t less;
    uint64_t log_bytes; /* the size of its WAL */
};

/* Bytes of deleted files that no check has shown as free yet. */
struct returning {
    uint64_t older, newer;
};

/* The broker's temporary files. Their size on the disk is at least `written`,
 * and at most borrowed_most(). */
struct temporary {
    pthread_mutex_t mutex; /* also held to change disk_space.limit */
    uint64_t reserved[N_DISK_RANKS], written;
    /* Of all struct disk_disposable: `borrowed`, and the rest of `bytes`. */
    uint64_t borrowed, other;
    struct returning borrowed_returning, other_returning;
    /* The bounds of that size since the current check began. */
    uint64_t least, most;
    bool changed; /* since then */
    uint64_t waiting_jobs, waiting_bytes;
    /* For readers without the mutex: borrowed_most(), and `other` with its
     * returning bytes. */
    atomic_int_fast64_t borrowed_now, other_now;
};

struct disk_space {
    struct env *env;
    char *dirs[LIMIT_DATA_DIRS];
    unsigned n_dirs;
    unsigned n_shards;
    atomic_uint_fast64_t taken; /* total bytes appended by all shards */
    /* The value of `taken` at which client writes start to be rejected.
     * Borrowed space counts as free. */
    atomic_int_fast64_t limit;
    atomic_int_fast64_t margin;
    atomic_bool low; /* set when space runs low, and cleared with hysteresis */
    atomic_bool ran_out, needs_whole_reserve;
    /* The disk's size and free space at the last check. */
    atomic_uint_fast64_t total, available;
    atomic_uint_fast64_t log_bytes; /* of all WALs */
    struct disk_shard *shards;
    struct temporary temporary;
    struct env_timer timer;
    struct env_work work;
    struct disk_look look;
    enum err last_status; /* of the previous check */
    bool looking, freed;
    unsigned ticks, return_ticks;
    uint64_t said_ms; /* time of the last "disk is full" warning; 0: not full */
};

static int64_t left_now(const struct disk_space *s)
{
    return atomic_load_explicit(&s->limit, memory_order_relaxed) -
           (int64_t)atomic_load_explicit(&s->taken, memory_order_relaxed);
}

/* The same without the space that copies have borrowed. */
static int64_t left_unborrowed(const struct disk_space *s)
{
    return left_now(s) - atomic_load(&s->temporary.borrowed_now);
}

static uint64_t smaller(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t bounded(uint64_t bytes, uint64_t least, uint64_t most)
{
    return bytes < least ? least : bytes > most ? most : bytes;
}

uint64_t disk_space_margin(uint64_t total)
{
    return bounded(total / LIMIT_DISK_PART, LIMIT_DISK_MARGIN_MIN,
                   LIMIT_DISK_MARGIN_MAX);
}

static uint64_t reserve_of(uint64_t total)
{
    return bounded(total / LIMIT_DISK_PART, 0, LIMIT_DISK_KEPT_MAX);
}

/* The part of the reserve that a running broker keeps, because startup needs a
 * few blocks. Only disk_space_ran_out_freeing releases it. */
static uint64_t startup_reserve_of(uint64_t total)
{
    return reserve_of(total) / 16;
}

/* ---- temporary files ----------------------------------------------------- */
static uint64_t returning_bytes(const struct returning *r)
{
    return r->older + r->newer;
}

static void returning_arrived(struct returning *r, uint64_t bytes)
{
    uint64_t older = smaller(r->older, bytes);
    r->older -= older;
    r->newer -= smaller(r->newer, bytes - older);
}

/* Borrowed space that no copy uses any more. */
static uint64_t borrowed_idle(const struct temporary *t)
{
    return t->borrowed + returning_bytes(&t->borrowed_returning);
}

static uint64_t borrowed_most(const struct temporary *t)
{
    return t->reserved[DISK_OPTIONAL] + t->reserved[DISK_REQUIRED] +
           borrowed_idle(t);
}

static struct temporary *lock(struct disk_space *s)
{
    pthread_mutex_lock(&s->temporary.mutex);
    return &s->temporary;
}

static void unlock(struct temporary *t)
{
    pthread_mutex_unlock(&t->mutex);
}

static void unlock_changed(struct temporary *t)
{
    uint64_t most = borrowed_most(t);
    ASSERT(t->written <= most);
    t->least = smaller(t->least, t->written);
    t->most = most > t->most ? most : t->most;
    t->changed = true;
    atomic_store(&t->borrowed_now, (int64_t)most);
    atomic_store(&t->other_now,
                 (int64_t)(t->other + returning_bytes(&t->other_returning)));
    unlock(t);
}

/* Sets the limit from a check, which found `measured`. The check cannot tell
 * how much of a running copy it has seen. So the limit changes only as far as
 * no possible size of the temporary files explains the result. */
static void set_limit(struct disk_space *s, int64_t measured)
{
    struct temporary *t = lock(s);
    int64_t before = atomic_load(&s->limit);
    int64_t least = measured + (int64_t)t->least;
    int64_t most = measured + (int64_t)t->most;
    int64_t limit = before < least ? least : before > most ? most : before;
    atomic_store(&s->limit, limit);
    uint64_t missing = (uint64_t)(limit - least);
    uint64_t expected = returning_bytes(&t->borrowed_returning);
    if (!t->changed && expected > missing) {
        returning_arrived(&t->borrowed_returning, expected - missing);
    }
    if (limit > before) {
        returning_arrived(&t->other_returning, (uint64_t)(limit - before));
    }
    unlock_changed(t);
}

static void expire_returning(struct disk_space *s)
{
    struct temporary *t = lock(s);
    t->borrowed_returning =
        (struct returning){.older = t->borrowed_returning.newer};
    t->other_returning = (struct returning){.older = t->other_returning.newer};
    unlock_changed(t);
}

/* ---- on a worker --------------------------------------------------------- */
static const char *measured_dir(const struct disk_space *s)
{
    return s->dirs[s->look.dir];
}

/* Sets the size of a file in `dir`; 0 deletes it. */
static enum err reserve_in(const struct disk_space *s, const char *dir,
                           const char *name, uint64_t bytes)
{
    char path[LIMIT_PATH];
    int n = snprintf(path, sizeof path, "%s/%s", dir, name);
    ASSERT(n > 0 && (size_t)n < sizeof path);
    return env_fs_reserve(s->env, path, bytes);
}

/* Tries to create a file. The free byte count does not show that inodes or a
 * user's quota are exhausted. */
static bool cannot_create_files(const struct disk_space *s)
{
    enum err e = reserve_in(s, measured_dir(s), TRIAL_FILE, 1);
    e = e == ERR_OK ? reserve_in(s, measured_dir(s), TRIAL_FILE, 0) : e;
    return e == ERR_NOSPACE;
}

static void measure_space(struct disk_space *s)
{
    struct disk_look *look = &s->look;
    look->status =
        env_fs_space(s->env, measured_dir(s), &look->total, &look->available);
    if (look->status != ERR_OK) {
        return;
    }
    look->refuses = look->may_keep && (look->needed || look->refuses) &&
                    look->available > 2 * disk_space_margin(look->total) &&
                    cannot_create_files(s);
    uint64_t want = reserve_of(look->total);
    uint64_t least =
        look->may_keep && !look->wholly ? startup_reserve_of(look->total) : 0;
    uint64_t kept = look->kept;
    bool releases = look->needed && look->available < want / 2;
    if (releases && kept == KEPT_UNKNOWN) {
        look->kept = 0;
    } else if (releases && kept > least) {
        look->kept = least;
    } else if (look->may_keep && kept < want &&
               look->available >= disk_space_margin(look->total) + 2 * want) {
        look->kept = want;
    } else if (kept == 0 && least > 0 && look->available >= 2 * least) {
        look->kept = least;
    }
    if (look->kept == kept) {
        return;
    }
    enum err e = reserve_in(s, measured_dir(s), KEPT_FILE, look->kept);
    if (e != ERR_OK) { /* Run without a reserve. A later check tries again. */
        look->kept = 0;
    }
    look->status =
        env_fs_space(s->env, measured_dir(s), &look->total, &look->available);
}

static void check_run(struct env_work *work)
{
    measure_space(work->arg);
}

/* ---- on the first shard -------------------------------------------------- */
/* Logs a full disk. bytes_needed is the free space at which `low` is
 * cleared. */
static void log_state(struct disk_space *s)
{
    uint64_t now = env_now_ms(s->env);
    bool low = atomic_load(&s->low);
    bool due = s->said_ms == 0 || now - s->said_ms >= SAY_AGAIN_MS;
    if (due && s->look.refuses) {
        log_warn("disk",
                 "the disk is full: it has free space, but no more files can "
                 "be created (check `df -i` and `quota`); writes are rejected "
                 "until files can be created again dir=%s",
                 LOG_VALUE(measured_dir(s)));
        s->said_ms = now == 0 ? 1 : now;
    } else if (due && low) {
        log_warn("disk",
                 "the disk is full: writes are rejected until there is free "
                 "space; trim or delete topics, or enlarge the disk dir=%s "
                 "bytes_available=%llu bytes_needed=%lld bytes=%llu",
                 LOG_VALUE(measured_dir(s)),
                 (unsigned long long)s->look.available,
                 (long long)s->look.available - (long long)left_now(s) +
                     (long long)atomic_load(&s->margin),
                 (unsigned long long)s->look.total);
        s->said_ms = now == 0 ? 1 : now;
    } else if (!low && s->said_ms != 0) {
        log_info("disk",
                 "the disk has free space again; writes are accepted dir=%s "
                 "bytes_available=%llu",
                 LOG_VALUE(measured_dir(s)),
                 (unsigned long long)s->look.available);
        s->said_ms = 0;
    }
}

static void apply_check(struct disk_space *s)
{
    const struct disk_look *look = &s->look;
    if (look->status != ERR_OK && look->status != s->last_status) {
        log_warn("disk", "cannot determine the free disk space: %s dir=%s",
                 err_text(look->status), LOG_VALUE(measured_dir(s)));
    }
    s->last_status = look->status;
    if (look->status != ERR_OK) {
        if (s->n_dirs > 1) { /* the others must outlive a lost directory */
            s->look.dir = (look->dir + 1) % s->n_dirs;
            s->look.kept = KEPT_UNKNOWN;
        }
        return;
    }
    int64_t margin = (int64_t)disk_space_margin(look->total);
    atomic_store(&s->total, look->total);
    atomic_store(&s->available, look->available);
    atomic_store(&s->margin, margin);
    set_limit(s,
              (int64_t)(look->taken + look->available) - look->owed - margin);
    int64_t left = atomic_load(&s->limit) - (int64_t)look->taken;
    if (left <= 0 || look->refuses) {
        atomic_store(&s->low, true);
    } else if (left > margin) {
        atomic_store(&s->low, false);
    }
    log_state(s);
}

static void destroy(struct disk_space *s)
{
    pthread_mutex_destroy(&s->temporary.mutex);
    for (unsigned i = 0; i < s->n_dirs; i++) {
        mem_free(s->dirs[i]);
    }
    mem_free(s->shards);
    mem_free(s);
}

static void check_done(struct env_work *work)
{
    struct disk_space *s = work->arg;
    s->looking = false;
    if (s->freed) {
        destroy(s);
        return;
    }
    apply_check(s);
}

static void check_begin(struct disk_space *s, bool needed)
{
    struct temporary *t = lock(s);
    t->least = t->written;
    t->most = borrowed_most(t);
    t->changed = false;
    unlock(t);
    s->look.wholly = atomic_exchange(&s->needs_whole_reserve, false);
    s->look.needed = needed || s->look.wholly;
    s->look.taken = atomic_load(&s->taken);
    s->look.owed = (int64_t)s->look.taken;
    for (unsigned i = 0; i < s->n_shards; i++) {
        s->look.owed += atomic_load(&s->shards[i].less);
    }
}

static void tick(struct env_timer *timer)
{
    struct disk_space *s = timer->arg;
    env_timer_start(timer, TICK_MS);
    if (++s->return_ticks % RETURN_TICKS == 0) {
        expire_returning(s);
    }
    /* Copies stop at twice the margin, and must notice that in time. */
    int64_t margins = atomic_load(&s->temporary.borrowed_now) > 0 ? 4 : 1;
    bool hurry = atomic_load(&s->ran_out) ||
                 left_unborrowed(s) < margins * atomic_load(&s->margin);
    if (s->looking || (++s->ticks < CALM_TICKS && !hurry)) {
        return;
    }
    s->ticks = 0;
    s->looking = true;
    check_begin(s, atomic_exchange(&s->ran_out, false));
    s->work = (struct env_work){.run = check_run, .done = check_done, .arg = s};
    env_work_submit(s->env, ENV_POOL_IO, &s->work);
}

struct disk_space *disk_space_new(struct env *env, const char *dir,
                                  unsigned n_shards)
{
    struct disk_space *s = mem_zalloc(sizeof *s);
    s->env = env;
    s->n_shards = n_shards;
    pthread_mutex_init(&s->temporary.mutex, NULL);
    s->shards = mem_zalloc(n_shards * sizeof *s->shards);
    s->dirs[s->n_dirs++] = mem_strdup(dir);
    s->look.kept = KEPT_UNKNOWN;
    s->look.needed = true;
    measure_space(s);
    apply_check(s);
    /* Allow creating the reserve file from now on. The check above blocks
     * startup, so it must not spend time on that. */
    s->look.may_keep = true;
    env_timer_init(env, &s->timer, tick, s);
    env_timer_start(&s->timer, TICK_MS);
    return s;
}

void disk_space_share(struct disk_space *space, const char *dir)
{
    ASSERT(!space->looking && space->n_dirs < LIMIT_DATA_DIRS);
    space->dirs[space->n_dirs++] = mem_strdup(dir);
    (void)!reserve_in(space, dir, KEPT_FILE, 0);
}

void disk_space_free(struct disk_space *space)
{
    if (space == NULL) {
        return;
    }
    env_timer_stop(&space->timer);
    space->freed = true;
    if (!space->looking) {
        destroy(space);
    }
}

/* ---- from any thread ----------------------------------------------------- */
enum disk_level disk_space_level(const struct disk_space *space)
{
    if (space == NULL) {
        return DISK_ROOM;
    }
    int64_t left = left_now(space);
    if (left <=
        -atomic_load_explicit(&space->margin, memory_order_relaxed) / 2) {
        return DISK_FULL;
    }
    bool low = atomic_load_explicit(&space->low, memory_order_relaxed);
    return left <= 0 || low ? DISK_LOW : DISK_ROOM;
}

uint64_t disk_space_unclaimed(const struct disk_space *space)
{
    if (space == NULL) {
        return UINT64_MAX;
    }
    int64_t bytes = left_now(space) + atomic_load(&space->margin);
    return bytes > 0 ? (uint64_t)bytes : 0;
}

uint64_t disk_space_writable(const struct disk_space *space)
{
    int64_t left = space == NULL ? INT64_MAX : left_now(space);
    return left > 0 && disk_space_level(space) == DISK_ROOM ? (uint64_t)left
                                                            : 0;
}

bool disk_space_runs_low(const struct disk_space *space)
{
    return space != NULL && (disk_space_level(space) != DISK_ROOM ||
                             left_now(space) < 2 * atomic_load(&space->margin));
}

bool disk_space_needs_purge(const struct disk_space *space)
{
    if (!disk_space_runs_low(space)) {
        return false;
    }
    /* Without enough free bytes as the cause, the disk is out of inodes. */
    int64_t enough = 2 * atomic_load(&space->margin);
    int64_t left = left_now(space);
    return left >= enough ||
           left + atomic_load(&space->temporary.other_now) < enough;
}

bool disk_space_is_tight(const struct disk_space *space)
{
    return disk_space_runs_low(space) ||
           (space != NULL && left_now(space) < 4 * atomic_load(&space->margin));
}

bool disk_space_allows_cache(const struct disk_space *space)
{
    return !disk_space_runs_low(space) &&
           (space == NULL ||
            left_unborrowed(space) >= 6 * atomic_load(&space->margin));
}

bool disk_space_is_ample(const struct disk_space *space)
{
    if (space == NULL) {
        return true;
    }
    uint64_t least = bounded(atomic_load(&space->total) / 4,
                             LIMIT_DISK_AMPLE_MIN, LIMIT_DISK_AMPLE_MAX);
    return left_unborrowed(space) > (int64_t)least;
}

bool disk_space_has_surplus(const struct disk_space *space)
{
    return space == NULL ||
           (disk_space_is_ample(space) &&
            atomic_load(&space->available) > atomic_load(&space->total) / 8);
}

void disk_space_take(struct disk_space *space, unsigned shard, uint64_t bytes)
{
    if (space != NULL) {
        ASSERT(shard < space->n_shards);
        atomic_fetch_add_explicit(&space->taken, bytes, memory_order_relaxed);
        atomic_fetch_add_explicit(&space->shards[shard].taken, bytes,
                                  memory_order_relaxed);
    }
}

void disk_space_owed(struct disk_space *space, unsigned shard, uint64_t bytes)
{
    if (space != NULL) {
        struct disk_shard *s = &space->shards[shard];
        atomic_store(&s->less,
                     (int64_t)bytes - (int64_t)atomic_load(&s->taken));
    }
}

void disk_space_ran_out(struct disk_space *space)
{
    if (space != NULL) {
        atomic_store(&space->ran_out, true);
    }
}

void disk_space_ran_out_freeing(struct disk_space *space, uint64_t bytes)
{
    if (space != NULL &&
        bytes > startup_reserve_of(atomic_load(&space->total))) {
        atomic_store(&space->needs_whole_reserve, true);
    }
    disk_space_ran_out(space);
}

uint64_t disk_space_spare(const struct disk_space *space, bool frees)
{
    if (space == NULL) {
        return UINT64_MAX;
    }
    uint64_t kept = reserve_of(atomic_load(&space->total));
    uint64_t available = atomic_load(&space->available);
    if (frees) { /* or a disk with only its last blocks could never be freed */
        kept = kept / 8 < available / 2 ? kept / 8 : available / 2;
    }
    return available > kept ? available - kept : 0;
}

bool disk_space_fits(struct disk_space *space, uint64_t bytes)
{
    if (space == NULL || left_now(space) >= (int64_t)bytes ||
        bytes <= disk_space_spare(space, true) / 8) {
        return true;
    }
    if (bytes <= reserve_of(atomic_load(&space->total)) / 16) {
        disk_space_ran_out(space);
    }
    return false;
}

bool disk_space_measured(const struct disk_space *space, uint64_t *total,
                         uint64_t *available)
{
    *total = space == NULL ? 0 : atomic_load(&space->total);
    *available = space == NULL ? 0 : atomic_load(&space->available);
    return *total > 0;
}

void disk_space_set_log(struct disk_space *space, unsigned shard,
                        uint64_t bytes)
{
    if (space != NULL && space->shards[shard].log_bytes != bytes) {
        atomic_fetch_add(&space->log_bytes,
                         bytes - space->shards[shard].log_bytes);
        space->shards[shard].log_bytes = bytes;
    }
}

static uint64_t logs_headroom(const struct disk_space *space)
{
    uint64_t most = atomic_load(&space->total) / LIMIT_DISK_LOGS_PART;
    uint64_t used = atomic_load(&space->log_bytes);
    return most > used ? most - used : 0;
}

bool disk_space_has_twice(const struct disk_space *space, uint64_t more)
{
    return space == NULL || left_now(space) >= 2 * (int64_t)more;
}

bool disk_space_for_log(const struct disk_space *space, uint64_t more)
{
    if (space == NULL) {
        return true;
    }
    /* Growth must not make the disk run low, which purges deleted topics. */
    int64_t after = left_unborrowed(space) - (int64_t)more;
    return more <= logs_headroom(space) && after >= (int64_t)more &&
           after >= 2 * atomic_load(&space->margin);
}

uint64_t disk_space_log_headroom(const struct disk_space *space)
{
    return space == NULL ? UINT64_MAX : logs_headroom(space) / space->n_shards;
}

/* A start reads each shard's newest WAL files several times. So one file of
 * each shard makes this much together, unless the files would be too small. */
#define IDLE_LOG_FILES ((uint64_t)64 << 20)
#define IDLE_LOG_FILE_LEAST ((uint64_t)8 << 20)

uint64_t disk_space_idle_log_file(const struct disk_space *space)
{
    if (space == NULL) {
        return UINT64_MAX;
    }
    uint64_t fits = atomic_load(&space->total) / LIMIT_DISK_IDLE_LOGS_PART;
    uint64_t most = (uint64_t)space->n_shards * IDLE_LOG_FILE_LEAST;
    most = most > IDLE_LOG_FILES ? most : IDLE_LOG_FILES;
    return (fits < most ? fits : most) / space->n_shards;
}

/* ---- copies -------------------------------------------------------------- */
/* What all copies together may reserve. */
static uint64_t copy_budget(const struct disk_space *space)
{
    uint64_t unclaimed = disk_space_unclaimed(space);
    uint64_t margin = (uint64_t)atomic_load(&space->margin);
    uint64_t budget = unclaimed - smaller(2 * margin, unclaimed / 4);
    uint64_t small = disk_space_spare(space, true) / 8; /* disk_space_fits */
    if (atomic_load(&space->total) == 0) { /* no check has succeeded */
        return UINT64_MAX / 2;
    }
    return budget > small ? budget : small;
}

/* The reservations that a copy of this rank must respect. */
static uint64_t reserved_from(const struct temporary *t, enum disk_rank rank)
{
    return t->reserved[DISK_REQUIRED] +
           (rank == DISK_OPTIONAL ? t->reserved[DISK_OPTIONAL] : 0);
}

static bool has_budget(const struct disk_space *space, enum disk_rank rank,
                       uint64_t more)
{
    const struct temporary *t = &space->temporary;
    uint64_t used = reserved_from(t, rank) + borrowed_idle(t);
    uint64_t budget = copy_budget(space);
    return used <= budget && more <= budget - used;
}

bool disk_copy_fits(struct disk_space *space, enum disk_rank rank,
                    uint64_t bytes)
{
    if (space == NULL) {
        return true;
    }
    struct temporary *t = lock(space);
    bool fits = has_budget(space, rank, bytes);
    unlock(t);
    return fits;
}

bool disk_copy_reserve(struct disk_copy *copy, struct disk_space *space,
                       enum disk_rank rank, uint64_t bytes)
{
    ASSERT(copy->space == NULL || (copy->space == space && copy->rank == rank));
    if (space == NULL || bytes <= copy->reserved) {
        return true;
    }
    struct temporary *t = lock(space);
    bool fits = has_budget(space, rank, bytes - copy->reserved);
    if (fits) {
        t->reserved[rank] += bytes - copy->reserved;
        *copy = (struct disk_copy){space, rank, bytes, copy->written};
    }
    unlock_changed(t);
    return fits;
}

void disk_copy_wrote(struct disk_copy *copy, uint64_t bytes)
{
    if (copy->space == NULL) {
        return;
    }
    struct temporary *t = lock(copy->space);
    if (bytes > copy->reserved) {
        t->reserved[copy->rank] += bytes - copy->reserved;
        copy->reserved = bytes;
    }
    t->written = t->written - copy->written + bytes;
    copy->written = bytes;
    unlock_changed(t);
}

bool disk_copy_must_yield(const struct disk_copy *copy)
{
    if (copy->space == NULL) {
        return false;
    }
    struct temporary *t = lock(copy->space);
    bool yields = reserved_from(t, copy->rank) > copy_budget(copy->space);
    unlock(t);
    return yields;
}

bool disk_copy_may_stay(const struct disk_copy *copy)
{
    if (copy->space == NULL) {
        return true;
    }
    struct temporary *t = lock(copy->space);
    uint64_t bytes = t->reserved[DISK_REQUIRED];
    unlock(t);
    return disk_space_fits(copy->space, bytes);
}

void disk_copy_end(struct disk_copy *copy, struct disk_disposable *files,
                   uint64_t bytes)
{
    struct disk_space *space = copy->space;
    if (space == NULL) {
        return;
    }
    ASSERT(files->space == NULL || files->space == space);
    uint64_t borrowed = smaller(copy->written, bytes);
    struct temporary *t = lock(space);
    ASSERT(t->reserved[copy->rank] >= copy->reserved);
    t->reserved[copy->rank] -= copy->reserved;
    t->written -= copy->written;
    t->borrowed += borrowed;
    t->other += bytes - borrowed;
    /* The rest of the copy is now clients' data. */
    atomic_fetch_sub(&space->limit, (int64_t)(copy->written - borrowed));
    unlock_changed(t);
    *files = (struct disk_disposable){space, files->bytes + bytes,
                                      files->borrowed + borrowed};
    *copy = (struct disk_copy){0};
}

bool disk_space_is_returning(struct disk_space *space)
{
    if (space == NULL) {
        return false;
    }
    struct temporary *t = lock(space);
    bool returning =
        borrowed_idle(t) > 0 || returning_bytes(&t->other_returning) > 0;
    unlock(t);
    return returning;
}

void disk_disposable_set(struct disk_disposable *files,
                         struct disk_space *space, uint64_t bytes)
{
    ASSERT(files->borrowed == 0);
    ASSERT(files->space == NULL || files->space == space);
    if (space == NULL || bytes == files->bytes) {
        return;
    }
    struct temporary *t = lock(space);
    t->other = t->other - files->bytes + bytes;
    t->other_returning.newer += files->bytes - smaller(files->bytes, bytes);
    unlock_changed(t);
    *files = (struct disk_disposable){bytes > 0 ? space : NULL, bytes, 0};
}

void disk_disposable_deleted(struct disk_disposable *files)
{
    if (files->space == NULL) {
        return;
    }
    struct temporary *t = lock(files->space);
    uint64_t other = files->bytes - files->borrowed;
    ASSERT(t->borrowed >= files->borrowed && t->other >= other);
    t->borrowed -= files->borrowed;
    t->borrowed_returning.newer += files->borrowed;
    t->other -= other;
    t->other_returning.newer += other;
    unlock_changed(t);
    *files = (struct disk_disposable){0};
}

bool disk_wait_set(struct disk_wait *wait, struct disk_space *space,
                   uint64_t bytes)
{
    bool waited = wait->bytes > 0;
    space = waited ? wait->space : space;
    if (space == NULL || bytes == wait->bytes) {
        return false;
    }
    struct temporary *t = lock(space);
    t->waiting_jobs = t->waiting_jobs - waited + (bytes > 0);
    t->waiting_bytes = t->waiting_bytes - wait->bytes + bytes;
    unlock(t);
    *wait = (struct disk_wait){space, bytes};
    return !waited;
}

void disk_space_add_stats(struct disk_space *space, struct disk_copy_stats *sum)
{
    if (space == NULL) {
        return;
    }
    struct temporary *t = lock(space);
    sum->reserved_bytes += reserved_from(t, DISK_OPTIONAL);
    sum->waiting_jobs += t->waiting_jobs;
    sum->waiting_bytes += t->waiting_bytes;
    unlock(t);
}

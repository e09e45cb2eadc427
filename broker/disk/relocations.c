#include "broker/disk/relocations.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/image/config_effective.h"
#include "partition/storage/relocate.h"
#include "metadata/image/topic_history.h"

/* Bytes copied in one worker job. */
#define STEP_BYTES ((uint64_t)8 << 20)
/* The replica is closed once at most REST_BYTES remain to copy, or after
 * ROUNDS_MAX rounds if it grows faster than it is copied. */
#define REST_BYTES ((uint64_t)16 << 20)
#define ROUNDS_MAX 8
#define HAND_OVER_MS 5000
#define SLOW_MS 250
/* The minimum rate, so that a move always finishes. */
#define RATE_LEAST ((uint64_t)64 << 10)

enum stage {
    WAITING,   /* queued behind earlier moves */
    COPYING,   /* copying while the replica stays online */
    LEAVING,   /* transferring leadership, then closing the replica */
    FINISHING, /* copying the remaining data of the closed replica */
    OPENING,
    CLEANING /* the replica was reopened, or the move was cancelled */
};

struct relocating {
    struct relocating *prev, *next;
    struct broker_shard *shard;
    struct partition_id id;
    replica_id replica;
    int from, to;
    enum stage stage;
    bool working;  /* a worker is using `files` */
    bool given_up; /* cancelled, or the replica is gone */
    bool begun, handed_over, is_closed;
    int rounds;
    uint64_t step;   /* bytes that the worker copies now */
    uint64_t ticket; /* of that step, in the broker's rate limit */
    uint64_t until_ms;
    struct relocation *files;
    struct disk_copy copy;             /* in the destination */
    struct disk_disposable incomplete; /* the copy of a move that has failed */
    struct env_work work;
    struct env_timer timer;
    enum err status;
};

static void advance(struct relocating *m);

static struct relocating *find(const struct broker_shard *s,
                               const struct partition_id *id)
{
    struct relocating *m;
    DL_FOREACH(s->relocating, m)
    {
        if (partition_id_equal(&m->id, id) && !m->given_up) {
            return m;
        }
    }
    return NULL;
}

static struct shard_partition *replica_of(const struct relocating *m)
{
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, m->shard->partitions, &m->id, sizeof m->id, sp);
    return sp != NULL && sp->replica == m->replica ? sp : NULL;
}

static void count(const struct relocating *m, int dir, int n)
{
    atomic_fetch_add(&data_dir(m->shard->broker->dirs, dir)->n_replicas, n);
}

/* ---- completion ---------------------------------------------------------- */
/* The copy is the replica now, or is about to be deleted. */
static void end_reservation(struct relocating *m)
{
    bool moved = m->files != NULL && m->files->counts;
    disk_copy_end(&m->copy, &m->incomplete, moved ? 0 : m->copy.written);
}

static void end(struct relocating *m)
{
    struct broker_shard *s = m->shard;
    bool moved = m->files != NULL && m->files->counts;
    count(m, moved ? m->from : m->to, -1);
    end_reservation(m);
    disk_disposable_deleted(&m->incomplete);
    env_timer_stop(&m->timer);
    DL_DELETE(s->relocating, m);
    if (m->files != NULL) {
        relocation_free(m->files);
    }
    mem_free(m);
    if (s->relocating != NULL && !s->closing) {
        advance(s->relocating);
    }
}

/* ---- workers ------------------------------------------------------------- */
uint64_t relocation_rate(const struct broker_shard *s)
{
    int64_t rate = config_broker_effective_int(
        s->image, broker_current_config(s->broker), broker_node(s->broker),
        "replica.alter.log.dirs.io.max.bytes.per.second");
    return (uint64_t)rate < RATE_LEAST ? RATE_LEAST : (uint64_t)rate;
}

static void work_run(struct env_work *work)
{
    struct relocating *m = work->arg;
    switch (m->stage) {
        case COPYING:
            m->status = m->begun ? relocation_copy(m->files, m->step)
                                 : relocation_begin(m->files);
            break;
        case FINISHING:
            m->status = relocation_finish(m->files);
            break;
        case CLEANING:
            m->status = relocation_clean(m->files);
            break;
        case WAITING:
        case LEAVING:
        case OPENING:
            UNREACHABLE("this step does not run on a worker thread");
    }
}

/* Cancels a move after an error. Neither directory is marked as failed, because
 * either disk may be at fault; the next I/O on the faulty disk will reveal the
 * failure. */
static void failed(struct relocating *m)
{
    const char *to = data_dir(m->shard->broker->dirs, m->to)->path;
    log_warn(
        "disk",
        "cannot move a replica to the data directory %s: %s topic_partition=%d",
        to, err_text(m->status), (int)m->id.partition);
    m->given_up = true;
}

static void work_done(struct env_work *work)
{
    struct relocating *m = work->arg;
    m->working = false;
    if (m->shard->closing) {
        end(m); /* the next startup resolves the move from its marker files */
        return;
    }
    if (m->stage == CLEANING && err_is_shortage(m->status)) {
        env_timer_start(&m->timer, SLOW_MS);
        return;
    }
    if (m->stage == CLEANING) {
        end(m);
        return;
    }
    m->begun = true;
    disk_copy_wrote(&m->copy, m->files->bytes);
    if (m->status != ERR_OK) {
        failed(m);
    }
    if (m->stage == FINISHING) {
        m->stage = OPENING;
        end_reservation(m);
    }
    advance(m);
}

static void work_begin(struct relocating *m)
{
    struct broker *b = m->shard->broker;
    struct io_scheduler *io = NULL;
    if (m->stage == COPYING) {
        uint64_t rate = relocation_rate(m->shard);
        m->step = rate / 4 < STEP_BYTES ? rate / 4 : STEP_BYTES;
        m->ticket = rate_limit_charge(b->relocation_limit,
                                      env_now_ms(m->shard->env), m->step);
        /* Of the two devices, the one with the WAL matters most. */
        io = data_dir(b->dirs, m->from == 0 ? m->from : m->to)->io;
    }
    m->working = true;
    m->work = (struct env_work){.run = work_run, .done = work_done, .arg = m};
    io_submit(io, IO_COPY, m->shard->env, &m->work);
}

static bool limit_allows_step(const struct relocating *m)
{
    struct rate_limit *limit = m->shard->broker->relocation_limit;
    uint64_t now = env_now_ms(m->shard->env);
    rate_limit_set(limit, now, relocation_rate(m->shard));
    return rate_limit_is_paid(limit, now, m->ticket);
}

/* ---- stages -------------------------------------------------------------- */
/* Unlike other copies, this one stays. So it may use only what clients may
 * write, less the parts of other moves and repairs. */
static bool reserve(struct relocating *m, uint64_t left)
{
    struct disk_space *space = data_dir(m->shard->broker->dirs, m->to)->space;
    return disk_copy_reserve(&m->copy, space, DISK_REQUIRED,
                             m->files->bytes + left) &&
           disk_copy_may_stay(&m->copy);
}

static void plan(struct relocating *m, const struct shard_partition *sp)
{
    struct data_dirs *dirs = m->shard->broker->dirs;
    if (m->files == NULL) {
        const char *dir = partition_dir(sp->partition);
        char path[LIMIT_PATH];
        snprintf(path, sizeof path, "%s%s", data_dir(dirs, m->to)->partitions,
                 strrchr(dir, '/'));
        m->files = mem_zalloc(sizeof *m->files);
        m->files->env = m->shard->env;
        m->files->from = mem_strdup(dir);
        m->files->to = mem_strdup(path);
    }
    relocation_redo_rewritten(m->files, sp->partition);
    uint64_t left = relocation_plan(m->files, sp->partition);
    if (!reserve(m, left)) {
        /* Fail the move, because filling the destination disk would block the
         * replicas on it. */
        m->status = ERR_NOSPACE;
        failed(m);
        return;
    }
    if (m->begun && (left <= REST_BYTES || ++m->rounds == ROUNDS_MAX)) {
        m->stage = LEAVING;
        m->until_ms = env_now_ms(m->shard->env) + HAND_OVER_MS;
    }
}

static void copy(struct relocating *m)
{
    const struct shard_partition *sp = replica_of(m);
    if (sp == NULL || sp->partition == NULL) {
        m->given_up = true; /* the replica was deleted, or its disk failed */
    } else if (m->files == NULL || m->files->at == m->files->n_files) {
        plan(m, sp);
    } else if (disk_copy_must_yield(&m->copy) ||
               !disk_copy_may_stay(&m->copy)) {
        m->status = ERR_NOSPACE;
        failed(m);
    }
    if (m->given_up || m->stage == LEAVING) {
        advance(m);
    } else {
        relocation_hold(sp->partition);
        work_begin(m);
    }
}

static void leave(struct relocating *m)
{
    struct broker_shard *s = m->shard;
    struct shard_partition *sp = replica_of(m);
    if (sp != NULL && sp->partition != NULL &&
        !relocation_may_close(sp->partition)) {
        m->status = ERR_NOT_FOUND;
        failed(m);
    }
    if (sp == NULL || m->given_up) {
        m->given_up = true;
        advance(m);
        return;
    }
    if (!shard_try_close_replica(s, sp, m->until_ms)) {
        m->stage = FINISHING; /* relocation_closed continues the move */
        return;
    }
    env_timer_start(&m->timer, RELOCATION_POLL_MS);
}

/* Whether all the replica's WAL entries are durable, and its files are
 * closed. */
static bool is_free(const struct relocating *m)
{
    struct raft_host *host = m->shard->host;
    /* raft_host_find returns NULL if the replica was deleted meanwhile. */
    return raft_host_find(host, &m->id) == NULL ||
           raft_host_may_open(host, &m->id);
}

static void finish(struct relocating *m)
{
    if (is_free(m)) {
        work_begin(m);
    } else {
        env_timer_start(&m->timer, RELOCATION_POLL_MS);
    }
}

void relocation_closed(struct broker_shard *s, const struct partition_id *id,
                       struct partition *p)
{
    struct relocating *m;
    DL_FOREACH(s->relocating, m)
    {
        if (partition_id_equal(&m->id, id) && m->stage == FINISHING &&
            !m->is_closed) {
            m->is_closed = true;
            relocation_redo_rewritten(m->files, p);
            if (!s->closing) {
                finish(m);
            }
            return;
        }
    }
}

static void reopen(struct relocating *m)
{
    struct broker_shard *s = m->shard;
    if (!is_free(m) || !s->caught_up) {
        env_timer_start(&m->timer, RELOCATION_POLL_MS);
        return;
    }
    if (m->files->counts) {
        shard_place_changed(s, &m->id, m->replica, m->to);
        log_info("disk", "moved a replica from %s to %s", m->files->from,
                 m->files->to);
    }
    m->stage = CLEANING;
    const struct image_topic *topic =
        image_stored_topic(s->image, &m->id.topic);
    if (topic != NULL && m->id.partition < topic->n_partitions) {
        const struct image_partition *ip = &topic->partitions[m->id.partition];
        if (shard_own_replica(s, &m->id, ip) == 0) {
            /* The partition was reassigned to other brokers during the move. */
            shard_partition_abandon(s, topic, m->id.partition, m->replica);
        } else {
            shard_partition_open(s, topic, m->id.partition);
        }
    }
    work_begin(m);
}

static void advance(struct relocating *m)
{
    struct broker_shard *s = m->shard;
    if (m->working || (m->stage == FINISHING && !m->is_closed)) {
        return;
    }
    if (m->given_up && m->stage <= LEAVING) {
        if (m->files == NULL) {
            end(m);
            return;
        }
        const struct shard_partition *sp = replica_of(m);
        if (sp != NULL && sp->partition != NULL) {
            relocation_release(sp->partition);
        }
        m->stage = CLEANING;
        end_reservation(m);
        work_begin(m);
        return;
    }
    switch (m->stage) {
        case WAITING:
            if (s->relocating != m) {
                return;
            }
            m->stage = COPYING;
            copy(m);
            break;
        case COPYING:
            if (limit_allows_step(m)) {
                copy(m);
            } else {
                env_timer_start(&m->timer, RELOCATION_POLL_MS);
            }
            break;
        case LEAVING:
            leave(m);
            break;
        case OPENING:
            reopen(m);
            break;
        case FINISHING:
            finish(m);
            break;
        case CLEANING:
            work_begin(m);
            break;
    }
}

static void on_timer(struct env_timer *timer)
{
    advance(timer->arg);
}

/* ---- public interface ---------------------------------------------------- */
enum kafka_error relocation_request(struct broker_shard *s,
                                    const struct partition_id *id, int dir)
{
    struct relocating *m = find(s, id);
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, s->partitions, id, sizeof *id, sp);
    if (s->closing) {
        return KAFKA_REPLICA_NOT_AVAILABLE;
    }
    if (m != NULL && m->to == dir) {
        return KAFKA_NONE;
    }
    if (m != NULL && m->stage > COPYING) {
        /* Too late to redirect the move; the client may retry. */
        return KAFKA_REPLICA_NOT_AVAILABLE;
    }
    if (sp == NULL || sp->partition == NULL) {
        return shard_is_offline(s, id) ? KAFKA_KAFKA_STORAGE_ERROR
                                       : KAFKA_REPLICA_NOT_AVAILABLE;
    }
    if (dir > 0 && image_level(s->image) < LEVEL_DIRECTORIES) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (m != NULL) {
        m->given_up = true;
        advance(m);
    }
    if (sp->dir == dir) {
        return KAFKA_NONE;
    }
    m = mem_zalloc(sizeof *m);
    m->shard = s;
    m->id = *id;
    m->replica = sp->replica;
    m->from = sp->dir;
    m->to = dir;
    count(m, dir, 1);
    env_timer_init(s->env, &m->timer, on_timer, m);
    DL_APPEND(s->relocating, m);
    advance(m);
    return KAFKA_NONE;
}

bool relocation_holds(const struct broker_shard *s,
                      const struct partition_id *id)
{
    const struct relocating *m;
    DL_FOREACH(s->relocating, m)
    {
        if (partition_id_equal(&m->id, id) &&
            (m->stage == FINISHING || m->stage == OPENING)) {
            return true;
        }
    }
    return false;
}

int relocation_progress(const struct broker_shard *s,
                        const struct partition_id *id, int64_t *bytes,
                        int64_t *lag)
{
    const struct relocating *m = find(s, id);
    const struct shard_partition *sp = m == NULL ? NULL : replica_of(m);
    if (sp == NULL || m->stage > LEAVING) {
        return -1;
    }
    /* A worker thread may be updating m->files->bytes and m->files->reached
     * concurrently. */
    *bytes = m->files == NULL ? 0 : (int64_t)m->files->bytes;
    int64_t reached = m->files == NULL ? 0 : m->files->reached;
    *lag = partition_end(sp->partition).v - reached;
    return m->to;
}

void relocations_stop(struct broker_shard *s)
{
    struct relocating *m, *next;
    DL_FOREACH_SAFE(s->relocating, m, next)
    {
        env_timer_stop(&m->timer);
        if (!m->working) {
            end(m);
        }
    }
}

bool relocations_busy(const struct broker_shard *s)
{
    return s->relocating != NULL;
}

void relocations_free(struct broker_shard *s)
{
    while (s->relocating != NULL) {
        end(s->relocating);
    }
}

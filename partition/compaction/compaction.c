/* Compaction on the shard's side: which partition, its steps on workers, and
 * the switch. compact.h says what it does to the records.
 *
 *   find    once after an earlier release: segments whose lz4 frames not every
 *           client reads. Each is copied, with nothing taken out; then mark.
 *           Or, for erasure: whether the first segment has records below the
 *           log start. It is copied without them
 *   decide  which transactions were aborted among what is to be compacted
 *   scan    the segments not compacted yet, into the map of keys
 *   collect if the map is full: the records that it supersedes, into a set
 *   reuse   the map is emptied; then on with scan
 *   check   which segments up to the map's end have something to remove
 *   measure how large the output will be, unless the disk has space for a full
 *           copy. If the output does not fit either, the run ends and waits
 *   copy    those segments, and small ones, oldest first; some become one
 *   finish  the new files are durable (or discarded, if nothing was taken out)
 *   ready   waits until the list of closed segments may be replaced
 *   switch  the new list is written: from here on the new files count
 *   retire  the old files go when their last reader is done; then on with copy
 *   mark    all is copied: the list once more, with how far it is compacted
 *
 * A crash before a switch leaves files that the list does not name, one behind
 * it those it no longer names; the next start removes both. What was begun is
 * given up when the list becomes another meanwhile (a transfer, retention), or
 * when clients or a repair need its disk space. */
#include "partition/compaction/compaction.h"

#include <math.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/compaction/compact.h"
#include "partition/compaction/compaction_memory.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

/* After a run that failed or got nowhere. */
#define AGAIN_MS 60000
/* The backoffs of a run that lacks space double this often, from AGAIN_MS. */
#define DOUBLINGS_MAX 4
/* The shortest time between two runs of a partition that lacks space. */
#define SPACE_AGAIN_MS 1000
/* How long a run waits for the space of the segments that it has replaced. */
#define PAUSE_MS 100
#define PAUSES_MAX 120
/* Times the milliseconds since a partition's last run: below any real need. */
#define RETRY_NEED 1e-30
/* An empty index, and the partial last blocks of both files. */
#define OUTPUT_BYTES_MIN (SIDE_SLOTS_AT + 2 * ENV_BLOCK_SIZE)
/* Above any result of need(), because erasure has a deadline. */
#define ERASURE_NEED 4
/* The part of a run's memory for the set of superseded records. The map has the
 * rest, and borrows this part while it grows, before there is a set. */
#define SUPERSEDED_PART 4
/* Far more keys than any memory holds. */
#define KEYS_MAX ((int64_t)1 << 40)

_Static_assert(SPACE_JOB_COMPACTION + 1 == COMPACTION_KINDS, "runs come first");

enum phase {
    FIND,
    DECIDE,
    SCAN,
    COLLECT,
    REUSE,
    CHECK,
    MEASURE,
    COPY,
    DISCARD,
    FINISH,
    READY,
    SWITCH,
    RETIRE,
    MARK,
    END
};

struct compaction {
    struct partition *partition;
    struct env_work work;
    bool working; /* on a worker */
    bool stopped; /* another state was restored: it is given up */
    enum space_job job;
    enum phase phase;
    struct compact c;
    struct segment *inputs; /* closed ones, as they were at the beginning */
    size_t n_inputs, at;    /* at: being read */
    bool *changes; /* for each input: a copy would differ; NULL: not checked */
    struct compaction_grant memory;
    int n_passes;        /* how often the map was reused */
    size_t first;        /* of those the output is made of, up to `at` */
    uint32_t generation; /* of the output */
    struct aborted_search search;
    bool step_done, found, fits;
    enum err status;
    /* disk space for the output */
    struct disk_copy copy;
    uint64_t measured; /* 0: its size is not known */
    bool reserved, lacks_space;
    bool measures_by_index;
    struct env_timer pause;
    int n_pauses;
    /* the switch */
    struct segment output;
    bool output_waits; /* its files are there and in no list */
    struct segment *list;
    size_t n_list;
    kafka_offset compacted;
    bool frames_good;
    /* for people */
    uint64_t bytes_before, bytes_after, n_keys;
    bool changed;
};

static void next(struct compaction *k);

static void resume(struct partition *p)
{
    struct compaction *k = p->compaction.run;
    ASSERT(k != NULL && !k->working);
    next(k);
}

/* ---- which --------------------------------------------------------------- */
/* How many closed segments may be compacted: those old enough, in which every
 * transaction has ended. */
static size_t compactable(const struct partition *p, struct expiry_time now)
{
    size_t n = 0;
    kafka_offset stable = partition_last_stable(p);
    while (
        n < segments_closed_count(&p->segments) &&
        segments_closed(&p->segments)[n].end.v <= stable.v &&
        (p->config.min_compaction_lag_ms <= 0 ||
         expiry_age_ms(now, segment_time(&segments_closed(&p->segments)[n])) >=
             p->config.min_compaction_lag_ms)) {
        n++;
    }
    return n;
}

/* The share of bytes not compacted yet; 0: there is nothing to do, above 1: it
 * must be done whatever the share is. */
static double need(const struct partition *p, struct expiry_time now)
{
    uint64_t clean = 0, dirty = 0;
    bool due = false;
    size_t n = compactable(p, now);
    for (size_t i = 0; i < n; i++) {
        const struct segment *s = &segments_closed(&p->segments)[i];
        if (s->end.v > segments_compacted(&p->segments).v) {
            dirty += s->bytes;
            due = due || (p->config.max_compaction_lag_ms > 0 &&
                          expiry_age_ms(now, s->first_ms) >
                              p->config.max_compaction_lag_ms);
        } else {
            clean += s->bytes;
        }
        due = due || (s->horizon != 0 && expiry_reached(now, s->horizon));
    }
    double share = dirty == 0 ? 0 : (double)dirty / (double)(clean + dirty);
    return due                                           ? 2 + share
           : share > p->config.min_cleanable_dirty_ratio ? share
                                                         : 0;
}

static bool may_begin(struct partition *p)
{
    return segments_closed_count(&p->segments) > 0 && p->group != NULL &&
           !partition_is_closed(p) &&
           env_now_ms(p->env) >= p->compaction.not_before_ms &&
           files_available(p, JOB_COMPACTION);
}

static bool wants_compaction(const struct partition *p)
{
    const bool *has_started = p->shard->options.has_started;
    return p->config.cleanup_compact && !p->config.compaction_off &&
           partition_tier_list(p)->count == 0 &&
           (has_started == NULL || *has_started);
}

uint64_t partition_compaction_backlog(const struct partition *p)
{
    struct expiry_time now = env_expiry_time(p->env);
    uint64_t bytes = 0;
    if (!p->config.cleanup_compact || need(p, now) == 0) {
        return 0;
    }
    for (size_t i = compactable(p, now); i-- > 0;) {
        const struct segment *s = &segments_closed(&p->segments)[i];
        bytes += s->end.v > segments_compacted(&p->segments).v ? s->bytes : 0;
    }
    return bytes;
}

/* Are there segments whose frames were not looked at? */
static bool wants_frames(struct partition *p)
{
    bool any = false;
    for (size_t i = 0; i < segments_closed_count(&p->segments) &&
                       !segments_frames_good(&p->segments);
         i++) {
        any = any || segments_closed(&p->segments)[i].compaction != 0;
    }
    segments_set_frames_good(&p->segments, !any);
    return any;
}

static bool is_cautious(const struct partition *p, enum space_job job)
{
    return env_now_ms(p->env) < p->compaction.retries[job].cautious_until_ms;
}

/* Whether a run may start an output of this size. */
static bool output_fits(const struct partition *p, enum space_job job,
                        uint64_t bytes)
{
    return disk_copy_fits(partition_disk_space(p), DISK_OPTIONAL,
                          is_cautious(p, job) ? 2 * bytes : bytes);
}

/* The priority of a run with this need. Runs that will probably lack space
 * again get at most every other turn, if the shard has other work. */
static double priority(struct partition *p, enum space_job job, double need)
{
    const struct compaction_retry *retry = &p->compaction.retries[job];
    uint64_t bytes = space_wait_bytes(&p->space_waits, job);
    uint64_t now = env_now_ms(p->env);
    if (need == 0 || bytes == 0 || output_fits(p, job, bytes)) {
        return need;
    }
    if (now < retry->again_ms &&
        flush_log_start(&p->flush).v == retry->log_start.v) {
        return 0;
    }
    return p->shard->compaction.lacked_space
               ? RETRY_NEED * (double)(now + 1 - p->compaction.not_before_ms)
               : need;
}

/* 0: the partition has no use for such a run. */
static double need_of(struct partition *p, enum space_job job)
{
    if (job == SPACE_JOB_FRAMES) {
        return wants_frames(p) ? INFINITY : 0;
    }
    if (job == SPACE_JOB_ERASURE) {
        return erasure_wants_rewrite(p) ? ERASURE_NEED : 0;
    }
    return wants_compaction(p) ? need(p, env_expiry_time(p->env)) : 0;
}

/* Returns the priority of the partition's most urgent run; 0: it has none. */
static double choose(struct partition *p, enum space_job *chosen)
{
    double most = 0;
    for (enum space_job job = 0; job < COMPACTION_KINDS; job++) {
        double n = priority(p, job, need_of(p, job));
        if (n > most) {
            most = n;
            *chosen = job;
        }
    }
    return most;
}

/* ---- begin and end ------------------------------------------------------- */
struct producer_list {
    struct compact_producer *list;
    size_t n;
};

static void add_producer(void *arg, const struct producer_view *view)
{
    struct producer_list *l = arg;
    if (view->last != NULL) {
        l->list[l->n++] =
            (struct compact_producer){view->id, view->last->last_offset};
    }
}

static int by_id(const void *a, const void *b)
{
    const struct compact_producer *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

static void take_producers(const struct partition *p, struct compact *c)
{
    struct producer_list l = {0};
    size_t n = producers_count(p->producers);
    if (n == 0) {
        return;
    }
    l.list = mem_alloc(n * sizeof *l.list);
    producers_each(p->producers, add_producer, &l);
    ASSERT(l.n <= n);
    qsort(l.list, l.n, sizeof *l.list, by_id);
    c->producers = l.list;
    c->n_producers = l.n;
}

static void pause_over(struct env_timer *timer)
{
    next(timer->arg);
}

/* Over the first `n` closed segments. */
static struct compaction *compaction_new(struct partition *p,
                                         enum space_job job, size_t n)
{
    struct compaction *k = mem_zalloc(sizeof *k);
    struct compact *c = &k->c;
    ASSERT(n > 0 && n <= segments_closed_count(&p->segments));
    ASSERT(p->compaction.run == NULL && p->shard->compaction.current == NULL);
    k->partition = p;
    k->job = job;
    env_timer_init(p->env, &k->pause, pause_over, k);
    k->n_inputs = n;
    k->inputs = mem_alloc(n * sizeof *k->inputs);
    memcpy(k->inputs, segments_closed(&p->segments), n * sizeof *k->inputs);
    for (size_t i = 0; i < n; i++) {
        k->bytes_before += k->inputs[i].bytes;
    }
    c->env = p->env;
    c->dir = p->dir;
    c->group = p->id;
    c->id = env_random(p->env) | 1;
    c->now_ms = env_wall_ms(p->env);
    c->expiry = env_expiry_time(p->env);
    c->to = c->end = k->inputs[n - 1].end;
    p->compaction.run = k;
    files_acquire(p, JOB_COMPACTION);
    p->shard->compaction.current = p;
    partition_ref(p);
    return k;
}

/* Takes memory for as many keys as the new records can have, if it is free. */
static void create_map(struct compaction *k)
{
    struct partition *p = k->partition;
    struct compact *c = &k->c;
    uint64_t secret[2] = {env_random(p->env), env_random(p->env)};
    int64_t keys = c->to.v - c->from.v;
    uint64_t map =
        offset_map_bytes_for((uint64_t)(keys < KEYS_MAX ? keys : KEYS_MAX));
    k->memory = compaction_memory_take(p->shard->options.compaction_memory,
                                       p->config.compaction_bytes,
                                       map + map / (SUPERSEDED_PART - 1));
    c->superseded_bytes = k->memory.bytes / SUPERSEDED_PART;
    c->map = offset_map_new(k->memory.bytes - c->superseded_bytes, secret);
}

static void compaction_begin(struct partition *p, struct expiry_time now)
{
    /* A tiered replica reports its compacted range as final otherwise. */
    ASSERT(p->config.cleanup_compact);
    struct compaction *k =
        compaction_new(p, SPACE_JOB_COMPACTION, compactable(p, now));
    struct compact *c = &k->c;
    c->delete_retention_ms = p->config.delete_retention_ms;
    c->keeps_markers = p->config.keeps_markers;
    c->keeps_last = c->end.v == p->log.high_watermark.v;
    c->from = segments_compacted(&p->segments).v > partition_local_start(p).v
                  ? segments_compacted(&p->segments)
                  : partition_local_start(p);
    take_producers(p, c);
    if (c->from.v > c->to.v) {
        c->from = c->to;
    }
    create_map(k);
    k->changes = mem_zalloc(k->n_inputs * sizeof *k->changes);
    k->phase = DECIDE;
    next(k);
}

static void frames_begin(struct partition *p)
{
    struct compaction *k = compaction_new(p, SPACE_JOB_FRAMES,
                                          segments_closed_count(&p->segments));
    k->c.frames_only = true;
    k->phase = FIND;
    next(k);
}

static void erasure_begin(struct partition *p)
{
    /* Its compacted range may have been reported as final. */
    ASSERT(!p->config.tier.enabled);
    struct compaction *k = compaction_new(p, SPACE_JOB_ERASURE, 1);
    k->measures_by_index =
        !p->compaction.retries[SPACE_JOB_ERASURE].underestimated;
    k->c.log_start = flush_log_start(&p->flush);
    take_producers(p, &k->c);
    k->phase = FIND;
    next(k);
}

static bool is_erasure(const struct compaction *k)
{
    return k->c.log_start.v > 0;
}

/* Files are closed and removed on a worker, which may outlive the partition. */
struct leaving {
    struct env_work work;
    struct partition *partition;
    struct compact c;
    struct compaction_grant memory;
    struct disk_disposable output;
    bool has_leftovers;
};

static void leaving_run(struct env_work *work)
{
    struct leaving *l = work->arg;
    compact_output_end(&l->c, false);
    l->has_leftovers = l->c.has_leftovers;
    compact_free(&l->c);
}

static void leaving_done(struct env_work *work)
{
    struct leaving *l = work->arg;
    compaction_memory_give(l->partition->shard->options.compaction_memory,
                           &l->memory);
    disk_disposable_deleted(&l->output);
    if (l->has_leftovers) {
        leftovers_retry(l->partition);
    }
    compaction_consider(l->partition->shard);
    partition_unref(l->partition);
    mem_free(l);
}

/* A failed erasure must be repeated within its deadline. */
static uint64_t retry_delay_ms(const struct compaction *k)
{
    uint64_t ms = k->partition->shard->options.erase_ms / 4;
    return is_erasure(k) && ms < AGAIN_MS ? ms : AGAIN_MS;
}

static void compaction_end(struct compaction *k)
{
    struct partition *p = k->partition;
    struct leaving *l = mem_zalloc(sizeof *l);
    ASSERT(!k->working && p->compaction.run == k &&
           p->shard->compaction.current == p);
    if (k->output_waits) {
        segments_remove(p, &k->output, 1);
        segments_end_copy(p, &k->copy, k->copy.written);
    } else {
        disk_copy_end(&k->copy, &l->output, k->copy.written);
    }
    env_timer_stop(&k->pause);
    l->partition = p;
    l->c = k->c;
    l->memory = k->memory;
    bool further = k->phase == END && k->c.to.v > k->c.from.v;
    if (k->phase == END) {
        space_wait_set(p, k->job, 0);
    }
    p->shard->compaction.lacked_space = k->lacks_space;
    if (k->lacks_space) {
        partition_delay_compaction(p, SPACE_AGAIN_MS);
    } else if (k->status != ERR_OK ||
               (!k->changed && !further && !k->c.frames_only)) {
        p->compaction.not_before_ms = env_now_ms(p->env) + retry_delay_ms(k);
    }
    p->compaction.run = NULL;
    files_cancel(p, JOB_COMPACTION_SWITCH);
    files_cancel(p, JOB_COMPACTION_OUTPUT);
    files_release(p, JOB_COMPACTION);
    p->shard->compaction.current = NULL;
    if (k->lacks_space) { /* that changes the priorities */
        p->shard->compaction.n_candidates = 0;
    }
    if (p->shard->compaction.n_candidates == 0) {
        retention_soon(p->shard); /* which finds the next ones */
    }
    mem_free(k->inputs);
    mem_free(k->changes);
    mem_free(k->list);
    mem_free(k);
    partition_work(p->env, &l->work, leaving_run, leaving_done, l);
}

static void give_up(struct compaction *k, enum err status)
{
    struct partition *p = k->partition;
    k->status = status;
    if (status == ERR_CORRUPT && !partition_is_closed(p)) {
        partition_tell_damage(p, k->inputs[k->at].base);
    } else if (status != ERR_OK && !partition_is_closed(p)) {
        log_warn("partition", "%s: compaction failed and will be retried: %s",
                 p->name, err_text(status));
    }
    compaction_end(k);
}

/* ---- transactions -------------------------------------------------------- */
static int by_producer(const void *a, const void *b)
{
    const struct aborted_transaction *x = a, *y = b;
    return x->producer_id != y->producer_id
               ? (x->producer_id > y->producer_id) -
                     (x->producer_id < y->producer_id)
               : (x->first.v > y->first.v) - (x->first.v < y->first.v);
}

static void decided(struct compaction *k)
{
    ASSERT(k->phase == DECIDE && k->working);
    struct aborted_list *found = &k->search.found;
    enum err status = k->search.status;
    k->working = false;
    k->c.decided = status == ERR_OK && found->count <= LIMIT_COMPACTION_ABORTED;
    if (!k->c.decided) {
        aborted_free(found);
    } else if (found->count > 0) {
        qsort(found->items + found->from, found->count, sizeof *found->items,
              by_producer);
    }
    k->c.aborted = *found;
    if (status != ERR_OK) {
        give_up(k, status);
        return;
    }
    k->phase = SCAN;
    next(k);
}

static void aborted_found(struct aborted_search *search)
{
    decided(search->arg);
}

static void decide(struct compaction *k)
{
    k->working = true;
    k->search = (struct aborted_search){.partition = k->partition,
                                        .from = k->inputs[0].base,
                                        .upto = k->c.to,
                                        .cb = aborted_found,
                                        .arg = k};
    if (aborted_search(&k->search)) {
        decided(k);
    }
}

/* ---- disk space ---------------------------------------------------------- */
static uint64_t backoff_ms(uint8_t *n)
{
    uint64_t ms = (uint64_t)AGAIN_MS << *n;
    if (*n < DOUBLINGS_MAX) {
        (*n)++;
    }
    return ms;
}

/* Ends the run, so that the shard's other partitions get their turns. */
static void wait_for_space(struct compaction *k, uint64_t bytes)
{
    struct partition *p = k->partition;
    struct compaction_retry *retry = &p->compaction.retries[k->job];
    retry->again_ms = env_now_ms(p->env) + backoff_ms(&retry->n_waits);
    retry->log_start =
        is_erasure(k) ? k->c.log_start : flush_log_start(&p->flush);
    space_wait_set(p, k->job, bytes);
    k->lacks_space = true;
    give_up(k, ERR_OK);
}

static void give_way(struct compaction *k)
{
    struct partition *p = k->partition;
    struct compaction_retry *retry = &p->compaction.retries[k->job];
    uint64_t written = k->copy.written + OUTPUT_BYTES_MIN;
    retry->cautious_until_ms =
        env_now_ms(p->env) + backoff_ms(&retry->n_yields);
    retry->underestimated |= k->copy.written > k->measured;
    wait_for_space(k, k->measured > written ? k->measured : written);
}

static bool reserve(struct compaction *k, uint64_t bytes)
{
    return disk_copy_reserve(&k->copy, partition_disk_space(k->partition),
                             DISK_OPTIONAL, bytes);
}

static uint64_t full_copy_bytes(const struct compaction *k, size_t i)
{
    return segments_file_bytes(&k->inputs[i], 1) + 2 * ENV_BLOCK_SIZE;
}

/* Reserves the space for an output of input `at`. False: the run goes on in
 * another way, or has ended. */
static bool reserve_output(struct compaction *k)
{
    struct partition *p = k->partition;
    bool known = k->measured > 0;
    uint64_t bytes = known ? k->measured : full_copy_bytes(k, k->at);
    if ((known || !is_erasure(k)) && output_fits(p, k->job, bytes) &&
        reserve(k, bytes)) {
        space_wait_set(p, k->job, 0);
        k->reserved = true;
        return true;
    }
    if (!known) {
        k->phase = MEASURE;
        k->measured = OUTPUT_BYTES_MIN;
        next(k);
    } else if (k->changed && k->n_pauses++ < PAUSES_MAX &&
               disk_space_is_returning(partition_disk_space(p))) {
        env_timer_start(&k->pause, PAUSE_MS);
    } else {
        wait_for_space(k, bytes);
    }
    return false;
}

/* The size of what follows the log start, without reading it. Transaction
 * markers before the log start stay too, and are not counted. */
static enum err measure_by_index(struct compact *c, uint64_t *bytes)
{
    const struct segment *s = &c->view.segment;
    struct side_entry e;
    uint64_t slot;
    enum err status = segment_view_open(&c->view, true);
    if (status != ERR_OK) {
        return status;
    }
    status = segment_find_offset(&c->view, c->log_start, &slot, &e);
    if (status == ERR_OK && (e.position > s->bytes || slot > s->slots)) {
        return ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        *bytes += s->bytes - e.position + (s->slots - slot) * SIDE_SLOT;
    }
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

/* ---- steps --------------------------------------------------------------- */
static void work_run(struct env_work *work)
{
    struct compaction *k = work->arg;
    struct compact *c = &k->c;
    switch (k->phase) {
        case FIND:
            k->status = is_erasure(k)
                            ? compact_find_deleted(c, &k->found, &k->step_done)
                            : compact_find_linked(c, &k->found, &k->step_done);
            break;
        case SCAN:
            k->status = compact_scan(c, &k->step_done);
            break;
        case COLLECT:
            k->status = compact_collect(c, &k->fits, &k->step_done);
            break;
        case REUSE:
            compact_next_pass(c);
            break;
        case CHECK:
            k->status = compact_find_change(c, &k->found, &k->step_done);
            break;
        case MEASURE:
            k->step_done = true;
            k->status = k->measures_by_index
                            ? measure_by_index(c, &k->measured)
                            : compact_measure(c, &k->measured, &k->step_done);
            break;
        case COPY:
            k->status = compact_copy(c, k->inputs[k->first].base, k->generation,
                                     &k->step_done);
            break;
        case DISCARD:
            compact_output_end(c, false);
            break;
        case FINISH:
            k->status = compact_finish(c);
            k->output = compact_result(c);
            compact_output_end(c, k->status == ERR_OK);
            break;
        case SWITCH:
        case MARK:
            k->status = manifest_write(c->env, c->dir, k->list, k->n_list,
                                       k->compacted, k->frames_good);
            break;
        case DECIDE:
        case READY:
        case RETIRE:
        case END:
            UNREACHABLE("this step does not run on a worker thread");
    }
}

static void work_done(struct env_work *work);

static void submit(struct compaction *k)
{
    ASSERT(!k->working);
    k->working = true;
    partition_ref(k->partition);
    if (k->phase == FIND || k->phase == SCAN || k->phase == COLLECT ||
        k->phase == CHECK || k->phase == MEASURE || k->phase == COPY) {
        partition_step(k->partition, IO_COMPACT, &k->work, work_run, work_done,
                       k);
    } else {
        partition_work(k->partition->env, &k->work, work_run, work_done, k);
    }
}

/* Reads on in segment `at`; false: it is not there any more. */
static bool read_step(struct compaction *k)
{
    ASSERT(k->at < k->n_inputs);
    struct partition *p = k->partition;
    size_t i = segments_listed_at(p, &k->inputs[k->at]);
    if (i == segments_closed_count(&p->segments)) {
        return false;
    }
    partition_view_take(p, i, &k->c.view);
    submit(k);
    return true;
}

/* The next output begins with segment `at`. */
static void copy_begin(struct compaction *k)
{
    ASSERT(!k->output_waits && k->at <= k->n_inputs);
    k->phase = COPY;
    k->first = k->at;
    k->c.slot = 0;
    k->measured = 0;
    k->n_pauses = 0;
    k->reserved = false;
    k->generation = segments_new_generation(&k->partition->segments);
    next(k);
}

static void erase_next(struct compaction *k)
{
    struct partition *p = k->partition;
    if (k->at == 0) {
        if (!read_step(k)) {
            give_up(k, ERR_OK); /* retention took it */
        }
        return;
    }
    if (k->changed) {
        log_info("partition", "%s: erased the records below offset %lld",
                 p->name, (long long)k->c.log_start.v);
    }
    erasure_rewritten(p, k->c.log_start);
    k->phase = END;
    next(k);
}

static void find_next(struct compaction *k)
{
    if (is_erasure(k)) {
        erase_next(k);
        return;
    }
    while (k->at < k->n_inputs) {
        if (k->inputs[k->at].compaction != 0 && read_step(k)) {
            return;
        }
        k->at++;
        k->c.slot = 0;
    }
    k->phase = MARK;
    next(k);
}

/* Continues with the next input. */
static void advance(struct compaction *k)
{
    k->at++;
    k->c.slot = 0;
}

/* Begins a phase that reads the inputs from the first on. */
static void rewind_to(struct compaction *k, enum phase phase)
{
    k->phase = phase;
    k->at = 0;
    k->c.slot = 0;
    next(k);
}

static void scan_next(struct compaction *k)
{
    const struct compact *c = &k->c;
    for (; k->at < k->n_inputs && !c->full; advance(k)) {
        if (k->inputs[k->at].end.v > c->from.v && read_step(k)) {
            return;
        }
    }
    k->n_keys += offset_map_count(c->map);
    bool reuses = c->full && c->from.v < c->to.v &&
                  k->n_passes + 1 < LIMIT_COMPACTION_PASSES;
    rewind_to(k, reuses ? COLLECT : CHECK);
}

static bool copy_wanted(const struct compaction *k, size_t i)
{
    return i < k->n_inputs && k->inputs[i].base.v < k->c.to.v;
}

/* Whether retention has removed all records of the input. */
static bool is_deleted(const struct compaction *k, size_t i)
{
    const struct partition *p = k->partition;
    return k->inputs[i].end.v <= partition_local_start(p).v &&
           segments_listed_at(p, &k->inputs[i]) ==
               segments_closed_count(&p->segments);
}

/* Reads on in the inputs below the map's end. Returns false after the last. */
static bool read_on(struct compaction *k)
{
    while (copy_wanted(k, k->at) && is_deleted(k, k->at)) {
        advance(k);
    }
    if (!copy_wanted(k, k->at)) {
        return false;
    }
    if (!read_step(k)) {
        give_up(k, ERR_OK); /* it was replaced: the next run starts again */
    }
    return true;
}

static void collect_next(struct compaction *k)
{
    if (!read_on(k)) {
        k->phase = REUSE;
        submit(k);
    }
}

static void check_next(struct compaction *k)
{
    if (!read_on(k)) {
        k->at = 0;
        copy_begin(k);
    }
}

/* Whether input `i` is copied into an output that has `bytes` so far. */
static bool joins(const struct compaction *k, size_t i, uint64_t bytes)
{
    uint64_t most = (uint64_t)k->partition->config.segment_bytes;
    if (k->changes == NULL || !copy_wanted(k, i)) {
        return false;
    }
    uint64_t size = k->inputs[i].bytes;
    bool small = size < LIMIT_COMPACTION_SMALL_SEGMENT && size <= most / 2;
    return (k->changes[i] || small) && bytes + size <= most;
}

/* Whether input `i` has nothing to remove, and is not merged with the next. */
static bool stays(const struct compaction *k, size_t i)
{
    return k->changes != NULL && !k->changes[i] &&
           !(joins(k, i, 0) && joins(k, i + 1, k->inputs[i].bytes));
}

static void copy_next(struct compaction *k)
{
    bool has_output = k->c.out != NULL;
    while (!has_output && k->changes != NULL && copy_wanted(k, k->at) &&
           (is_deleted(k, k->at) || stays(k, k->at))) {
        k->bytes_after += k->inputs[k->at].bytes;
        k->first = ++k->at;
        k->measured = 0;
    }
    if (!copy_wanted(k, k->at)) {
        k->phase = MARK;
        next(k);
    } else if (disk_copy_must_yield(&k->copy)) {
        give_way(k);
    } else if ((k->reserved || reserve_output(k)) && !read_step(k)) {
        give_up(k, ERR_OK); /* retention took it: the next run goes on */
    }
}

/* A segment is copied: the next one goes into the same file, if there is room,
 * else the file is finished. */
static void copied(struct compaction *k)
{
    struct segment out = compact_result(&k->c);
    advance(k);
    if (k->at - k->first < LIMIT_COMPACTION_SEGMENTS &&
        joins(k, k->at, out.bytes) &&
        reserve(k, segments_file_bytes(&out, 1) + full_copy_bytes(k, k->at))) {
        k->measured = 0;
        next(k);
        return;
    }
    k->bytes_after += out.bytes;
    if (k->at - k->first > 1 || compact_changed(&k->c)) {
        k->changed = true;
        k->phase = FINISH;
    } else {
        k->phase = DISCARD; /* it stays as it is */
    }
    next(k);
}

/* ---- the switch ---------------------------------------------------------- */
/* The list with the output in place of what it was made of; false: those are
 * not in it any more. */
static bool list_make(struct compaction *k, const struct segment *output)
{
    ASSERT(k->first < k->at && k->at <= k->n_inputs);
    const struct partition *p = k->partition;
    size_t n = k->at - k->first,
           i = segments_listed_at(p, &k->inputs[k->first]);
    size_t m = segments_closed_count(&p->segments);
    if (n > m - i) {
        return false;
    }
    for (size_t j = 0; j < n; j++) {
        if (!segment_same(&segments_closed(&p->segments)[i + j],
                          &k->inputs[k->first + j])) {
            return false;
        }
    }
    mem_free(k->list);
    k->n_list = m - n + 1;
    k->list = mem_alloc(k->n_list * sizeof *k->list);
    memcpy(k->list, segments_closed(&p->segments), i * sizeof *k->list);
    k->list[i] = *output;
    memcpy(k->list + i + 1, segments_closed(&p->segments) + i + n,
           (m - i - n) * sizeof *k->list);
    return true;
}

static void switch_next(struct compaction *k)
{
    ASSERT(k->output_waits);
    struct partition *p = k->partition;
    if (!files_request(p, JOB_COMPACTION_SWITCH, resume)) {
        return;
    }
    if (!list_make(k, &k->output)) {
        give_up(k, ERR_OK);
        return;
    }
    k->phase = SWITCH;
    k->compacted = segments_compacted(&p->segments);
    k->frames_good = segments_frames_good(&p->segments);
    files_acquire(p, JOB_COMPACTION_SWITCH);
    submit(k);
}

static void mark_next(struct compaction *k)
{
    struct partition *p = k->partition;
    if (!files_request(p, JOB_COMPACTION_SWITCH, resume)) {
        return;
    }
    mem_free(k->list);
    k->n_list = segments_closed_count(&p->segments);
    k->list = mem_alloc((k->n_list + 1) * sizeof *k->list);
    memcpy(k->list, segments_closed(&p->segments), k->n_list * sizeof *k->list);
    k->compacted =
        segments_compacted(&p->segments).v > k->c.to.v || k->c.frames_only
            ? segments_compacted(&p->segments)
            : k->c.to;
    k->frames_good = segments_frames_good(&p->segments) || k->c.frames_only;
    files_acquire(p, JOB_COMPACTION_SWITCH);
    submit(k);
}

/* The new list is durable. */
static void list_adopt(struct compaction *k)
{
    segments_adopt(k->partition, k->list, k->n_list, k->compacted);
    segments_set_frames_good(&k->partition->segments, k->frames_good);
    k->list = NULL;
}

static void switched(struct compaction *k)
{
    struct partition *p = k->partition;
    size_t n = k->at - k->first;
    struct segment *old = mem_alloc(n * sizeof *old);
    memcpy(old, k->inputs + k->first, n * sizeof *old);
    list_adopt(k);
    k->phase = RETIRE;
    k->output_waits = false;
    segments_retire(p, old, n, "compaction");
    segments_end_copy(p, &k->copy,
                      segments_file_bytes(k->inputs + k->first, n));
    p->compaction.retries[k->job] = (struct compaction_retry){0};
    next(k);
}

static void marked(struct compaction *k)
{
    struct partition *p = k->partition;
    list_adopt(k);
    if (k->changed && k->c.frames_only) {
        log_info("partition",
                 "%s: rewrote the lz4 frames of an earlier release so that all "
                 "clients can read them",
                 p->name);
    } else if (k->changed) {
        log_info("partition",
                 "%s: compacted up to offset %lld, from %llu bytes to %llu "
                 "bytes (%llu keys)",
                 p->name, (long long)segments_compacted(&p->segments).v,
                 (unsigned long long)k->bytes_before,
                 (unsigned long long)k->bytes_after,
                 (unsigned long long)k->n_keys);
    }
    k->phase = END;
    next(k);
}

/* ---- the way through it -------------------------------------------------- */
/* A segment is dealt with. */
static void go_on(struct compaction *k)
{
    if (k->c.frames_only || is_erasure(k)) {
        k->phase = FIND;
        next(k);
    } else {
        copy_begin(k);
    }
}

static void found(struct compaction *k)
{
    if (k->found) {
        copy_begin(k);
        return;
    }
    if (k->step_done) {
        k->at++;
        k->c.slot = 0;
    }
    next(k);
}

static void next(struct compaction *k)
{
    struct partition *p = k->partition;
    if (k->stopped || partition_is_closed(p)) {
        give_up(k, ERR_OK);
        return;
    }
    switch (k->phase) {
        case FIND:
            find_next(k);
            break;
        case DECIDE:
            decide(k);
            break;
        case SCAN:
            scan_next(k);
            break;
        case COLLECT:
            collect_next(k);
            break;
        case CHECK:
            check_next(k);
            break;
        case MEASURE:
            if (!read_step(k)) {
                give_up(k, ERR_OK); /* retention took it */
            }
            break;
        case COPY:
            copy_next(k);
            break;
        case FINISH:
        case DISCARD:
            submit(k);
            break;
        case READY:
            switch_next(k);
            break;
        case REUSE:
        case SWITCH:
            UNREACHABLE("this step is started by the step before it");
        case RETIRE:
            if (files_request(p, JOB_COMPACTION_OUTPUT, resume)) {
                go_on(k);
            }
            break;
        case MARK:
            mark_next(k);
            break;
        case END:
            compaction_end(k);
            break;
    }
}

/* If the set is full, the run ends with the map that it has. */
static void collected(struct compaction *k)
{
    if (!k->fits) {
        rewind_to(k, CHECK);
        return;
    }
    if (k->step_done) {
        advance(k);
    }
    next(k);
}

static void checked(struct compaction *k)
{
    if (k->step_done) {
        k->changes[k->at] = k->found;
        advance(k);
    }
    next(k);
}

static void step_done(struct compaction *k)
{
    switch (k->phase) {
        case FIND:
            found(k);
            break;
        case SCAN:
            if (k->step_done) {
                advance(k);
            }
            next(k);
            break;
        case COLLECT:
            collected(k);
            break;
        case REUSE:
            k->n_passes++;
            rewind_to(k, SCAN);
            break;
        case CHECK:
            checked(k);
            break;
        case MEASURE:
            if (k->step_done) {
                k->phase = COPY;
                k->c.slot = 0;
            }
            next(k);
            break;
        case COPY:
            if (k->step_done) {
                copied(k);
            } else {
                next(k);
            }
            break;
        case FINISH:
            k->output_waits = true;
            k->phase = READY;
            next(k);
            break;
        case DISCARD:
            segments_end_copy(k->partition, &k->copy, k->copy.written);
            k->phase = RETIRE;
            next(k);
            break;
        case SWITCH:
            switched(k);
            break;
        case MARK:
            marked(k);
            break;
        case DECIDE:
        case READY:
        case RETIRE:
        case END:
            UNREACHABLE("this step does not run on a worker thread");
    }
}

static void work_done(struct env_work *work)
{
    struct compaction *k = work->arg;
    struct partition *p = k->partition;
    ASSERT(k->working && p->compaction.run == k);
    k->working = false;
    k->status = partition_view_end(p, &k->c.view, k->status);
    if (k->phase == COPY) {
        disk_copy_wrote(&k->copy, compact_written(&k->c));
    } else if (k->phase == FINISH) {
        disk_copy_wrote(&k->copy, segments_file_bytes(&k->output, 1));
    }
    if (k->phase == SWITCH || k->phase == MARK) {
        files_release(p, JOB_COMPACTION_SWITCH);
        segments_written(p, k->status);
    }
    if (k->status == ERR_CANCELED) {
        give_up(k, ERR_OK);
    } else if (k->status != ERR_OK) {
        give_up(k, k->status);
    } else {
        step_done(k);
    }
    partition_unref(p);
}

/* ---- from outside -------------------------------------------------------- */
void partition_delay_compaction(struct partition *p, uint32_t ms)
{
    uint64_t until_ms = env_now_ms(p->env) + ms;
    if (until_ms > p->compaction.not_before_ms) {
        p->compaction.not_before_ms = until_ms;
    }
}

void compaction_stop(struct partition *p)
{
    struct compaction *k = p->compaction.run;
    if (k == NULL) {
        return;
    }
    /* The run ends when its worker is done or it resumes. A closed replica
     * resumes nothing. */
    k->stopped = true;
    if (partition_is_closed(p) && !k->working) {
        next(k);
    }
}

bool compaction_waits_for_space(const struct partition *p)
{
    return space_wait_bytes(&p->space_waits, SPACE_JOB_ERASURE) > 0 ||
           space_wait_bytes(&p->space_waits, SPACE_JOB_COMPACTION) > 0;
}

static void end_needless_waits(struct partition *p)
{
    for (enum space_job job = 0; job < COMPACTION_KINDS; job++) {
        if (space_wait_bytes(&p->space_waits, job) > 0 &&
            need_of(p, job) == 0) {
            space_wait_set(p, job, 0);
        }
    }
}

static void candidate_add(struct shard_compaction *c,
                          struct compaction_candidate candidate)
{
    size_t at = c->n_candidates;
    if (at < COMPACTION_CANDIDATES) {
        c->n_candidates++;
    } else if (c->candidates[--at].need >= candidate.need) {
        return;
    }
    for (; at > 0 && c->candidates[at - 1].need < candidate.need; at--) {
        c->candidates[at] = c->candidates[at - 1];
    }
    c->candidates[at] = candidate;
}

static void candidate_remove(struct shard_compaction *c, size_t at)
{
    ASSERT(at < c->n_candidates);
    c->n_candidates--;
    memmove(&c->candidates[at], &c->candidates[at + 1],
            (c->n_candidates - at) * sizeof c->candidates[0]);
}

void compaction_look(struct partition *p)
{
    enum space_job job;
    end_needless_waits(p);
    double n = may_begin(p) ? choose(p, &job) : 0;
    if (n > 0) {
        candidate_add(&p->shard->compaction,
                      (struct compaction_candidate){p, n});
    }
}

static void begin_if_needed(struct partition *p)
{
    enum space_job job = SPACE_JOB_COMPACTION;
    if (!may_begin(p) || choose(p, &job) == 0) {
        return;
    }
    struct expiry_time now = env_expiry_time(p->env);
    if (job == SPACE_JOB_FRAMES) {
        frames_begin(p);
    } else if (job == SPACE_JOB_ERASURE) {
        erasure_begin(p);
    } else if (need(p, now) > 0) {
        compaction_begin(p, now);
    }
}

void compaction_consider(struct partition_shard *shard)
{
    struct shard_compaction *c = &shard->compaction;
    while (c->current == NULL && c->n_candidates > 0) {
        struct partition *p = c->candidates[0].partition;
        candidate_remove(c, 0);
        begin_if_needed(p);
    }
}

void compaction_forget(struct partition *p)
{
    struct shard_compaction *c = &p->shard->compaction;
    ASSERT(p->compaction.run == NULL);
    for (size_t i = 0; i < c->n_candidates; i++) {
        if (c->candidates[i].partition == p) {
            candidate_remove(c, i);
            return;
        }
    }
}

void compaction_check(const struct partition *p)
{
    const struct compaction *k = p->compaction.run;
    ASSERT(k == NULL || p->shard->compaction.current == p);
    ASSERT(k == NULL || k->working || env_timer_running(&k->pause) ||
           files_is_waiting(&p->files, JOB_COMPACTION_SWITCH) ||
           files_is_waiting(&p->files, JOB_COMPACTION_OUTPUT));
}

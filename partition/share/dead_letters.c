#include "partition/share/dead_letters.h"

#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/dead_letter_batch.h"
#include "partition/share/share_queue.h"

#define READ_BYTES (192 << 10)
/* With a backlog of more failed ranges than this, dead letters that copy no key
 * and value also omit the original's checksum. Otherwise each scattered failure
 * would cost a read and a write of its own. */
#define CHECKSUM_RANGES_MAX 500
#define RETRY_STEP_MS 100
#define RETRY_MAX_MS 2000
/* Warn only after this many failed writes. A few failures are normal while the
 * dead-letter topic elects a leader. */
#define WARN_FAILURES 5
#define WARN_INTERVAL_MS 60000

enum job_phase { JOB_READING, JOB_WRITING, JOB_DONE };

struct dead_letter_job {
    struct partition *partition;
    enum job_phase phase;
    bool abandoned; /* the job's queue was freed during the write */
    struct dead_letter_target target;
    struct share_window *window;
    /* Used instead of `window` for records below the log start, which cannot be
     * read. */
    struct share_extent deleted;
    struct dead_letter_batch batch;
    struct env_work work;
    struct share_op append;
    char group[];
};

static void job_free(struct dead_letter_job *job)
{
    share_window_drop(&job->window);
    share_ranges_free(&job->batch.failed);
    batch_builder_free(&job->batch.builder);
    mem_free(job);
}

void dead_letters_stop(struct dead_letters *letters)
{
    struct dead_letter_job *job = letters->job;
    letters->job = NULL;
    if (job != NULL && job->phase == JOB_WRITING) {
        job->abandoned = true;
    } else if (job != NULL) {
        job_free(job);
    }
}

static void retry_later(struct share_queue *q, const char *why)
{
    struct dead_letters *letters = &q->dead_letters;
    const struct delivery *d = &q->delivery;
    dead_letters_stop(letters);
    letters->n_failures++;
    letters->retry_ms =
        d->now_ms +
        share_min((int64_t)letters->n_failures * RETRY_STEP_MS, RETRY_MAX_MS);
    if (letters->n_failures >= WARN_FAILURES && d->now_ms >= letters->warn_ms) {
        letters->warn_ms = d->now_ms + WARN_INTERVAL_MS;
        log_warn("partition",
                 "%s: cannot write to the dead-letter topic, will retry: %s "
                 "group=%s topic=%s records=%lld",
                 q->partition->name, why, LOG_VALUE(q->name),
                 LOG_VALUE(d->policy.dead_letter_topic),
                 (long long)d->summary.archiving);
    }
}

/* ---- writing ------------------------------------------------------------- */
static void written(struct share_op *op)
{
    struct dead_letter_job *job = op->arg;
    struct partition *p = job->partition;
    job->phase = JOB_DONE;
    if (job->abandoned) {
        job_free(job);
    }
    partition_turn_later(p);
    partition_unref(p);
}

static void build(struct env_work *work)
{
    struct dead_letter_job *job = work->arg;
    dead_letter_batch_build(&job->batch);
}

static void built(struct env_work *work)
{
    struct dead_letter_job *job = work->arg;
    const struct partition_shard_options *o = &job->partition->shard->options;
    share_window_drop(&job->window);
    job->append = (struct share_op){.kind = SHARE_OP_APPEND,
                                    .partition = job->target.partition,
                                    .group = job->batch.group,
                                    .batch = job->batch.bytes,
                                    .cb = written,
                                    .arg = job};
    if (job->abandoned) {
        written(&job->append);
    } else {
        o->share->send(o->share_arg, &job->append);
    }
}

static void write_when_read(struct share_queue *q, struct dead_letter_job *job)
{
    if (job->window != NULL && !job->window->ready) {
        return;
    }
    bool unreadable = job->window != NULL && job->window->extent.n_batches == 0;
    if (unreadable && !job->batch.copies) {
        job->batch.originals = NULL;
    } else if (unreadable) {
        retry_later(
            q, job->window->fetch.cold
                   ? "the original records cannot be read from the object store"
                   : "the original records cannot be read; check this broker's "
                     "disks");
        return;
    }
    job->phase = JOB_WRITING;
    partition_ref(q->partition);
    partition_work(q->partition->env, &job->work, build, built, job);
}

/* ---- choosing and finishing records -------------------------------------- */
/* Returns the lowest records whose failure is committed. Both the leader's map
 * and the replicated map must list a record, because the replicated map still
 * has records whose dead letter was just written. */
static struct share_ranges committed_failures(const struct share_queue *q)
{
    struct share_cursor live = {.map = &q->delivery.map,
                                .filter = SHARE_ARCHIVING};
    struct share_cursor stored = {.map = &q->state->map};
    struct share_ranges failed = {0};
    while (failed.n < LIMIT_SHARE_STEP_RANGES && share_cursor_next(&live)) {
        const struct share_range *s = &stored.range;
        stored.from = live.range.first;
        if (share_cursor_next(&stored) && share_range_is_archiving(s)) {
            share_ranges_push(&failed,
                              share_range_cut(live.range, s->first, s->last));
        }
    }
    return failed;
}

static void read_originals(struct dead_letter_job *job)
{
    struct partition *p = job->partition;
    int64_t first = job->batch.failed.at[0].first;
    if (first < p->log.start.v) {
        job->deleted.end = p->log.start.v;
        job->batch.originals = &job->deleted;
    } else {
        job->window = share_window_read(p, first, READ_BYTES, NULL);
        job->batch.originals = &job->window->extent;
    }
}

static void job_start(struct share_queue *q)
{
    struct share_ranges failed = committed_failures(q);
    if (failed.n == 0) {
        return;
    }
    struct partition *p = q->partition;
    const struct partition_shard_options *o = &p->shard->options;
    const struct share_policy *policy = &q->delivery.policy;
    struct dead_letter_job *job = mem_zalloc(sizeof *job + (size_t)q->group.n);
    const char *why = o->share->find_target(
        o->share_arg, &p->id, policy->dead_letter_topic, &job->target);
    memcpy(job->group, q->group.p, (size_t)q->group.n);
    job->partition = p;
    job->batch = (struct dead_letter_batch){
        .topic = job->target.source_topic,
        .partition = p->id.partition,
        .group = {job->group, q->group.n},
        .failed = failed,
        .copies = policy->copies_records,
        .wall_ms = env_wall_ms(q->partition->env),
        .max_bytes = job->target.max_bytes,
    };
    uuid_format(&p->id.topic, job->batch.topic_id);
    q->dead_letters.job = job;
    if (why != NULL) {
        retry_later(q, why);
    } else if (policy->copies_records || failed.n <= CHECKSUM_RANGES_MAX) {
        read_originals(job);
    }
}

static void job_finish(struct share_queue *q, const struct dead_letter_job *job)
{
    if (job->append.error != KAFKA_NONE) {
        retry_later(q, kafka_error_name((int16_t)job->append.error));
        return;
    }
    const struct dead_letter_batch *b = &job->batch;
    struct share_ranges changes = {0};
    for (uint32_t i = 0; i < b->failed.n; i++) {
        struct share_range r = share_range_cut(b->failed.at[i], 0, b->last);
        share_ranges_push(&changes, share_range_as(r, DELIVERY_DEAD_LETTERED));
    }
    delivery_change(&q->delivery, &changes);
    q->dead_letters.n_failures = 0;
    dead_letters_stop(&q->dead_letters);
}

void dead_letters_run(struct share_queue *q)
{
    struct dead_letters *letters = &q->dead_letters;
    const struct delivery *d = &q->delivery;
    if (letters->job != NULL && letters->job->phase == JOB_DONE) {
        job_finish(q, letters->job);
    }
    if (letters->job == NULL && d->summary.archiving > 0 &&
        d->now_ms >= letters->retry_ms) {
        job_start(q);
    }
    if (letters->job != NULL && letters->job->phase == JOB_READING) {
        write_when_read(q, letters->job);
    }
    if (letters->retry_ms > d->now_ms) {
        share_queue_wake_at(q, letters->retry_ms);
    }
}

/* ---- the receiving side -------------------------------------------------- */
static void appended(struct partition_produce *produce)
{
    struct share_op *op = produce->arg;
    op->error = produce->error;
    mem_free(produce->verdict.bad_records);
    mem_free(produce);
    op->cb(op);
}

void dead_letters_append(struct partition *p, struct share_op *op)
{
    struct partition_produce *produce = mem_zalloc(sizeof *produce);
    produce->batch = op->batch.p;
    produce->size = (uint32_t)op->batch.n;
    produce->acks = -1;
    produce->api_version = INT16_MAX;
    produce->cb = appended;
    produce->arg = op;
    partition_produce(p, produce);
}

#include "coordinator/share/share_jobs.h"

#include <utlist.h>

#include "base/log/log.h"
#include "coordinator/limits.h"
#include "coordinator/offsets.h"
#include "coordinator/share/share_fanout.h"
#include "coordinator/share/share_group.h"
#include "coordinator/share/share_topics.h"

#define RETRY_MS 1000
#define EPOCH_BASE_MAX (INT64_MAX / 2)

enum job_kind {
    JOB_INITIALIZE,
    JOB_RESET,
    JOB_DELETE_TOPICS,
    JOB_DELETE_GROUP
};
enum job_phase { JOB_QUEUED, JOB_WRITING, JOB_CALLING };

struct share_job {
    enum job_kind kind;
    enum job_phase phase;
    struct group_partition *gp; /* NULL: leadership was lost */
    struct bytes group;
    /* Set for JOB_RESET and JOB_DELETE_TOPICS. */
    struct share_group_change *change;
    struct coordinator_delete *deletion; /* set for JOB_DELETE_GROUP */
    int *item_calls; /* by item: the index of its first call */
    int64_t state_epoch;
    /* This round only completes an earlier, unfinished deletion. */
    bool repeats;
    enum kafka_error failure; /* the error of any call that failed */
    struct share_fanout fanout;
    int capacity; /* allocated length of fanout.calls */
    struct replicated_write write;
    struct share_job *prev, *next;
};

/* ---- the intent ---------------------------------------------------------- */
static void add_call(struct share_job *job, enum share_call_kind kind,
                     const struct share_topic *t, int32_t partition,
                     int64_t start_offset)
{
    struct share_fanout *f = &job->fanout;
    if (f->n_calls == job->capacity) {
        job->capacity = 2 * job->capacity + 8;
        f->calls =
            mem_realloc(f->calls, (size_t)job->capacity * sizeof *f->calls);
    }
    f->calls[f->n_calls++] = (struct share_call){
        .kind = kind,
        .group = bytes_text(&job->group),
        .partition = {.topic = t->topic->id, .partition = partition},
        .state_epoch = job->state_epoch,
        .start_offset = start_offset};
}

/* Adds a delete call for each partition of the topic, unless the job already
 * has those calls. Returns the index of the topic's first call. */
static int plan_deletion(struct share_job *job, struct share_topic *t)
{
    if (t->index == 0) {
        t->index = job->fanout.n_calls + 1;
        t->phase = SHARE_TOPIC_DELETING;
        for (int32_t p = 0; p < t->topic->n_partitions; p++) {
            add_call(job, SHARE_CALL_DELETE, t, p, 0);
        }
    }
    return t->index - 1;
}

static void plan_partitions(struct share_job *job, const struct share_topic *t)
{
    for (int32_t p = 0; p < t->topic->n_partitions &&
                        job->fanout.n_calls < LIMIT_SHARE_GROUP_PARTITIONS;
         p++) {
        if (t->readiness[p] != SHARE_INITIALIZED) {
            add_call(job, SHARE_CALL_INITIALIZE, t, p,
                     t->readiness[p] == SHARE_ADDED ? 0 : SHARE_START_UNKNOWN);
        }
    }
}

static void plan_initialize(struct share_job *job, struct share_topics *ts,
                            const struct roster *r)
{
    for (const struct roster_member *m = r->members; m != NULL;
         m = m->hh.next) {
        const struct share_group_member_metadata_value *v =
            roster_member_value(m, ROSTER_MEMBER);
        for (int i = 0; i < v->n_subscribed_topic_names; i++) {
            share_topics_subscribe(ts, v->subscribed_topic_names[i]);
        }
    }
    for (struct share_topic *t = ts->table; t != NULL; t = t->hh.next) {
        if (t->phase == SHARE_TOPIC_DELETING) {
            plan_deletion(job, t);
        } else if (!share_topics_adopt(ts, t)) {
            job->failure = KAFKA_GROUP_MAX_SIZE_REACHED;
        } else if (t->subscribed) {
            plan_partitions(job, t);
        }
    }
}

static struct share_topic *topic_of_item(struct share_topics *ts,
                                         struct share_group_item *item)
{
    if (item->error != KAFKA_NONE) {
        return NULL;
    }
    struct share_topic *t = share_topics_get(ts, &item->partition.topic);
    if (t == NULL || item->partition.partition < 0 ||
        item->partition.partition >= t->topic->n_partitions) {
        item->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        return NULL;
    }
    return t;
}

/* Returns the index of the partition's call. If several items name the
 * partition, the last item wins. */
static int plan_partition_reset(struct share_job *job, struct arena *arena,
                                struct share_topic *t,
                                const struct share_group_item *item)
{
    int32_t p = item->partition.partition;
    if (t->numbers == NULL) {
        t->numbers =
            arena_array(arena, (size_t)t->topic->n_partitions, sizeof(int));
    }
    if (t->numbers[p] == 0) {
        add_call(job, SHARE_CALL_RESET, t, p, 0);
        t->numbers[p] = job->fanout.n_calls;
    }
    if (t->readiness[p] == SHARE_INITIALIZED) {
        t->readiness[p] = SHARE_INITIALIZING;
    }
    job->fanout.calls[t->numbers[p] - 1].start_offset = item->start_offset;
    return t->numbers[p] - 1;
}

static void plan_reset(struct share_job *job, struct share_topics *ts)
{
    struct share_group_item *items = job->change->items;
    for (int i = 0; i < job->change->n_items; i++) {
        struct share_topic *t = topic_of_item(ts, &items[i]);
        if (t != NULL && t->phase == SHARE_TOPIC_DELETING) {
            plan_deletion(job, t);
            job->repeats = true;
        }
    }
    for (int i = 0; i < job->change->n_items && !job->repeats; i++) {
        struct share_topic *t = topic_of_item(ts, &items[i]);
        if (t != NULL && !share_topics_adopt(ts, t)) {
            items[i].error = KAFKA_GROUP_MAX_SIZE_REACHED;
        } else if (t != NULL) {
            job->item_calls[i] =
                plan_partition_reset(job, ts->arena, t, &items[i]);
        }
    }
}

static void plan_topic_deletions(struct share_job *job, struct share_topics *ts)
{
    struct share_group_item *items = job->change->items;
    for (int i = 0; i < job->change->n_items; i++) {
        struct share_topic *t = topic_of_item(ts, &items[i]);
        if (t != NULL && t->phase == SHARE_TOPIC_NEW) {
            items[i].error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        } else if (t != NULL) {
            job->item_calls[i] = plan_deletion(job, t);
        }
    }
}

static void plan(struct share_job *job, struct roster_draft *d)
{
    struct share_topics ts;
    share_topics_load(&ts, &d->scratch, d->c->options.image, d->roster);
    switch (job->kind) {
        case JOB_INITIALIZE:
            plan_initialize(job, &ts, d->roster);
            break;
        case JOB_RESET:
            plan_reset(job, &ts);
            break;
        case JOB_DELETE_TOPICS:
            plan_topic_deletions(job, &ts);
            break;
        case JOB_DELETE_GROUP:
            for (struct share_topic *t = ts.table; t != NULL; t = t->hh.next) {
                plan_deletion(job, t);
            }
            break;
    }
    if (job->fanout.n_calls > 0) {
        if (d->roster == NULL) {
            struct share_group_metadata_value first = {.epoch = d->epoch};
            roster_put(d, ROSTER_EPOCH, WIRE_NULL_STR, &first);
        }
        share_topics_put(&ts, d);
    }
    share_topics_free(&ts);
}

static enum kafka_error check_group(const struct share_job *job,
                                    const struct roster_draft *d)
{
    if (d->roster == NULL) {
        return job->kind == JOB_RESET && d->group == NULL
                   ? KAFKA_NONE
                   : KAFKA_GROUP_ID_NOT_FOUND;
    }
    return job->kind == JOB_INITIALIZE || d->roster->members == NULL
               ? KAFKA_NONE
               : KAFKA_NON_EMPTY_GROUP;
}

static enum kafka_error intent_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    struct share_job *job = w->arg;
    struct roster_draft d;
    roster_draft_begin(&d, &share_group_type, w, gp, bytes_text(&job->group));
    enum kafka_error e = check_group(job, &d);
    if (e == KAFKA_NONE) {
        job->state_epoch = replicated_end_offset(gp->log).v +
                           (d.roster != NULL ? d.roster->epoch_base : 0);
        plan(job, &d);
    }
    roster_draft_end(&d);
    return e;
}

/* ---- the outcome --------------------------------------------------------- */
/* Sets job->failure from the calls. For a deletion, also copies any error to
 * the topic's first call, which then holds the outcome for the whole topic. */
static void collect_errors(struct share_job *job)
{
    for (int i = 0; i < job->fanout.n_calls; i++) {
        struct share_call *call = &job->fanout.calls[i];
        if (call->error == KAFKA_NONE) {
            continue;
        }
        job->failure = call->error;
        if (call->kind == SHARE_CALL_DELETE) {
            call[-call->partition.partition].error = call->error;
        }
    }
}

static void raise_epoch_base(const struct share_job *job)
{
    struct roster *r =
        roster_find(job->gp, bytes_text(&job->group), &share_group_type);
    for (int i = 0; r != NULL && i < job->fanout.n_calls; i++) {
        const struct share_call *call = &job->fanout.calls[i];
        if (call->error == KAFKA_FENCED_STATE_EPOCH &&
            call->stored_epoch > r->epoch_base &&
            call->stored_epoch <= EPOCH_BASE_MAX) {
            r->epoch_base = call->stored_epoch;
        }
    }
}

static void put_outcome(const struct share_job *job, struct roster_draft *d)
{
    struct share_topics ts;
    share_topics_load(&ts, &d->scratch, d->c->options.image, d->roster);
    for (int i = 0; i < job->fanout.n_calls; i++) {
        const struct share_call *call = &job->fanout.calls[i];
        struct share_topic *t = share_topics_get(&ts, &call->partition.topic);
        if (t == NULL || call->error != KAFKA_NONE) {
            continue;
        }
        if (t->phase == SHARE_TOPIC_KNOWN) {
            t->readiness[call->partition.partition] = SHARE_INITIALIZED;
        } else if (call->partition.partition == 0) {
            t->phase = SHARE_TOPIC_NEW;
        }
    }
    share_topics_put(&ts, d);
    share_topics_free(&ts);
}

/* Writes the job's outcome. If members joined during the group's deletion, the
 * group remains, without its delivery state. */
static enum kafka_error outcome_decide(struct replicated_write *w,
                                       const void *state)
{
    const struct share_job *job = w->arg;
    struct roster_draft d;
    roster_draft_begin(&d, &share_group_type, w, state,
                       bytes_text(&job->group));
    if (d.roster != NULL && job->kind == JOB_DELETE_GROUP &&
        job->failure == KAFKA_NONE && d.roster->members == NULL) {
        offsets_put_group_tombstone(w, d.group, env_wall_ms(d.c->options.env));
    } else if (d.roster != NULL && job->fanout.n_calls > 0) {
        put_outcome(job, &d);
    }
    roster_draft_end(&d);
    return KAFKA_NONE;
}

/* ---- running ------------------------------------------------------------- */
static void job_start(struct share_job *job);

static struct share_job *first_job(const struct group_partition *gp,
                                   const struct bytes *group)
{
    struct share_job *job = gp->share_jobs;
    while (job != NULL && !bytes_is(&job->group, bytes_text(group))) {
        job = job->next;
    }
    return job;
}

static enum kafka_error client_error(enum kafka_error e)
{
    return e == KAFKA_NONE || e == KAFKA_GROUP_MAX_SIZE_REACHED
               ? e
               : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void report_change(const struct share_job *job, enum kafka_error error)
{
    struct share_group_change *change = job->change;
    for (int i = 0; i < change->n_items && error == KAFKA_NONE; i++) {
        if (change->items[i].error == KAFKA_NONE) {
            change->items[i].error = client_error(
                job->repeats ? job->failure
                             : job->fanout.calls[job->item_calls[i]].error);
        }
    }
    change->request.error = error;
    change->request.cb(&change->request);
}

static void note_initialized(struct roster *r, enum kafka_error error)
{
    if (error != KAFKA_NONE && r->failed_ms == 0) {
        log_warn("coordinator",
                 "some partitions of a share group are not assigned, because "
                 "%s; retrying group=%s error=%s",
                 error == KAFKA_GROUP_MAX_SIZE_REACHED
                     ? "it has too many partitions, or they have too many "
                       "share groups (delete unused offsets or groups)"
                     : "their delivery state could not be initialized",
                 LOG_VALUE(r->group->id.p), kafka_error_name((int16_t)error));
    }
    r->failed_ms =
        error == KAFKA_NONE ? 0 : env_now_ms(classic_group_env(r->group));
}

/* Starts the oldest jobs whose groups have no earlier job. */
static void start_queued(struct group_partition *gp)
{
    for (struct share_job *job = gp->share_jobs;
         job != NULL && gp->n_share_jobs < LIMIT_SHARE_JOBS; job = job->next) {
        if (job->phase == JOB_QUEUED && first_job(gp, &job->group) == job) {
            gp->n_share_jobs++;
            job_start(job);
        }
    }
}

static void job_finish(struct share_job *job, enum kafka_error error)
{
    struct group_partition *gp = job->gp;
    struct roster *r =
        roster_find(gp, bytes_text(&job->group), &share_group_type);
    if (job->kind == JOB_INITIALIZE && r != NULL) {
        note_initialized(r, error != KAFKA_NONE ? error : job->failure);
    }
    if (gp != NULL) {
        DL_DELETE(gp->share_jobs, job);
        gp->n_share_jobs--;
        start_queued(gp);
    }
    if (job->change != NULL) {
        report_change(job, error);
    } else if (job->deletion != NULL) {
        job->deletion->error =
            error != KAFKA_NONE ? error : client_error(job->failure);
        job->deletion->cb(job->deletion);
    }
    bytes_free(&job->group);
    mem_free(job->fanout.calls);
    mem_free(job->item_calls);
    mem_free(job);
}

static void outcome_done(struct replicated_write *w, void *state)
{
    struct share_job *job = w->arg;
    struct classic_group *g =
        state == NULL ? NULL
                      : classic_group_find(state, bytes_text(&job->group));
    if (g != NULL) {
        classic_group_forget_deleted(g);
    }
    if (!job->repeats || w->error != KAFKA_NONE || job->failure != KAFKA_NONE) {
        job_finish(job, w->error);
    } else if (job->gp == NULL) {
        job_finish(job, KAFKA_NOT_COORDINATOR);
    } else {
        job_start(job);
    }
}

static void calls_done(void *arg)
{
    struct share_job *job = arg;
    if (job->gp == NULL) {
        job_finish(job, KAFKA_NOT_COORDINATOR);
        return;
    }
    raise_epoch_base(job);
    collect_errors(job);
    job->phase = JOB_WRITING;
    job->write = (struct replicated_write){
        .decide = outcome_decide, .done = outcome_done, .arg = job};
    replicated_write(job->gp->c->log, job->gp->index, &job->write);
}

static void intent_done(struct replicated_write *w, void *state)
{
    struct share_job *job = w->arg;
    (void)state;
    if (w->error != KAFKA_NONE) {
        job_finish(job, w->error);
    } else if (job->gp == NULL || job->fanout.n_calls == 0) {
        calls_done(job);
    } else {
        job->phase = JOB_CALLING;
        share_fanout_start(&job->fanout, job->gp->c->options.env);
    }
}

static void job_start(struct share_job *job)
{
    job->phase = JOB_WRITING;
    job->repeats = false;
    job->fanout.n_calls = 0;
    job->write = (struct replicated_write){
        .decide = intent_decide, .done = intent_done, .arg = job};
    replicated_write(job->gp->c->log, job->gp->index, &job->write);
}

static void job_failed(struct answer *a)
{
    struct share_job *job = a->req;
    job_finish(job, job->failure);
}

static void fail_later(struct coordinator *c, struct share_job *job,
                       enum kafka_error error)
{
    job->failure = error;
    answer_send(c, answer_new(c, job, job_failed));
}

static struct share_job *job_new(const struct coordinator *c,
                                 enum job_kind kind, struct wire_str group)
{
    struct share_job *job = mem_zalloc(sizeof *job);
    job->kind = kind;
    bytes_set(&job->group, group.p, group.n);
    job->fanout = (struct share_fanout){.send = c->options.share_call,
                                        .send_arg = c->options.share_call_arg,
                                        .done = calls_done,
                                        .arg = job};
    return job;
}

static void job_submit(struct coordinator *c, int32_t index,
                       struct share_job *job)
{
    struct group_partition *gp = NULL;
    enum kafka_error e = job->group.n <= 0 || job->group.n > LIMIT_ROSTER_ID
                             ? KAFKA_INVALID_GROUP_ID
                             : partition_live(c, index, &gp);
    if (e != KAFKA_NONE) {
        fail_later(c, job, e);
        return;
    }
    job->gp = gp;
    DL_APPEND(gp->share_jobs, job);
    start_queued(gp);
}

void share_jobs_abandon(struct group_partition *gp)
{
    for (struct share_job *job = gp->share_jobs; job != NULL; job = job->next) {
        job->gp = NULL;
        if (job->phase == JOB_QUEUED ||
            (job->phase == JOB_CALLING && !share_fanout_cancel(&job->fanout))) {
            fail_later(gp->c, job, KAFKA_NOT_COORDINATOR);
        }
    }
}

void share_jobs_initialize(const struct roster *r)
{
    const struct group_partition *gp = r->group->owner;
    bool backs_off = r->failed_ms != 0 &&
                     env_now_ms(gp->c->options.env) - r->failed_ms < RETRY_MS;
    if (!backs_off && first_job(gp, &r->group->id) == NULL) {
        job_submit(gp->c, gp->index,
                   job_new(gp->c, JOB_INITIALIZE, bytes_text(&r->group->id)));
    }
}

void share_jobs_delete_group(struct coordinator *c,
                             struct coordinator_delete *req)
{
    struct share_job *job = job_new(c, JOB_DELETE_GROUP, req->group_id);
    job->deletion = req;
    job_submit(c, req->index, job);
}

static void submit_change(struct coordinator *c, enum job_kind kind,
                          struct share_group_change *change)
{
    struct share_job *job = job_new(c, kind, change->request.group_id);
    job->change = change;
    job->item_calls = mem_zalloc(((size_t)change->n_items + 1) * sizeof(int));
    job_submit(c, change->request.index, job);
}

void share_group_reset(struct coordinator *c, struct share_group_change *change)
{
    submit_change(c, JOB_RESET, change);
}

void share_group_delete_topics(struct coordinator *c,
                               struct share_group_change *change)
{
    submit_change(c, JOB_DELETE_TOPICS, change);
}

/* Writes to a replicated state. A write is decided when the log can take its
 * records, and completes when they are committed. */
#include <utlist.h>

#include "coordinator/replicated/limits.h"
#include "coordinator/replicated/replicated_impl.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"

/* One batch of the records that a write's `decide` produced. */
struct replicated_batch {
    struct replicated_write *write;
    struct replicated_batch *next;
    struct batch_builder records;
    struct partition_produce produce;
};

/* ---- completion ---------------------------------------------------------- */
/* Returns the live state, or NULL if the state identified by `era` has been
 * dropped. */
static void *state_of(const struct replicated *r, uint64_t era)
{
    return r != NULL && r->phase == REPLICATED_LIVE && r->era == era ? r->state
                                                                     : NULL;
}

static void write_end(struct replicated_write *w)
{
    struct replicated *r = w->r;
    void *state = state_of(r, w->era);
    ASSERT(w->batches == NULL && w->n_under_way == 0);
    w->done(w, state);
    if (r != NULL) {
        replicated_unref(r);
    }
}

static void write_end_later(struct env_deferred *d)
{
    write_end(d->arg);
}

static void write_complete(struct env *env, struct replicated_write *w,
                           enum kafka_error error)
{
    w->error = error;
    w->deferred = (struct env_deferred){.cb = write_end_later, .arg = w};
    env_defer(env, &w->deferred);
}

/* ---- records ------------------------------------------------------------- */
static struct batch_builder *batch_begin(struct replicated_write *w)
{
    struct replicated_batch *b = mem_zalloc(sizeof *b);
    b->write = w;
    batch_builder_init(&b->records, CODEC_NONE);
    LL_PREPEND(w->batches, b); /* the list is reversed before writing */
    return &b->records;
}

struct batch_builder *replicated_records(struct replicated_write *w)
{
    return w->batches != NULL ? &w->batches->records : batch_begin(w);
}

struct batch_builder *replicated_more_records(struct replicated_write *w)
{
    struct batch_builder *b = replicated_records(w);
    return batch_builder_bytes(b) < LIMIT_REPLICATED_BATCH ? b : batch_begin(w);
}

static void batch_free(struct replicated_batch *b)
{
    batch_builder_free(&b->records);
    mem_free(b);
}

static void batches_free(struct replicated_batch *batches)
{
    struct replicated_batch *b = NULL;
    struct replicated_batch *next = NULL;
    LL_FOREACH_SAFE(batches, b, next)
    {
        batch_free(b);
    }
}

/* ---- appending ----------------------------------------------------------- */
static enum kafka_error error_of(enum kafka_error e)
{
    switch ((int)e) {
        case KAFKA_NONE:
            return e;
        case KAFKA_NOT_LEADER_OR_FOLLOWER:
        case KAFKA_KAFKA_STORAGE_ERROR:
            return KAFKA_NOT_COORDINATOR;
        case KAFKA_MESSAGE_TOO_LARGE:
        case KAFKA_RECORD_LIST_TOO_LARGE:
            return KAFKA_MESSAGE_TOO_LARGE;
        default:
            return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
}

/* Called when the batch is committed, rejected, or lost with leadership. */
static void batch_ended(struct partition_produce *p)
{
    struct replicated_batch *b = p->arg;
    struct replicated_write *w = b->write;
    struct replicated *r = w->r;
    if (w->error == KAFKA_NONE) {
        w->error = error_of(p->error);
    }
    if (r->waiting == w) {
        replicated_schedule_resume(r);
    }
    LL_DELETE(w->batches, b);
    batch_free(b);
    ASSERT(w->n_under_way > 0);
    if (--w->n_under_way == 0) {
        r->waiting = r->waiting == w ? NULL : r->waiting;
        write_end(w);
    }
}

/* Compresses a batch that would exceed the topic's limit. Group metadata
 * compresses well, because members repeat the same topics, and every reader of
 * the topic supports compression. */
static void batch_fit(const struct replicated *r, struct batch_builder *b)
{
    if (BATCH_HEADER_SIZE + batch_builder_bytes(b) >
        replicated_batch_bytes_max(r)) {
        b->codec = CODEC_ZSTD;
    }
}

static void batch_append(struct replicated *r, struct replicated_batch *b)
{
    const uint8_t *batch = NULL;
    size_t size = 0;
    batch_fit(r, &b->records);
    ASSERT(batch_builder_finish(&b->records, &batch, &size) == ERR_OK);
    b->produce = (struct partition_produce){
        .batch = batch,
        .size = (uint32_t)size,
        .acks = -1,
        .own = true,
        .api_version = 9,
        .asked_ms = b->write->asked_ms,
        .cb = batch_ended,
        .arg = b,
    };
    if (b->write->bytes < size) {
        b->write->bytes = (uint32_t)size;
    }
    partition_produce(r->partition, &b->produce);
    if (!b->produce.keeps) {
        batch_builder_free(&b->records);
    }
}

/* Whether a batch was submitted, but is neither appended nor rejected yet. */
static bool waits_for_space(const struct replicated_write *w)
{
    const struct replicated_batch *b = NULL;
    LL_FOREACH(w->batches, b)
    {
        if (b->produce.keeps && b->produce.base_offset.v < 0 &&
            b->produce.error == KAFKA_NONE) {
            return true;
        }
    }
    return false;
}

static void write_append(struct replicated *r, struct replicated_write *w)
{
    ASSERT(w->batches != NULL && w->n_under_way == 0);
    struct replicated_batch *b = NULL;
    struct replicated_batch *next = NULL;
    struct replicated_batch *batches = w->batches;
    w->batches = NULL;
    LL_FOREACH_SAFE(batches, b, next)
    {
        LL_PREPEND(w->batches, b); /* restores the original order */
        w->n_under_way++;
    }
    LL_FOREACH(w->batches, b)
    {
        batch_append(r, b);
    }
    if (waits_for_space(w)) {
        r->waiting = w;
    }
}

/* ---- deciding ------------------------------------------------------------ */
static void write_confirmed(struct group_read *barrier, enum err status)
{
    struct replicated_write *w = barrier->arg;
    if (status != ERR_OK) {
        w->error = KAFKA_NOT_COORDINATOR;
    }
    write_end(w);
}

/* Completes a decision that has no records, with the result in w->error. */
static void write_nothing(struct replicated *r, struct replicated_write *w)
{
    ASSERT(w->batches == NULL && w->n_under_way == 0);
    if (w->confirms) {
        w->barrier = (struct group_read){.cb = write_confirmed, .arg = w};
        group_read_barrier(partition_group(r->partition), &w->barrier);
    } else {
        write_complete(r->env, w, w->error);
    }
}

static void write_decide(struct replicated *r, struct replicated_write *w)
{
    ASSERT(r->phase == REPLICATED_LIVE && r->waiting == NULL);
    ASSERT(w->r == r && w->batches == NULL && r->commit.transaction == NULL);
    w->era = r->era;
    enum kafka_error e = w->decide(w, r->state);
    if (e == KAFKA_NONE && w->batches != NULL) {
        write_append(r, w);
        return;
    }
    batches_free(w->batches);
    w->batches = NULL;
    w->error = e;
    if (r->tail == NULL || (e != KAFKA_NONE && !w->confirms)) {
        write_nothing(r, w);
    } else { /* wait until the records that `decide` saw are committed */
        w->after = r->replayed;
        DL_APPEND(r->parked, w);
    }
}

void replicated_write(struct replicated_topic *t, int32_t index,
                      struct replicated_write *w)
{
    struct replicated *r = replicated_find(t, index);
    enum kafka_error e = replicated_check(r);
    w->error = KAFKA_NONE;
    w->bytes = 0;
    w->batches = NULL;
    w->n_under_way = 0;
    w->r = r;
    if (r != NULL) {
        replicated_ref(r);
    }
    if (e != KAFKA_NONE) {
        write_complete(t->env, w, e);
    } else if (r->waiting != NULL || r->queue != NULL ||
               r->commit.transaction != NULL) {
        DL_APPEND(r->queue, w);
    } else {
        write_decide(r, w);
    }
}

/* ---- resuming waiting writes --------------------------------------------- */
static void resume_queued(struct replicated *r)
{
    if (r->waiting != NULL && !waits_for_space(r->waiting)) {
        r->waiting = NULL;
    }
    for (int n = 0; r->queue != NULL && r->waiting == NULL &&
                    r->commit.transaction == NULL;
         n++) {
        if (n == LIMIT_TURN_WRITES || (n > 0 && work_budget_is_spent(r->env))) {
            env_timer_start(&r->next_writes, 0);
            return;
        }
        struct replicated_write *w = r->queue;
        DL_DELETE(r->queue, w);
        write_decide(r, w);
    }
}

static void resume_parked(struct replicated *r)
{
    while (r->parked != NULL &&
           (r->tail == NULL || r->parked->after.v <= r->tail->base.v)) {
        struct replicated_write *w = r->parked;
        DL_DELETE(r->parked, w);
        write_nothing(r, w);
    }
}

void replicated_resume(struct env_deferred *d)
{
    struct replicated *r = d->arg;
    if (r->phase == REPLICATED_LIVE) {
        resume_queued(r);
        resume_parked(r);
    }
    replicated_check_all(r);
    replicated_unref(r);
}

void replicated_schedule_resume(struct replicated *r)
{
    if (!r->turn.queued) {
        replicated_ref(r);
        env_defer(r->env, &r->turn);
    }
}

static void on_next_writes(struct env_timer *timer)
{
    replicated_schedule_resume(timer->arg);
}

void replicated_writes_init(struct replicated *r)
{
    env_timer_init(r->env, &r->next_writes, on_next_writes, r);
}

static void reject_all(struct replicated *r, struct replicated_write **list)
{
    while (*list != NULL) {
        struct replicated_write *w = *list;
        DL_DELETE(*list, w);
        write_complete(r->env, w, KAFKA_NOT_COORDINATOR);
    }
}

void replicated_writes_leave(struct replicated *r)
{
    reject_all(r, &r->queue);
    reject_all(r, &r->parked);
    env_timer_stop(&r->next_writes);
    /* The waiting write is already submitted, so the partition will complete
     * it. */
    r->waiting = NULL;
}

/* ---- reading ------------------------------------------------------------- */
static void read_end(struct replicated_read *read)
{
    struct replicated *r = read->r;
    const void *state = NULL;
    if (read->error == KAFKA_NONE) {
        state = state_of(r, read->era);
        read->error = state == NULL ? KAFKA_NOT_COORDINATOR : KAFKA_NONE;
    }
    if (state != NULL && r->commit.marker_committed) {
        replicated_commit_finish(r); /* a read must see all committed records */
    }
    read->cb(read, state);
    if (r != NULL) {
        replicated_unref(r);
    }
}

static void read_end_later(struct env_deferred *d)
{
    read_end(d->arg);
}

static void read_confirmed(struct group_read *barrier, enum err status)
{
    struct replicated_read *read = barrier->arg;
    if (status != ERR_OK) {
        read->error = KAFKA_NOT_COORDINATOR;
    } else if (read->confirmation != NULL) {
        read->confirmation->era = read->era;
    }
    read_end(read);
}

void replicated_read(struct replicated_topic *t, int32_t index,
                     struct replicated_read *read)
{
    struct replicated *r = replicated_find(t, index);
    read->error = replicated_check(r);
    read->r = r;
    if (r != NULL) {
        replicated_ref(r);
        read->era = r->era;
    }
    if (read->error != KAFKA_NONE ||
        (read->confirmation != NULL && read->confirmation->era == read->era)) {
        read->deferred =
            (struct env_deferred){.cb = read_end_later, .arg = read};
        env_defer(t->env, &read->deferred);
        return;
    }
    read->barrier = (struct group_read){.cb = read_confirmed, .arg = read};
    group_read_barrier(partition_group(r->partition), &read->barrier);
}

/* Each partition with waiting checks has a queue, of which only the first check
 * is worked on. A queue waits for the worker, which the queues use in turn, or
 * is stalled until the registry has caught up. */
#include "registry/validate/validator.h"

#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "net/front.h"
#include "registry/service/service.h"
#include "registry/validate/batch_ids.h"

/* What a waiting request holds besides its batch. */
#define REQUEST_OVERHEAD 4096

struct queue {
    struct partition_id id;      /* key */
    struct schema_check *checks; /* oldest first */
    size_t bytes;
    bool stalled;
    bool overflowed; /* it has turned a check away, so it takes no later one */
    struct queue *prev, *next; /* in `for_worker` or `stalled` */
    UT_hash_handle hh;
};

struct validator {
    struct schema_checker checker; /* first */
    struct broker_shard *shard;
    struct queue *queues;
    struct queue *for_worker, *stalled;
    size_t stalled_bytes;
    /* The numbers of the last sync that began, and that succeeded. */
    uint64_t last_sync, synced;
    bool syncing;
    struct registry_call call;
    struct arena call_arena;
    struct {
        struct env_work work;
        struct queue *queue; /* NULL: the worker is idle */
        struct schema_check *check;
        const struct registry_state *state;
        bool is_final;
        struct registry_cache *cache;
    } job;
    struct validator_stats stats;
};

static void advance(struct validator *v, struct queue *q);

/* ---- checks -------------------------------------------------------------- */
static struct batch_ids ids_of(const struct schema_check *check)
{
    return (struct batch_ids){
        {check->produce->batch, (int32_t)check->produce->size},
        check->topic,
        check->rules};
}

static size_t bytes_of(const struct schema_check *check)
{
    return check->produce->size + REQUEST_OVERHEAD;
}

static void forget_verdict(struct schema_check *check)
{
    mem_free(check->verdict.bad_records);
    check->verdict = (struct schema_verdict){0};
}

static void set_retry(struct schema_check *check, const char *reason)
{
    check->verdict.error = SCHEMA_CHECK_RETRY;
    snprintf(
        check->verdict.message, sizeof check->verdict.message,
        "Cannot validate the batch's schema ids, so it was not written. %s",
        reason);
}

static void finish(struct validator *v, struct schema_check *check)
{
    enum kafka_error error = check->verdict.error;
    v->stats.unavailable += error == SCHEMA_CHECK_RETRY;
    v->stats.invalid += error != SCHEMA_CHECK_RETRY && error != KAFKA_NONE;
    schema_check_done(check);
}

static void finish_first(struct validator *v, struct queue *q)
{
    struct schema_check *check = q->checks;
    ASSERT(!q->stalled);
    ASSERT(check != NULL && q->bytes >= bytes_of(check));
    DL_DELETE(q->checks, check);
    q->bytes -= bytes_of(check);
    finish(v, check);
}

/* ---- queues -------------------------------------------------------------- */
static struct queue *queue_of(const struct validator *v,
                              const struct partition_id *id)
{
    struct queue *q;
    HASH_FIND(hh, v->queues, id, sizeof *id, q);
    return q;
}

static void queue_free(struct validator *v, struct queue *q)
{
    ASSERT(q->checks == NULL && q->bytes == 0);
    HASH_DEL(v->queues, q);
    mem_free(q);
}

static void turn_away_all(struct validator *v, struct queue *q,
                          const char *reason)
{
    while (q->checks != NULL) {
        set_retry(q->checks, reason);
        finish_first(v, q);
    }
    queue_free(v, q);
}

/* ---- catching up --------------------------------------------------------- */
#define TOO_MANY "Too many batches are waiting for the schema registry."

static void on_synced(struct registry_call *call)
{
    struct validator *v = call->arg;
    struct queue *queues = v->stalled, *q, *next;
    const struct registry_error error = call->error;
    ASSERT(v->syncing && v->synced < v->last_sync);
    v->stalled = NULL;
    v->syncing = false;
    v->synced = error.message == NULL ? v->last_sync : v->synced;
    DL_FOREACH_SAFE(queues, q, next)
    {
        ASSERT(q->stalled && v->stalled_bytes >= q->bytes);
        q->stalled = false;
        v->stalled_bytes -= q->bytes;
        if (error.message != NULL) {
            turn_away_all(v, q, error.message);
        } else if (q->overflowed) {
            /* A producer hears of the overflow only after these responses. The
             * partition expects the gap for a while after its last refusal. */
            turn_away_all(v, q, TOO_MANY);
        } else {
            advance(v, q);
        }
    }
    arena_free(&v->call_arena);
}

static void stall(struct validator *v, struct queue *q)
{
    ASSERT(!q->stalled && q->checks != NULL);
    forget_verdict(q->checks);
    if (v->stalled_bytes >= LIMIT_VALIDATE_STALLED_BYTES) {
        turn_away_all(v, q, TOO_MANY);
        return;
    }
    q->stalled = true;
    v->stalled_bytes += q->bytes;
    DL_APPEND(v->stalled, q);
    if (!v->syncing) {
        v->syncing = true;
        v->last_sync++;
        v->call = (struct registry_call){
            .done = on_synced, .arg = v, .arena = &v->call_arena};
        registry_sync(v->shard, &v->call);
    }
}

static bool is_caught_up(const struct validator *v,
                         const struct schema_check *check)
{
    return v->synced >= check->sync;
}

/* ---- the worker ---------------------------------------------------------- */
static void job_run(struct env_work *work)
{
    struct validator *v = work->arg;
    const struct batch_ids ids = ids_of(v->job.check);
    v->job.is_final |= batch_ids_check(&ids, v->job.state, v->job.cache,
                                       &v->job.check->verdict);
}

static void job_start(struct validator *v);

static void job_done(struct env_work *work)
{
    struct validator *v = work->arg;
    struct queue *q = v->job.queue;
    ASSERT(q != NULL && q->checks == v->job.check);
    registry_state_release(v->job.state);
    if (v->job.is_final) {
        finish_first(v, q);
        advance(v, q);
    } else {
        stall(v, q);
    }
    v->job.queue = NULL;
    job_start(v);
}

static void job_start(struct validator *v)
{
    while (v->job.queue == NULL && v->for_worker != NULL) {
        const struct registry_state *state = registry_current(v->shard);
        struct queue *q = v->for_worker;
        ASSERT(!q->stalled && q->checks != NULL);
        DL_DELETE(v->for_worker, q);
        if (state == NULL) {
            stall(v, q);
            continue;
        }
        v->job.queue = q;
        v->job.check = q->checks;
        v->job.state = registry_state_retain(state);
        v->job.is_final = is_caught_up(v, q->checks);
        v->job.work =
            (struct env_work){.run = job_run, .done = job_done, .arg = v};
        env_read_submit(v->shard->env, &v->job.work);
    }
}

/* ---- on the event loop --------------------------------------------------- */
enum outcome { DECIDED, NEEDS_WORKER, NEEDS_SYNC };

static enum outcome check_inline(struct validator *v,
                                 struct schema_check *check)
{
    const struct batch_ids ids = ids_of(check);
    if (check->given_up || !schema_rules_apply(check->rules)) {
        return DECIDED;
    }
    if (!batch_ids_are_cheap(&ids)) {
        return NEEDS_WORKER;
    }
    const struct registry_state *state = registry_current(v->shard);
    return state != NULL &&
                   (batch_ids_check(&ids, state, NULL, &check->verdict) ||
                    is_caught_up(v, check))
               ? DECIDED
               : NEEDS_SYNC;
}

static void wait_for(struct validator *v, struct queue *q, enum outcome need)
{
    if (need == NEEDS_SYNC) {
        stall(v, q);
    } else {
        DL_APPEND(v->for_worker, q);
        job_start(v);
    }
}

/* Finishes the queue's checks until one has to wait. */
static void advance(struct validator *v, struct queue *q)
{
    while (q->checks != NULL) {
        enum outcome outcome = check_inline(v, q->checks);
        if (outcome != DECIDED) {
            wait_for(v, q, outcome);
            return;
        }
        finish_first(v, q);
    }
    queue_free(v, q);
}

static void enqueue(struct validator *v, struct queue *q,
                    struct schema_check *check)
{
    q->overflowed |=
        q->stalled && v->stalled_bytes >= LIMIT_VALIDATE_STALLED_BYTES;
    if (q->overflowed) {
        set_retry(check, TOO_MANY);
        finish(v, check);
        return;
    }
    DL_APPEND(q->checks, check);
    q->bytes += bytes_of(check);
    v->stalled_bytes += q->stalled ? bytes_of(check) : 0;
}

static void submit(struct schema_checker *checker, struct schema_check *check)
{
    struct validator *v = (struct validator *)checker;
    struct queue *q = queue_of(v, &check->id);
    check->sync = v->last_sync + 1;
    if (q != NULL) {
        enqueue(v, q, check);
        return;
    }
    enum outcome outcome = check_inline(v, check);
    if (outcome == DECIDED) {
        finish(v, check);
        return;
    }
    q = mem_zalloc(sizeof *q);
    q->id = check->id;
    HASH_ADD(hh, v->queues, id, sizeof q->id, q);
    enqueue(v, q, check);
    wait_for(v, q, outcome);
}

static bool holds(const struct schema_checker *checker,
                  const struct partition_id *id)
{
    return queue_of((const struct validator *)checker, id) != NULL;
}

/* ---- life cycle ---------------------------------------------------------- */
void validator_open(struct broker_shard *s)
{
    struct validator *v = mem_zalloc(sizeof *v);
    v->checker = (struct schema_checker){.submit = submit, .holds = holds};
    v->shard = s;
    v->job.cache = registry_cache_new(LIMIT_REGISTRY_CACHE);
    s->clients->schema_checker = &v->checker;
}

void validator_free(struct broker_shard *s)
{
    struct validator *v = (struct validator *)s->clients->schema_checker;
    ASSERT(v->queues == NULL && v->stalled_bytes == 0 && !v->syncing);
    registry_cache_free(v->job.cache);
    mem_free(v);
    s->clients->schema_checker = NULL;
}

void validator_add_stats(const struct broker_shard *s,
                         struct validator_stats *sum)
{
    const struct validator *v =
        (const struct validator *)s->clients->schema_checker;
    if (v != NULL) {
        sum->invalid += v->stats.invalid;
        sum->unavailable += v->stats.unavailable;
    }
}

#include "coordinator/txn/transactions.h"

#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "base/feature_level.h"
#include "base/hash.h"
#include "base/log/log.h"
#include "coordinator/txn/copied_commit.h"
#include "coordinator/txn/limits.h"
#include "coordinator/txn/transaction_record.h"

/* The interval of timeout checks. An expired transaction must be aborted within
 * a second. */
#define TICK_MS 100
/* A marker that could not be written is tried again after this time. */
#define MARK_AGAIN_MS 50
#define FORGET_MS 600000
/* The ids that a scan for unused ids visits in one event loop iteration. */
#define FORGET_STEP_IDS 2000
/* Markers of one transaction that are written at once. Sending all of them, or
 * handling all their results, would stall the event loop. */
#define MARKERS_IN_FLIGHT_MAX 500

/* The mergeable requests of this event loop iteration. It is freed at the end
 * of the iteration, so it may outlive the coordinator. */
struct gathering {
    struct env_deferred end;
    struct transactions *ts; /* NULL: the requests were submitted early */
    struct transaction_request *requests;
};

struct transactions {
    struct transactions_options options;
    struct replicated_topic *log;
    struct env_timer tick;
    uint64_t forget_ms;          /* time of the next scan for unused ids */
    struct gathering *gathering; /* or NULL */
};

struct transaction {
    struct id_partition *owner;
    char *id;
    int32_t id_size;
    struct transaction_state state;
    struct end_guard guard; /* valid while the transaction is ongoing */
    /* When this broker saw the transaction begin (env_now_ms). */
    uint64_t ongoing_ms;
    struct partition_set partitions;
    int32_t n_additions;               /* records since the last state record */
    struct transaction_ending *ending; /* set while markers are written */
    /* Requests that wait for the transaction to complete. */
    struct transaction_request *waiting;
    bool active; /* the transaction is in the list owner->active */
    /* An InitProducerId has given this transactional id a new epoch since the
     * log was loaded. */
    bool begun_here;
    bool timing_out; /* the write that aborts it for its timeout is pending */
    struct transaction *prev_active, *next_active;
    UT_hash_handle hh;
};

/* The state of one partition of __transaction_state. */
struct id_partition {
    struct transactions *ts;
    struct replicated *log;
    bool live;
    struct transaction *ids;    /* uthash */
    struct transaction *active; /* list of ongoing and ending transactions */
    struct uuid hold_id;        /* id of the latest commit_hold */
    uint64_t hold_until_ms;     /* 0: the latest hold has ended */
    /* The scan for unused ids continues at this id. NULL: it has ended. */
    struct transaction *forget_next;
    struct env_timer forget_step;
};

/* A prepared commit or abort. It lasts until all markers and the completion
 * record are written. */
struct transaction_ending {
    struct transaction *transaction; /* NULL: the leadership was lost */
    struct transactions *ts;
    int n, left, under_way;
    int cursor, unvisited; /* progress of the current pass over `markers` */
    struct replicated_write write;
    bool writing;
    bool held;          /* no marker is sent until the commit_hold ends */
    struct arena names; /* the markers' topic names */
    struct transaction_marker markers[];
};

/* ---- ids ----------------------------------------------------------------- */
static struct transaction *id_find(const struct id_partition *ip,
                                   struct wire_str id)
{
    struct transaction *t = NULL;
    if (id.n > 0) {
        HASH_FIND(hh, ip->ids, id.p, (size_t)id.n, t);
    }
    return t;
}

static struct transaction *id_make(struct id_partition *ip, struct wire_str id)
{
    ASSERT(id.n > 0);
    struct transaction *t = id_find(ip, id);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t);
        t->owner = ip;
        t->id = mem_alloc((size_t)id.n);
        memcpy(t->id, id.p, (size_t)id.n);
        t->id_size = id.n;
        t->state = transaction_new;
        HASH_ADD_KEYPTR(hh, ip->ids, t->id, (size_t)t->id_size, t);
    }
    return t;
}

static struct wire_str id_text(const struct transaction *t)
{
    return (struct wire_str){.p = t->id, .n = t->id_size};
}

static void set_active(struct transaction *t)
{
    bool active = !transaction_is_over(&t->state);
    if (active && !t->active) {
        DL_APPEND2(t->owner->active, t, prev_active, next_active);
    } else if (!active && t->active) {
        DL_DELETE2(t->owner->active, t, prev_active, next_active);
    }
    t->active = active;
}

static void ending_free(struct transaction_ending *e)
{
    ASSERT(e->under_way == 0 && !e->writing);
    arena_free(&e->names);
    mem_free(e);
}

static void ending_detach(struct transaction_ending *e)
{
    ASSERT(e->transaction->ending == e);
    e->transaction->ending = NULL;
    e->transaction = NULL;
    if (e->under_way == 0 && !e->writing) {
        ending_free(e);
    }
}

static void respond(struct transaction_request *req, enum kafka_error error);

static void id_free(struct transaction *t)
{
    while (t->waiting != NULL) {
        struct transaction_request *req = t->waiting;
        DL_DELETE2(t->waiting, req, prev_waiting, next_waiting);
        respond(req, KAFKA_NOT_COORDINATOR);
    }
    if (t->ending != NULL) {
        ending_detach(t->ending);
    }
    if (t->active) {
        DL_DELETE2(t->owner->active, t, prev_active, next_active);
    }
    if (t->owner->forget_next == t) {
        t->owner->forget_next = t->hh.next;
    }
    HASH_DEL(t->owner->ids, t);
    partition_set_free(&t->partitions);
    mem_free(t->id);
    mem_free(t);
}

/* ---- the log ------------------------------------------------------------- */
static void expire_unused_ids(struct env_timer *timer);

static void *begin(void *arg, struct replicated *log)
{
    struct id_partition *ip = mem_zalloc(sizeof *ip);
    ip->ts = arg;
    ip->log = log;
    env_timer_init(ip->ts->options.env, &ip->forget_step, expire_unused_ids,
                   ip);
    return ip;
}

static bool is_same(struct producer_identity a, struct producer_identity b)
{
    return a.id == b.id && a.epoch == b.epoch;
}

/* Starts the guard against a delayed EndTxn (end_guard.h). The first
 * transaction of an epoch needs no guard, but a compacted log does not show
 * which transaction is first, so all loaded transactions are guarded. */
static void note_ongoing(struct transaction *t, enum transaction_phase before)
{
    const struct id_partition *ip = t->owner;
    bool first = ip->live && before == TRANSACTION_EMPTY;
    t->ongoing_ms = env_now_ms(ip->ts->options.env);
    t->guard = (struct end_guard){.since_ms = first ? 0 : t->ongoing_ms};
}

/* Ignores an addition whose state record is gone or not ongoing. Compaction has
 * then removed that record, and a newer one follows. */
static void replay_addition(struct id_partition *ip,
                            const struct transaction_record *r)
{
    struct transaction *t = id_find(ip, r->id);
    if (r->tombstone || t == NULL || t->state.phase != TRANSACTION_ONGOING ||
        t->partitions.n + r->n_partitions > LIMIT_TRANSACTION_PARTITIONS) {
        return;
    }
    partition_set_add(&t->partitions, r->partitions, r->n_partitions);
    if (r->addition > t->n_additions) {
        t->n_additions = r->addition;
    }
}

static enum err replay(void *state, const struct batch_record *record,
                       void **before)
{
    struct id_partition *ip = state;
    struct transaction_record r;
    struct arena a;
    (void)before; /* no read needs a key's previous value */
    arena_init(&a, LIMIT_REQUEST_DECODED);
    enum err status = transaction_record_read(record, &a, &r);
    if (status == ERR_OK && r.addition > 0) {
        replay_addition(ip, &r);
    } else if (status == ERR_OK && r.tombstone) {
        struct transaction *t = id_find(ip, r.id);
        if (t != NULL) {
            id_free(t);
        }
    } else if (status == ERR_OK && r.id.n > 0) {
        struct transaction *t = id_make(ip, r.id);
        struct transaction_state was = t->state;
        t->state = r.state;
        t->begun_here |= ip->live && r.state.phase == TRANSACTION_EMPTY;
        if (r.state.before.id < 0 && is_same(was.producer, r.state.producer)) {
            /* The record lacks the producer's previous identity, so keep the
             * value from memory. */
            t->state.before = was.before;
        }
        if (r.state.phase == TRANSACTION_ONGOING &&
            was.phase != TRANSACTION_ONGOING) {
            note_ongoing(t, was.phase);
        }
        partition_set_free(&t->partitions);
        partition_set_add(&t->partitions, r.partitions, r.n_partitions);
        t->n_additions = 0;
        set_active(t);
    }
    arena_free(&a);
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

static void forget(void *before)
{
    (void)before;
}

static void end_begin(struct transaction *t);

static void live(void *state)
{
    struct id_partition *ip = state;
    ip->live = true;
    struct transaction *t, *next;
    DL_FOREACH_SAFE2(ip->active, t, next, next_active)
    {
        if (transaction_is_ending(&t->state)) {
            end_begin(t);
        }
    }
}

static void end(void *state)
{
    struct id_partition *ip = state;
    env_timer_stop(&ip->forget_step);
    while (ip->ids != NULL) {
        id_free(ip->ids);
    }
    mem_free(ip);
}

static void check_ending(const struct transaction *t)
{
    const struct transaction_ending *e = t->ending;
    int under_way = 0, left = 0;
    for (int i = 0; i < e->n; i++) {
        const struct transaction_marker *m = &e->markers[i];
        ASSERT(m->ending == e && !(m->done && m->under_way));
        under_way += m->under_way;
        left += !m->done;
    }
    ASSERT(e->transaction == t);
    ASSERT(e->under_way == under_way && e->left == left);
    ASSERT(IMPLIES(e->writing, e->left == 0));
    ASSERT(IMPLIES(e->held, t->owner->hold_until_ms != 0 && left == e->n &&
                                under_way == 0));
}

static void check(const void *state)
{
    const struct id_partition *ip = state;
    for (const struct transaction *t = ip->ids; t != NULL; t = t->hh.next) {
        const struct transaction_state *s = &t->state;
        ASSERT(t->owner == ip && id_find(ip, id_text(t)) == t);
        ASSERT(t->active == !transaction_is_over(s));
        ASSERT(s->phase < TRANSACTION_PHASES);
        ASSERT(t->partitions.n <= LIMIT_TRANSACTION_PARTITIONS);
        ASSERT(IMPLIES(t->n_additions > 0, s->phase == TRANSACTION_ONGOING));
        ASSERT(IMPLIES(t->ending != NULL, ip->live));
        for (const struct transaction_request *req = t->waiting; req != NULL;
             req = req->next_waiting) {
            ASSERT(req->owner == ip->ts);
        }
        if (t->ending != NULL) {
            check_ending(t);
        }
    }
}

static const struct replicated_ops ops = {.begin = begin,
                                          .replay = replay,
                                          .forget = forget,
                                          .live = live,
                                          .end = end,
                                          .check = check};

/* Writes a state record, and deletes the additions that it replaces. */
static void put_record(struct replicated_write *w, const struct transaction *t,
                       struct wire_str id, const struct transaction_state *next,
                       const struct transaction_partition *partitions, int n,
                       int64_t now_ms)
{
    struct transaction_record r = {
        .id = t == NULL ? id : id_text(t),
        .state = *next,
        .n_partitions = n,
        .partitions = partitions,
    };
    transaction_record_add(replicated_records(w), now_ms, &r);
    r.tombstone = true;
    for (r.addition = 1; t != NULL && r.addition <= t->n_additions;
         r.addition++) {
        transaction_record_add(replicated_records(w), now_ms, &r);
    }
}

/* ---- the end of a transaction -------------------------------------------- */
static void submit_all(struct transaction_request *list);

static void resume_waiting(struct transaction *t)
{
    struct transaction_request *list = t->waiting;
    t->waiting = NULL;
    submit_all(list);
}

static enum kafka_error complete_decide(struct replicated_write *w,
                                        const void *state)
{
    const struct transaction_ending *e = w->arg;
    const struct transaction *t = e->transaction;
    const struct id_partition *ip = state;
    int64_t now_ms = env_wall_ms(ip->ts->options.env);
    if (t == NULL) {
        return KAFKA_NOT_COORDINATOR;
    }
    if (!transaction_is_ending(&t->state)) {
        /* Write nothing: an administrator has changed the state meanwhile. */
        return KAFKA_NONE;
    }
    struct transaction_state next = transaction_complete(&t->state, now_ms);
    put_record(w, t, id_text(t), &next, NULL, 0, now_ms);
    return KAFKA_NONE;
}

static void complete_write(struct transaction_ending *e);

static void complete_done(struct replicated_write *w, void *state)
{
    struct transaction_ending *e = w->arg;
    struct transaction *t = e->transaction;
    ASSERT(e->writing && e->left == 0);
    (void)state; /* `t` lives as long as the state */
    e->writing = false;
    if (t == NULL) {
        ending_free(e);
    } else if (w->error != KAFKA_NONE) {
        /* Writing the completion record failed. Set the time at which the
         * periodic tick retries it. */
        e->markers[0].again_ms = env_now_ms(e->ts->options.env) + MARK_AGAIN_MS;
    } else {
        t->ending = NULL;
        ending_free(e);
        resume_waiting(t);
    }
}

/* Writes the completion record. Waiting requests are processed as soon as the
 * record is appended, so that one fsync covers their records too. */
static void complete_write(struct transaction_ending *e)
{
    struct transaction *t = e->transaction;
    ASSERT(e->left == 0 && !e->writing && t != NULL);
    struct replicated *log = t->owner->log;
    e->writing = true;
    e->write = (struct replicated_write){
        .decide = complete_decide, .done = complete_done, .arg = e};
    replicated_write(e->ts->log, replicated_index(log), &e->write);
    if (!transaction_is_ending(&t->state)) {
        resume_waiting(t);
    }
}

static void mark(struct transaction_ending *e, struct transaction_marker *m)
{
    ASSERT(!m->under_way && !m->done);
    ASSERT(e->transaction != NULL && e->left > 0);
    m->under_way = true;
    e->under_way++;
    e->ts->options.mark(e->ts->options.arg, m);
}

/* Sends the markers that are due, up to the in-flight limit. */
static void mark_more(struct transaction_ending *e)
{
    uint64_t now_ms = env_now_ms(e->ts->options.env);
    while (!e->held && e->unvisited > 0 &&
           e->under_way < MARKERS_IN_FLIGHT_MAX) {
        struct transaction_marker *m = &e->markers[e->cursor];
        e->cursor = (e->cursor + 1) % e->n;
        e->unvisited--;
        if (!m->done && !m->under_way && now_ms >= m->again_ms) {
            mark(e, m);
        }
    }
}

/* Starts writing the markers. markers[0] always exists, because it also holds
 * the retry time of the completion record. */
static void end_begin(struct transaction *t)
{
    int n = t->partitions.n;
    struct transactions *ts = t->owner->ts;
    ASSERT(transaction_is_ending(&t->state));
    if (t->ending != NULL) {
        return;
    }
    struct transaction_ending *e =
        mem_zalloc(sizeof *e + ((size_t)n + 1) * sizeof e->markers[0]);
    t->ending = e;
    e->transaction = t;
    e->ts = ts;
    e->n = e->left = n;
    arena_init(&e->names, 0);
    for (int i = 0; i < n; i++) {
        e->markers[i] = (struct transaction_marker){
            .topic = arena_strdup(&e->names, t->partitions.at[i].topic.p),
            .partition = t->partitions.at[i].partition,
            .producer = t->state.producer,
            .coordinator_epoch = replicated_epoch(t->owner->log),
            .commits = t->state.phase == TRANSACTION_PREPARE_COMMIT,
            .bumps = t->state.bumps,
            .started_ms = t->state.started_ms,
            .ended_ms = t->state.updated_ms,
            .ending = e,
        };
    }
    if (n == 0) {
        complete_write(e);
        return;
    }
    e->held = t->owner->hold_until_ms != 0 && e->markers[0].commits;
    e->unvisited = n;
    mark_more(e);
}

static bool is_marked(enum kafka_error error)
{
    return error == KAFKA_NONE || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_INVALID_PRODUCER_EPOCH ||
           error == KAFKA_TRANSACTION_COORDINATOR_FENCED;
}

void transactions_marked(struct transaction_marker *m, enum kafka_error error)
{
    struct transaction_ending *e = m->ending;
    ASSERT(m->under_way && e->under_way > 0);
    m->under_way = false;
    e->under_way--;
    if (e->transaction == NULL) {
        if (e->under_way == 0 && !e->writing) {
            ending_free(e);
        }
        return;
    }
    ASSERT(e->transaction->ending == e);
    if (!is_marked(error)) {
        m->again_ms = env_now_ms(e->ts->options.env) + MARK_AGAIN_MS;
        mark_more(e);
        return;
    }
    m->done = true;
    if (--e->left == 0) {
        complete_write(e);
    } else {
        mark_more(e);
    }
}

/* Retries the markers or the completion record. */
static void end_retry(struct transaction_ending *e, uint64_t now_ms)
{
    if (e->left == 0) {
        if (!e->writing && now_ms >= e->markers[0].again_ms) {
            complete_write(e);
        }
        return;
    }
    e->unvisited = e->n;
    mark_more(e);
}

/* ---- requests ------------------------------------------------------------ */
/* Completes the request, and those merged into it, with req->error. */
static void request_complete(struct transaction_request *req)
{
    enum kafka_error error = req->error;
    while (req != NULL) {
        struct transaction_request *next = req->merged;
        req->error = error;
        req->cb(req);
        req = next;
    }
}

static void respond_now(struct env_deferred *d)
{
    request_complete(d->arg);
}

static void respond(struct transaction_request *req, enum kafka_error error)
{
    req->error = error;
    req->deferred = (struct env_deferred){.cb = respond_now, .arg = req};
    env_defer(req->owner->options.env, &req->deferred);
}

/* Whether `more` may be written as an addition instead of a state record.
 *
 * The additions' tombstones never exceed the size of the state record. So the
 * intervals between state records grow with the transaction, and the bytes
 * written are linear in its partitions. The batch that ends the transaction
 * must also be sure to fit, or the transaction could never end. */
static bool may_put_addition(const struct transaction *t,
                             const struct partition_set *more)
{
    const struct replicated *log = t->owner->log;
    size_t state = transaction_record_bytes(id_text(t), &t->partitions);
    size_t tombstones =
        ((size_t)t->n_additions + 1) * transaction_tombstone_bytes(id_text(t));
    bool small = state < LIMIT_TRANSACTION_SMALL_BYTES &&
                 !t->owner->ts->options.no_small_transactions;
    return replicated_level(log) >= LEVEL_TXN_ADDITIONS && !small &&
           tombstones <= state &&
           state + transaction_record_bytes(id_text(t), more) + tombstones <=
               replicated_batch_bytes_max(log);
}

/* Collects the partitions of the request, and of those merged into it, that
 * `have` lacks. */
static void collect_missing(const struct transaction_request *req,
                            const struct partition_set *have,
                            struct partition_set *out)
{
    struct buffer list = {0};
    for (; req != NULL; req = req->merged) {
        for (int i = 0; i < req->n_partitions; i++) {
            if (!partition_set_has(have, &req->partitions[i])) {
                buffer_append(&list, &req->partitions[i],
                              sizeof *req->partitions);
            }
        }
    }
    partition_set_add(out, (const void *)list.data,
                      (int)(list.size / sizeof *req->partitions));
    buffer_free(&list);
}

/* Adds the request's partitions to the transaction. */
static enum kafka_error put_partitions(struct replicated_write *w,
                                       const struct transaction *t,
                                       const struct transaction_state *next,
                                       const struct transaction_request *req,
                                       int64_t now_ms)
{
    static const struct partition_set none;
    bool begins = t->state.phase != TRANSACTION_ONGOING;
    const struct partition_set *have = begins ? &none : &t->partitions;
    struct partition_set more = {0};
    enum kafka_error error = KAFKA_NONE;
    collect_missing(req, have, &more);
    if (have->n + more.n > LIMIT_TRANSACTION_PARTITIONS) {
        error = KAFKA_INVALID_REQUEST;
    } else if (!begins && more.n > 0 && may_put_addition(t, &more)) {
        struct transaction_record r = {.id = id_text(t),
                                       .addition = t->n_additions + 1,
                                       .state = *next,
                                       .n_partitions = more.n,
                                       .partitions = more.at};
        transaction_record_add(replicated_records(w), now_ms, &r);
    } else if (begins || more.n > 0) {
        partition_set_add(&more, have->at, have->n);
        put_record(w, t, id_text(t), next, more.at, more.n, now_ms);
    }
    partition_set_free(&more);
    return error;
}

/* Whether the transaction's newest record is in the log, but not committed. */
static bool has_uncommitted_record(const struct transaction *t)
{
    struct arena a;
    arena_init(&a, 0);
    struct wire_bytes key = transaction_record_key(&a, id_text(t));
    /* `replay` saves no previous value, so the lookup returns NULL for a key
     * with an uncommitted record. */
    bool under_way =
        replicated_committed(t->owner->log, key.p, (size_t)key.n, t) != t;
    arena_free(&a);
    return under_way;
}

static enum kafka_error decide_begin(struct replicated_write *w,
                                     const struct transaction *t,
                                     struct transaction_request *req,
                                     int64_t now_ms)
{
    const struct transaction_state *s =
        t == NULL ? &transaction_new : &t->state;
    struct transaction_state next;
    if (req->timeout_ms <= 0 ||
        req->timeout_ms > req->owner->options.timeout_max_ms) {
        return KAFKA_INVALID_TRANSACTION_TIMEOUT;
    }
    enum kafka_error error = transaction_begin(
        s, req->producer, req->timeout_ms, req->spare_id, now_ms, &next);
    if (error == KAFKA_NONE && t != NULL && !t->begun_here &&
        next.producer.epoch > s->producer.epoch) {
        next.producer = transaction_skip_epochs(
            &next, req->spare_id, env_random(req->owner->options.env));
    }
    req->next = next.producer;
    if (error == KAFKA_CONCURRENT_TRANSACTIONS &&
        s->phase == TRANSACTION_ONGOING) {
        req->fenced = req->ends = true;
        put_record(w, t, req->transactional_id, &next, t->partitions.at,
                   t->partitions.n, now_ms);
        return KAFKA_NONE;
    }
    if (error == KAFKA_PRODUCER_FENCED && t != NULL &&
        has_uncommitted_record(t)) {
        /* Make the client retry instead of fencing it, because the uncommitted
         * record may be from this same producer. */
        return KAFKA_CONCURRENT_TRANSACTIONS;
    }
    if (error == KAFKA_NONE && !is_same(next.producer, s->producer)) {
        put_record(w, t, req->transactional_id, &next, NULL, 0, now_ms);
    }
    return error;
}

static enum kafka_error decide_verify(const struct transaction *t,
                                      const struct transaction_request *req)
{
    struct transaction_state next;
    enum kafka_error error =
        transaction_add(&t->state, req->producer, false, 0, &next);
    if (error != KAFKA_NONE) {
        return error;
    }
    for (int i = 0; i < req->n_partitions; i++) {
        bool missing = t->state.phase != TRANSACTION_ONGOING ||
                       !partition_set_has(&t->partitions, &req->partitions[i]);
        if (req->missing != NULL) {
            req->missing[i] = missing;
        }
        error = missing ? KAFKA_INVALID_TXN_STATE : error;
    }
    return error;
}

static enum kafka_error decide_end(struct replicated_write *w,
                                   const struct transaction *t,
                                   struct transaction_request *req,
                                   int64_t now_ms)
{
    struct transaction_state next;
    enum kafka_error error =
        transaction_end(&t->state, req->producer, req->commits, req->bumps,
                        req->spare_id, now_ms, &next);
    req->next = transaction_next(&next);
    if (error == KAFKA_NONE && next.phase != t->state.phase) {
        bool wrote = t->state.phase == TRANSACTION_ONGOING;
        if (wrote && !req->bumps && !end_guard_admits(&t->guard, req->origin)) {
            req->doubted = true;
            /* This EndTxn may be a delayed one from an earlier transaction, so
             * reject it. A client that is still waiting will retry. */
            return KAFKA_CONCURRENT_TRANSACTIONS;
        }
        req->ends = true;
        put_record(w, t, id_text(t), &next, wrote ? t->partitions.at : NULL,
                   wrote ? t->partitions.n : 0, now_ms);
    }
    return error;
}

static enum kafka_error decide(struct replicated_write *w, const void *state)
{
    const struct id_partition *ip = state;
    struct transaction_request *req = w->arg;
    const struct transaction *t = id_find(ip, req->transactional_id);
    int64_t now_ms = env_wall_ms(ip->ts->options.env);
    struct transaction_state next;
    req->fenced = req->ends = req->doubted = false;
    if (atomic_load_explicit(&req->gone, memory_order_relaxed)) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    if (t != NULL && is_copied_commit(&t->state)) {
        if (req->kind == TRANSACTION_END && req->commits &&
            is_same(req->producer, t->state.producer)) {
            req->next = req->producer;
            return t->state.bumps && !req->bumps ? KAFKA_PRODUCER_FENCED
                                                 : KAFKA_NONE;
        }
        t = NULL;
    }
    if (req->kind == TRANSACTION_BEGIN) {
        return decide_begin(w, t, req, now_ms);
    }
    if (t == NULL) {
        return req->transactional_id.n <= 0 ? KAFKA_INVALID_REQUEST
                                            : KAFKA_INVALID_PRODUCER_ID_MAPPING;
    }
    if (req->kind == TRANSACTION_VERIFY) {
        return decide_verify(t, req);
    }
    if (req->kind == TRANSACTION_END) {
        return decide_end(w, t, req, now_ms);
    }
    enum kafka_error error =
        transaction_add(&t->state, req->producer, req->bumps, now_ms, &next);
    return error == KAFKA_NONE ? put_partitions(w, t, &next, req, now_ms)
                               : error;
}

static void request_submit(struct transactions *ts,
                           struct transaction_request *req);

static void decided(struct replicated_write *w, void *state)
{
    struct transaction_request *req = w->arg;
    struct transaction *t =
        state == NULL ? NULL : id_find(state, req->transactional_id);
    bool ending = t != NULL && transaction_is_ending(&t->state);
    /* Do not return MESSAGE_TOO_LARGE, which would make the producer split its
     * batch and retry. */
    enum kafka_error error = w->error == KAFKA_MESSAGE_TOO_LARGE
                                 ? KAFKA_UNKNOWN_SERVER_ERROR
                                 : w->error;
    if (ending && error == KAFKA_NONE && req->ends) {
        end_begin(t);
    }
    if (req->kind == TRANSACTION_BEGIN && error == KAFKA_NONE && t != NULL &&
        is_same(t->state.producer, req->next)) {
        /* Remember the old identity, so that a retry is accepted. */
        t->state.before = req->producer;
    }
    if (req->fenced && error == KAFKA_NONE) {
        req->aborted = true;
        error = state == NULL ? KAFKA_NOT_COORDINATOR
                              : KAFKA_CONCURRENT_TRANSACTIONS;
    }
    bool added = req->kind == TRANSACTION_ADD && error == KAFKA_NONE;
    if (t != NULL && !req->bumps && (added || req->doubted)) {
        end_guard_responded(&t->guard, req->origin);
    }
    if (error == KAFKA_CONCURRENT_TRANSACTIONS && t != NULL && !req->doubted &&
        env_now_ms(req->owner->options.env) < req->deadline_ms) {
        if (ending) {
            DL_APPEND2(t->waiting, req, prev_waiting, next_waiting);
        } else {
            request_submit(req->owner, req);
        }
        return;
    }
    req->error = error;
    request_complete(req);
}

static void request_submit(struct transactions *ts,
                           struct transaction_request *req)
{
    req->write = (struct replicated_write){
        .decide = decide, .done = decided, .arg = req, .confirms = true};
    replicated_write(ts->log, req->index, &req->write);
}

/* Such a request may also be delayed behind others: if its transaction has
 * ended meanwhile, its epoch is outdated. */
static bool is_mergeable(const struct transaction_request *req)
{
    return req->kind == TRANSACTION_ADD && req->bumps &&
           req->transactional_id.n > 0;
}

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

/* Returns 0 for mergeable requests of the same transaction. */
static int by_transaction(const struct transaction_request *a,
                          const struct transaction_request *b)
{
    const struct wire_str *x = &a->transactional_id, *y = &b->transactional_id;
    int order = compare_numbers(a->producer.id, b->producer.id);
    order = order != 0 ? order : a->producer.epoch - b->producer.epoch;
    order = order != 0 ? order : compare_numbers(a->index, b->index);
    order = order != 0 ? order : compare_numbers(x->n, y->n);
    return order != 0 ? order : memcmp(x->p, y->p, (size_t)x->n);
}

/* Submits the requests in order, and merges adjacent ones where possible. */
static void submit_all(struct transaction_request *list)
{
    while (list != NULL) {
        struct transaction_request *req = list, *last = req;
        list = list->next_waiting;
        while (list != NULL && is_mergeable(req) && is_mergeable(list) &&
               by_transaction(req, list) == 0) {
            while (last->merged != NULL) {
                last = last->merged;
            }
            last->merged = list;
            list = list->next_waiting;
        }
        req->prev_waiting = req->next_waiting = NULL;
        request_submit(req->owner, req);
    }
}

static void submit_gathered(struct transactions *ts)
{
    struct gathering *g = ts->gathering;
    if (g != NULL) {
        ts->gathering = NULL;
        g->ts = NULL;
        DL_SORT2(g->requests, by_transaction, prev_waiting, next_waiting);
        submit_all(g->requests);
    }
}

static void gathering_ended(struct env_deferred *d)
{
    struct gathering *g = d->arg;
    if (g->ts != NULL) {
        submit_gathered(g->ts);
    }
    mem_free(g);
}

static void gather(struct transactions *ts, struct transaction_request *req)
{
    struct gathering *g = ts->gathering;
    if (g == NULL) {
        g = ts->gathering = mem_zalloc(sizeof *g);
        g->ts = ts;
        g->end = (struct env_deferred){.cb = gathering_ended, .arg = g};
        env_defer(ts->options.env, &g->end);
    }
    DL_APPEND2(g->requests, req, prev_waiting, next_waiting);
}

void transactions_request(struct transactions *ts,
                          struct transaction_request *req)
{
    req->owner = ts;
    req->next = (struct producer_identity){-1, -1};
    req->deadline_ms = env_now_ms(ts->options.env) + LIMIT_TRANSACTION_WAIT_MS;
    req->merged = NULL;
    if (is_mergeable(req)) {
        gather(ts, req);
    } else {
        request_submit(ts, req);
    }
}

static enum kafka_error decide_copy(struct replicated_write *w,
                                    const void *state)
{
    const struct id_partition *ip = state;
    const struct transaction_request *req = w->arg;
    const struct transaction *t = id_find(ip, req->transactional_id);
    struct transaction_state copy = transaction_new;
    if (req->transactional_id.n <= 0 || req->producer.id < 0 ||
        req->producer.epoch < 0) {
        return KAFKA_INVALID_REQUEST;
    }
    if (t != NULL && !is_copied_commit(&t->state)) {
        return KAFKA_PRODUCER_FENCED;
    }
    copy.phase = TRANSACTION_COMPLETE_COMMIT;
    copy.producer = req->producer;
    copy.bumps = req->bumps;
    copy.timeout_ms = COPIED_COMMIT_TIMEOUT_MS;
    copy.updated_ms = env_wall_ms(ip->ts->options.env);
    put_record(w, t, req->transactional_id, &copy, NULL, 0, copy.updated_ms);
    return KAFKA_NONE;
}

static void copy_decided(struct replicated_write *w, void *state)
{
    struct transaction_request *req = w->arg;
    (void)state;
    req->error = w->error;
    req->cb(req);
}

void transactions_copy_commit(struct transactions *ts,
                              struct transaction_request *req)
{
    req->next = req->producer;
    req->write = (struct replicated_write){.decide = decide_copy,
                                           .done = copy_decided,
                                           .arg = req,
                                           .confirms = true};
    replicated_write(ts->log, req->index, &req->write);
}

/* ---- holding commits ----------------------------------------------------- */
static void hold_end(struct id_partition *ip)
{
    ip->hold_until_ms = 0;
    for (struct transaction *t = ip->active; t != NULL; t = t->next_active) {
        if (t->ending != NULL && t->ending->held) {
            t->ending->held = false;
            mark_more(t->ending);
        }
    }
}

static int32_t count_committing(const struct id_partition *ip)
{
    int32_t n = 0;
    for (const struct transaction *t = ip->active; t != NULL;
         t = t->next_active) {
        const struct transaction_ending *e = t->ending;
        n += e != NULL && !e->held && e->left > 0 && e->markers[0].commits;
    }
    return n;
}

static enum kafka_error hold_apply(struct id_partition *ip,
                                   struct commit_hold *hold)
{
    bool known = uuid_equal(&ip->hold_id, &hold->id);
    if (!known && hold->duration_ms > 0) {
        if (ip->hold_until_ms != 0) {
            return KAFKA_CONCURRENT_TRANSACTIONS;
        }
        hold->began = true;
        ip->hold_id = hold->id;
        ip->hold_until_ms = env_now_ms(ip->ts->options.env) + hold->duration_ms;
    } else if (!known || ip->hold_until_ms == 0) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    hold->coordinator_epoch = replicated_epoch(ip->log);
    hold->committing = count_committing(ip);
    if (hold->duration_ms == 0) {
        hold_end(ip);
    }
    return KAFKA_NONE;
}

static void hold_confirmed(struct replicated_read *read, const void *state)
{
    struct commit_hold *hold = read->arg;
    /* Cast away const. A hold is not replicated, so a read callback may change
     * the hold's fields. */
    struct id_partition *ip = (void *)(uintptr_t)state;
    hold->error = ip == NULL ? read->error : hold_apply(ip, hold);
    hold->cb(hold);
}

void transactions_hold(struct transactions *ts, struct commit_hold *hold)
{
    ASSERT(hold->duration_ms <= LIMIT_COMMIT_HOLD_MS);
    hold->began = false;
    hold->read = (struct replicated_read){.cb = hold_confirmed, .arg = hold};
    replicated_read(ts->log, hold->index, &hold->read);
}

/* ---- timeouts ------------------------------------------------------------ */
/* A write that the coordinator starts without a request. */
struct own_write {
    struct replicated_write write;
    struct wire_str id;
    char text[];
};

static void own_write(struct id_partition *ip, const struct transaction *t,
                      enum kafka_error (*decides)(struct replicated_write *w,
                                                  const void *state),
                      void (*done)(struct replicated_write *w, void *state))
{
    ASSERT(ip->live && t->owner == ip);
    struct own_write *own = mem_zalloc(sizeof *own + (size_t)t->id_size);
    memcpy(own->text, t->id, (size_t)t->id_size);
    own->id = (struct wire_str){.p = own->text, .n = t->id_size};
    own->write =
        (struct replicated_write){.decide = decides, .done = done, .arg = own};
    replicated_write(ip->ts->log, replicated_index(ip->log), &own->write);
}

/* Checks the timeout by both the wall clock and the monotonic clock. The stored
 * start time may come from a wall clock that was ahead, which would delay the
 * abort and block consumers. */
static bool is_expired(const struct transaction *t, struct expiry_time now)
{
    uint64_t known_ms = env_now_ms(t->owner->ts->options.env) - t->ongoing_ms;
    return transaction_is_expired(&t->state, now) ||
           (t->state.phase == TRANSACTION_ONGOING &&
            (int64_t)known_ms >= t->state.timeout_ms);
}

static enum kafka_error timeout_decide(struct replicated_write *w,
                                       const void *state)
{
    const struct id_partition *ip = state;
    const struct own_write *own = w->arg;
    const struct transaction *t = id_find(ip, own->id);
    int64_t now_ms = env_wall_ms(ip->ts->options.env);
    if (t != NULL && is_expired(t, env_expiry_time(ip->ts->options.env))) {
        struct transaction_state next = transaction_fence(&t->state, now_ms);
        put_record(w, t, own->id, &next, t->partitions.at, t->partitions.n,
                   now_ms);
    }
    return KAFKA_NONE;
}

static void timeout_done(struct replicated_write *w, void *state)
{
    struct own_write *own = w->arg;
    struct transaction *t = state == NULL ? NULL : id_find(state, own->id);
    if (t != NULL) {
        t->timing_out = false;
    }
    if (w->error == KAFKA_NONE && t != NULL &&
        transaction_is_ending(&t->state)) {
        log_info("coordinator",
                 "aborting the transaction of transactional.id %.*s, because "
                 "it exceeded its timeout",
                 (int)own->id.n, own->id.p);
        end_begin(t);
    }
    mem_free(own);
}

static void expire_waiting(struct transaction *t, uint64_t now_ms)
{
    struct transaction_request *req, *next;
    DL_FOREACH_SAFE2(t->waiting, req, next, next_waiting)
    {
        if (now_ms >= req->deadline_ms) {
            DL_DELETE2(t->waiting, req, prev_waiting, next_waiting);
            respond(req, KAFKA_CONCURRENT_TRANSACTIONS);
        }
    }
}

static void check_timeouts(void *arg, void *state)
{
    struct id_partition *ip = state;
    struct transactions *ts = arg;
    uint64_t now_ms = env_now_ms(ts->options.env);
    struct expiry_time expiry = env_expiry_time(ts->options.env);
    struct transaction *t, *next;
    if (ip->hold_until_ms != 0 && now_ms >= ip->hold_until_ms) {
        hold_end(ip);
    }
    if (ip->forget_next != NULL) { /* a failed write interrupts the scan */
        env_timer_start(&ip->forget_step, 0);
    }
    DL_FOREACH_SAFE2(ip->active, t, next, next_active)
    {
        expire_waiting(t, now_ms);
        if (t->ending != NULL) {
            end_retry(t->ending, now_ms);
        } else if (!t->timing_out && is_expired(t, expiry)) {
            t->timing_out = true;
            own_write(ip, t, timeout_decide, timeout_done);
        }
    }
}

static bool is_unused(const struct id_partition *ip,
                      const struct transaction *t, struct expiry_time now)
{
    return transaction_is_over(&t->state) && t->ending == NULL &&
           t->waiting == NULL &&
           expiry_age_ms(now, t->state.updated_ms) >
               ip->ts->options.id_expiration_ms;
}

/* One write that deletes unused ids. They are checked again when the write is
 * decided, because it may have waited for space in the log. */
struct id_deletion {
    struct replicated_write write;
    struct arena names;
    int n;
    struct wire_str ids[FORGET_STEP_IDS];
};

static enum kafka_error forget_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct id_partition *ip = state;
    const struct id_deletion *deletion = w->arg;
    int64_t now_ms = env_wall_ms(ip->ts->options.env);
    for (int i = 0; i < deletion->n; i++) {
        const struct transaction *t = id_find(ip, deletion->ids[i]);
        if (t != NULL &&
            is_unused(ip, t, env_expiry_time(ip->ts->options.env))) {
            struct transaction_record r = {.id = id_text(t), .tombstone = true};
            transaction_record_add(replicated_more_records(w), now_ms, &r);
        }
    }
    return KAFKA_NONE;
}

static void deletion_free(struct id_deletion *deletion)
{
    arena_free(&deletion->names);
    mem_free(deletion);
}

/* After an error the ids are left for the next scan. */
static void forget_done(struct replicated_write *w, void *state)
{
    struct id_partition *ip = state;
    if (ip != NULL && w->error == KAFKA_NONE) {
        env_timer_start(&ip->forget_step, 0);
    }
    deletion_free(w->arg);
}

/* Continues the scan for unused ids. The next step follows when this step's
 * write has committed, so a scan deletes any number of ids. */
static void expire_unused_ids(struct env_timer *timer)
{
    struct id_partition *ip = timer->arg;
    struct expiry_time now = env_expiry_time(ip->ts->options.env);
    struct id_deletion *deletion = mem_zalloc(sizeof *deletion);
    arena_init(&deletion->names, 0);
    for (int i = 0; i < FORGET_STEP_IDS && ip->forget_next != NULL &&
                    deletion->names.used < LIMIT_REPLICATED_BATCH;
         i++) {
        const struct transaction *t = ip->forget_next;
        ip->forget_next = t->hh.next;
        if (is_unused(ip, t, now)) {
            deletion->ids[deletion->n++] = (struct wire_str){
                arena_copy(&deletion->names, t->id, (size_t)t->id_size),
                t->id_size};
        }
    }
    if (deletion->n > 0) {
        deletion->write = (struct replicated_write){
            .decide = forget_decide, .done = forget_done, .arg = deletion};
        replicated_write(ip->ts->log, replicated_index(ip->log),
                         &deletion->write);
        return;
    }
    deletion_free(deletion);
    if (ip->forget_next != NULL) {
        env_timer_start(timer, 0);
    }
}

static void begin_id_scan(void *arg, void *state)
{
    struct id_partition *ip = state;
    (void)arg;
    if (ip->forget_next == NULL) { /* else the previous scan continues */
        ip->forget_next = ip->ids;
        env_timer_start(&ip->forget_step, 0);
    }
}

/* An id outlives a short expiration time by at most a quarter of it. */
static void schedule_id_scan(struct transactions *ts)
{
    int64_t ms = ts->options.id_expiration_ms / 4;
    ts->forget_ms = env_now_ms(ts->options.env) +
                    (uint64_t)(ms < FORGET_MS ? ms : FORGET_MS);
}

static void tick(struct env_timer *timer)
{
    struct transactions *ts = timer->arg;
    (void)replicated_each(ts->log, check_timeouts, ts);
    if (env_now_ms(ts->options.env) >= ts->forget_ms) {
        schedule_id_scan(ts);
        (void)replicated_each(ts->log, begin_id_scan, ts);
    }
    env_timer_start(&ts->tick, TICK_MS);
}

/* ---- listing and describing ---------------------------------------------- */
struct viewing {
    void (*each)(void *arg, const struct transaction_view *view);
    void *arg;
};

static void view_one(const struct viewing *v, const struct transaction *t)
{
    struct transaction_view view = {id_text(t), &t->state, t->partitions.n,
                                    t->partitions.at};
    v->each(v->arg, &view);
}

static size_t view_all(void *arg, void *state)
{
    const struct id_partition *ip = state;
    for (const struct transaction *t = ip->ids; t != NULL; t = t->hh.next) {
        view_one(arg, t);
    }
    return HASH_COUNT(ip->ids);
}

enum kafka_error transactions_each(
    struct transactions *ts, int32_t *cursor,
    void (*each)(void *arg, const struct transaction_view *view), void *arg)
{
    struct viewing v = {each, arg};
    return replicated_each_piece(ts->log, cursor, view_all, &v);
}

enum kafka_error transactions_describe(
    struct transactions *ts, int32_t index, struct wire_str transactional_id,
    void (*each)(void *arg, const struct transaction_view *view), void *arg)
{
    struct viewing v = {each, arg};
    void *state;
    enum kafka_error error = replicated_state(ts->log, index, &state);
    if (error != KAFKA_NONE) {
        return error;
    }
    const struct transaction *t = id_find(state, transactional_id);
    if (t == NULL) {
        return transactional_id.n <= 0 ? KAFKA_INVALID_REQUEST
                                       : KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    }
    view_one(&v, t);
    return KAFKA_NONE;
}

/* ---- lifecycle ----------------------------------------------------------- */
struct transactions *transactions_new(
    const struct transactions_options *options)
{
    struct transactions *ts = mem_zalloc(sizeof *ts);
    ts->options = *options;
    ts->log = replicated_topic_new(options->env, TRANSACTIONS_TOPIC, &ops, ts);
    schedule_id_scan(ts);
    env_timer_init(options->env, &ts->tick, tick, ts);
    env_timer_start(&ts->tick, TICK_MS);
    return ts;
}

struct replicated_topic *transactions_log(struct transactions *ts)
{
    return ts->log;
}

void transactions_stop(struct transactions *ts)
{
    env_timer_stop(&ts->tick);
    replicated_topic_stop(ts->log);
    submit_gathered(ts); /* they fail with NOT_COORDINATOR */
}

void transactions_free(struct transactions *ts)
{
    transactions_stop(ts);
    replicated_topic_free(ts->log);
    mem_free(ts);
}

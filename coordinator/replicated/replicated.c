/* The lifecycle of a replicated state. It is loaded when this broker becomes
 * the partition's leader, updated by each append, and dropped when leadership
 * is lost or the partition is closed. */
#include "coordinator/replicated/limits.h"
#include "coordinator/replicated/replicated_impl.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "base/log/log.h"

#define LOAD_BYTES (1 << 20)
#define LOAD_RETRY_MS 100
/* A step of the event loop's budget: about one record. */
#define STEP_BYTES 64

/* ---- lookup and accessors ------------------------------------------------ */
struct replicated *replicated_find(const struct replicated_topic *t,
                                   int32_t index)
{
    struct replicated *r = NULL;
    HASH_FIND(hh, t->partitions, &index, sizeof index, r);
    return r;
}

void replicated_ref(struct replicated *r)
{
    ASSERT(r->refs > 0);
    r->refs++;
}

void replicated_unref(struct replicated *r)
{
    ASSERT(r->refs > 0);
    if (--r->refs == 0) {
        ASSERT(r->topic == NULL && r->state == NULL);
        mem_free(r);
    }
}

enum kafka_error replicated_check(const struct replicated *r)
{
    if (r == NULL || r->phase == REPLICATED_FOLLOWS) {
        return KAFKA_NOT_COORDINATOR;
    }
    return r->phase == REPLICATED_LIVE ? KAFKA_NONE
                                       : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

enum kafka_error replicated_state(struct replicated_topic *t, int32_t index,
                                  void **state)
{
    struct replicated *r = replicated_find(t, index);
    enum kafka_error e = replicated_check(r);
    *state = e == KAFKA_NONE ? r->state : NULL;
    return e;
}

enum kafka_error replicated_each(struct replicated_topic *t,
                                 void (*each)(void *arg, void *state),
                                 void *arg)
{
    enum kafka_error e = KAFKA_NONE;
    struct replicated *r = NULL;
    struct replicated *next = NULL;
    HASH_ITER(hh, t->partitions, r, next)
    {
        if (r->phase == REPLICATED_LIVE) {
            each(arg, r->state);
        } else if (r->phase == REPLICATED_LOADS) {
            e = KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
        }
    }
    return e;
}

enum kafka_error replicated_each_piece(struct replicated_topic *t,
                                       int32_t *cursor,
                                       size_t (*each)(void *arg, void *state),
                                       void *arg)
{
    enum kafka_error e = KAFKA_NONE;
    int32_t last = -1, at = *cursor;
    for (const struct replicated *r = t->partitions; r != NULL;
         r = r->hh.next) {
        last = r->index > last ? r->index : last;
    }
    for (size_t n = 0; at <= last && n < LIMIT_TURN_LISTED; at++) {
        void *state;
        enum kafka_error status = replicated_state(t, at, &state);
        if (status == KAFKA_NONE) {
            n += each(arg, state);
        } else if (status == KAFKA_COORDINATOR_LOAD_IN_PROGRESS) {
            e = status;
        }
    }
    *cursor = at <= last ? at : 0;
    return e;
}

int32_t replicated_index(const struct replicated *r)
{
    return r->index;
}

kafka_offset replicated_end_offset(const struct replicated *r)
{
    return r->replayed;
}

int32_t replicated_epoch(const struct replicated *r)
{
    return r->epoch;
}

uint32_t replicated_batch_bytes_max(const struct replicated *r)
{
    return partition_batch_bytes_max(r->partition);
}

unsigned replicated_level(const struct replicated *r)
{
    return group_level(partition_group(r->partition));
}

/* ---- replaying ----------------------------------------------------------- */
static void before_add(struct replicated *r, struct replicated_tail *tail,
                       const struct batch_record *record, void *was)
{
    size_t size = record->key_size < 0 ? 0 : (size_t)record->key_size;
    struct replicated_before *b = mem_zalloc(sizeof *b + size);
    struct replicated_before *oldest = NULL;
    b->was = was;
    b->size = size;
    if (size > 0) {
        memcpy(b->key, record->key, size);
    }
    *(tail->befores == NULL ? &tail->befores : &tail->befores_end->next) = b;
    tail->befores_end = b;
    HASH_FIND(hh, r->befores, b->key, size, oldest);
    if (oldest == NULL) {
        b->newest = b;
        HASH_ADD_KEYPTR(hh, r->befores, b->key, size, b);
    } else {
        oldest->newest->newer = b;
        oldest->newest = b;
    }
}

/* Frees a key's saved previous value, once the record that replaced the value
 * is committed. */
static void before_free(struct replicated *r, struct replicated_before *b)
{
    struct replicated_before *newer = b->newer;
    ASSERT(b->newest != NULL); /* set only in a key's oldest entry */
    HASH_DEL(r->befores, b);
    if (newer != NULL) {
        newer->newest = b->newest;
        HASH_ADD_KEYPTR(hh, r->befores, newer->key, newer->size, newer);
    }
    if (b->was != NULL) {
        r->ops->forget(b->was);
    }
    mem_free(b);
}

void replicated_replay_batch(struct replicated *r, const uint8_t *batch,
                             size_t size, struct replicated_tail *tail)
{
    struct batch_records records;
    struct batch_record record;
    enum err e =
        batch_records_open(&records, batch, size, LIMIT_REQUEST_DECODED);
    while (batch_records_next(&records, &record)) {
        void *was = NULL;
        kafka_offset offset = {records.header.base_offset.v +
                               record.offset_delta};
        if (r->pending != NULL && record.key_size > 0 &&
            !replicated_is_newest(r, record.key, (size_t)record.key_size,
                                  offset)) {
            continue;
        }
        if (r->ops->replay(r->state, &record, tail == NULL ? NULL : &was) !=
            ERR_OK) {
            e = ERR_CORRUPT; /* continue, because later records may be valid */
        } else if (tail != NULL) {
            before_add(r, tail, &record, was);
        }
    }
    if (e != ERR_OK || records.status != ERR_OK) {
        log_error("coordinator",
                  "skipping a record of %s partition %d that cannot be parsed",
                  r->topic->name, (int)r->index);
    }
    batch_records_close(&records);
}

static struct replicated_tail *tail_push(struct replicated *r,
                                         kafka_offset base)
{
    ASSERT(r->tail == NULL || r->tail_end->base.v < base.v);
    struct replicated_tail *tail = mem_zalloc(sizeof *tail);
    tail->base = base;
    if (r->tail == NULL) {
        r->tail = tail;
    } else {
        r->tail_end->next = tail;
    }
    r->tail_end = tail;
    return tail;
}

/* Removes the oldest batch from the uncommitted tail. */
static void tail_pop(struct replicated *r)
{
    struct replicated_tail *tail = r->tail;
    ASSERT(tail != NULL && (tail->next == NULL) == (tail == r->tail_end));
    while (tail->befores != NULL) {
        struct replicated_before *b = tail->befores;
        tail->befores = b->next;
        before_free(r, b);
    }
    replicated_open_end(r, tail->ended);
    r->tail = tail->next;
    mem_free(tail);
}

/* ---- committed values ---------------------------------------------------- */
bool replicated_is_settled(const struct replicated *r)
{
    return r->tail == NULL;
}

const void *replicated_committed(const struct replicated *r, const void *key,
                                 size_t size, const void *now)
{
    struct replicated_before *b = NULL;
    HASH_FIND(hh, r->befores, key, size, b);
    return b == NULL ? now : b->was;
}

void replicated_each_in_flight(const struct replicated *r,
                               void (*each)(void *arg, const void *key,
                                            size_t size, const void *was),
                               void *arg)
{
    for (struct replicated_before *b = r->befores; b != NULL; b = b->hh.next) {
        each(arg, b->key, b->size, b->was);
    }
}

/* ---- loading ------------------------------------------------------------- */
static void load_retry(struct replicated *r)
{
    if (!r->trouble_told) {
        r->trouble_told = true;
        log_error("coordinator",
                  "cannot load %s partition %d at offset %lld (%s): retrying; "
                  "its clients must wait until it is loaded",
                  r->topic->name, (int)r->index, (long long)r->replayed.v,
                  kafka_error_name((int16_t)r->fetch.error));
    }
    env_timer_start(&r->load, LOAD_RETRY_MS);
}

/* Replays the fetched batches. Returns false if none could be read. */
static bool load_apply(struct replicated *r)
{
    ASSERT(r->phase == REPLICATED_LOADS && r->tail == NULL);
    struct partition_fetch *f = &r->fetch;
    kafka_offset was = r->replayed;
    size_t left = (size_t)f->bytes;
    struct buffer whole = {0};
    for (int i = 0; i < f->n_iov; i++) {
        buffer_append(&whole, f->iov[i].iov_base, f->iov[i].iov_len);
    }
    const uint8_t *at = whole.data;
    struct batch_header h;
    while (left > 0 && batch_header_read(at, left, &h) == ERR_OK &&
           batch_size(&h) <= left) {
        if (!replicated_transaction(r, &h, at, batch_size(&h), NULL)) {
            replicated_replay_batch(r, at, batch_size(&h), NULL);
        }
        r->replayed.v = batch_last_offset(&h).v + 1;
        at += batch_size(&h);
        left -= batch_size(&h);
    }
    buffer_free(&whole);
    r->split = r->split || r->open != NULL;
    return r->replayed.v > was.v;
}

static void load_fetched(struct partition_fetch *f)
{
    struct replicated *r = f->arg;
    ASSERT(r->fetching);
    r->fetching = false;
    if (r->phase == REPLICATED_LOADS) {
        /* Retention may have moved the log start, or a file may be corrupt.
         * Retry, because a partly loaded state must never serve requests. */
        if (r->fetch_era != r->era ||
            (f->error == KAFKA_NONE && load_apply(r))) {
            env_timer_start(&r->load, 0);
        } else {
            load_retry(r);
        }
    }
    partition_fetch_release(f);
    replicated_unref(r);
}

static void load_fetch(struct replicated *r)
{
    ASSERT(!r->fetching);
    r->fetch = (struct partition_fetch){
        .offset = r->replayed,
        .max_bytes = LOAD_BYTES,
        .at_least_one = true,
        .current_leader_epoch = -1,
        .last_fetched_epoch = -1,
        .cb = load_fetched,
        .arg = r,
    };
    r->fetch_era = r->era;
    r->fetching = true;
    replicated_ref(r);
    if (partition_fetch(r->partition, &r->fetch)) {
        load_fetched(&r->fetch);
    }
}

/* Whether compaction ran while loading was paused inside a transaction.
 * Compaction removes a marker along with its transaction's records, so the load
 * might never see that transaction end. */
static bool load_is_torn(struct replicated *r)
{
    uint32_t rewritten = partition_rewritten(r->partition);
    bool torn = r->split && r->rewritten != rewritten;
    r->rewritten = rewritten;
    return torn;
}

static void begin(struct replicated *r, int32_t epoch);
static void leave(struct replicated *r);

static void load_step(struct env_timer *timer)
{
    struct replicated *r = timer->arg;
    ASSERT(r->phase == REPLICATED_LOADS && r->topic != NULL);
    if (r->fetching) {
        /* An earlier term's fetch is still in flight. Its callback resumes
         * loading. */
        return;
    }
    if (load_is_torn(r)) {
        leave(r);
        begin(r, r->epoch);
        return;
    }
    kafka_offset start = partition_log_start(r->partition);
    kafka_offset committed = partition_high_watermark(r->partition);
    if (r->replayed.v < start.v) {
        r->replayed = start;
    }
    if (r->replayed.v < committed.v) {
        load_fetch(r);
    } else if (committed.v < partition_end(r->partition).v) {
        /* Wait for the rest of the log to commit. The log can grow during
         * loading, because an admin client may produce to this partition. */
        env_timer_start(&r->load, 1);
    } else if (!r->topic->held) {
        ASSERT(r->replayed.v == committed.v);
        r->phase = REPLICATED_LIVE;
        r->ops->live(r->state);
    }
}

/* ---- roles --------------------------------------------------------------- */
static void begin(struct replicated *r, int32_t epoch)
{
    ASSERT(r->phase == REPLICATED_FOLLOWS && r->state == NULL);
    ASSERT(r->topic != NULL && !r->topic->stopped);
    r->phase = REPLICATED_LOADS;
    r->epoch = epoch;
    r->era = ++r->topic->next_era;
    r->replayed.v = 0;
    r->trouble_told = r->split = false;
    r->rewritten = partition_rewritten(r->partition);
    r->state = r->ops->begin(r->topic->arg, r);
    env_timer_start(&r->load, 0);
}

static void leave(struct replicated *r)
{
    if (r->phase == REPLICATED_FOLLOWS) {
        return;
    }
    void *state = r->state;
    env_timer_stop(&r->load);
    env_timer_stop(&r->commit.timer);
    r->commit.transaction = NULL;
    while (r->tail != NULL) {
        tail_pop(r);
    }
    ASSERT(r->befores == NULL);
    replicated_open_free(r);
    r->phase = REPLICATED_FOLLOWS;
    r->state = NULL;
    replicated_writes_leave(r);
    r->ops->end(state);
}

/* ---- log events ---------------------------------------------------------- */
void replicated_appended(struct replicated_topic *t, int32_t index,
                         kafka_offset base, const uint8_t *batch, uint32_t size)
{
    struct replicated *r = replicated_find(t, index);
    if (r == NULL || r->phase != REPLICATED_LIVE) {
        return;
    }
    struct batch_header h;
    ASSERT(batch_header_read(batch, size, &h) == ERR_OK);
    if (h.leader_epoch != r->epoch) {
        /* Drop the state now: another broker leads, although the role change
         * callback has not run yet. */
        leave(r);
        return;
    }
    ASSERT(base.v == r->replayed.v); /* no batch was skipped */
    /* Finish replaying any committed transaction first, to keep the log's
     * order. */
    replicated_commit_finish(r);
    r->replayed.v = base.v + h.last_offset_delta + 1;
    struct replicated_tail *tail = tail_push(r, base);
    if (!replicated_transaction(r, &h, batch, size, tail)) {
        replicated_replay_batch(r, batch, size, tail);
        work_budget_spend(r->env, size / STEP_BYTES);
    }
    if (r->waiting != NULL) {
        replicated_schedule_resume(r);
    }
}

void replicated_applied(struct replicated_topic *t, int32_t index,
                        kafka_offset base)
{
    struct replicated *r = replicated_find(t, index);
    if (r == NULL || r->phase != REPLICATED_LIVE) {
        return;
    }
    ASSERT(r->tail != NULL && r->tail->base.v == base.v);
    if (r->commit.transaction != NULL && r->tail == r->tail_end) {
        r->commit.marker_committed = true;
        return;
    }
    replicated_tail_committed(r);
    replicated_check_all(r);
}

void replicated_tail_committed(struct replicated *r)
{
    tail_pop(r);
    if (r->parked != NULL) {
        replicated_schedule_resume(r);
    }
}

/* ---- partitions ---------------------------------------------------------- */
static void close_partition(struct replicated *r)
{
    ASSERT(r->topic != NULL);
    leave(r);
    HASH_DEL(r->topic->partitions, r);
    r->topic = NULL;
    r->partition = NULL;
    replicated_unref(r);
}

static struct replicated *open_partition(struct replicated_topic *t,
                                         struct partition *p, int32_t index)
{
    ASSERT(replicated_find(t, index) == NULL);
    struct replicated *r = mem_zalloc(sizeof *r);
    r->topic = t;
    r->env = t->env;
    r->ops = t->ops;
    r->index = index;
    r->refs = 1;
    r->partition = p;
    r->turn = (struct env_deferred){.cb = replicated_resume, .arg = r};
    env_timer_init(t->env, &r->load, load_step, r);
    replicated_commit_init(r);
    replicated_writes_init(r);
    HASH_ADD(hh, t->partitions, index, sizeof r->index, r);
    return r;
}

void replicated_role_changed(struct replicated_topic *t, struct partition *p,
                             int32_t index, const struct group_role *role)
{
    bool leads = role->is_leader && role->ready;
    int32_t epoch = (int32_t)role->term.v;
    struct replicated *r = replicated_find(t, index);
    if (r != NULL && r->partition != p) { /* the topic was recreated */
        close_partition(r);
        r = NULL;
    }
    if (t->stopped || (r == NULL && !leads)) {
        return;
    }
    if (r == NULL) {
        r = open_partition(t, p, index);
    }
    if (leads && r->phase != REPLICATED_FOLLOWS && r->epoch == epoch) {
        return;
    }
    leave(r);
    if (leads) {
        begin(r, epoch);
    }
}

void replicated_partition_closed(struct replicated_topic *t,
                                 struct partition *p, int32_t index)
{
    struct replicated *r = replicated_find(t, index);
    if (r != NULL && r->partition == p) {
        close_partition(r);
    }
}

/* ---- lifecycle ----------------------------------------------------------- */
struct replicated_topic *replicated_topic_new(struct env *env, const char *name,
                                              const struct replicated_ops *ops,
                                              void *arg)
{
    struct replicated_topic *t = mem_zalloc(sizeof *t);
    t->env = env;
    t->name = name;
    t->ops = ops;
    t->arg = arg;
    return t;
}

void replicated_topic_hold(struct replicated_topic *t, bool held)
{
    t->held = held;
    for (struct replicated *r = t->partitions; r != NULL; r = r->hh.next) {
        if (r->phase == REPLICATED_LOADS && !env_timer_running(&r->load)) {
            env_timer_start(&r->load, 0);
        }
    }
}

void replicated_topic_stop(struct replicated_topic *t)
{
    t->stopped = true;
    while (t->partitions != NULL) {
        close_partition(t->partitions);
    }
}

void replicated_topic_free(struct replicated_topic *t)
{
    replicated_topic_stop(t);
    mem_free(t);
}

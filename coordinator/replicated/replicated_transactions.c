/* Transactional records. Their batches are held unchanged, and replayed only
 * when a marker commits them. Until then, the keys that they will change are
 * tracked. */
#include "coordinator/replicated/limits.h"
#include "coordinator/replicated/replicated_impl.h"

#include "base/assert.h"
#include "base/log/log.h"

/* Batches of one producer's open transaction. */
struct replicated_open {
    int64_t producer_id; /* hash key */
    struct buffer batches;
    bool full_told;
    /* the next transaction that the same marker ended */
    struct replicated_open *next;
    UT_hash_handle hh;
};

/* A key that open transactions change. The record with the highest offset wins,
 * whichever transaction ends first, because compaction would keep only that
 * record. */
struct replicated_pending {
    UT_hash_handle hh;
    uint32_t n;
    kafka_offset newest; /* the highest offset applied to the state */
    size_t size;
    uint8_t key[];
};

static void pending_add(struct replicated *r, const uint8_t *key, size_t size,
                        int32_t more)
{
    struct replicated_pending *p = NULL;
    HASH_FIND(hh, r->pending, key, size, p);
    if (p == NULL) {
        ASSERT(more > 0);
        p = mem_zalloc(sizeof *p + size);
        memcpy(p->key, key, size);
        p->size = size;
        r->open_bytes += sizeof *p + size;
        HASH_ADD_KEYPTR(hh, r->pending, p->key, size, p);
    }
    p->n += (uint32_t)more;
    if (p->n == 0) {
        r->open_bytes -= sizeof *p + size;
        HASH_DEL(r->pending, p);
        mem_free(p);
    }
}

bool replicated_is_pending(const struct replicated *r, const void *key,
                           size_t size)
{
    struct replicated_pending *p = NULL;
    HASH_FIND(hh, r->pending, key, size, p);
    return p != NULL;
}

bool replicated_is_newest(struct replicated *r, const void *key, size_t size,
                          kafka_offset offset)
{
    struct replicated_pending *p = NULL;
    HASH_FIND(hh, r->pending, key, size, p);
    if (p == NULL) {
        return true;
    }
    bool newest = offset.v >= p->newest.v;
    p->newest = newest ? offset : p->newest;
    return newest;
}

static void count_keys(struct replicated *r, const uint8_t *batch, size_t size,
                       int32_t more)
{
    struct batch_records records;
    struct batch_record record;
    if (batch_records_open(&records, batch, size, LIMIT_REQUEST_DECODED) ==
        ERR_OK) {
        while (batch_records_next(&records, &record)) {
            if (record.key_size > 0) {
                pending_add(r, record.key, (size_t)record.key_size, more);
            }
        }
    }
    batch_records_close(&records);
}

/* Calls `each` for every batch of the transaction. */
static void each_batch(struct replicated *r, const struct replicated_open *o,
                       struct replicated_tail *tail,
                       void (*each)(struct replicated *r, const uint8_t *batch,
                                    size_t size, struct replicated_tail *tail))
{
    struct batch_header h;
    for (size_t at = 0; at < o->batches.size; at += batch_size(&h)) {
        enum err status =
            batch_header_read(o->batches.data + at, o->batches.size - at, &h);
        ASSERT(status == ERR_OK); /* the batch was validated on arrival */
        each(r, o->batches.data + at, batch_size(&h), tail);
    }
}

static void uncount(struct replicated *r, const uint8_t *batch, size_t size,
                    struct replicated_tail *tail)
{
    (void)tail;
    count_keys(r, batch, size, -1);
}

void replicated_open_end(struct replicated *r, struct replicated_open *ended)
{
    while (ended != NULL) {
        struct replicated_open *o = ended;
        ended = o->next;
        each_batch(r, o, NULL, uncount);
        ASSERT(r->open_bytes >= o->batches.size);
        r->open_bytes -= o->batches.size;
        buffer_free(&o->batches);
        mem_free(o);
    }
}

void replicated_open_check(const struct replicated *r)
{
    size_t bytes = 0;
    for (const struct replicated_open *o = r->open; o != NULL; o = o->hh.next) {
        ASSERT(o->batches.size > 0 && o->next == NULL);
        bytes += o->batches.size;
    }
    for (const struct replicated_tail *t = r->tail; t != NULL; t = t->next) {
        for (const struct replicated_open *o = t->ended; o != NULL;
             o = o->next) {
            bytes += o->batches.size;
        }
    }
    for (const struct replicated_pending *p = r->pending; p != NULL;
         p = p->hh.next) {
        ASSERT(p->n > 0);
        bytes += sizeof *p + p->size;
    }
    ASSERT(r->open_bytes == bytes);
}

void replicated_open_free(struct replicated *r)
{
    while (r->open != NULL) {
        struct replicated_open *o = r->open;
        HASH_DEL(r->open, o);
        replicated_open_end(r, o);
    }
    ASSERT(r->pending == NULL && r->open_bytes == 0);
}

static void hold_batch(struct replicated *r, const struct batch_header *h,
                       const uint8_t *batch, size_t size)
{
    struct replicated_open *o = NULL;
    HASH_FIND(hh, r->open, &h->producer_id, sizeof h->producer_id, o);
    if (o == NULL) {
        o = mem_zalloc(sizeof *o);
        o->producer_id = h->producer_id;
        HASH_ADD(hh, r->open, producer_id, sizeof o->producer_id, o);
    }
    buffer_append(&o->batches, batch, size);
    r->open_bytes += size;
    count_keys(r, batch, size, 1);
}

/* The limit is checked before a write, because records that are already in the
 * log cannot be dropped. So the last write may exceed the limit. */
enum kafka_error replicated_transaction_check(struct replicated *r,
                                              int64_t producer_id)
{
    struct replicated_open *o = NULL;
    HASH_FIND(hh, r->open, &producer_id, sizeof producer_id, o);
    if (o != NULL && o->batches.size >= LIMIT_TRANSACTION_OFFSETS) {
        if (!o->full_told) {
            o->full_told = true;
            log_warn("coordinator",
                     "the transaction of producer %lld has reached the limit "
                     "for offset commits, with %zu bytes in %s partition %d: "
                     "it can only be committed or aborted",
                     (long long)producer_id, o->batches.size, r->topic->name,
                     (int)r->index);
        }
        return KAFKA_TRANSACTION_ABORTABLE;
    }
    return r->open_bytes >= LIMIT_PENDING_OFFSETS
               ? KAFKA_COORDINATOR_NOT_AVAILABLE
               : KAFKA_NONE;
}

/* ---- commits, in slices -------------------------------------------------- */
/* Replays whole batches of the committed transaction, and stops once `most`
 * records are replayed. */
static void commit_replay(struct replicated *r, int64_t most)
{
    struct replicated_commit *c = &r->commit;
    const struct buffer *batches = &c->transaction->batches;
    ASSERT(r->tail != NULL && r->tail_end->ended == c->transaction);
    while (c->at < batches->size && most > 0) {
        struct batch_header h;
        const uint8_t *batch = batches->data + c->at;
        enum err status = batch_header_read(batch, batches->size - c->at, &h);
        ASSERT(status == ERR_OK); /* the batch was validated on arrival */
        replicated_replay_batch(r, batch, batch_size(&h), r->tail_end);
        c->at += batch_size(&h);
        most -= (int64_t)h.last_offset_delta + 1;
    }
    /* Continue in the next event loop iteration if batches remain, or if no
     * budget is left for removing the marker from `tail`, which is also
     * expensive. */
    if (c->at < batches->size || (c->marker_committed && most <= 0)) {
        env_timer_start(&c->timer, 0);
        return;
    }
    c->transaction = NULL;
    env_timer_stop(&c->timer);
    if (r->queue != NULL) {
        replicated_schedule_resume(r);
    }
    if (c->marker_committed) {
        replicated_tail_committed(r);
    }
}

static void commit_continue(struct env_timer *timer)
{
    commit_replay(timer->arg, LIMIT_TURN_REPLAYED);
}

void replicated_commit_init(struct replicated *r)
{
    env_timer_init(r->env, &r->commit.timer, commit_continue, r);
}

void replicated_commit_finish(struct replicated *r)
{
    if (r->commit.transaction != NULL) {
        commit_replay(r, INT64_MAX);
    }
}

static void commit_begin(struct replicated *r, struct replicated_open *o)
{
    ASSERT(r->commit.transaction == NULL);
    r->commit.transaction = o;
    r->commit.at = 0;
    r->commit.marker_committed = false;
    commit_replay(r, LIMIT_TURN_REPLAYED);
}

bool replicated_transaction(struct replicated *r, const struct batch_header *h,
                            const uint8_t *batch, size_t size,
                            struct replicated_tail *tail)
{
    struct control_batch control;
    if ((h->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0) {
        return false;
    }
    if ((h->attributes & BATCH_CONTROL) == 0) {
        hold_batch(r, h, batch, size);
        return true;
    }
    struct replicated_open *o = NULL;
    HASH_FIND(hh, r->open, &h->producer_id, sizeof h->producer_id, o);
    if (o == NULL || control_batch_read(batch, size, h, &control) != ERR_OK) {
        return true;
    }
    HASH_DEL(r->open, o);
    if (control.type == CONTROL_COMMIT && tail == NULL) {
        each_batch(r, o, tail, replicated_replay_batch);
    }
    if (tail == NULL) {
        replicated_open_end(r, o);
    } else {
        /* The transaction's keys stay pending until the marker is committed. */
        o->next = tail->ended;
        tail->ended = o;
        if (control.type == CONTROL_COMMIT) {
            commit_begin(r, o);
        }
    }
    return true;
}

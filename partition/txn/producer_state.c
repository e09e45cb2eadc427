#include "partition/txn/producer_state.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/hash.h"
#include "base/mem.h"

struct state {
    int16_t epoch;
    int16_t count;             /* of batches, oldest first */
    int32_t coordinator_epoch; /* of the last marker, -1 none */
    kafka_offset transaction;  /* where it began; -1: none is open */
    kafka_offset last_offset;  /* of batches and markers */
    struct producer_batch batches[PRODUCER_BATCHES];
};
static const struct state new_state = {
    .epoch = -1, .coordinator_epoch = -1, .transaction = {-1}};

struct producer {
    int64_t id;
    uint64_t seen_ms, marked_ms;
    uint64_t open_ms; /* since when its transaction is known here */
    uint32_t pending; /* batches appended and not applied */
    bool known;       /* has an applied state */
    struct state applied;
    struct state appended;                  /* true only while pending > 0 */
    struct producer *next_open, *prev_open; /* in ps->open */
    struct producer *next_idle, *prev_idle; /* in ps->idle */
    UT_hash_handle hh;
};

struct producers {
    struct producer *by_id;
    struct producer *latest; /* that appended or applied something; or NULL */
    struct producer *open;   /* in a transaction of the applied layer, by where
                              * that began */
    /* The known producers that are not in `open`, longest idle first. */
    struct producer *idle;
};

struct producers *producers_new(void)
{
    return mem_zalloc(sizeof(struct producers));
}

static void producer_drop(struct producers *ps, struct producer *p)
{
    ps->latest = ps->latest == p ? NULL : ps->latest;
    HASH_DEL(ps->by_id, p);
    mem_free(p);
}

static void producers_clear(struct producers *ps)
{
    struct producer *p, *next;
    HASH_ITER(hh, ps->by_id, p, next)
    {
        producer_drop(ps, p);
    }
    ps->open = ps->idle = NULL;
}

void producers_free(struct producers *ps)
{
    producers_clear(ps);
    mem_free(ps);
}

size_t producers_count(const struct producers *ps)
{
    return HASH_COUNT(ps->by_id);
}

static struct producer *producer_find(const struct producers *ps, int64_t id)
{
    struct producer *p = ps->latest;
    if (p == NULL || p->id != id) {
        HASH_FIND(hh, ps->by_id, &id, sizeof id, p);
    }
    return p;
}

static struct producer *producer_get(struct producers *ps, int64_t id)
{
    ASSERT(id >= 0);
    struct producer *p = producer_find(ps, id);
    if (p == NULL) {
        p = mem_zalloc(sizeof *p);
        p->id = id;
        p->applied = new_state;
        HASH_ADD(hh, ps->by_id, id, sizeof p->id, p);
    }
    ps->latest = p;
    return p;
}

static const struct state *producer_newest(const struct producer *p)
{
    return p->pending > 0 ? &p->appended : &p->applied;
}

static int32_t last_sequence_of(const struct batch_header *h)
{
    return sequence_add(h->base_sequence, h->last_offset_delta);
}

/* Nobody waits for a retry from an ended transaction. But after an abort,
 * librdkafka reuses the sequences of batches that it had no response to, and
 * acknowledging these as duplicates would lose the new records. */
static bool may_be_retried(const struct state *s,
                           const struct producer_batch *batch,
                           const struct batch_header *h)
{
    return (h->attributes & BATCH_TRANSACTIONAL) == 0 ||
           (s->transaction.v >= 0 && batch->last_offset.v >= s->transaction.v);
}

static const struct producer_batch *state_duplicate(
    const struct state *s, const struct batch_header *h)
{
    if (s->epoch != h->producer_epoch) {
        return NULL;
    }
    for (int i = 0; i < s->count; i++) {
        if (s->batches[i].first_sequence == h->base_sequence &&
            s->batches[i].last_sequence == last_sequence_of(h) &&
            may_be_retried(s, &s->batches[i], h)) {
            return &s->batches[i];
        }
    }
    return NULL;
}

bool producers_known(const struct producers *ps, int64_t producer_id)
{
    const struct producer *p = producer_find(ps, producer_id);
    return p != NULL && (p->pending > 0 || p->known);
}

enum kafka_error producers_check(const struct producers *ps,
                                 const struct batch_header *h,
                                 struct producer_batch *original)
{
    const struct producer *p = producer_find(ps, h->producer_id);
    if (h->producer_id < 0 || !producers_known(ps, h->producer_id)) {
        return KAFKA_NONE; /* KIP-360: the unknown may begin anywhere */
    }
    const struct state *s = producer_newest(p);
    const struct producer_batch *same =
        h->base_sequence < 0 ? NULL : state_duplicate(s, h);
    if (same != NULL) {
        *original = *same;
        return KAFKA_DUPLICATE_SEQUENCE_NUMBER;
    }
    if (h->producer_epoch < s->epoch) {
        return KAFKA_INVALID_PRODUCER_EPOCH;
    }
    if (s->transaction.v >= 0) {
        if (h->producer_epoch > s->epoch) {
            return KAFKA_CONCURRENT_TRANSACTIONS;
        }
        if ((h->attributes & BATCH_TRANSACTIONAL) == 0) {
            return KAFKA_INVALID_TXN_STATE;
        }
    }
    if (h->base_sequence < 0) {
        return KAFKA_NONE;
    }
    /* Of an epoch that only a marker has brought there is none yet. */
    int32_t next =
        h->producer_epoch > s->epoch || s->count == 0
            ? 0
            : sequence_add(s->batches[s->count - 1].last_sequence, 1);
    return h->base_sequence == next ? KAFKA_NONE
                                    : KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER;
}

enum kafka_error producers_check_marker(const struct producers *ps,
                                        int64_t producer_id, int16_t epoch,
                                        int32_t coordinator_epoch, bool bumps)
{
    const struct producer *p = producer_find(ps, producer_id);
    if (!producers_known(ps, producer_id)) {
        return KAFKA_NONE;
    }
    const struct state *s = producer_newest(p);
    if (coordinator_epoch < s->coordinator_epoch) {
        return KAFKA_TRANSACTION_COORDINATOR_FENCED;
    }
    if (epoch < s->epoch) {
        return KAFKA_INVALID_PRODUCER_EPOCH;
    }
    if (!bumps && coordinator_epoch > s->coordinator_epoch) {
        return KAFKA_NONE; /* nothing else fences its predecessor's markers */
    }
    return epoch == s->epoch && (bumps || s->transaction.v < 0)
               ? KAFKA_DUPLICATE_SEQUENCE_NUMBER
               : KAFKA_NONE;
}

void producers_marked(struct producers *ps, int64_t producer_id,
                      uint64_t now_ms)
{
    struct producer *p = producer_find(ps, producer_id);
    if (p != NULL) {
        p->marked_ms = now_ms;
    }
}

uint64_t producers_marked_ms(const struct producers *ps, int64_t producer_id)
{
    const struct producer *p = producer_find(ps, producer_id);
    return p == NULL ? 0 : p->marked_ms;
}

bool producers_in_transaction(const struct producers *ps, int64_t producer_id)
{
    const struct producer *p = producer_find(ps, producer_id);
    return p != NULL && producer_newest(p)->transaction.v >= 0;
}

static void state_add(struct state *s, const struct batch_header *h,
                      const struct control_batch *control)
{
    if (s->epoch != h->producer_epoch) {
        s->count = 0;
        s->epoch = h->producer_epoch;
    }
    ASSERT(s->count >= 0 && s->count <= PRODUCER_BATCHES);
    s->last_offset = batch_last_offset(h);
    if (control->type != CONTROL_NONE) {
        s->coordinator_epoch = control->coordinator_epoch;
        s->transaction.v = -1;
        return;
    }
    if ((h->attributes & BATCH_TRANSACTIONAL) != 0 && s->transaction.v < 0) {
        s->transaction = h->base_offset;
    }
    if (h->base_sequence < 0) {
        return;
    }
    if (s->count == PRODUCER_BATCHES) {
        memmove(s->batches, s->batches + 1,
                sizeof s->batches - sizeof s->batches[0]);
        s->count--;
    }
    s->batches[s->count++] = (struct producer_batch){
        .first_sequence = h->base_sequence,
        .last_sequence = last_sequence_of(h),
        .offset_delta = h->last_offset_delta,
        .last_offset = batch_last_offset(h),
        .timestamp = h->max_timestamp,
    };
}

void producers_append(struct producers *ps, const struct batch_header *h,
                      const struct control_batch *control)
{
    if (h->producer_id < 0) {
        return;
    }
    struct producer *p = producer_get(ps, h->producer_id);
    if (p->pending == 0) {
        p->appended = p->applied;
    }
    p->pending++;
    state_add(&p->appended, h, control);
}

kafka_offset producers_first_open(const struct producers *ps)
{
    ASSERT(ps->open == NULL || ps->open->applied.transaction.v >= 0);
    return ps->open == NULL ? (kafka_offset){-1}
                            : ps->open->applied.transaction;
}

uint64_t producers_open_for_ms(const struct producers *ps, uint64_t now_ms)
{
    return ps->open == NULL ? 0 : now_ms - ps->open->open_ms;
}

kafka_offset producers_apply(struct producers *ps, const struct batch_header *h,
                             const struct control_batch *control,
                             uint64_t now_ms)
{
    if (h->producer_id < 0) {
        return (kafka_offset){-1};
    }
    struct producer *p = producer_get(ps, h->producer_id);
    kafka_offset before = p->applied.transaction;
    ASSERT(before.v < 0 || ps->open != NULL);
    if (p->known && before.v < 0) {
        DL_DELETE2(ps->idle, p, prev_idle, next_idle);
    }
    state_add(&p->applied, h, control);
    if (p->applied.transaction.v < 0) {
        DL_APPEND2(ps->idle, p, prev_idle, next_idle);
    }
    if (before.v < 0 && p->applied.transaction.v >= 0) {
        p->open_ms = now_ms;
        DL_APPEND2(ps->open, p, prev_open, next_open);
    } else if (before.v >= 0 && p->applied.transaction.v < 0) {
        DL_DELETE2(ps->open, p, prev_open, next_open);
    }
    p->known = true;
    p->seen_ms = now_ms;
    if (p->pending > 0) {
        p->pending--;
    }
    return control->type == CONTROL_NONE ? (kafka_offset){-1} : before;
}

void producers_truncate(struct producers *ps)
{
    struct producer *p, *next;
    HASH_ITER(hh, ps->by_id, p, next)
    {
        p->pending = 0;
        if (!p->known) {
            producer_drop(ps, p);
        }
    }
}

/* ---- expiry -------------------------------------------------------------- */
size_t producers_expired(const struct producers *ps, uint64_t before_ms,
                         struct producer_expiry *out, size_t max)
{
    size_t n = 0;
    for (const struct producer *p = ps->idle;
         p != NULL && p->seen_ms < before_ms && n < max; p = p->next_idle) {
        ASSERT(p->known && p->applied.transaction.v < 0);
        if (p->pending == 0) {
            out[n].producer_id = p->id;
            out[n++].last_offset = p->applied.last_offset;
        }
    }
    return n;
}

static void producer_forget(struct producers *ps, struct producer *p)
{
    if (p->applied.transaction.v >= 0) {
        DL_DELETE2(ps->open, p, prev_open, next_open);
    } else if (p->known) {
        DL_DELETE2(ps->idle, p, prev_idle, next_idle);
    }
    if (p->pending > 0) {
        /* What is appended behind keeps its own view; applying it later makes
         * the producer known anew, as on every replica. */
        p->known = false;
        p->applied = new_state;
        return;
    }
    producer_drop(ps, p);
}

void producers_expire(struct producers *ps, const struct producer_expiry *e)
{
    struct producer *p = producer_find(ps, e->producer_id);
    if (p == NULL || !p->known || p->applied.transaction.v >= 0 ||
        p->applied.last_offset.v != e->last_offset.v) {
        return;
    }
    producer_forget(ps, p);
}

void producers_forget(struct producers *ps, struct producer_ids ids)
{
    struct producer *p, *next;
    HASH_ITER(hh, ps->by_id, p, next)
    {
        if (p->id < ids.below || (p->id >= ids.from && p->id <= ids.to)) {
            producer_forget(ps, p);
        }
    }
}

/* ---- snapshots ----------------------------------------------------------- */
/* version u16, zero u16, count u32; per producer: id i64, epoch i16, batches
 * u16; in version 2 coordinator epoch i32, where its open transaction began i64
 * (-1 none), last offset i64 of batches and markers; per batch: first i32, last
 * i32, delta i32, last offset i64, timestamp i64; at the end CRC-32C u32 of all
 * before. */
#define SNAPSHOT_VERSION 1
#define SNAPSHOT_VERSION_TRANSACTIONS 2
#define SNAPSHOT_HEAD 8
#define SNAPSHOT_PRODUCER 12
#define SNAPSHOT_TRANSACTION 20
#define SNAPSHOT_BATCH 28

static void save_producer(const struct producer *p, bool transactions,
                          struct buffer *out)
{
    size_t from = out->size;
    uint8_t *to = buffer_reserve(out, SNAPSHOT_PRODUCER + SNAPSHOT_TRANSACTION +
                                          PRODUCER_BATCHES * SNAPSHOT_BATCH);
    uint8_t *begin = to;
    ASSERT(out->size == from);
    put_i64(to, p->id);
    put_i16(to + 8, p->applied.epoch);
    put_i16(to + 10, p->applied.count);
    to += SNAPSHOT_PRODUCER;
    if (transactions) {
        put_i32(to, p->applied.coordinator_epoch);
        put_i64(to + 4, p->applied.transaction.v);
        put_i64(to + 12, p->applied.last_offset.v);
        to += SNAPSHOT_TRANSACTION;
    }
    for (int i = 0; i < p->applied.count; i++, to += SNAPSHOT_BATCH) {
        const struct producer_batch *b = &p->applied.batches[i];
        put_i32(to, b->first_sequence);
        put_i32(to + 4, b->last_sequence);
        put_i32(to + 8, b->offset_delta);
        put_i64(to + 12, b->last_offset.v);
        put_i64(to + 20, b->timestamp);
    }
    buffer_added(out, (size_t)(to - begin));
}

/* Has any producer been in a transaction? Version 1 also cannot store a
 * producer without sequences, which a mirror's source may have. */
static bool has_transactions(const struct producers *ps)
{
    const struct producer *p = ps->by_id;
    while (p != NULL && p->applied.coordinator_epoch < 0 &&
           p->applied.transaction.v < 0 &&
           (!p->known || p->applied.count > 0)) {
        p = p->hh.next;
    }
    return p != NULL;
}

void producers_save(const struct producers *ps, struct buffer *out)
{
    size_t from = out->size;
    uint32_t n = 0;
    uint8_t head[SNAPSHOT_HEAD] = {0}, crc[4];
    bool transactions = has_transactions(ps);
    put_u16(head,
            transactions ? SNAPSHOT_VERSION_TRANSACTIONS : SNAPSHOT_VERSION);
    buffer_append(out, head, sizeof head);
    for (const struct producer *p = ps->by_id; p != NULL; p = p->hh.next) {
        if (p->known) {
            save_producer(p, transactions, out);
            n++;
        }
    }
    put_u32(out->data + from + 4, n);
    put_u32(crc, crc32c(0, out->data + from, out->size - from));
    buffer_append(out, crc, sizeof crc);
}

struct snapshot {
    const uint8_t *at, *end;
    bool transactions;
};

static bool load_producer(struct producers *ps, struct snapshot *from,
                          uint64_t now_ms)
{
    ptrdiff_t head =
        SNAPSHOT_PRODUCER + (from->transactions ? SNAPSHOT_TRANSACTION : 0);
    if (from->end - from->at < head) {
        return false;
    }
    const uint8_t *at = from->at;
    int64_t id = get_i64(at);
    int16_t epoch = get_i16(at + 8), count = get_i16(at + 10);
    from->at += head;
    if (id < 0 || count < (from->transactions ? 0 : 1) ||
        count > PRODUCER_BATCHES ||
        from->end - from->at < count * SNAPSHOT_BATCH ||
        producer_find(ps, id) != NULL) {
        return false;
    }
    struct producer *p = producer_get(ps, id);
    struct state *s = &p->applied;
    p->known = true;
    p->seen_ms = p->open_ms = now_ms;
    s->epoch = epoch;
    s->count = count;
    for (int i = 0; i < count; i++, from->at += SNAPSHOT_BATCH) {
        s->batches[i] = (struct producer_batch){
            .first_sequence = get_i32(from->at),
            .last_sequence = get_i32(from->at + 4),
            .offset_delta = get_i32(from->at + 8),
            .last_offset = {get_i64(from->at + 12)},
            .timestamp = get_i64(from->at + 20),
        };
        s->last_offset = s->batches[i].last_offset;
    }
    if (from->transactions) {
        s->coordinator_epoch = get_i32(at + SNAPSHOT_PRODUCER);
        s->transaction.v = get_i64(at + SNAPSHOT_PRODUCER + 4);
        s->last_offset.v = get_i64(at + SNAPSHOT_PRODUCER + 12);
    }
    return true;
}

static int by_transaction(const void *a, const void *b)
{
    const struct producer *const *x = a, *const *y = b;
    int64_t from = (*x)->applied.transaction.v;
    int64_t to = (*y)->applied.transaction.v;
    return (from > to) - (from < to);
}

/* Open transactions in the order in which they began. */
static void open_restore(struct producers *ps)
{
    size_t n = 0;
    if (ps->by_id == NULL) {
        return;
    }
    struct producer **open = mem_alloc(producers_count(ps) * sizeof *open);
    for (struct producer *p = ps->by_id; p != NULL; p = p->hh.next) {
        if (p->applied.transaction.v >= 0) {
            open[n++] = p;
        }
    }
    qsort(open, n, sizeof *open, by_transaction);
    for (size_t i = 0; i < n; i++) {
        DL_APPEND2(ps->open, open[i], prev_open, next_open);
    }
    mem_free(open);
}

static int compare_last_offsets(const struct producer *a,
                                const struct producer *b)
{
    int64_t x = a->applied.last_offset.v, y = b->applied.last_offset.v;
    return (x > y) - (x < y);
}

/* A snapshot has no times, but the offsets show which producer wrote last. */
static void idle_restore(struct producers *ps)
{
    for (struct producer *p = ps->by_id; p != NULL; p = p->hh.next) {
        if (p->applied.transaction.v < 0) {
            DL_APPEND2(ps->idle, p, prev_idle, next_idle);
        }
    }
    DL_SORT2(ps->idle, compare_last_offsets, prev_idle, next_idle);
}

enum err producers_load(struct producers *ps, const uint8_t *data, size_t size,
                        uint64_t now_ms)
{
    ASSERT(ps->by_id == NULL);
    if (size < SNAPSHOT_HEAD + 4 ||
        (get_u16(data) != SNAPSHOT_VERSION &&
         get_u16(data) != SNAPSHOT_VERSION_TRANSACTIONS) ||
        get_u32(data + size - 4) != crc32c(0, data, size - 4)) {
        return ERR_CORRUPT;
    }
    struct snapshot from = {data + SNAPSHOT_HEAD, data + size - 4,
                            get_u16(data) == SNAPSHOT_VERSION_TRANSACTIONS};
    bool good = true;
    for (uint32_t n = get_u32(data + 4); n > 0 && good; n--) {
        good = load_producer(ps, &from, now_ms);
    }
    if (!good || from.at != from.end) {
        producers_clear(ps);
        return ERR_CORRUPT;
    }
    open_restore(ps);
    idle_restore(ps);
    return ERR_OK;
}

static struct producer_view view_of(const struct producer *p)
{
    const struct state *s = &p->applied;
    return (struct producer_view){
        .id = p->id,
        .epoch = s->epoch,
        .last = s->count == 0 ? NULL : &s->batches[s->count - 1],
        .last_offset = s->last_offset,
        .coordinator_epoch = s->coordinator_epoch,
        .transaction = s->transaction,
    };
}

void producers_each(const struct producers *ps,
                    void (*each)(void *arg, const struct producer_view *view),
                    void *arg)
{
    for (const struct producer *p = ps->by_id; p != NULL; p = p->hh.next) {
        if (p->known) {
            struct producer_view view = view_of(p);
            each(arg, &view);
        }
    }
}

uint32_t producers_open_count(const struct producers *ps)
{
    uint32_t n = 0;
    for (const struct producer *p = ps->open; p != NULL; p = p->next_open) {
        n++;
    }
    return n;
}

size_t producers_list_open(const struct producers *ps,
                           struct producer_view *out, size_t max)
{
    size_t n = 0;
    for (const struct producer *p = ps->open; p != NULL && n < max;
         p = p->next_open) {
        out[n++] = view_of(p);
    }
    return n;
}

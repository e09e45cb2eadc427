/* Fetch: batches from the log buffer while they are there (references, no
 * copy), else read from segments by a worker into memory of its own, each batch
 * checked before it is served. What is compacted is read from the segments even
 * where the log buffer still has it as it was written. Who reads a backlog on
 * and on finds the next piece read already.
 *
 * Consumers of committed transactions get nothing behind the last stable
 * offset, and beside the batches a list of those that were aborted (aborted.h);
 * a read from files looks for these only if it found a batch of a transaction.
 */
#include "partition/fetch.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/read/read_source.h"
#include "partition/read/read_state.h"
#include "partition/read/segment_reads.h"
#include "partition/record/roll_marker.h"
#include "partition/tier/read/tier_find.h"

/* What an answer keeps alive, in one piece of memory with its iovecs. */
struct fetch_pins {
    struct partition_shard *shard;
    uint8_t *memory; /* read from a file, or NULL */
    bool reusable;   /* `memory` is a standard buffer */
    uint64_t budget; /* of shard->fetch.read_bytes */
    struct aborted_list aborted;
    struct tier_receipt *receipt; /* or NULL */
    bool discarded;
    uint32_t n_chunks;
    struct log_chunk **chunks;
    struct iovec iov[];
};

/* A read from a segment or the tier. In READ_AHEAD and READ_READY, it is
 * p->read_ahead.next. */
struct fetch_read {
    enum read_state state;
    struct source_read io;
    struct partition_link
        link; /* in shard->fetch.reads, or shard->fetch.aheads */
    struct partition *partition;
    struct partition_fetch *req; /* NULL if it is read ahead or abandoned */
    struct env_timer unwanted;   /* runs in READ_READY */
    struct read_waiter wait;     /* of `req` */
    uint64_t budget;
    uint64_t since_ms; /* when the request began its current wait */
    size_t limit;      /* of the answer */
    bool follows;      /* its reader comes back at once for what comes next */
    bool tiered;       /* it is read from the tier */
    size_t held;       /* of what was read */
    uint32_t era;      /* of the segments that it was read from */
    struct aborted_search aborted;
};

static void aheads_give_up(struct partition_shard *shard);

static bool is_tiered(const struct partition *p, kafka_offset offset)
{
    return offset.v >= p->log.start.v && offset.v < tier_intact_start(p).v;
}

/* Whether a read holds memory, which it will soon release. Tables of keys can
 * stay for a long time, so no read may wait for them. */
static bool is_reading(const struct partition_shard *shard)
{
    return shard->fetch.read_bytes > shard->fetch.key_bytes;
}

/* ---- from memory --------------------------------------------------------- */
/* The entry in memory that answers for this offset; the ring's count: a segment
 * does. */
static uint32_t memory_find(const struct partition *p, kafka_offset offset)
{
    if (offset.v < segments_compacted(&p->segments).v ||
        offset.v < partition_tier_list(p)->attach_end.v) {
        return ring_count(&p->log.ring);
    }
    uint32_t at = ring_find_offset(&p->log.ring, offset);
    return at < ring_count(&p->log.ring) &&
                   ring_at(&p->log.ring, at)->base_offset.v <= offset.v
               ? at
               : ring_count(&p->log.ring);
}

static bool is_left_out(const struct partition_fetch *req,
                        const struct log_entry *e)
{
    return req->roll_markers != ROLL_MARKERS_RETURNED &&
           is_roll_marker(e->attributes, e->producer_id);
}

/* How many entries from place `from` on belong to the answer. */
static uint32_t memory_extent(const struct partition *p,
                              const struct partition_fetch *req, uint32_t from,
                              uint32_t *batches)
{
    ASSERT(from < ring_count(&p->log.ring));
    int64_t limit = partition_limit(p, req->isolation).v, bytes = 0;
    uint32_t at = from;
    *batches = 0;
    for (; at < ring_count(&p->log.ring) && *batches < LIMIT_FETCH_BATCHES;
         at++) {
        const struct log_entry *e = ring_at(&p->log.ring, at);
        if (e->type != ENTRY_DATA) {
            continue;
        }
        if (e->base_offset.v + e->last_delta >= limit || is_left_out(req, e)) {
            break;
        }
        if (bytes + e->size > req->max_bytes &&
            !(*batches == 0 && req->at_least_one)) {
            break;
        }
        bytes += e->size;
        (*batches)++;
    }
    return at;
}

static struct fetch_pins *pins_new(struct partition_shard *shard, uint32_t n)
{
    struct fetch_pins *pins =
        mem_alloc(sizeof *pins + n * (sizeof(struct iovec) + sizeof(void *)));
    *pins = (struct fetch_pins){.shard = shard};
    pins->chunks = (struct log_chunk **)(void *)(pins->iov + n);
    return pins;
}

/* False: too much of the log buffer is lent already. */
static bool pin_chunk(struct fetch_pins *pins, struct log_chunk *chunk)
{
    /* Neighbours mostly lie in the same chunk. */
    if (chunk == NULL ||
        (pins->n_chunks > 0 && pins->chunks[pins->n_chunks - 1] == chunk)) {
        return true;
    }
    if (!log_chunk_is_lent(chunk) &&
        log_chunk_lent_bytes(chunk) >= pins->shard->options.lent_bytes_max) {
        pins->shard->fetch.is_short = true;
        return false;
    }
    log_chunk_lend(chunk);
    pins->chunks[pins->n_chunks++] = chunk;
    return true;
}

/* Some batches from place `from` on in memory of their own, as what clients
 * that do not take their answers hold of the log buffer must not grow: a little
 * only, and nothing when the memory of reads is used up as well. */
static void fetch_copies(struct partition *p, struct partition_fetch *req,
                         uint32_t from, uint32_t end)
{
    ASSERT(from < end && end <= ring_count(&p->log.ring));
    struct partition_shard *shard = p->shard;
    size_t size = 0;
    uint32_t at = from;
    for (; at < end; at++) {
        const struct log_entry *e = ring_at(&p->log.ring, at);
        size_t more = e->type == ENTRY_DATA ? e->size : 0;
        if (size > 0 && size + more > LIMIT_FETCH_READ_SHORT) {
            break;
        }
        size += more;
    }
    if (shard->fetch.read_bytes + size > shard->options.read_bytes_max) {
        aheads_give_up(shard);
    }
    if (is_reading(shard) &&
        shard->fetch.read_bytes + size > 2 * shard->options.read_bytes_max) {
        return;
    }
    struct fetch_pins *pins = pins_new(shard, 1);
    pins->memory = mem_alloc(size);
    pins->budget = size;
    shard->fetch.read_bytes += size;
    uint8_t *to = pins->memory;
    for (uint32_t k = from; k < at; k++) {
        struct group_entry view = ring_view(p, k);
        if (view.type == ENTRY_DATA) {
            memcpy(to, view.payload, view.size);
            to += view.size;
        }
    }
    ASSERT(to == pins->memory + size);
    pins->iov[0] = (struct iovec){pins->memory, size};
    req->n_iov = 1;
    req->bytes = (int32_t)size;
    req->pins = pins;
    req->iov = pins->iov;
}

static void tell_aborted(struct partition_fetch *req)
{
    ASSERT(req->pins != NULL);
    struct aborted_list *list = &req->pins->aborted;
    req->aborted = list->count == 0 ? NULL : list->items + list->from;
    req->n_aborted = (int32_t)list->count;
}

/* Those among batches that lie in memory, as their markers do. What was asked
 * for may lie before them, in a gap: of a transaction that ended there the
 * client would see no marker, and take all that its producer wrote later for
 * aborted. */
static void memory_aborted(struct partition *p, struct partition_fetch *req,
                           uint32_t from, uint32_t end)
{
    if (req->isolation == 0 || aborted_is_empty(&p->aborted) ||
        req->pins == NULL) {
        return;
    }
    kafka_offset upto = end < ring_count(&p->log.ring)
                            ? ring_at(&p->log.ring, end)->base_offset
                            : p->log.end;
    aborted_find(&p->aborted, ring_at(&p->log.ring, from)->base_offset, upto,
                 &req->pins->aborted);
    aborted_sort(&req->pins->aborted);
    tell_aborted(req);
}

static void fetch_nothing_left(struct partition *p, struct partition_fetch *req,
                               kafka_offset limit);

/* Advances `at` past the roll markers that the fetch begins with. Returns false
 * if it has no other batch below its limit. */
static bool skip_roll_markers(const struct partition *p,
                              struct partition_fetch *req, uint32_t *at)
{
    for (; *at < ring_count(&p->log.ring); (*at)++) {
        const struct log_entry *e = ring_at(&p->log.ring, *at);
        if (is_left_out(req, e)) {
            req->read_from.v = e->base_offset.v + 1;
        } else if (e->type == ENTRY_DATA) {
            break;
        }
    }
    return req->read_from.v < partition_limit(p, req->isolation).v;
}

static void fetch_memory(struct partition *p, struct partition_fetch *req,
                         uint32_t from)
{
    if (!skip_roll_markers(p, req, &from)) {
        fetch_nothing_left(p, req, partition_limit(p, req->isolation));
        return;
    }
    uint32_t n, end = memory_extent(p, req, from, &n);
    if (n == 0) {
        return;
    }
    struct fetch_pins *pins = pins_new(p->shard, n);
    for (uint32_t at = from; at < end; at++) {
        const struct log_entry *e = ring_at(&p->log.ring, at);
        if (e->type == ENTRY_DATA) {
            struct group_entry view = ring_view(p, at);
            if (!pin_chunk(pins, view.chunk)) {
                break;
            }
            pins->iov[req->n_iov++] =
                (struct iovec){(void *)(uintptr_t)view.payload, view.size};
            req->bytes += (int32_t)view.size;
        }
    }
    if (req->n_iov == 0) {
        mem_free(pins);
        fetch_copies(p, req, from, end);
        memory_aborted(p, req, from, end);
        return;
    }
    req->pins = pins;
    req->iov = pins->iov;
    memory_aborted(p, req, from, end);
}

/* ---- from files ---------------------------------------------------------- */
static void fetch_describe(const struct partition *p,
                           struct partition_fetch *req)
{
    req->high_watermark = p->log.high_watermark;
    req->last_stable = partition_last_stable(p);
    req->log_start = p->log.start;
}

static void fetch_refuse(struct partition_fetch *req, enum kafka_error error)
{
    req->error = error;
    req->diverging_epoch = -1;
    req->diverging_end.v = -1;
    req->high_watermark.v = req->last_stable.v = req->log_start.v = -1;
}

/* Counts the batches of `req`, which end before offset `end`. */
static void count_fetched(struct partition *p, struct partition_fetch *req,
                          kafka_offset end)
{
    req->n_offsets = end.v - req->offset.v;
    p->traffic.bytes_out += (uint64_t)req->bytes;
    p->traffic.records_out += (uint64_t)req->n_offsets;
}

static kafka_offset fetched_end(const struct partition_fetch *req)
{
    bool transactions;
    if (req->n_iov == 0) {
        return req->offset;
    }
    const struct iovec *last = &req->iov[req->n_iov - 1];
    return batches_end(last->iov_base, last->iov_len, req->offset,
                       &transactions);
}

static void read_drop(struct fetch_read *r)
{
    ASSERT(r->partition->shard->fetch.read_bytes >= r->budget);
    r->partition->shard->fetch.read_bytes -= r->budget;
    read_buffers_release(r->partition->shard, r->io.memory, r->io.reusable);
    tier_receipt_close(r->io.receipt, false);
}

static void read_keep(struct fetch_read *r)
{
    struct partition_fetch *req = r->req;
    struct partition_shard *shard = r->partition->shard;
    ASSERT(r->io.size <= r->held && shard->fetch.read_bytes >= r->budget);
    struct fetch_pins *pins = pins_new(shard, 1);
    pins->memory = r->io.memory;
    pins->reusable = r->io.reusable;
    pins->receipt = r->io.receipt;
    pins->budget = r->held; /* a first batch may be larger than was asked */
    shard->fetch.read_bytes = shard->fetch.read_bytes - r->budget + r->held;
    pins->iov[0] = (struct iovec){r->io.data, r->io.size};
    req->pins = pins;
    req->iov = pins->iov;
    req->n_iov = 1;
    req->bytes = (int32_t)r->io.size;
    count_fetched(r->partition, req, r->io.end);
    r->partition->activity.segment_bytes_out += r->io.cached ? 0 : r->io.size;
}

/* What was read ahead for another answer may be too much for this one, and a
 * file holds more than the isolation level lets through. */
static void read_fit(struct fetch_read *r)
{
    size_t size = 0;
    struct batch_header head;
    kafka_offset upto = partition_limit(r->partition, r->req->isolation);
    if (r->io.size <= r->limit && r->io.end.v <= upto.v) {
        return;
    }
    while (size < r->io.size) {
        enum err status =
            batch_header_read(r->io.data + size, r->io.size - size, &head);
        ASSERT(status == ERR_OK); /* it was found whole */
        if (batch_last_offset(&head).v >= upto.v ||
            (size + batch_size(&head) > r->limit &&
             !(size == 0 && r->req->at_least_one))) {
            break;
        }
        size += batch_size(&head);
    }
    if (size < r->io.size) {
        r->io.size = size;
        r->io.end =
            batches_end(r->io.data, size, r->io.offset, &r->io.transactions);
        r->io.bad.v = -1; /* it lies behind */
    }
}

/* Whether the chunk has left the cache, or local retention has overtaken the
 * read. The segment indexes may then lack aborted transactions. */
static bool read_went_cold(const struct fetch_read *r)
{
    return r->tiered ? r->io.status == ERR_BUSY
                     : is_tiered(r->partition, r->io.offset);
}

/* The read is done: what it gave becomes the answer. */
static void read_answer(struct fetch_read *r)
{
    struct partition *p = r->partition;
    read_fit(r);
    fetch_describe(p, r->req);
    if (partition_is_closed(p) || r->io.offset.v < p->log.start.v) {
        /* Given up or removed while it was read. */
        read_drop(r);
        fetch_refuse(r->req, partition_is_closed(p)
                                 ? KAFKA_NOT_LEADER_OR_FOLLOWER
                                 : KAFKA_OFFSET_OUT_OF_RANGE);
    } else if (read_went_cold(r)) {
        read_drop(r);
        r->req->cold = true;
    } else if (r->io.status != ERR_OK) {
        read_drop(r);
        if (!err_is_shortage(r->io.status)) {
            partition_tell_damage(p, r->io.bad);
        }
        fetch_refuse(r->req, KAFKA_KAFKA_STORAGE_ERROR);
    } else if (r->io.size == 0) {
        read_drop(r);
    } else {
        read_keep(r);
        if (r->io.bad.v >= 0) {
            partition_tell_damage(p, r->io.bad);
        }
    }
}

static void aborted_done(struct aborted_search *s);
static void read_over(struct fetch_read *r);

/* Compaction takes markers out with what they aborted. If it has done so since
 * the batches were read nothing tells any more which of them count: the client
 * gets none, and asks again. False: it has not. */
static bool read_is_outdated(struct fetch_read *r)
{
    r->req->cold = read_went_cold(r);
    if (r->era == segments_era(&r->partition->segments) && !r->req->cold) {
        return false;
    }
    partition_fetch_release(r->req);
    r->req->bytes = 0;
    return true;
}

/* Which of what was read was aborted? True: the answer is complete. */
static bool read_aborted(struct fetch_read *r)
{
    if (r->req->isolation == 0 || !r->io.transactions || r->req->bytes == 0 ||
        (!r->tiered && read_is_outdated(r))) {
        aborted_free(&r->io.aborted);
        return true;
    }
    if (r->tiered) {
        r->req->pins->aborted = r->io.aborted;
        tell_aborted(r->req);
        return true;
    }
    r->aborted = (struct aborted_search){.partition = r->partition,
                                         .from = r->io.offset,
                                         .upto = r->io.end,
                                         .may_omit_unused = true,
                                         .cb = aborted_done,
                                         .arg = r};
    if (!aborted_search(&r->aborted)) {
        read_state_search_started(&r->state);
        return false;
    }
    r->req->pins->aborted = r->aborted.found;
    tell_aborted(r->req);
    return true;
}

/* An abandoned read has returned. */
static void read_discard(struct fetch_read *r)
{
    struct partition *p = r->partition;
    ASSERT(r->state == READ_ABANDONED && r->req == NULL);
    mem_free(r);
    partition_unref(p);
}

static void aborted_done(struct aborted_search *s)
{
    struct fetch_read *r = s->arg;
    struct partition *p = r->partition;
    struct partition_fetch *req = r->req;
    enum kafka_error error = KAFKA_NONE;
    if (r->state == READ_ABANDONED) {
        aborted_free(&s->found);
        read_discard(r);
        return;
    }
    req->pins->aborted = s->found;
    tell_aborted(req);
    if (partition_is_closed(p)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else if (r->io.offset.v < p->log.start.v) {
        error = KAFKA_OFFSET_OUT_OF_RANGE; /* and so may be what was found */
    } else if (s->status != ERR_OK && !read_went_cold(r)) {
        error = KAFKA_KAFKA_STORAGE_ERROR;
        if (!err_is_shortage(s->status)) {
            partition_tell_damage(p, s->looked);
        }
    }
    if (error != KAFKA_NONE) {
        partition_fetch_release(req);
        req->bytes = 0;
        fetch_refuse(req, error);
    } else {
        (void)read_is_outdated(r);
    }
    read_over(r);
}

static void read_remember(const struct fetch_read *r)
{
    struct partition *p = r->partition;
    p->read_ahead.to = r->io.end;
    p->read_ahead.served_ms = env_now_ms(p->env);
}

static void read_segment(struct fetch_read *r);

/* ---- reads that hang ----------------------------------------------------- */
/* A leader's error counts as cold. The fetch then waits as usual before it
 * reports the error, so that the consumer does not spin. */
static void fetch_stalled(struct partition_fetch *req, enum kafka_error error)
{
    fetch_refuse(req, error);
    req->cold = error == KAFKA_KAFKA_STORAGE_ERROR;
}

/* A worker may own `r->io` or `r->aborted`, so `r` stays until it returns. Its
 * memory budget is released now, because reads of other disks need it. */
static void read_abandon(struct read_waiter *wait, enum kafka_error error)
{
    struct fetch_read *r = wait->arg;
    struct partition_fetch *req = r->req;
    struct partition *p = r->partition;
    bool queued = r->state == READ_QUEUED;
    bool searching = r->state == READ_SEARCHING;
    (void)slow_request_check(
        p, "Fetch", queued ? WAIT_READ_MEMORY : WAIT_DISK_READ, r->since_ms);
    r->req = NULL;
    read_state_abandoned(&r->state);
    link_remove(&r->link);
    if (searching) {
        partition_fetch_release(req);
        req->bytes = 0;
    } else {
        ASSERT(p->shard->fetch.read_bytes >= r->budget);
        p->shard->fetch.read_bytes -= r->budget;
        r->budget = 0;
    }
    fetch_stalled(req, error);
    req->cb(req);
    fetch_next_waiting(p->shard);
    if (list_empty(&p->shard->fetch.reads)) {
        p->shard->fetch.is_short = false;
    }
    if (queued) {
        read_discard(r);
    }
}

/* ---- reading ahead ------------------------------------------------------- */
static void ahead_drop(struct fetch_read *a)
{
    ASSERT(a->partition->read_ahead.next == a && a->req == NULL);
    a->partition->read_ahead.next = NULL;
    env_timer_stop(&a->unwanted);
    link_remove(&a->link);
    read_drop(a);
    mem_free(a);
}

static void ahead_unwanted(struct env_timer *timer)
{
    struct fetch_read *a = timer->arg;
    struct partition_shard *shard = a->partition->shard;
    ahead_drop(a);
    fetch_next_waiting(shard);
}

/* For those who ask now. */
static void aheads_give_up(struct partition_shard *shard)
{
    read_buffers_free(shard);
    while (!list_empty(&shard->fetch.aheads)) {
        ahead_drop(LINK_OF(struct fetch_read, link, shard->fetch.aheads.next));
    }
}

void fetch_init_shard(struct partition_shard *shard)
{
    link_init(&shard->fetch.reads);
    link_init(&shard->fetch.aheads);
    if (shard->options.lent_bytes_max == 0) {
        shard->options.lent_bytes_max = shard->options.read_bytes_max;
    }
}

bool fetch_shard_is_idle(const struct partition_shard *shard)
{
    return list_empty(&shard->fetch.reads) &&
           list_empty(&shard->fetch.aheads) && shard->fetch.read_bytes == 0;
}

bool fetch_has_spare_memory(const struct partition_shard *shard)
{
    return !shard->fetch.is_short &&
           shard->fetch.read_bytes <= shard->options.read_bytes_max / 2;
}

uint64_t fetch_spare_bytes(const struct partition_shard *shard)
{
    return fetch_has_spare_memory(shard)
               ? shard->options.read_bytes_max / 2 - shard->fetch.read_bytes
               : 0;
}

void fetch_closed(struct partition *p)
{
    struct partition_shard *shard = p->shard;
    tier_reads_closed(p);
    if (p->read_ahead.next != NULL && p->read_ahead.next->state == READ_READY) {
        ahead_drop(p->read_ahead.next);
        fetch_next_waiting(shard);
    }
}

/* After an answer that its reader comes back from at once: the next piece, as
 * large as was asked for, if it lies in the files and half of the memory of
 * reads is not in use. */
static void ahead_begin(const struct fetch_read *r)
{
    struct partition *p = r->partition;
    struct partition_shard *shard = p->shard;
    size_t max = r->limit < LIMIT_FETCH_READ ? r->limit : LIMIT_FETCH_READ;
    if (!r->follows || p->read_ahead.next != NULL || partition_is_closed(p) ||
        max < LIMIT_FETCH_AHEAD_BYTES || r->io.size == 0 ||
        !list_empty(&shard->fetch.reads) ||
        shard->fetch.read_bytes + max > shard->options.read_bytes_max / 2 ||
        r->io.end.v < tier_intact_start(p).v ||
        r->io.end.v >= flush_state(&p->flush)->next.v ||
        memory_find(p, r->io.end) < ring_count(&p->log.ring)) {
        return;
    }
    struct fetch_read *a = mem_zalloc(sizeof *a);
    a->partition = p;
    a->io.offset = r->io.end;
    a->io.max_bytes = a->budget = max;
    a->io.at_least_one = true;
    env_timer_init(p->env, &a->unwanted, ahead_unwanted, a);
    shard->fetch.read_bytes += a->budget;
    p->read_ahead.next = a;
    read_state_ahead_started(&a->state);
    partition_ref(p);
    read_segment(a);
}

/* Nobody asked for it meanwhile. */
static void ahead_done(struct fetch_read *a)
{
    struct partition *p = a->partition;
    struct partition_shard *shard = p->shard;
    if (partition_is_closed(p) || a->io.status != ERR_OK || a->io.size == 0 ||
        !list_empty(&shard->fetch.reads)) {
        ahead_drop(a);
        fetch_next_waiting(shard);
        return;
    }
    shard->fetch.read_bytes = shard->fetch.read_bytes - a->budget + a->held;
    a->budget = a->held;
    read_state_ahead_finished(&a->state);
    link_add(&shard->fetch.aheads, &a->link);
    env_timer_start(&a->unwanted, LIMIT_FETCH_AHEAD_MS);
}

static bool has_unwanted_markers(const struct source_read *io,
                                 const struct partition_fetch *req)
{
    return req->roll_markers != ROLL_MARKERS_RETURNED && io->status == ERR_OK &&
           io->transactions && roll_markers_exist(io->data, io->size);
}

static bool ahead_has_for(const struct fetch_read *a,
                          const struct partition_fetch *req)
{
    struct batch_header head;
    if (a->state == READ_READY && has_unwanted_markers(&a->io, req)) {
        return false;
    }
    return req->at_least_one || a->state == READ_AHEAD ||
           (batch_header_read(a->io.data, a->io.size, &head) == ERR_OK &&
            (int64_t)batch_size(&head) <= req->max_bytes);
}

/* True: the request is answered by what was read ahead, at once or when that
 * is done. */
static bool ahead_take(struct partition *p, struct partition_fetch *req,
                       bool *at_once)
{
    struct fetch_read *a = p->read_ahead.next;
    if (a == NULL || a->io.offset.v != req->offset.v ||
        !ahead_has_for(a, req)) {
        return false;
    }
    p->read_ahead.next = NULL;
    a->req = req;
    a->since_ms = env_now_ms(p->env);
    a->limit = req->max_bytes > 0 ? (size_t)req->max_bytes : 0;
    a->follows = true;
    *at_once = a->state == READ_READY;
    read_state_claimed(&a->state);
    if (*at_once) {
        env_timer_stop(&a->unwanted);
        link_remove(&a->link);
        read_answer(a);
        read_remember(a);
        ahead_begin(a);
        if (read_aborted(a)) {
            mem_free(a);
        } else {
            partition_ref(p); /* read_over */
            *at_once = false;
        }
    }
    if (!*at_once) {
        read_waiter_begin(p, &a->wait, read_abandon, a);
    }
    return true;
}

/* ---- reading ------------------------------------------------------------- */
static bool has_skipped_marker(const struct partition_fetch *req)
{
    return req->read_from.v > req->offset.v;
}

/* Nothing is left between the reader and `limit`. Only a batch moves a reader
 * on, so it gets an empty one that ends there. */
static void fetch_nothing_left(struct partition *p, struct partition_fetch *req,
                               kafka_offset limit)
{
    kafka_offset last = {limit.v - 1};
    req->only_markers = has_skipped_marker(req);
    if (last.v < req->offset.v ||
        (req->only_markers && req->roll_markers == ROLL_MARKERS_OMITTED) ||
        (req->max_bytes < BATCH_HEADER_SIZE && !req->at_least_one)) {
        return;
    }
    struct fetch_pins *pins = pins_new(p->shard, 1);
    pins->memory = mem_alloc(BATCH_HEADER_SIZE);
    pins->budget = BATCH_HEADER_SIZE;
    p->shard->fetch.read_bytes += pins->budget;
    batch_write_empty(last, 0, epochs_at(&p->log.epochs, last), pins->memory);
    pins->iov[0] = (struct iovec){pins->memory, BATCH_HEADER_SIZE};
    req->pins = pins;
    req->iov = pins->iov;
    req->n_iov = 1;
    req->bytes = BATCH_HEADER_SIZE;
}

/* Compaction took away everything from there to the segment's end: what comes
 * next may lie in the next segment (true: it is read) or in memory. */
static bool read_behind_gap(struct fetch_read *r)
{
    struct partition *p = r->partition;
    struct partition_fetch *req = r->req;
    r->io.offset = r->io.end;
    kafka_offset limit = partition_limit(p, req->isolation);
    uint32_t at = memory_find(p, r->io.offset);
    if (has_skipped_marker(req)) { /* some clients never pass an empty batch */
        req->read_from = r->io.offset;
    } else if (r->tiered && r->io.offset.v < limit.v) {
        limit = r->io.offset; /* the next chunk may be cold */
    }
    if (r->io.offset.v < limit.v && at == ring_count(&p->log.ring) &&
        r->io.offset.v < flush_state(&p->flush)->next.v) {
        read_segment(r);
        return true;
    }
    read_drop(r);
    fetch_describe(p, req);
    if (r->io.offset.v >= limit.v) {
        fetch_nothing_left(p, req, limit);
    } else if (at < ring_count(&p->log.ring)) {
        fetch_memory(p, req, at);
    }
    return false;
}

/* The request is answered. */
static void read_over(struct fetch_read *r)
{
    struct partition *p = r->partition;
    struct partition_fetch *req = r->req;
    ASSERT(r->link.next == NULL);
    read_waiter_end(&r->wait);
    mem_free(r);
    req->cb(req);
    fetch_next_waiting(p->shard);
    partition_unref(p);
}

/* A read of nothing but roll markers becomes a gap. */
static void remove_roll_markers(struct fetch_read *r)
{
    struct source_read *io = &r->io;
    io->size = roll_markers_remove(io->data, io->size);
    if (io->size > 0) {
        io->end =
            batches_end(io->data, io->size, io->offset, &io->transactions);
        return;
    }
    read_buffers_release(r->partition->shard, io->memory, io->reusable);
    tier_receipt_close(io->receipt, true);
    aborted_free(&io->aborted);
    io->memory = io->data = NULL;
    io->receipt = NULL;
    io->reusable = io->transactions = false;
    io->status = ERR_NOT_FOUND;
    r->req->read_from = io->end;
}

static void read_done(struct source_read *io)
{
    struct fetch_read *r = io->arg;
    struct partition *p = r->partition;
    struct partition_fetch *req = r->req;
    r->held = r->io.size;
    if (r->state == READ_ABANDONED) {
        aborted_free(&r->io.aborted);
        read_drop(r);
        read_discard(r);
        return;
    }
    if (r->state == READ_AHEAD) {
        ahead_done(r);
        partition_unref(p);
        return;
    }
    (void)slow_request_check(p, "Fetch", WAIT_DISK_READ, r->since_ms);
    req->tiered = r->tiered;
    if (has_unwanted_markers(io, req)) {
        remove_roll_markers(r);
    }
    bool gap = r->io.status == ERR_NOT_FOUND && !partition_is_closed(p) &&
               r->io.offset.v >= p->log.start.v && !read_went_cold(r);
    if (!gap) {
        read_answer(r);
    } else if (read_behind_gap(r)) {
        return;
    }
    if (!gap && r->io.max_bytes >= LIMIT_FETCH_AHEAD_BYTES && r->io.size > 0) {
        read_remember(r);
        ahead_begin(r);
    }
    if (gap || read_aborted(r)) {
        read_over(r);
    }
}

/* Takes memory for a read: all that was asked for, or when that is used up
 * little, up to twice the bound. One read is always allowed. */
static bool read_reserve(struct fetch_read *r)
{
    struct partition_shard *shard = r->partition->shard;
    uint64_t max = shard->options.read_bytes_max;
    if (shard->fetch.read_bytes + r->io.max_bytes > max) {
        aheads_give_up(shard);
    }
    if (is_reading(shard) && shard->fetch.read_bytes + r->io.max_bytes > max) {
        if (r->io.max_bytes > LIMIT_FETCH_READ_SHORT) {
            r->io.max_bytes = LIMIT_FETCH_READ_SHORT;
        }
        shard->fetch.is_short = true;
        if (shard->fetch.read_bytes + r->io.max_bytes > 2 * max) {
            return false;
        }
    }
    ASSERT(r->budget == 0);
    r->budget = r->io.max_bytes;
    shard->fetch.read_bytes += r->budget;
    return true;
}

static void read_segment(struct fetch_read *r)
{
    struct partition *p = r->partition;
    r->era = segments_era(&p->segments);
    r->since_ms = env_now_ms(p->env);
    r->io.partition = p;
    r->io.done = read_done;
    r->io.arg = r;
    r->tiered = is_tiered(p, r->io.offset);
    (r->tiered ? tier_source : segment_source).read(&r->io);
}

/* Begins a read if the memory for it is there. */
static bool read_begin(struct fetch_read *r)
{
    if (!read_reserve(r)) {
        return false;
    }
    (void)slow_request_check(r->partition, "Fetch", WAIT_READ_MEMORY,
                             r->since_ms);
    read_state_started(&r->state);
    read_segment(r);
    return true;
}

void fetch_next_waiting(struct partition_shard *shard)
{
    while (!list_empty(&shard->fetch.reads)) {
        struct fetch_read *r =
            LINK_OF(struct fetch_read, link, shard->fetch.reads.next);
        link_remove(&r->link);
        if (!read_begin(r)) {
            link_add(shard->fetch.reads.next, &r->link);
            return;
        }
    }
}

/* True: it is answered. It was read ahead; or there is no memory for it, and it
 * does not wait: whoever asks for more beside what it has holds memory that
 * others wait for, and they what it would wait for. */
static bool fetch_file(struct partition *p, struct partition_fetch *req)
{
    bool at_once, local = !is_tiered(p, req->offset);
    enum kafka_error error =
        local ? segment_reads_admit(p, req->offset) : KAFKA_NONE;
    if (error != KAFKA_NONE) {
        fetch_stalled(req, error);
        return true;
    }
    if (local && ahead_take(p, req, &at_once)) {
        return at_once;
    }
    struct fetch_read *r = mem_zalloc(sizeof *r);
    int32_t max =
        req->max_bytes < LIMIT_FETCH_READ ? req->max_bytes : LIMIT_FETCH_READ;
    r->partition = p;
    r->req = req;
    r->since_ms = env_now_ms(p->env);
    r->io.offset = req->offset;
    r->io.max_bytes = max > 0 ? (size_t)max : 0;
    r->limit = r->io.max_bytes;
    r->io.at_least_one = req->at_least_one;
    r->follows =
        req->offset.v == p->read_ahead.to.v && req->offset.v > 0 &&
        env_now_ms(p->env) - p->read_ahead.served_ms <= LIMIT_FETCH_AHEAD_MS;
    partition_ref(p);
    bool begun = list_empty(&p->shard->fetch.reads) && read_begin(r);
    if (!begun && !req->at_least_one) {
        mem_free(r);
        partition_unref(p);
        return true;
    }
    if (!begun) {
        read_state_queued(&r->state);
        link_add(&p->shard->fetch.reads, &r->link);
    }
    read_waiter_begin(p, &r->wait, read_abandon, r);
    return false;
}

/* ---- from the tier ------------------------------------------------------- */
static void chunk_found(struct tier_find *find)
{
    struct partition_fetch *req = find->arg;
    struct partition *p = req->partition;
    bool failed = find->status != ERR_OK && !partition_is_closed(p) &&
                  is_tiered(p, req->offset);
    mem_free(find);
    if (failed) {
        fetch_refuse(req, KAFKA_KAFKA_STORAGE_ERROR);
    }
    if (failed || partition_fetch(p, req)) {
        req->cb(req);
    }
}

/* Returns true if the request is complete. A request that waits for the object
 * store holds none of the memory for reads. */
static bool fetch_tiered(struct partition *p, struct partition_fetch *req)
{
    struct tier_find find = {.offset = req->offset,
                             .wants_chunk = true,
                             .skips_gaps = true,
                             .cb = chunk_found,
                             .arg = req};
    if (tier_find_now(p, &find) == ERR_OK) {
        return fetch_file(p, req);
    }
    req->cold = true;
    if (find.status != ERR_BUSY) {
        fetch_refuse(req, KAFKA_KAFKA_STORAGE_ERROR);
    } else if (!req->skips_cold) {
        struct tier_find *waiting = mem_alloc(sizeof *waiting);
        *waiting = find;
        tier_find(p, waiting);
        return false;
    }
    return true;
}

bool partition_is_still_cold(struct partition *p,
                             const struct partition_fetch *req)
{
    struct tier_find find = {
        .offset = req->read_from, .wants_chunk = true, .skips_gaps = true};
    if (partition_is_closed(p)) {
        return false;
    }
    if (!is_tiered(p, req->read_from)) {
        return req->error != KAFKA_NONE && disk_reads_are_stalled(p);
    }
    if (tier_find_now(p, &find) == ERR_OK) {
        return false;
    }
    return find.status == ERR_BUSY || req->error != KAFKA_NONE;
}

/* ---- fetch --------------------------------------------------------------- */
/* A replica's or careful consumer's check that its log is ours so far. False:
 * it has read what is newer than all here. */
static bool check_divergence(const struct partition *p,
                             struct partition_fetch *req)
{
    int32_t epoch;
    kafka_offset end;
    req->diverging_epoch = -1;
    req->diverging_end.v = -1;
    if (req->last_fetched_epoch < 0) {
        return true;
    }
    if (!partition_epoch_end(p, req->last_fetched_epoch, &epoch, &end)) {
        return false;
    }
    if (epoch < req->last_fetched_epoch || end.v < req->offset.v) {
        req->diverging_epoch = epoch;
        req->diverging_end = end;
    }
    return true;
}

/* Has the client read what is not in this log? */
static bool is_ahead(const struct partition *p, struct partition_fetch *req)
{
    return !check_divergence(p, req) || req->offset.v > p->log.end.v;
}

static enum kafka_error fetch_check(const struct partition *p,
                                    struct partition_fetch *req)
{
    struct group_role role = partition_role(p);
    enum kafka_error error =
        partition_check_epoch(p, req->current_leader_epoch);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (partition_is_closed(p) || flush_is_unusable(&p->flush) ||
        (!role.is_leader && !req->from_follower_ok)) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (req->offset.v < p->log.start.v) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    if (partition_is_attaching(p)) {
        return KAFKA_OFFSET_NOT_AVAILABLE;
    }
    if (is_ahead(p, req)) {
        /* A follower may simply not have it yet. */
        return role.is_leader ? KAFKA_OFFSET_OUT_OF_RANGE
                              : KAFKA_OFFSET_NOT_AVAILABLE;
    }
    return KAFKA_NONE;
}

/* An end below what a client has read is hard to believe: a leader that was
 * stopped for a while may not know yet that others went on. Consumers begin
 * anew somewhere else when they hear of it, so it is said only by a leader that
 * a majority has confirmed since. Where the logs part is said rather than that
 * the offset is not here. */
static void end_confirmed(struct group_read *read, enum err status)
{
    struct partition_fetch *req = read->arg;
    struct partition *p = req->partition;
    fetch_describe(p, req);
    if (status != ERR_OK || partition_is_closed(p)) {
        fetch_refuse(req, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (is_ahead(p, req) && req->diverging_epoch < 0) {
        fetch_refuse(req, KAFKA_OFFSET_OUT_OF_RANGE);
    } else {
        req->error = KAFKA_NONE; /* nothing yet */
    }
    req->cb(req);
    partition_unref(p);
}

static void confirm_end(struct partition *p, struct partition_fetch *req)
{
    partition_ref(p);
    req->barrier = (struct group_read){.cb = end_confirmed, .arg = req};
    group_read_barrier(p->group, &req->barrier);
}

bool partition_fetch(struct partition *p, struct partition_fetch *req)
{
    req->partition = p;
    req->pins = NULL;
    req->iov = NULL;
    req->n_iov = 0;
    req->bytes = 0;
    req->aborted = NULL;
    req->n_aborted = 0;
    req->n_offsets = 0;
    req->read_from = req->offset;
    req->cold = req->tiered = req->only_markers = false;
    req->diverging_epoch = -1;
    req->diverging_end.v = -1;
    fetch_describe(p, req);
    req->error = fetch_check(p, req);
    if (req->error == KAFKA_OFFSET_OUT_OF_RANGE &&
        req->offset.v >= p->log.start.v) {
        confirm_end(p, req);
        return false;
    }
    if (req->error != KAFKA_NONE) {
        fetch_refuse(req, req->error);
        return true;
    }
    page_cache_note_consumer(p);
    if (req->diverging_epoch >= 0 ||
        req->offset.v >= partition_limit(p, req->isolation).v ||
        (req->max_bytes <= 0 && !req->at_least_one)) {
        return true;
    }
    uint32_t at = memory_find(p, req->offset);
    if (at < ring_count(&p->log.ring)) {
        fetch_memory(p, req, at);
        count_fetched(p, req, fetched_end(req));
        return true;
    }
    return is_tiered(p, req->offset) ? fetch_tiered(p, req)
                                     : fetch_file(p, req);
}

bool partition_shard_is_short(const struct partition_shard *shard)
{
    return shard->fetch.is_short;
}

void partition_fetch_discard(struct partition_fetch *req)
{
    if (req->pins != NULL) {
        req->pins->discarded = true;
    }
}

void fetch_hold(struct partition_shard *shard, size_t *held, size_t bytes)
{
    ASSERT(shard->fetch.read_bytes >= *held);
    bool shrinks = bytes < *held;
    shard->fetch.read_bytes = shard->fetch.read_bytes - *held + bytes;
    *held = bytes;
    if (shrinks) {
        fetch_next_waiting(shard);
    }
}

void partition_fetch_release(struct partition_fetch *req)
{
    struct fetch_pins *pins = req->pins;
    if (pins == NULL) {
        return;
    }
    ASSERT(pins->shard->fetch.read_bytes >= pins->budget);
    for (uint32_t i = 0; i < pins->n_chunks; i++) {
        log_chunk_return(pins->chunks[i]);
    }
    read_buffers_release(pins->shard, pins->memory, pins->reusable);
    aborted_free(&pins->aborted);
    tier_receipt_close(pins->receipt, !pins->discarded);
    pins->shard->fetch.read_bytes -= pins->budget;
    if (list_empty(&pins->shard->fetch.reads)) {
        pins->shard->fetch.is_short = false; /* the next one finds out */
    }
    req->pins = NULL;
    req->iov = NULL;
    req->n_iov = 0;
    req->aborted = NULL;
    req->n_aborted = 0;
    if (pins->budget > 0) {
        fetch_next_waiting(pins->shard);
    }
    mem_free(pins);
}

int64_t partition_available(const struct partition *p, kafka_offset offset,
                            int8_t isolation, int64_t max)
{
    kafka_offset limit = partition_limit(p, isolation);
    if (offset.v >= limit.v || offset.v < p->log.start.v) {
        return 0;
    }
    uint32_t at = memory_find(p, offset);
    if (at == ring_count(&p->log.ring)) {
        return max; /* in files: certainly enough to be worth an answer */
    }
    uint32_t end = limit.v < p->log.high_watermark.v
                       ? ring_find_offset(&p->log.ring, limit)
                       : ring_count(&p->log.ring);
    uint64_t upto = end < ring_count(&p->log.ring)
                        ? ring_at(&p->log.ring, end)->bytes
                        : p->log.applied_bytes;
    int64_t bytes = (int64_t)(upto - ring_at(&p->log.ring, at)->bytes);
    ASSERT(bytes >= 0);
    return bytes < max ? bytes : max;
}

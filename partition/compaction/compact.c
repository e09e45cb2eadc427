#include "partition/compaction/compact.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/storage/removal/removal.h"

/* Read at once, and written at once. */
#define READ_BYTES ((size_t)1 << 20)
#define WRITE_BYTES ((size_t)1 << 20)
/* Entries that are no batches are worth a copy once their slots take this part
 * of a segment's size. */
#define OTHER_ENTRIES_PART 16

struct compact_output {
    struct segment segment; /* as it will be */
    struct env_file *log, *side;
    struct buffer bytes, slots; /* not yet written */
    uint64_t bytes_at, slots_at;
    struct side_head head; /* written last */
    log_index last;
    uint64_t chain;
    uint64_t aborted_slot; /* newest that tells of an aborted transaction */
    struct side_entry gap; /* gone > 0: not yet written */
    struct batch_rewriter rewriter;
    bool changed;
    bool dry; /* it has no files, and only tracks `changed` and `bytes_at` */
};

/* ---- reading ------------------------------------------------------------- */
/* Entries of the segment in order, batches with their bytes. */
struct source {
    struct segment_view *view;
    struct side_cursor cursor;
    uint8_t *data;
    size_t size, at;
    uint64_t bytes; /* read so far */
};

/* ERR_NOT_FOUND at the end. *batch: NULL for what is no batch. */
static enum err source_next(struct source *s, struct side_entry *e,
                            const uint8_t **batch)
{
    kafka_offset bad;
    *batch = NULL;
    enum err status = side_cursor_next(s->view, &s->cursor, e);
    if (status != ERR_OK || e->type != ENTRY_DATA) {
        return status;
    }
    if (s->at == s->size) {
        mem_free(s->data);
        s->at = s->size = 0;
        status = segment_read(s->view, s->cursor.next - 1, READ_BYTES, true,
                              &s->data, &s->size, &bad);
        if (status == ERR_OK && s->size == 0) {
            status = ERR_CORRUPT;
        }
    }
    if (status == ERR_OK && e->size > s->size - s->at) {
        status = ERR_CORRUPT; /* the read ended at a damaged batch */
    }
    if (status == ERR_OK) {
        *batch = s->data + s->at;
        s->at += e->size;
        s->bytes += e->size;
    }
    return status;
}

static void source_close(struct source *s)
{
    mem_free(s->data);
    side_cursor_free(&s->cursor);
}

/* ---- the map ------------------------------------------------------------- */
static bool is_aborted(const struct compact *c, const struct side_entry *e)
{
    if (aborted_is_empty(&c->aborted)) {
        return false;
    }
    const struct aborted_transaction *list = c->aborted.items + c->aborted.from;
    size_t low = 0, high = c->aborted.count;
    while (low < high) { /* the last one that began before, of that producer */
        size_t middle = low + (high - low) / 2;
        if (list[middle].producer_id < e->producer_id ||
            (list[middle].producer_id == e->producer_id &&
             list[middle].first.v <= e->base_offset.v)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 && list[low - 1].producer_id == e->producer_id &&
           e->base_offset.v < list[low - 1].marker.v;
}

enum standing {
    COUNTS,     /* as any records */
    GOES,       /* was aborted, or a marker */
    STAYS_APART /* nobody knows */
};

static enum standing peer_status_of(const struct compact *c,
                                    const struct side_entry *e)
{
    if ((e->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0) {
        return COUNTS;
    }
    if (!c->decided) {
        return STAYS_APART;
    }
    return (e->attributes & BATCH_CONTROL) != 0 || is_aborted(c, e) ? GOES
                                                                    : COUNTS;
}

/* The map has every record before `offset`, which is in this batch. The map
 * ends before the batch, unless it would then cover nothing. */
static void scan_full(struct compact *c, const struct side_entry *e,
                      kafka_offset offset)
{
    c->full = true;
    c->to = e->base_offset;
    if (c->to.v <= c->from.v) {
        int64_t end = side_last_offset(e).v + 1;
        c->to.v = offset.v < end ? offset.v : end;
    }
}

/* Nobody can read bytes that a client compressed wrongly, so they supersede
 * nothing and stay as they are. */
static void scan_batch(struct compact *c, const struct side_entry *e,
                       const uint8_t *batch)
{
    struct batch_records r;
    struct batch_record record;
    if (peer_status_of(c, e) != COUNTS || e->record_count == 0) {
        return;
    }
    enum err status = batch_records_open(&r, batch, e->size, LIMIT_BATCH_PLAIN);
    while (status == ERR_OK && !c->full && batch_records_next(&r, &record)) {
        kafka_offset offset = {e->base_offset.v + record.offset_delta};
        if (record.key != NULL && offset.v >= c->from.v &&
            !offset_map_put(c->map, record.key, (size_t)record.key_size,
                            offset)) {
            scan_full(c, e, offset);
        }
    }
    batch_records_close(&r);
}

enum err compact_scan(struct compact *c, bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    *done = false;
    if (status == ERR_OK && c->slot == 0 &&
        c->view.segment.base.v < c->from.v) {
        status = segment_find_offset(&c->view, c->from, &s.cursor.next, &e);
    }
    while (status == ERR_OK && s.bytes < COMPACT_STEP_BYTES && !c->full) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && batch != NULL) {
            scan_batch(c, &e, batch);
        }
    }
    c->slot = s.cursor.next;
    c->bytes_read += s.bytes;
    source_close(&s);
    *done = status == ERR_NOT_FOUND || c->full;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

/* ---- superseded records -------------------------------------------------- */
static bool is_superseded(const struct compact *c,
                          const struct batch_record *record,
                          kafka_offset offset)
{
    return (c->superseded != NULL && offset_set_has(c->superseded, offset)) ||
           offset_map_get(c->map, record->key, (size_t)record->key_size).v >
               offset.v;
}

/* Returns false if the set is full. */
static bool collect_batch(struct compact *c, const struct side_entry *e,
                          const uint8_t *batch)
{
    struct batch_records r;
    struct batch_record record;
    bool fits = true;
    if (peer_status_of(c, e) != COUNTS || e->record_count == 0) {
        return true;
    }
    enum err status = batch_records_open(&r, batch, e->size, LIMIT_BATCH_PLAIN);
    while (status == ERR_OK && fits && batch_records_next(&r, &record)) {
        kafka_offset offset = {e->base_offset.v + record.offset_delta};
        if (record.key != NULL && is_superseded(c, &record, offset)) {
            fits = offset_set_add(c->superseded, offset);
        }
    }
    batch_records_close(&r);
    return fits;
}

enum err compact_collect(struct compact *c, bool *fits, bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    if (c->superseded == NULL) {
        c->superseded = offset_set_new(c->superseded_bytes);
    }
    *fits = true;
    *done = false;
    while (status == ERR_OK && !*done && s.bytes < COMPACT_STEP_BYTES) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && batch != NULL) {
            *fits = collect_batch(c, &e, batch);
            *done = !*fits || side_last_offset(&e).v + 1 >= c->to.v;
        }
    }
    c->slot = s.cursor.next;
    c->bytes_read += s.bytes;
    source_close(&s);
    *done = *done || status == ERR_NOT_FOUND;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

void compact_next_pass(struct compact *c)
{
    ASSERT(c->full && c->from.v < c->to.v);
    offset_map_clear(c->map);
    c->full = false;
    c->from = c->to;
    c->to = c->end;
}

/* ---- frames -------------------------------------------------------------- */
/* What of a frame says whether its blocks are linked. */
#define FRAME_HEAD 8

static bool has_linked_frame(const struct side_entry *e, const uint8_t *section,
                             size_t size)
{
    return e->type == ENTRY_DATA && e->record_count > 0 &&
           compress_is_linked(
               (enum batch_codec)(e->attributes & BATCH_CODEC_MASK), section,
               size);
}

enum err compact_find_linked(struct compact *c, bool *found, bool *done)
{
    struct side_cursor cursor = {.next = c->slot};
    struct side_entry e;
    uint8_t head[FRAME_HEAD];
    uint64_t bytes = 0;
    size_t got;
    enum err status = segment_view_open(&c->view, true);
    *found = false;
    while (status == ERR_OK && !*found && bytes < COMPACT_STEP_BYTES) {
        status = side_cursor_next(&c->view, &cursor, &e);
        bytes += SIDE_SLOT;
        if (status == ERR_OK && e.type == ENTRY_DATA &&
            (e.attributes & BATCH_CODEC_MASK) == CODEC_LZ4) {
            bytes += ENV_BLOCK_SIZE;
            status = env_file_pread(c->view.log.file, head, sizeof head,
                                    e.position + BATCH_HEADER_SIZE, &got);
            status = status == ERR_IO ? ERR_CORRUPT : status;
            *found = status == ERR_OK && has_linked_frame(&e, head, got);
        }
    }
    c->slot = cursor.next;
    side_cursor_free(&cursor);
    *done = *found || status == ERR_NOT_FOUND;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

/* ---- the output ---------------------------------------------------------- */
static enum err output_file(struct compact *c, const char *suffix,
                            struct env_file **out)
{
    char path[LIMIT_PATH];
    segment_file(path, c->dir, &c->out->segment, suffix);
    enum err status = env_file_open(
        c->env, path, ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE, out);
    return status == ERR_OK ? removal_cut(*out, 0) : status;
}

static enum err output_begin(struct compact *c, kafka_offset base,
                             uint32_t generation)
{
    ASSERT(c->out == NULL && c->id != 0);
    struct compact_output *o = c->out = mem_zalloc(sizeof *o);
    o->segment = (struct segment){.base = base,
                                  .end = base,
                                  .slots = 1,
                                  .max_timestamp = -1,
                                  .first_ms = c->view.segment.first_ms,
                                  .generation = generation,
                                  .compaction = c->id};
    o->slots_at = 1;
    enum err status = output_file(c, "log", &o->log);
    if (status == ERR_OK) {
        status = output_file(c, "side", &o->side);
    }
    if (c->verbatim) {
        o->head = c->head;
    } else if (status == ERR_OK) {
        status = segment_read_head(&c->view, &o->head);
    }
    o->head.compaction = c->id;
    o->last.v = o->head.first.v - 1;
    o->chain = o->head.chain;
    return status;
}

static enum err output_flush(struct compact_output *o)
{
    enum err status = ERR_OK;
    if (o->bytes.size > 0) {
        struct iovec iov = {o->bytes.data, o->bytes.size};
        status = env_file_pwritev(o->log, &iov, 1, o->bytes_at, false);
    }
    if (status == ERR_OK && o->slots.size > 0) {
        struct iovec iov = {o->slots.data, o->slots.size};
        status =
            env_file_pwritev(o->side, &iov, 1, side_offset(o->slots_at), false);
    }
    o->bytes_at += o->bytes.size;
    o->slots_at += o->slots.size / SIDE_SLOT;
    buffer_clear(&o->bytes);
    buffer_clear(&o->slots);
    return status;
}

static void output_slot(struct compact_output *o, struct side_entry *e)
{
    e->position = o->segment.bytes;
    e->running_max = o->segment.max_timestamp;
    side_link_aborted(e, o->segment.slots, &o->aborted_slot);
    side_entry_write(e, buffer_reserve(&o->slots, SIDE_SLOT));
    buffer_added(&o->slots, SIDE_SLOT);
    o->segment.slots++;
}

static void output_gap(struct compact_output *o)
{
    if (o->gap.gone > 0) {
        output_slot(o, &o->gap);
        o->gap.gone = 0;
    }
}

/* The entry is not copied. */
static void output_skip(struct compact_output *o, const struct side_entry *e)
{
    uint64_t gone = o->gap.gone + (e->gone > 0 ? e->gone : 1);
    bool dropped = e->dropped || (o->gap.gone > 0 && o->gap.dropped);
    o->gap = (struct side_entry){
        .type = ENTRY_NOOP,
        .dropped = dropped,
        .gone = gone,
        .index = e->index,
        .term = e->term,
        .base_offset = {side_last_offset(e).v + 1},
        .chain = e->chain,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
        .last_offset_delta = -1,
        .max_timestamp = -1,
    };
}

static enum err output_batch(struct compact_output *o, struct side_entry *e,
                             const uint8_t *batch)
{
    if (o->dry) {
        o->bytes_at += e->size + 2 * SIDE_SLOT; /* a gap may come first */
        return ERR_OK;
    }
    output_gap(o);
    if (e->max_timestamp > o->segment.max_timestamp) {
        o->segment.max_timestamp = e->max_timestamp;
    }
    output_slot(o, e);
    buffer_append(&o->bytes, batch, e->size);
    o->segment.bytes += e->size;
    return o->bytes.size + o->slots.size >= WRITE_BYTES ? output_flush(o)
                                                        : ERR_OK;
}

/* ---- copying ------------------------------------------------------------- */
/* Of what stays of a batch. */
struct outcome {
    int32_t kept, all;
    bool tombstones; /* some stay */
    bool unmarked;   /* and have no horizon yet */
    bool readable;
};

static bool has_horizon(const struct batch_header *h)
{
    return (h->attributes & BATCH_DELETE_HORIZON) != 0;
}

static bool is_kept_last(const struct compact *c, int64_t offset)
{
    return c->keeps_last && offset + 1 == c->end.v;
}

static bool record_stays(const struct compact *c, const struct batch_header *h,
                         const struct batch_record *record)
{
    kafka_offset offset = {h->base_offset.v + record->offset_delta};
    if (c->log_start.v > 0) {
        return offset.v >= c->log_start.v;
    }
    if (is_kept_last(c, offset.v)) {
        return true;
    }
    if (record->key == NULL) {
        return false; /* as Kafka: what has no key has no place here */
    }
    if (is_superseded(c, record, offset)) {
        return false;
    }
    return record->value != NULL || offset.v >= c->to.v || !has_horizon(h) ||
           !expiry_reached(c->expiry, h->base_timestamp);
}

static struct outcome batch_look(const struct compact *c, const uint8_t *batch,
                                 size_t size)
{
    struct batch_records r;
    struct batch_record record;
    struct outcome o = {0};
    enum err status = batch_records_open(&r, batch, size, LIMIT_BATCH_PLAIN);
    while (status == ERR_OK && batch_records_next(&r, &record)) {
        o.all++;
        if (record_stays(c, &r.header, &record)) {
            int64_t offset = r.header.base_offset.v + record.offset_delta;
            bool tombstone = record.value == NULL && !is_kept_last(c, offset);
            o.kept++;
            o.tombstones = o.tombstones || tombstone;
            o.unmarked = o.unmarked || (tombstone && offset < c->to.v &&
                                        !has_horizon(&r.header));
        }
    }
    o.readable = status == ERR_OK && r.status == ERR_OK;
    batch_records_close(&r);
    return o;
}

static int by_id(const void *a, const void *b)
{
    const struct compact_producer *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

/* The last batch of a producer that is remembered? */
static bool producer_needs(const struct compact *c, const struct side_entry *e)
{
    struct compact_producer key = {.id = e->producer_id};
    if (e->producer_id < 0 || c->n_producers == 0) {
        return false;
    }
    const struct compact_producer *found = bsearch(
        &key, c->producers, c->n_producers, sizeof *c->producers, by_id);
    return found != NULL && found->last_offset.v == side_last_offset(e).v;
}

/* Writes what stays; false: it cannot be told anew. */
static bool batch_make(struct compact *c, const uint8_t *batch, size_t size,
                       int64_t horizon, const uint8_t **out, size_t *out_size)
{
    struct batch_rewriter *w = &c->out->rewriter;
    struct batch_records r;
    struct batch_record record;
    bool good =
        batch_records_open(&r, batch, size, LIMIT_BATCH_PLAIN) == ERR_OK;
    batch_rewrite_begin(w, &r.header, horizon);
    if (c->log_start.v > 0) { /* its marker stays too */
        batch_rewrite_keep_transaction(w, &r.header);
    }
    while (good && batch_records_next(&r, &record)) {
        if (record_stays(c, &r.header, &record)) {
            good = batch_rewrite_keep(w, &record);
        }
    }
    good = good && batch_rewrite_finish(w, out, out_size) == ERR_OK;
    batch_records_close(&r);
    return good;
}

/* Sets what the side file says of a rewritten batch. */
static void describe(struct side_entry *e, const uint8_t *batch, size_t size)
{
    struct batch_header h;
    ASSERT(batch_header_read(batch, size, &h) == ERR_OK);
    e->size = (uint32_t)size;
    e->rewritten = true;
    e->head_crc = crc32c(0, batch, BATCH_CRC_FROM);
    e->payload_crc = crc32c(0, batch, size);
    e->attributes = h.attributes;
    e->record_count = h.record_count;
    e->max_timestamp = h.record_count == 0 ? -1 : h.max_timestamp;
}

static void note_horizon(struct compact_output *o, const uint8_t *batch,
                         size_t size)
{
    struct batch_header h;
    ASSERT(batch_header_read(batch, size, &h) == ERR_OK);
    if (has_horizon(&h) &&
        (o->segment.horizon == 0 || h.base_timestamp < o->segment.horizon)) {
        o->segment.horizon = h.base_timestamp > 0 ? h.base_timestamp : 1;
    }
}

/* The same records in a frame that every client reads. What cannot be unpacked
 * stays as it is: nobody has ever read it. */
static enum err copy_frame(struct compact *c, struct side_entry *e,
                           const uint8_t *batch)
{
    struct compact_output *o = c->out;
    struct buffer packed = {0};
    size_t size = e->size;
    if (has_linked_frame(e, batch + BATCH_HEADER_SIZE,
                         size - BATCH_HEADER_SIZE) &&
        batch_repack(batch, size, CODEC_LZ4, compress_level(CODEC_LZ4),
                     &packed) == ERR_OK) {
        o->changed = true;
        batch = packed.data;
        size = packed.size;
        describe(e, batch, size);
    }
    note_horizon(o, batch, size);
    enum err status = output_batch(o, e, batch);
    buffer_free(&packed);
    return status;
}

/* The records go; of a living producer's last batch the header stays. */
static enum err copy_nothing(struct compact *c, struct side_entry *e,
                             const uint8_t *batch)
{
    struct compact_output *o = c->out;
    struct batch_header h;
    size_t size;
    o->changed = true;
    if ((e->attributes & BATCH_CONTROL) != 0 || !producer_needs(c, e)) {
        output_skip(o, e);
        return ERR_OK;
    }
    ASSERT(batch_header_read(batch, e->size, &h) == ERR_OK);
    batch_rewrite_begin(&o->rewriter, &h, -1);
    enum err status = batch_rewrite_finish(&o->rewriter, &batch, &size);
    if (status == ERR_OK) {
        describe(e, batch, size);
        status = output_batch(o, e, batch);
    }
    return status;
}

/* Writes a delete horizon into a marker, unless it cannot hold that time. */
static void set_marker_horizon(struct compact *c, struct side_entry *e,
                               const uint8_t **batch)
{
    struct batch_rewriter *w = &c->out->rewriter;
    struct batch_records r;
    struct batch_record record;
    size_t size;
    if (batch_records_open(&r, *batch, e->size, e->size) == ERR_OK &&
        batch_records_next(&r, &record) &&
        c->delete_retention_ms <= INT64_MAX - c->now_ms) {
        batch_rewrite_begin(w, &r.header, c->now_ms + c->delete_retention_ms);
        batch_rewrite_keep_transaction(w, &r.header);
        if (batch_rewrite_keep(w, &record) &&
            batch_rewrite_finish(w, batch, &size) == ERR_OK) {
            c->out->changed = true;
            describe(e, *batch, size);
            /* Its aborted records are gone, so it must not count towards
             * LIMIT_COMPACTION_ABORTED. */
            e->aborted_from.v = -1;
        }
    }
    batch_records_close(&r);
}

static enum err copy_marker(struct compact *c, struct side_entry *e,
                            const uint8_t *batch)
{
    struct batch_header h;
    ASSERT(batch_header_read(batch, e->size, &h) == ERR_OK);
    if (!has_horizon(&h)) {
        set_marker_horizon(c, e, &batch);
    } else if (expiry_reached(c->expiry, h.base_timestamp)) {
        return copy_nothing(c, e, batch);
    }
    note_horizon(c->out, batch, e->size);
    return output_batch(c->out, e, batch);
}

/* ---- records below the log start ----------------------------------------- */
/* Markers hold no user data, and stay. So does a batch that reaches the log
 * start and cannot be parsed. */
static bool has_deleted(const struct compact *c, const struct side_entry *e,
                        const uint8_t *batch)
{
    if (e->base_offset.v >= c->log_start.v || e->record_count == 0 ||
        (e->attributes & BATCH_CONTROL) != 0) {
        return false;
    }
    if (side_last_offset(e).v < c->log_start.v) {
        return true;
    }
    struct outcome outcome = batch_look(c, batch, e->size);
    return outcome.readable && outcome.kept < outcome.all;
}

enum err compact_find_deleted(struct compact *c, bool *found, bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    *found = *done = false;
    while (status == ERR_OK && !*done && s.bytes < COMPACT_STEP_BYTES) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && batch != NULL) {
            *found = has_deleted(c, &e, batch);
            *done = *found || e.base_offset.v >= c->log_start.v;
        }
    }
    c->slot = s.cursor.next;
    source_close(&s);
    *done = *done || status == ERR_NOT_FOUND;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

static enum err copy_undeleted(struct compact *c, struct side_entry *e,
                               const uint8_t *batch)
{
    size_t size = e->size;
    if (has_deleted(c, e, batch)) {
        if (side_last_offset(e).v < c->log_start.v) {
            return copy_nothing(c, e, batch);
        }
        if (batch_make(c, batch, e->size, -1, &batch, &size)) {
            c->out->changed = true;
            describe(e, batch, size);
        }
    }
    /* A horizon stays in a batch after its tombstones are gone. */
    c->out->segment.horizon = c->view.segment.horizon;
    return output_batch(c->out, e, batch);
}

/* ---- entries ------------------------------------------------------------- */
static enum err copy_batch(struct compact *c, struct side_entry *e,
                           const uint8_t *batch)
{
    struct compact_output *o = c->out;
    if (c->frames_only) {
        return copy_frame(c, e, batch);
    }
    if (c->log_start.v > 0) {
        return copy_undeleted(c, e, batch);
    }
    if (c->verbatim) {
        note_horizon(o, batch, e->size);
        return output_batch(o, e, batch);
    }
    enum standing standing = peer_status_of(c, e);
    if (standing == STAYS_APART || ((e->attributes & BATCH_CONTROL) != 0 &&
                                    side_last_offset(e).v + 1 == c->end.v)) {
        return output_batch(o, e, batch);
    }
    if ((e->attributes & BATCH_CONTROL) != 0 && c->keeps_markers) {
        return copy_marker(c, e, batch);
    }
    if (standing == GOES) {
        return copy_nothing(c, e, batch);
    }
    struct outcome outcome = batch_look(c, batch, e->size);
    size_t size = e->size;
    if (outcome.readable && outcome.kept == 0 && !producer_needs(c, e)) {
        o->changed = true;
        output_skip(o, e);
        return ERR_OK;
    }
    int64_t horizon = -1;
    if ((e->attributes & BATCH_TRANSACTIONAL) != 0) {
        outcome.all++; /* it belongs to none any more */
    }
    if (outcome.unmarked &&
        !__builtin_add_overflow(c->now_ms, c->delete_retention_ms, &horizon)) {
        outcome.all++; /* something is to be written */
    }
    if (outcome.readable && outcome.kept < outcome.all &&
        batch_make(c, batch, e->size, horizon, &batch, &size)) {
        o->changed = true;
        describe(e, batch, size);
    }
    if (outcome.tombstones) {
        note_horizon(o, batch, size);
    }
    return output_batch(o, e, batch);
}

static enum err copy_entry(struct compact *c, struct side_entry *e,
                           const uint8_t *batch)
{
    struct compact_output *o = c->out;
    enum err status = ERR_OK;
    if (!side_follows(e, o->last, o->chain)) {
        return ERR_CORRUPT;
    }
    o->last = e->index;
    o->chain = e->chain;
    if (batch != NULL) {
        status = copy_batch(c, e, batch);
    } else {
        o->changed = o->changed || e->gone == 0;
        output_skip(o, e);
    }
    o->segment.end.v = side_last_offset(e).v + 1;
    return status;
}

enum err compact_find_change(struct compact *c, bool *found, bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct compact_output dry = {.dry = true};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    ASSERT(c->out == NULL);
    c->out = &dry;
    c->other_slots = c->slot == 0 ? 0 : c->other_slots;
    while (status == ERR_OK && !dry.changed && s.bytes < COMPACT_STEP_BYTES) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && batch != NULL) {
            status = copy_batch(c, &e, batch);
        } else if (status == ERR_OK && e.gone == 0) {
            c->other_slots += side_slots(e.type, e.size);
            dry.changed = c->other_slots * SIDE_SLOT * OTHER_ENTRIES_PART >
                          c->view.segment.bytes;
        }
    }
    c->out = NULL;
    batch_rewriter_free(&dry.rewriter);
    c->slot = s.cursor.next;
    c->bytes_read += s.bytes;
    source_close(&s);
    *found = dry.changed;
    *done = *found || status == ERR_NOT_FOUND;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

enum err compact_measure(struct compact *c, uint64_t *bytes, bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct compact_output dry = {.dry = true};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    ASSERT(c->out == NULL);
    c->out = &dry;
    while (status == ERR_OK && s.bytes < COMPACT_STEP_BYTES) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && batch != NULL) {
            status = copy_batch(c, &e, batch);
        }
    }
    c->out = NULL;
    batch_rewriter_free(&dry.rewriter);
    c->slot = s.cursor.next;
    c->bytes_read += s.bytes;
    source_close(&s);
    *bytes += dry.bytes_at;
    *done = status == ERR_NOT_FOUND;
    return *done ? ERR_OK : status;
}

/* All that is wanted of what a peer has is copied. */
static bool copied_all(const struct compact *c)
{
    return c->verbatim && c->out->last.v == c->last.v;
}

/* False: nothing of this entry is wanted. A gap of the peer's may reach across
 * the beginning and the end of what is; its term then is that of its end, which
 * nobody asks for. */
static bool crop(const struct compact *c, struct side_entry *e)
{
    log_index have = c->out->last;
    uint64_t before = e->index.v - e->gone;
    if (!c->verbatim) {
        return true;
    }
    if (e->index.v <= have.v) {
        return false;
    }
    if (e->gone > 0 && before <= have.v) {
        if (e->index.v > c->last.v) {
            e->index = c->last;
            e->chain = c->chain;
            e->base_offset = c->to;
        }
        e->gone = e->index.v - have.v;
    }
    return true;
}

enum err compact_copy(struct compact *c, kafka_offset base, uint32_t generation,
                      bool *done)
{
    struct source s = {.view = &c->view, .cursor = {.next = c->slot}};
    struct side_entry e;
    const uint8_t *batch;
    enum err status = segment_view_open(&c->view, true);
    *done = false;
    if (status == ERR_OK && c->out == NULL) {
        status = output_begin(c, base, generation);
    }
    if (status == ERR_OK &&
        segment_time(&c->view.segment) > c->out->segment.written_ms) {
        c->out->segment.written_ms = segment_time(&c->view.segment);
    }
    while (status == ERR_OK && s.bytes < COMPACT_STEP_BYTES && !copied_all(c)) {
        status = source_next(&s, &e, &batch);
        if (status == ERR_OK && crop(c, &e)) {
            status = copy_entry(c, &e, batch);
        }
    }
    c->slot = s.cursor.next;
    c->bytes_read += s.bytes;
    source_close(&s);
    *done = status == ERR_NOT_FOUND || (status == ERR_OK && copied_all(c));
    return *done ? ERR_OK : status;
}

/* ---- the end ------------------------------------------------------------- */
/* Records without a time do not become younger by being copied. */
static enum err output_time(struct compact_output *o)
{
    struct segment *s = &o->segment;
    if (s->max_timestamp >= 0) {
        return ERR_OK;
    }
    return s->written_ms > 0 ? env_file_set_time(o->log, s->written_ms)
                             : env_file_time(o->log, &s->written_ms);
}

enum err compact_finish(struct compact *c)
{
    struct compact_output *o = c->out;
    uint8_t slot[SIDE_SLOT];
    struct iovec iov = {slot, sizeof slot};
    output_gap(o);
    enum err status = output_flush(o);
    ASSERT(o->bytes_at == o->segment.bytes && o->slots_at == o->segment.slots);
    if (status == ERR_OK) {
        status = output_time(o);
    }
    if (status == ERR_OK) {
        status = env_file_sync(o->log);
    }
    if (status == ERR_OK) {
        status = env_file_sync(o->side);
    }
    if (status == ERR_OK && !c->verbatim) {
        side_head_write(&o->head, slot);
        status = env_file_pwritev(o->side, &iov, 1, 0, true);
    }
    return status == ERR_OK ? env_dir_sync(c->env, c->dir) : status;
}

struct side_head compact_next_head(const struct compact *c)
{
    struct side_head head = c->out->head;
    head.base = c->out->segment.end;
    head.first.v = c->out->last.v + 1;
    head.chain = c->out->chain;
    return head;
}

struct segment compact_result(const struct compact *c)
{
    return c->out->segment;
}

uint64_t compact_written(const struct compact *c)
{
    const struct compact_output *o = c->out;
    return o == NULL ? 0 : o->bytes_at + side_offset(o->slots_at);
}

bool compact_changed(const struct compact *c)
{
    return c->out->changed;
}

void compact_output_end(struct compact *c, bool keep)
{
    struct compact_output *o = c->out;
    if (o == NULL) {
        return;
    }
    if (o->log != NULL) {
        env_file_close(o->log);
    }
    if (o->side != NULL) {
        env_file_close(o->side);
    }
    if (!keep) {
        enum err e = removal_apply_segment(
            c->env, c->dir, &o->segment,
            (struct removal_cause){.reason = REMOVAL_UNFINISHED});
        c->has_leftovers |= e != ERR_OK && e != ERR_NOT_FOUND;
    }
    batch_rewriter_free(&o->rewriter);
    buffer_free(&o->bytes);
    buffer_free(&o->slots);
    mem_free(o);
    c->out = NULL;
}

void compact_free(struct compact *c)
{
    ASSERT(c->out == NULL);
    offset_map_free(c->map);
    offset_set_free(c->superseded);
    mem_free(c->producers);
    aborted_free(&c->aborted);
    c->map = NULL;
    c->superseded = NULL;
    c->producers = NULL;
    c->n_producers = 0;
}

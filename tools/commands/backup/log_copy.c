#include "tools/commands/backup/log_copy.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"

/* A compacted partition is copied again once its copy is twice as large as the
 * log, and larger by this much. */
#define GARBAGE_BYTES_MIN (1 << 20)

/* The batches of one fetch. */
struct chunk {
    struct backup_manifest_file kept; /* offsets, records and timestamp */
    int64_t next;
    uint32_t last_crc;
    bool gap;
};

/* Keeps the partition's tier list if it is valid, and returns the offset from
 * which records must be copied. */
static int64_t keep_tier(struct log_copy *c,
                         const struct backup_manifest_partition *p)
{
    struct manifest_tier list;
    manifest_tier(p, &list);
    c->log_start = p->start_offset;
    buffer_clear(&c->tier);
    if (list.count > 0) {
        buffer_append(&c->tier, p->tier.p, (size_t)p->tier.n);
    }
    return list.end;
}

struct backup_manifest_partition log_copy_describe(const struct log_copy *c)
{
    struct backup_manifest_partition p = c->saved;
    p.start_offset = c->log_start;
    p.tier = (struct wire_bytes){c->tier.data, (int32_t)c->tier.size};
    return p;
}

void log_copy_inherit(struct log_copy *c,
                      const struct backup_manifest_partition *earlier)
{
    size_t size = (size_t)earlier->n_files * sizeof *earlier->files;
    log_copy_free(c);
    *c = (struct log_copy){.saved = *earlier, .inherited = true};
    c->saved.start_offset = keep_tier(c, earlier);
    c->saved.tier = (struct wire_bytes){0};
    c->saved.files = mem_alloc(size);
    if (size > 0) {
        memcpy(c->saved.files, earlier->files, size);
    }
}

void log_copy_free(struct log_copy *c)
{
    mem_free(c->saved.files);
    buffer_free(&c->tier);
    txn_filter_clear(&c->tail);
}

static void check_invariants(const struct log_copy *c)
{
    const struct backup_manifest_partition *s = &c->saved;
    ASSERT(s->start_offset <= s->stable_offset);
    ASSERT(s->stable_offset <= s->end_offset);
    ASSERT(IMPLIES(s->n_files > 0,
                   s->files[s->n_files - 1].end_offset <= s->end_offset));
    /* Only a copy up to a cut goes beyond the last stable offset. */
    ASSERT(IMPLIES(s->end_offset > s->stable_offset,
                   c->is_cut && c->phase != PHASE_STABLE));
    /* A copy from an earlier backup is neither extended nor used until it has
     * been compared with the cluster's log. */
    ASSERT(IMPLIES(c->inherited, !c->appendable && c->phase == PHASE_STABLE));
    ASSERT(IMPLIES(c->appendable, s->n_files > 0));
}

/* ---- targets ------------------------------------------------------------- */
static void start_over(struct log_copy *c, int64_t now_ms)
{
    struct backup_manifest_partition *s = &c->saved;
    s->n_files = 0;
    s->stable_offset = s->end_offset = s->start_offset;
    s->generation = c->generation;
    s->unchecked_gap = false;
    c->inherited = c->appendable = false;
    c->began_ms = now_ms;
    c->early_gap_ms = 0;
    c->phase = PHASE_STABLE;
}

/* Drops the files above the last stable offset and below the log start. Returns
 * the size of the remaining files. */
static int64_t trim_files(struct log_copy *c)
{
    struct backup_manifest_partition *s = &c->saved;
    int64_t size = 0;
    int32_t kept = 0;
    for (int32_t i = 0; i < s->n_files; i++) {
        if (s->files[i].end_offset > s->start_offset &&
            s->files[i].end_offset <= s->stable_offset) {
            size += s->files[i].size;
            s->files[kept++] = s->files[i];
        }
    }
    c->appendable = c->appendable && kept == s->n_files;
    s->n_files = kept;
    s->end_offset = s->stable_offset;
    return size;
}

static void advance_phase(struct log_copy *c)
{
    if (c->phase == PHASE_STABLE && !c->inherited &&
        c->saved.stable_offset >= c->stable_target) {
        c->phase =
            c->end_target > c->stable_target ? PHASE_SCAN_TAIL : PHASE_DONE;
        c->scan_offset = c->stable_target;
    } else if (c->phase == PHASE_SCAN_TAIL && c->scan_offset >= c->end_target) {
        c->phase = PHASE_COPY_TAIL;
        c->appendable = false;
    } else if (c->phase == PHASE_COPY_TAIL &&
               c->saved.end_offset >= c->end_target) {
        c->phase = PHASE_DONE;
    }
}

/* Whether `at_ms` is so soon after the copy began that no tombstone for a
 * copied record can have expired. */
static bool is_early(const struct log_copy *c, int64_t at_ms)
{
    return c->began_ms != 0 && at_ms - c->began_ms < c->tombstone_ms / 2;
}

void log_copy_aim(struct log_copy *c,
                  const struct backup_offsets_response_partition *now,
                  bool is_cut, int64_t now_ms)
{
    struct backup_manifest_partition *s = &c->saved;
    const struct backup_manifest_partition reported = {
        .start_offset = now->log_start_offset,
        .stable_offset = now->last_stable_offset,
        .tier = now->tier};
    int64_t start = keep_tier(c, &reported);
    bool went_back =
        start < s->start_offset || now->last_stable_offset < s->stable_offset;
    bool retention_lowered =
        c->early_gap_ms != 0 && !is_early(c, c->early_gap_ms);
    bool missed_tombstones = (s->unchecked_gap || retention_lowered) &&
                             now->generation != s->generation;
    s->start_offset = start;
    s->unchecked_gap = false;
    c->stable_target = now->last_stable_offset;
    c->end_target = is_cut ? now->high_watermark : now->last_stable_offset;
    c->generation = now->generation;
    c->is_cut = is_cut;
    c->gap_after_cut = false;
    c->phase = PHASE_STABLE;
    int64_t size = trim_files(c);
    bool mostly_garbage = c->inherited && c->compacted &&
                          (size - GARBAGE_BYTES_MIN) / 2 > now->size_bytes;
    if (went_back || missed_tombstones || mostly_garbage ||
        s->stable_offset <= s->start_offset) {
        start_over(c, now_ms);
    }
    txn_filter_clear(&c->tail);
    for (int32_t i = 0; is_cut && i < now->n_open_transactions; i++) {
        txn_filter_exclude(&c->tail, now->open_transactions[i].producer_id,
                           now->open_transactions[i].first_offset);
    }
    advance_phase(c);
    check_invariants(c);
}

int64_t log_copy_position(const struct log_copy *c)
{
    return c->phase == PHASE_SCAN_TAIL
               ? c->scan_offset
               : c->saved.end_offset - (c->inherited ? 1 : 0);
}

int64_t log_copy_remaining(const struct log_copy *c)
{
    return c->phase == PHASE_DONE ? 0 : c->end_target - c->saved.end_offset;
}

bool log_copy_confirm(struct log_copy *c, int64_t generation)
{
    if (generation == c->generation) {
        c->saved.unchecked_gap = false;
    }
    return generation == c->generation;
}

/* ---- fetched batches ----------------------------------------------------- */
/* Returns the size of the complete batches, ignoring a partial batch at the
 * end. Returns -1 if a batch is corrupt. */
static int64_t whole_size(const struct wire_records *records)
{
    int64_t at = 0;
    while (records->n - at >= BATCH_HEADER_SIZE) {
        struct batch_header h;
        size_t left = (size_t)(records->n - at);
        if (batch_header_read(records->p + at, left, &h) != ERR_OK ||
            h.last_offset_delta < 0 || h.base_offset.v < 0 ||
            h.base_offset.v >= INT64_MAX - INT32_MAX) {
            return -1;
        }
        if (batch_size(&h) > left) {
            break;
        }
        if (!batch_is_whole(records->p + at, batch_size(&h))) {
            return -1;
        }
        at += (int64_t)batch_size(&h);
    }
    return at;
}

static bool is_kept(struct log_copy *c, struct txn_filter *aborted,
                    const struct batch_header *h, const uint8_t *batch)
{
    if (c->phase == PHASE_SCAN_TAIL) {
        txn_filter_scan(&c->tail, h, batch);
        return false;
    }
    /* In the tail, filter every batch. A transaction that was open at the cut
     * may have committed since, and compaction then clears the transactional
     * flag of its batches. */
    if (c->phase == PHASE_COPY_TAIL) {
        return txn_filter_keeps(&c->tail, h);
    }
    return txn_filter_keeps_stable(aborted, h);
}

static void keep(struct chunk *chunk, const struct batch_header *h)
{
    struct backup_manifest_file *kept = &chunk->kept;
    if (kept->records == 0) {
        kept->first_offset = h->base_offset.v;
    }
    if (h->max_timestamp > kept->max_timestamp) {
        kept->max_timestamp = h->max_timestamp;
    }
    kept->end_offset = batch_last_offset(h).v + 1;
    kept->records += h->record_count;
}

static struct chunk select_batches(
    struct log_copy *c, const struct fetch_response_partition *fetched,
    size_t size, struct buffer *out)
{
    struct chunk chunk = {.kept.max_timestamp = -1,
                          .next = log_copy_position(c)};
    struct txn_filter aborted = {0};
    struct batch_header h;
    int64_t limit = c->phase == PHASE_STABLE ? c->stable_target : c->end_target;
    limit = c->is_cut ? limit : INT64_MAX;
    for (int32_t i = 0; i < fetched->n_aborted_transactions; i++) {
        txn_filter_exclude(&aborted,
                           fetched->aborted_transactions[i].producer_id,
                           fetched->aborted_transactions[i].first_offset);
    }
    for (size_t at = 0;
         chunk.next < limit &&
         batch_header_read(fetched->records.p + at, size - at, &h) == ERR_OK;
         at += batch_size(&h)) {
        const uint8_t *batch = fetched->records.p + at;
        int64_t end = batch_last_offset(&h).v + 1;
        /* Filter before skipping a batch that was already copied, because the
         * filter must see every marker. */
        bool kept = end <= limit && is_kept(c, &aborted, &h, batch);
        if (end <= chunk.next) {
            continue;
        }
        if (kept) {
            keep(&chunk, &h);
            buffer_append(out, batch, batch_size(&h));
        }
        chunk.gap = chunk.gap || h.base_offset.v > chunk.next ||
                    h.record_count <= h.last_offset_delta;
        chunk.next = end < limit ? end : limit;
        chunk.last_crc = h.crc;
    }
    txn_filter_clear(&aborted);
    return chunk;
}

/* A gap in the offsets may have held tombstones for copied records, whatever
 * the cleanup policy is now. Returns false if that cannot be ruled out. */
static bool accept_gap(struct log_copy *c, int64_t now_ms)
{
    c->gap_after_cut = c->is_cut;
    if (c->saved.n_files == 0 || c->phase != PHASE_STABLE) {
        return true;
    }
    if (is_early(c, now_ms)) {
        c->early_gap_ms = now_ms;
        return true;
    }
    c->saved.unchecked_gap = true;
    return c->generation == c->saved.generation;
}

static bool store(struct log_copy *c, const struct backup_manifest_file *kept,
                  struct copy_sink *sink)
{
    struct backup_manifest_partition *s = &c->saved;
    struct backup_manifest_file file = {.number = sink->next_file,
                                        .first_offset = kept->first_offset,
                                        .max_timestamp = -1};
    enum write_result result = WRITE_CANNOT_APPEND;
    if (c->appendable && !sink->cannot_append) {
        const struct backup_manifest_file *last = &s->files[s->n_files - 1];
        result = sink->write(sink->arg, last->number, last->size);
        sink->cannot_append = result == WRITE_CANNOT_APPEND;
    }
    bool is_new = result == WRITE_CANNOT_APPEND || result == WRITE_FILE_CLOSED;
    if (is_new) {
        result = sink->write(sink->arg, file.number, 0);
    }
    if (result != WRITE_DONE) {
        return false;
    }
    if (is_new) {
        sink->next_file++;
        s->files = mem_realloc(s->files, (size_t)++s->n_files * sizeof file);
    } else {
        file = s->files[s->n_files - 1];
    }
    file.end_offset = kept->end_offset;
    file.records += kept->records;
    file.size += (int64_t)sink->batches.size;
    file.crc = (int32_t)crc32c((uint32_t)file.crc, sink->batches.data,
                               sink->batches.size);
    if (kept->max_timestamp > file.max_timestamp) {
        file.max_timestamp = kept->max_timestamp;
    }
    s->files[s->n_files - 1] = file;
    c->appendable = file.size < DATA_FILE_BYTES;
    sink->records += kept->records;
    sink->bytes += (int64_t)sink->batches.size;
    return true;
}

static enum take_result take_batches(
    struct log_copy *c, const struct fetch_response_partition *fetched,
    size_t size, struct copy_sink *sink, int64_t now_ms)
{
    buffer_clear(&sink->batches);
    struct chunk chunk = select_batches(c, fetched, size, &sink->batches);
    if (chunk.next == log_copy_position(c)) {
        return TAKE_NOTHING;
    }
    if (chunk.gap && !accept_gap(c, now_ms)) {
        start_over(c, now_ms);
        return TAKE_ADVANCED;
    }
    if (c->phase == PHASE_SCAN_TAIL) {
        c->scan_offset = chunk.next;
        return TAKE_ADVANCED;
    }
    if (sink->batches.size > 0 && !store(c, &chunk.kept, sink)) {
        return TAKE_WRITE_FAILED;
    }
    sink->offsets += chunk.next - c->saved.end_offset;
    c->saved.end_offset = chunk.next;
    if (c->phase == PHASE_STABLE) {
        c->saved.stable_offset = chunk.next;
        c->saved.last_batch_crc = (int32_t)chunk.last_crc;
    }
    return TAKE_ADVANCED;
}

enum take_result log_copy_take(struct log_copy *c,
                               const struct fetch_response_partition *fetched,
                               struct copy_sink *sink, int64_t now_ms)
{
    struct batch_header first;
    enum take_result result = TAKE_ADVANCED;
    ASSERT(c->phase != PHASE_DONE);
    int64_t size = whole_size(&fetched->records);
    if (size <= 0 ||
        batch_header_read(fetched->records.p, (size_t)size, &first) != ERR_OK) {
        return size == 0 ? TAKE_NOTHING : TAKE_CORRUPT;
    }
    if (!c->inherited) {
        result = take_batches(c, fetched, (size_t)size, sink, now_ms);
    } else if (first.crc == (uint32_t)c->saved.last_batch_crc &&
               batch_last_offset(&first).v == log_copy_position(c)) {
        c->inherited = false;
        result = take_batches(c, fetched, (size_t)size, sink, now_ms);
        result = result == TAKE_NOTHING ? TAKE_ADVANCED : result;
    } else {
        start_over(c, now_ms); /* the log was compacted, or rolled back */
    }
    advance_phase(c);
    check_invariants(c);
    return result;
}

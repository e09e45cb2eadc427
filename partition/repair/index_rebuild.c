/* The old index is copied entry by entry. For each run of corrupt slots, the
 * intact entries on both sides show which part of the .log file to scan. That
 * part is scanned twice: first to count the batches and check their checksum
 * chain, and then to write the new slots. */
#include "partition/repair/index_rebuild.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/disk_space.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/repair/batch_scan.h"
#include "partition/repair/foreign_segment.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/tail.h"
#include "partition/txn/producer_state.h"

#define WRITE_BYTES ((size_t)64 << 10)
#define CREATE (ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE)
#define ANY_SLOT UINT64_MAX

/* The boundary between two entries: its index slot, and its byte position in
 * the .log file. */
struct boundary {
    uint64_t slot, position;
    kafka_offset next;
    log_index index; /* the preceding entry's index; 0: unknown */
    uint64_t chain;
    raft_term_t term; /* an adjacent entry's term */
};

/* Replays batches to find where aborted transactions began. */
struct transactions {
    struct producers *producers; /* NULL until an abort marker needs them */
    size_t segment;              /* the next segment to open */
    struct read_window log;
    struct batch_scan scan;
};

struct rebuild {
    struct index_rebuild *job;
    struct segment *segment;
    bool active;
    struct segment_view old;
    struct read_window log, side;
    struct side_head head;
    struct boundary at, end;
    struct transactions transactions;
    struct env_file *out;
    struct buffer slots; /* unwritten slots, which end at at.slot */
    uint64_t aborted_slot;
    int64_t running_max;
    /* Dropped offsets that have not been reported in the broker's log yet. */
    kafka_offset dropped_from, dropped_end;
    enum err status; /* the first failure */
};

static bool succeeds(struct rebuild *b, enum err e)
{
    b->status = b->status == ERR_OK ? e : b->status;
    return b->status == ERR_OK;
}

static bool require(struct rebuild *b, bool condition)
{
    return succeeds(b, condition ? ERR_OK : ERR_CORRUPT);
}

/* Whether a read succeeded. Corrupt or missing data is expected here, so only
 * other errors fail the rebuild. */
static bool found(struct rebuild *b, enum err e)
{
    return e != ERR_CORRUPT && e != ERR_NOT_FOUND && succeeds(b, e);
}

static bool open_file(struct rebuild *b, const struct segment *s,
                      const char *suffix, int flags, struct env_file **out)
{
    char path[LIMIT_PATH];
    segment_file(path, b->job->dir, s, suffix);
    enum err e = env_file_open(b->job->env, path, flags, out);
    return succeeds(b, e == ERR_NOT_FOUND ? ERR_CORRUPT : e);
}

/* ---- boundaries ---------------------------------------------------------- */
static struct boundary boundary_after(const struct side_entry *e, uint64_t slot)
{
    return (struct boundary){
        .slot = slot + side_slots(e->type, e->size),
        .position = e->position + (e->type == ENTRY_DATA ? e->size : 0),
        .next = {side_last_offset(e).v + 1},
        .index = e->index,
        .chain = e->chain,
        .term = e->term};
}

static struct boundary boundary_before(const struct side_entry *e,
                                       uint64_t slot)
{
    return (struct boundary){
        .slot = slot,
        .position = e->position,
        .next = e->base_offset,
        .index = {e->index.v - (e->gone > 0 ? e->gone : 1)},
        .chain = side_chain_before(e),
        .term = e->term};
}

static enum err read_head(const struct index_rebuild *job,
                          const struct segment *s, struct side_head *out)
{
    struct segment_view v = {
        .env = job->env, .dir = job->dir, .group = &job->group, .segment = *s};
    enum err e = segment_view_open(&v, false);
    e = e == ERR_OK ? segment_read_head(&v, out) : e;
    segment_view_close(&v);
    return e;
}

static bool read_last_entry(struct rebuild *b, const struct segment *s,
                            struct side_entry *out)
{
    struct segment_view v = {.env = b->job->env,
                             .dir = b->job->dir,
                             .group = &b->job->group,
                             .segment = *s};
    uint64_t size = 0, slot = 0;
    if (found(b, segment_view_open(&v, false)) &&
        found(b, env_file_size(v.side.file, &size))) {
        slot = s->slots > 0 ? s->slots : side_slots_in(size);
    }
    bool ok = slot-- > 1 && found(b, segment_read_entry(&v, &slot, out)) &&
              side_last_offset(out).v + 1 == s->end.v;
    segment_view_close(&v);
    return ok;
}

/* Reads `n` slots of the old index. Returns NULL if the index is too short. */
static const uint8_t *old_slots(struct rebuild *b, uint64_t slot, uint64_t n)
{
    const uint8_t *bytes = NULL;
    size_t got = 0;
    return slot + n <= b->old.segment.slots &&
                   succeeds(b, read_window_get(&b->side, side_offset(slot),
                                               n * SIDE_SLOT, &bytes, &got)) &&
                   got == n * SIDE_SLOT
               ? bytes
               : NULL;
}

/* Whether an intact entry begins at this slot. */
static bool old_entry(struct rebuild *b, uint64_t slot, struct side_entry *e)
{
    const uint8_t *bytes = old_slots(b, slot, 1);
    uint8_t *payload;
    if (bytes == NULL || side_entry_read(bytes, e) != ERR_OK) {
        return false;
    }
    if (e->type != ENTRY_DATA) {
        if (!found(b, segment_read_payload(&b->old, slot, e, &payload))) {
            return false;
        }
        mem_free(payload);
    }
    return true;
}

/* Determines where the segment starts. Returns whether the old index's header
 * is intact. */
static bool find_start(struct rebuild *b)
{
    const struct segment *s = b->segment;
    struct side_entry e;
    bool intact = found(b, read_head(b->job, s, &b->head));
    if (!intact) {
        struct boundary start = {.index = {s->base.v == 0 ? 1 : 0}};
        if (s > b->job->segments && read_last_entry(b, s - 1, &e)) {
            start = boundary_after(&e, 0);
        } else if (s->base.v > 0 && old_entry(b, 1, &e)) {
            start = boundary_before(&e, 1);
        }
        b->head = (struct side_head){.base = s->base,
                                     .first = {start.index.v + 1},
                                     .group = b->job->group,
                                     .chain = start.chain,
                                     .compaction = s->compaction};
    }
    b->at = (struct boundary){.slot = 1,
                              .next = s->base,
                              .index = {b->head.first.v - 1},
                              .chain = b->head.chain};
    return intact;
}

static void find_end(struct rebuild *b)
{
    const struct segment *s = b->segment;
    struct side_head next;
    b->end = (struct boundary){.slot = s->slots > 0 ? s->slots : ANY_SLOT,
                               .position = s->bytes,
                               .next = s->end,
                               .index = b->job->state.index,
                               .chain = b->job->state.chain};
    if (s->slots == 0) {
        succeeds(b, env_file_size(b->log.file, &b->end.position));
    }
    if (!b->active && succeeds(b, read_head(b->job, s + 1, &next))) {
        b->end.index.v = next.first.v - 1;
        b->end.chain = next.chain;
    }
}

/* ---- writing ------------------------------------------------------------- */
static void write_at(struct rebuild *b, struct env_file *file, void *bytes,
                     size_t size, uint64_t position)
{
    struct iovec iov = {bytes, size};
    if (size > 0 && b->status == ERR_OK) {
        b->status = env_file_pwritev(file, &iov, 1, position, file != b->out);
    }
}

static void write_slots(struct rebuild *b)
{
    write_at(b, b->out, b->slots.data, b->slots.size,
             side_offset(b->at.slot) - b->slots.size);
    buffer_clear(&b->slots);
}

static uint8_t *new_slot(struct rebuild *b)
{
    uint8_t *slot = buffer_reserve(&b->slots, SIDE_SLOT);
    buffer_added(&b->slots, SIDE_SLOT);
    return slot;
}

/* Writes the entry's first slot. The caller adds any continuation slots. */
static void put_entry(struct rebuild *b, struct side_entry *e)
{
    if (b->slots.size >= WRITE_BYTES) {
        write_slots(b);
    }
    if (e->max_timestamp > b->running_max) {
        b->running_max = e->max_timestamp;
    }
    e->running_max = b->running_max;
    side_link_aborted(e, b->at.slot, &b->aborted_slot);
    side_entry_write(e, new_slot(b));
    b->at = boundary_after(e, b->at.slot);
}

/* Builds a gap entry that stands for `gone` missing entries and ends at
 * `to`. */
static struct side_entry gap_to(const struct rebuild *b,
                                const struct boundary *to, uint64_t gone)
{
    return (struct side_entry){.type = ENTRY_NOOP,
                               .gone = gone,
                               .index = {b->at.index.v + gone},
                               .term = to->term,
                               .base_offset = to->next,
                               .position = to->position,
                               .chain = to->chain,
                               .producer_id = -1,
                               .producer_epoch = -1,
                               .base_sequence = -1,
                               .last_offset_delta = -1,
                               .max_timestamp = -1};
}

/* Whether a gap between two boundaries means that records were lost. Compaction
 * skips offsets, but never bytes of the file. If the segment list is lost, a
 * whole segment may be missing after the current segment. */
static bool is_loss(const struct rebuild *b, const struct boundary *from,
                    const struct boundary *to)
{
    return to->position > from->position || b->head.compaction == 0 ||
           to->slot == ANY_SLOT;
}

static void log_dropped(const struct rebuild *b)
{
    if (b->dropped_end.v > b->dropped_from.v) {
        log_warn("partition",
                 "%s: forced recovery drops the corrupt or missing records at "
                 "offsets %lld to %lld",
                 b->job->name, (long long)b->dropped_from.v,
                 (long long)b->dropped_end.v - 1);
    }
}

static void put_gap(struct rebuild *b, const struct boundary *to, uint64_t gone)
{
    struct side_entry e = gap_to(b, to, gone);
    e.dropped = is_loss(b, &b->at, to);
    if (e.dropped && require(b, b->job->mode == SALVAGE_DROP)) {
        if (b->dropped_end.v != b->at.next.v) {
            log_dropped(b);
            b->dropped_from = b->at.next;
        }
        b->dropped_end = to->next;
    }
    put_entry(b, &e);
}

/* Writes placeholder entries into the slots and Raft indexes of lost entries
 * that were not batches. */
static void put_placeholders(struct rebuild *b, uint64_t slots,
                             uint64_t indexes, uint64_t chain)
{
    static const uint8_t zeros[SIDE_CONTINUATION_BYTES];
    while (slots > 0 && require(b, indexes > 0)) {
        uint64_t n = (slots + indexes - 1) / indexes;
        struct side_entry e = gap_to(b, &b->at, slots == 1 ? indexes : 1);
        slots -= n;
        indexes -= e.gone;
        e.chain = chain;
        e.rewritten = n > 1;
        e.gone = n > 1 ? 0 : e.gone;
        for (uint64_t i = 1; i < n; i++) {
            e.size += sizeof zeros;
            e.payload_crc = crc32c(e.payload_crc, zeros, sizeof zeros);
        }
        put_entry(b, &e);
        for (uint32_t i = 1; i < n; i++) {
            side_continuation_write(zeros, sizeof zeros, i, new_slot(b));
        }
    }
}

/* ---- aborted transactions ------------------------------------------------ */
static void transactions_close(struct transactions *t)
{
    if (t->log.file != NULL) {
        env_file_close(t->log.file);
    }
    read_window_free(&t->log);
}

static void transactions_open_next(struct rebuild *b)
{
    struct transactions *t = &b->transactions;
    const struct segment *s = &b->job->segments[t->segment++];
    bool drops = b->job->mode == SALVAGE_DROP;
    transactions_close(t);
    t->scan = (struct batch_scan){.log = &t->log, .skips = drops};
    if (require(b, s <= b->segment) && s->end.v > b->head.stable.v &&
        open_file(b, s, "log", drops ? CREATE : ENV_FILE_READ, &t->log.file)) {
        t->scan.next = s->base;
        t->scan.end = s->end;
        t->scan.compacted = s->compaction != 0;
        t->scan.end_position = s->bytes;
        if (s->slots == 0) {
            succeeds(b, env_file_size(t->log.file, &t->scan.end_position));
        }
    }
}

/* Returns the first offset of the transaction that ends at `marker`. Call with
 * ascending marker offsets. */
static kafka_offset transaction_start(struct rebuild *b, kafka_offset marker)
{
    struct transactions *t = &b->transactions;
    kafka_offset began = {-1};
    if (t->producers == NULL) {
        t->producers = producers_new();
    }
    while (b->status == ERR_OK && t->scan.next.v <= marker.v) {
        struct side_entry e;
        struct batch_header h;
        enum err status = batch_scan_next(&t->scan, &e);
        if (status == ERR_NOT_FOUND) {
            transactions_open_next(b);
        } else if (succeeds(b, status) &&
                   (e.attributes & BATCH_TRANSACTIONAL) != 0) {
            struct control_batch control = side_entry_control(&e);
            side_entry_header(&e, &h);
            began = producers_apply(t->producers, &h, &control, 0);
        }
    }
    return began;
}

/* ---- runs of corrupt slots ----------------------------------------------- */
struct run {
    struct boundary end;
    /* The term of all batches in the run; 0: use each batch's leader epoch. */
    raft_term_t term;
    uint64_t entries;       /* the number of batches and gaps */
    uint64_t spare_indexes; /* unused Raft indexes, given to the first gap */
    bool exact; /* the checksum chain proves that no entry is lost */
};

static void run_gap(struct rebuild *b, struct run *run,
                    const struct boundary *from, const struct boundary *to,
                    bool writes)
{
    if (from->position == to->position && from->next.v == to->next.v) {
        return;
    }
    run->entries++;
    if (writes) {
        put_gap(b, to, 1 + run->spare_indexes);
        run->spare_indexes = 0;
    }
}

static void run_walk(struct rebuild *b, struct run *run, bool writes)
{
    struct boundary at = b->at;
    struct side_entry e;
    struct batch_scan scan = {.log = &b->log,
                              .position = at.position,
                              .end_position = run->end.position,
                              .next = at.next,
                              .end = run->end.next,
                              .compacted = b->head.compaction != 0,
                              .skips = b->job->mode == SALVAGE_DROP};
    enum err status;
    run->entries = 0;
    while ((status = batch_scan_next(&scan, &e)) != ERR_NOT_FOUND &&
           succeeds(b, status)) {
        struct boundary before = boundary_before(&e, 0);
        run_gap(b, run, &at, &before, writes);
        run->entries++;
        e.index.v = (writes ? b->at.index.v : at.index.v) + 1;
        e.term = run->term.v != 0 ? run->term : e.term;
        e.rewritten = writes && !run->exact;
        e.chain = e.rewritten ? run->end.chain
                              : side_chain(at.chain, e.index, e.term, e.type,
                                           e.size, e.payload_crc);
        at = boundary_after(&e, 0);
        if (writes && e.control == CONTROL_ABORT) {
            e.aborted_from = transaction_start(b, e.base_offset);
        }
        if (writes) {
            put_entry(b, &e);
        }
    }
    run_gap(b, run, &at, &run->end, writes);
    run->exact = at.index.v == run->end.index.v && at.chain == run->end.chain;
}

/* Finds the end of a run of corrupt slots: the next intact entry. A gap entry
 * does not record where it begins, so it becomes part of the run. */
static struct boundary run_find_end(struct rebuild *b)
{
    struct side_entry e;
    for (uint64_t slot = b->at.slot + 1;
         slot < b->old.segment.slots && b->status == ERR_OK; slot++) {
        if (old_entry(b, slot, &e) && e.index.v > b->at.index.v + 1 &&
            e.index.v <= b->end.index.v && e.position >= b->at.position &&
            e.base_offset.v >= b->at.next.v) {
            return e.gone > 0 ? boundary_after(&e, slot)
                              : boundary_before(&e, slot);
        }
    }
    return b->end;
}

/* Fills the run's unused slots and Raft indexes with placeholders. The
 * placeholders precede the batches, so that a restart replays too many batches
 * rather than too few. */
static void run_pad(struct rebuild *b, struct run *run)
{
    const struct index_rebuild *job = b->job;
    bool any = run->end.slot == ANY_SLOT;
    uint64_t slots = any ? run->entries : run->end.slot - b->at.slot;
    if (!require(b, job->mode > SALVAGE_EXACT && slots >= run->entries)) {
        return;
    }
    slots -= run->entries;
    uint64_t least = run->entries + (slots > 0);
    if (b->at.index.v == 0 && require(b, run->end.index.v > least)) {
        b->at.index.v = run->end.index.v - least;
        b->head.first.v = b->at.index.v + 1;
    }
    if (!require(b, run->end.index.v >= b->at.index.v + least)) {
        return;
    }
    uint64_t indexes = run->end.index.v - b->at.index.v - run->entries;
    slots += any && indexes > 0;
    /* More slots than Raft indexes means that a lost entry had a payload. Its
     * state is lost too, unless memory or the snapshot has it. */
    bool loses_state = slots > indexes && b->active && !job->state_in_memory &&
                       run->end.slot > job->state.snapshot_slot;
    if (require(b, !loses_state || job->mode >= SALVAGE_UNCLEAN)) {
        put_placeholders(b, slots, indexes, run->end.chain);
        run->spare_indexes = slots == 0 ? indexes : 0;
    }
}

static void rebuild_run(struct rebuild *b)
{
    struct run run = {.end = run_find_end(b)};
    run_walk(b, &run, false);
    if (!run.exact && b->job->state.mirror.phase != MIRROR_PHASE_NONE) {
        /* Mirrored batches carry the source's leader epochs, not Raft terms.
         * Try again with the term of an adjacent entry. */
        run.term = b->at.term.v != 0 ? b->at.term : run.end.term;
        run_walk(b, &run, false);
    }
    if (!run.exact) {
        run_pad(b, &run);
    }
    run_walk(b, &run, true);
    require(b, b->at.index.v == run.end.index.v &&
                   (run.end.slot == ANY_SLOT || b->at.slot == run.end.slot));
}

/* ---- intact slots -------------------------------------------------------- */
/* Rebuilds a corrupt transaction marker from its index slot, which has all of
 * the marker's fields. Dropping it would change the transaction's outcome. */
static void recreate_marker(struct rebuild *b, struct side_entry *e)
{
    struct batch_builder builder;
    struct control_batch control = side_entry_control(e);
    struct buffer made = {0};
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&builder, CODEC_NONE);
    control_batch_make(&builder, e->producer_id, e->producer_epoch, &control,
                       e->max_timestamp, &batch, &size);
    buffer_append(&made, batch, size);
    batch_stamp(
        batch, size, e->base_offset, (int32_t)e->term.v,
        (e->attributes & BATCH_APPEND_TIME) != 0 ? e->max_timestamp : -1,
        e->max_timestamp, made.data);
    uint32_t crc = crc32c(0, made.data, size);
    if (size == e->size &&
        (crc == e->payload_crc || b->job->mode == SALVAGE_DROP)) {
        e->rewritten = e->rewritten || crc != e->payload_crc;
        e->payload_crc = crc;
        e->head_crc = crc32c(0, made.data, BATCH_CRC_FROM);
        succeeds(b, stored_file_clear_unreadable(b->log.file, e->position, size,
                                                 NULL));
        write_at(b, b->log.file, made.data, size, e->position);
    }
    buffer_free(&made);
    batch_builder_free(&builder);
}

static bool batch_is_corrupt(struct rebuild *b, const struct side_entry *e)
{
    const uint8_t *batch = NULL;
    size_t got = 0;
    return b->job->checks_batches && e->type == ENTRY_DATA &&
           succeeds(b, read_window_get(&b->log, e->position, e->size, &batch,
                                       &got)) &&
           (got < e->size || !segment_batch_is(batch, e));
}

static void copy_entry(struct rebuild *b, struct side_entry *e)
{
    struct boundary after = boundary_after(e, b->at.slot);
    uint64_t slot = b->at.slot + 1, n = after.slot - slot;
    if (batch_is_corrupt(b, e)) {
        /* A marker with a delete horizon need not be recreated: compaction has
         * already resolved its transaction. */
        if (e->control != CONTROL_NONE &&
            (e->attributes & BATCH_DELETE_HORIZON) == 0) {
            recreate_marker(b, e);
        } else if (b->job->mode == SALVAGE_DROP) {
            put_gap(b, &after, 1);
            return;
        }
    }
    put_entry(b, e);
    const uint8_t *payload = n > 0 ? old_slots(b, slot, n) : NULL;
    if (n > 0 && require(b, payload != NULL)) {
        buffer_append(&b->slots, payload, n * SIDE_SLOT);
    }
}

/* ---- one segment --------------------------------------------------------- */
static bool next_entry(struct rebuild *b, const struct boundary *at,
                       struct side_entry *e)
{
    return old_entry(b, at->slot, e) && side_follows(e, at->index, at->chain);
}

static bool slots_are_intact(struct rebuild *b)
{
    struct boundary at = b->at;
    struct side_entry e;
    while (next_entry(b, &at, &e)) {
        at = boundary_after(&e, at.slot);
    }
    return at.slot == b->end.slot;
}

static void save_tail(struct rebuild *b)
{
    uint8_t block[ENV_BLOCK_SIZE];
    size_t size = b->end.position % ENV_BLOCK_SIZE, got = 0;
    if (succeeds(b, env_file_pread(b->log.file, block, size,
                                   b->end.position - size, &got)) &&
        require(b, got == size)) {
        succeeds(b, tail_save(b->out, &b->job->state, block));
    }
}

static void write_index(struct rebuild *b)
{
    uint8_t head[SIDE_SLOT];
    struct side_entry e;
    succeeds(b, removal_cut(b->out, 0));
    while (b->status == ERR_OK && b->at.index.v < b->end.index.v) {
        if (next_entry(b, &b->at, &e)) {
            copy_entry(b, &e);
        } else {
            rebuild_run(b);
        }
    }
    require(b, b->at.index.v == b->end.index.v && b->at.chain == b->end.chain &&
                   b->at.next.v == b->end.next.v);
    require(b, b->end.slot == ANY_SLOT || (b->at.slot == b->end.slot &&
                                           b->at.position == b->end.position));
    write_slots(b);
    side_head_write(&b->head, head);
    write_at(b, b->out, head, sizeof head, 0);
    if (b->active) {
        save_tail(b);
    }
    succeeds(b, env_file_sync(b->out));
}

static void replace_index(struct rebuild *b)
{
    struct index_rebuild *job = b->job;
    char from[LIMIT_PATH], to[LIMIT_PATH];
    if (!open_file(b, b->segment, "rebuilt", CREATE, &b->out)) {
        return;
    }
    write_index(b);
    env_file_close(b->out);
    segment_file(from, job->dir, b->segment, "rebuilt");
    segment_file(to, job->dir, b->segment, "side");
    if (b->status != ERR_OK ||
        !succeeds(b, removal_replace(job->env, from, to))) {
        removal_discard(job->env, from, REMOVAL_UNFINISHED);
        return;
    }
    /* Make the rename durable, because later flushes write to the new file. */
    succeeds(b, env_dir_sync(job->env, job->dir) == ERR_OK ? ERR_OK : ERR_IO);
    if (b->active) {
        job->state.aborted_slot = b->aborted_slot;
    } else if (b->segment->slots == 0) {
        b->segment->slots = b->at.slot;
        b->segment->bytes = b->at.position;
        b->segment->max_timestamp = b->running_max;
        b->segment->compaction = b->head.compaction;
    }
    log_dropped(b);
    log_warn("partition", "%s: rebuilt the segment index %s from the log",
             job->name, to);
}

/* The rebuild is one step, so it cannot give way once it has begun. */
static void replace_index_if_it_fits(struct rebuild *b)
{
    struct disk_copy copy = {0};
    struct disk_disposable old = {0};
    uint64_t slots =
        b->segment->slots > 0 ? b->segment->slots : b->old.segment.slots + 1;
    uint64_t bytes = side_offset(slots);
    if (!disk_copy_reserve(&copy, b->job->space, DISK_REQUIRED, bytes)) {
        b->job->lacking_bytes = bytes;
        b->status = ERR_NOSPACE;
        return;
    }
    replace_index(b);
    disk_copy_wrote(&copy, bytes);
    disk_copy_end(&copy, &old, bytes);
    disk_disposable_deleted(&old);
}

static bool open_old_files(struct rebuild *b)
{
    const struct segment *s = b->segment;
    struct segment_view *v = &b->old;
    bool drops = b->job->mode == SALVAGE_DROP;
    uint64_t log_size = 0, side_size = 0;
    if (!open_file(b, s, "log", drops ? CREATE : CREATE & ~ENV_FILE_CREATE,
                   &v->log.file) ||
        !open_file(b, s, "side", CREATE, &v->side.file) ||
        !succeeds(b, env_file_size(v->log.file, &log_size)) ||
        !succeeds(b, env_file_size(v->side.file, &side_size))) {
        return false;
    }
    if (drops && log_size < s->bytes) {
        write_at(b, v->log.file, &(uint8_t){0}, 1, s->bytes - 1);
        succeeds(b, env_dir_sync(b->job->env, b->job->dir));
    }
    if (b->active) {
        found(b, tail_repair(v->log.file, v->side.file, &b->job->state,
                             b->job->name));
    }
    v->segment.slots = side_slots_in(side_size);
    if (s->slots > 0 && s->slots < v->segment.slots) {
        v->segment.slots = s->slots;
    }
    b->log.file = v->log.file;
    b->side.file = v->side.file;
    return b->status == ERR_OK;
}

static enum err rebuild_segment(struct index_rebuild *job, size_t i)
{
    struct rebuild b = {.job = job,
                        .segment = &job->segments[i],
                        .active = i + 1 == job->n_segments,
                        .running_max = -1};
    if (open_old_files(&b)) {
        bool has_head = find_start(&b);
        find_end(&b);
        if ((job->checks_batches || !has_head || !slots_are_intact(&b)) &&
            b.status == ERR_OK) {
            replace_index_if_it_fits(&b);
        }
    }
    if (b.transactions.producers != NULL) {
        producers_free(b.transactions.producers);
    }
    transactions_close(&b.transactions);
    read_window_free(&b.log);
    read_window_free(&b.side);
    segment_view_close(&b.old);
    buffer_free(&b.slots);
    return b.status;
}

enum err index_rebuild(struct index_rebuild *job, size_t i)
{
    struct side_head head;
    bool checks_batches = job->checks_batches;
    size_t end = i + 1;
    ASSERT(i < job->n_segments);
    enum err e = foreign_segment_save(job, i);
    /* A segment's end comes from the next segment's header. So first rebuild
     * any following segments with corrupt headers, last to first. */
    while (e == ERR_OK && end < job->n_segments &&
           read_head(job, &job->segments[end], &head) == ERR_CORRUPT) {
        e = foreign_segment_save(job, end++);
    }
    job->changed_end = end;
    while (e == ERR_OK && end-- > i) {
        job->checks_batches = checks_batches && end == i;
        e = rebuild_segment(job, end);
    }
    return e;
}

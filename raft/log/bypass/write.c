/* Writes a planned round (wal_bypass.h) on the WAL's thread. Record data goes
 * directly to the segment files, in runs of whole blocks. The WAL gets one
 * combined flush without that data, which is built in the buffer `image`. */
#include "base/assert.h"
#include "base/crc32c.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_internal.h"

#define STAGE_BYTES ((uint32_t)MEM_HUGE_PAGE)

/* ---- the runs ------------------------------------------------------------ */
/* The runs whose files are open. Direct I/O needs aligned memory, so their
 * bytes are first copied to the buffer `stage`. */
struct batch {
    struct env *env;
    uint8_t *stage;
    uint32_t staged;
    uint64_t began_ns;
    /* Each has room for the WAL's own operation, after those of the runs. */
    struct env_file_op writes[WAL_BYPASS_RUNS_MAX + 1];
    struct env_file_op syncs[WAL_BYPASS_RUNS_MAX + 1];
    unsigned n_writes, n_files;
};

static enum err batch_write(struct batch *b)
{
    enum err e = env_file_batch(b->env, b->writes, b->n_writes);
    b->n_writes = b->staged = 0;
    return e;
}

/* Stages bytes that belong at `offset` of `file`. */
static enum err batch_put(struct batch *b, struct env_file *file,
                          uint64_t offset, const struct bypass_piece *piece)
{
    enum err e = ERR_OK;
    for (uint32_t done = 0; done < piece->size && e == ERR_OK;) {
        uint32_t n =
            (uint32_t)wal_min(piece->size - done, STAGE_BYTES - b->staged);
        if (b->n_writes == 0 || b->writes[b->n_writes - 1].file != file) {
            b->writes[b->n_writes++] =
                (struct env_file_op){.file = file,
                                     .data = b->stage + b->staged,
                                     .offset = offset + done};
        }
        memcpy(b->stage + b->staged, piece->data + done, n);
        b->writes[b->n_writes - 1].size += n;
        b->staged += n;
        done += n;
        if (b->staged == STAGE_BYTES) {
            e = batch_write(b);
        }
    }
    return e;
}

/* Writes the run through the page cache, which needs no aligned copy. */
static enum err write_cached(struct env_file *file,
                             const struct bypass_run *run)
{
    struct iovec *iov = mem_alloc(run->n_pieces * sizeof *iov);
    uint64_t size = 0;
    for (uint32_t k = 0; k < run->n_pieces; k++) {
        const struct bypass_piece *piece = &run->pieces[k];
        iov[k] = (struct iovec){(void *)(uintptr_t)piece->data, piece->size};
        size += piece->size;
    }
    ASSERT(size == run->to - run->from);
    enum err e =
        env_file_pwritev(file, iov, (int)run->n_pieces, run->from, false);
    mem_free(iov);
    return e;
}

/* A recycled file needs no allocation, which would cost a journal commit. */
static void allocate_ahead(struct env_file *file, const struct bypass_run *run)
{
    uint64_t size;
    if (run->allocate_to > 0 &&
        (env_file_size(file, &size) != ERR_OK || size < run->allocate_to)) {
        env_file_allocate(file, run->from, run->allocate_to - run->from);
    }
}

static enum err batch_add(struct batch *b, const struct bypass_run *run)
{
    struct env_file *file;
    uint64_t offset = run->from;
    int mode = run->cached ? ENV_FILE_CACHED : ENV_FILE_DIRECT;
    enum err e = env_file_open(b->env, run->path, ENV_FILE_WRITE | mode, &file);
    if (e != ERR_OK) {
        return e;
    }
    b->syncs[b->n_files++] = (struct env_file_op){.file = file};
    allocate_ahead(file, run);
    if (run->cached) {
        return write_cached(file, run);
    }
    for (uint32_t k = 0; k < run->n_pieces && e == ERR_OK; k++) {
        e = batch_put(b, file, offset, &run->pieces[k]);
        offset += run->pieces[k].size;
    }
    ASSERT(e != ERR_OK || offset == run->to);
    return e;
}

static uint32_t run_crc(const struct bypass_run *run)
{
    uint32_t crc = 0;
    for (uint32_t k = 0; k < run->n_pieces; k++) {
        const struct bypass_piece *piece = &run->pieces[k];
        crc = piece->crc != 0 && piece->size >= CRC32C_JOIN_MIN
                  ? crc32c_join(crc, piece->crc, piece->size)
                  : crc32c(crc, piece->data, piece->size);
    }
    return crc;
}

/* Leaves the last writes in the batch. */
static enum err runs_add(struct batch *b, const struct wal_round *round)
{
    enum err e = ERR_OK;
    for (struct wal_run *r = round->runs; r != NULL && e == ERR_OK;
         r = r->next) {
        e = batch_add(b, &r->run);
        r->crc = round->runs_first ? 0 : run_crc(&r->run);
    }
    return e;
}

static void batch_close(struct batch *b)
{
    for (unsigned k = 0; k < b->n_files; k++) {
        env_file_close(b->syncs[k].file);
    }
}

static void stage_prepare(struct wal_bypass *b)
{
    if (b->stage == NULL) {
        b->stage = mem_alloc_huge();
        b->stage_is_huge = b->stage != NULL;
    }
    if (b->stage == NULL) {
        b->stage = mem_alloc_aligned(WAL_BLOCK, STAGE_BYTES);
    }
}

/* ---- the combined WAL flush ---------------------------------------------- */
/* Builds the WAL's reference to a bypassed entry, except for its bytes and
 * their checksum. Returns false if the entry must be logged in full. */
static bool reference_of(const struct wal *wal, const struct wal_candidate *e,
                         struct wal_reference *out)
{
    if (e->run == NULL) {
        return false;
    }
    const struct bypass_run *run = &e->run->run;
    uint64_t end = e->offset + e->size;
    uint64_t from = e->offset > run->from ? e->offset : run->from;
    uint64_t to = e->size >= WAL_BYPASS_LARGE ? end - end % WAL_BLOCK
                                              : wal_min(end, run->to);
    const char *path = run->path + wal_bypass_root_bytes(wal);
    ASSERT(from - e->offset < WAL_BLOCK && end - to < WAL_BLOCK);
    *out = (struct wal_reference){
        .size = e->size,
        .offset = e->offset,
        .path = path,
        .path_bytes = (uint16_t)strlen(path),
        .head_bytes = (uint16_t)(from - e->offset),
        .tail_bytes = (uint16_t)(end - to),
        .has_run = !wal->bypass.round.runs_first && !e->run->described,
        .run = {run->from, run->to, run->durable_size, e->run->crc}};
    return wal_reference_bytes(out) < e->size;
}

/* Allocates the buffer for the round's combined WAL flush. The size is an
 * upper bound: it counts a run check for every entry, but each run needs only
 * one. */
static void combined_flush_reserve(struct wal *wal)
{
    struct wal_bypass *b = &wal->bypass;
    uint64_t bytes = b->round.length;
    for (uint32_t k = 0; k < b->round.n_entries; k++) {
        struct wal_reference r;
        if (reference_of(wal, &b->round.entries[k], &r)) {
            bytes -= wal_frame_bytes(r.size) -
                     wal_frame_bytes(wal_reference_bytes(&r));
        }
    }
    if (b->image_capacity < bytes) {
        mem_discard(b->image);
        mem_free_aligned(b->image);
        b->image_capacity = (uint32_t)wal_align(bytes, WAL_BYPASS_LARGE);
        b->image = mem_alloc_aligned(WAL_BLOCK, b->image_capacity);
    }
}

/* Turns the entry's frame into a reference, whose payload is at `out`. */
static void frame_replace(struct wal_frame *frame, struct wal_reference *r,
                          uint8_t *out)
{
    r->crc = frame->payload_crc;
    r->head = frame->payload;
    r->tail = frame->payload + frame->size - r->tail_bytes;
    wal_reference_encode(r, out);
    frame->type = WAL_FRAME_BYPASS;
    frame->size = wal_reference_bytes(r);
    frame->payload_crc = crc32c(0, out, frame->size);
}

/* Copies the frames of one flush to `to`, and returns their end. *next is the
 * index of the round's next unprocessed entry. */
static uint8_t *combined_flush_add(const struct wal *wal,
                                   const struct wal_flush *flush,
                                   uint32_t *next, uint8_t *to)
{
    const struct wal_round *round = &wal->bypass.round;
    const uint8_t *from = flush->data + WAL_FLUSH_HEADER;
    for (uint32_t k = 0; k < flush->n_frames; k++) {
        struct wal_frame frame;
        struct wal_reference r;
        uint64_t position = flush->position + k;
        uint64_t length = wal_frame_peek(from, &frame);
        bool listed = *next < round->n_entries &&
                      round->entries[*next].position == position;
        if (listed && reference_of(wal, &round->entries[*next], &r)) {
            round->entries[*next].run->described = true;
            frame_replace(&frame, &r, to + WAL_FRAME_HEADER);
            wal_frame_write(to, &frame, flush->file->generation, position);
        } else {
            memcpy(to, from, length);
        }
        *next += listed;
        from += length;
        to += wal_frame_bytes(frame.size);
    }
    return to;
}

static void combined_flush_build(struct wal *wal, const struct wal_flush *flush)
{
    struct wal_bypass *b = &wal->bypass;
    uint32_t next = 0;
    combined_flush_reserve(wal);
    uint8_t *end =
        combined_flush_add(wal, flush, &next, b->image + WAL_FLUSH_HEADER);
    /* Do not read the last flush's `next`, which the shard's thread may be
     * setting. */
    for (uint32_t k = 1; k < b->round.n_flushes; k++) {
        flush = flush->next;
        end = combined_flush_add(wal, flush, &next, end);
    }
    size_t used = (size_t)(end - b->image);
    b->round.image_length = (uint32_t)wal_align(used, WAL_BLOCK);
    ASSERT(next == b->round.n_entries);
    ASSERT(b->round.image_length <=
           wal_min(b->round.length, b->image_capacity));
    memset(end, 0, b->round.image_length - used);
}

/* Completes the header of the combined flush, and returns the file operation
 * that writes the flush to the WAL. */
static struct env_file_op combined_flush_seal(struct wal_bypass *b,
                                              const struct wal_flush *first,
                                              struct wal_flush_header header)
{
    header.n_frames = b->round.n_frames;
    header.length = b->round.image_length;
    header.free = wal_bypass_gap_bytes(b);
    b->round.image_crc = wal_flush_seal(b->image, &header);
    return (struct env_file_op){.file = first->file->file,
                                .data = b->image,
                                .size = b->round.image_length,
                                .offset = first->file_offset,
                                .blocks = true};
}

/* ---- the round ----------------------------------------------------------- */
/* Runs the `n` operations of the runs together with one of the WAL. */
static void run_together(struct env *env, struct env_file_op *ops, unsigned n,
                         struct env_file_op wal_op,
                         struct wal_round_result *result)
{
    ops[n] = wal_op;
    (void)!env_file_batch(env, ops, n + 1);
    for (unsigned k = 0; k < n && result->runs == ERR_OK; k++) {
        result->runs = ops[k].status;
    }
    if (result->image == ERR_OK) {
        result->image = ops[n].status;
    }
}

/* All writes wait for the device together, and so do the fsyncs, whose journal
 * commits and cache flushes the kernel merges. */
static void write_together(struct wal_round *round, struct batch *b,
                           struct env_file_op image,
                           struct wal_round_result *result)
{
    run_together(b->env, b->writes, b->n_writes, image, result);
    round->runs_ns = env_now_ns(b->env) - b->began_ns;
    if (result->runs == ERR_OK) {
        run_together(b->env, b->syncs, b->n_files,
                     (struct env_file_op){.file = image.file}, result);
    }
}

static void write_runs_first(struct wal_round *round, struct batch *b,
                             struct env_file_op image,
                             struct wal_round_result *result)
{
    result->runs = batch_write(b);
    round->runs_ns = env_now_ns(b->env) - b->began_ns;
    if (result->runs == ERR_OK) {
        result->runs = env_file_batch(b->env, b->syncs, b->n_files);
    }
    if (result->runs == ERR_OK) {
        image.durable = true;
        result->image = env_file_batch(b->env, &image, 1);
    }
}

struct wal_round_result wal_bypass_write(struct wal *wal,
                                         const struct wal_flush *first,
                                         struct wal_flush_header header)
{
    struct wal_bypass *b = &wal->bypass;
    struct wal_round_result result = {.runs = ERR_OK, .image = ERR_OK};
    stage_prepare(b);
    struct batch batch = {
        .env = wal->env, .stage = b->stage, .began_ns = env_now_ns(wal->env)};
    /* In a retry, the runs are already durable. */
    if (b->round.image_length == 0) {
        result.runs = runs_add(&batch, &b->round);
        combined_flush_build(wal, first);
    }
    if (result.runs == ERR_OK) {
        struct env_file_op image = combined_flush_seal(b, first, header);
        if (b->round.runs_first) {
            write_runs_first(&b->round, &batch, image, &result);
        } else {
            write_together(&b->round, &batch, image, &result);
        }
    }
    batch_close(&batch);
    if (result.runs == ERR_OK && result.image == ERR_OK) {
        result.image = wal_receipt_write_after(wal, first->file,
                                               first->file_offset, b->image);
    }
    result.crc = b->round.image_crc;
    return result;
}

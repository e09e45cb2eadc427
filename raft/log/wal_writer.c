#include "raft/log/wal_writer.h"

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/scheduler/env_device.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* A write that found no space on the device is tried again after this. */
#define SPACE_AGAIN_MS 100

/* ---- the open flush ------------------------------------------------------ */
uint64_t wal_file_end(const struct wal *wal)
{
    const struct wal_flush *open = wal->writer.open;
    return open == NULL
               ? wal_files_offset(&wal->files)
               : open->file_offset + wal_align(open->length, WAL_BLOCK);
}

static bool flush_fits(const struct wal_flush *flush, uint64_t need)
{
    return flush->chunk->fill + need <= flush->chunk->size &&
           flush->file_offset + wal_align(flush->length + need, WAL_BLOCK) <=
               wal_file_limit(flush->file);
}

/* Moves the open flush to the end of the queue. */
static void flush_seal(struct wal *wal)
{
    struct wal_flush *flush = wal->writer.open;
    ASSERT(flush != NULL && flush->n_frames > 0);
    uint32_t length = (uint32_t)wal_align(flush->length, WAL_BLOCK);
    memset(flush->data + flush->length, 0, length - flush->length);
    flush->crc =
        crc32c(flush->crc, flush->data + flush->length, length - flush->length);
    flush->length = length;
    flush->chunk->fill = (uint32_t)(flush->data - flush->chunk->data) + length;
    wal_files_written_to(&wal->files, flush->file_offset + length);
    wal->writer.open = NULL;
    *wal->writer.queue_end = flush;
    wal->writer.queue_end = &flush->next;
}

void wal_open_end(struct wal *wal)
{
    if (wal->writer.open != NULL) {
        flush_seal(wal);
    }
}

/* Opens a flush with room for a frame of `need` bytes, or begins a file. */
static void flush_open(struct wal *wal, uint64_t need)
{
    ASSERT(wal->writer.open == NULL);
    uint64_t bytes = wal_align(WAL_FLUSH_HEADER + need, WAL_BLOCK);
    struct wal_file *file = wal_file_current(wal);
    if (wal_files_offset(&wal->files) + bytes > wal_file_limit(file)) {
        if (!wal_files_beginning(&wal->files) && wal_file_switch(wal, bytes)) {
            return;
        }
        wal_file_grow(
            wal, file,
            wal_files_offset(&wal->files) + bytes - wal_file_limit(file));
    }
    if (wal_buffer_rest(wal) < bytes) {
        log_buffer_add(wal_buffer_chunks(&wal->buffer), bytes);
        wal_buffer_unpinned(
            &wal->buffer); /* the one before it may hold nothing */
    }
    struct log_chunk *chunk = wal_buffer_chunks(&wal->buffer)->newest;
    uint32_t from = (uint32_t)wal_align(chunk->fill, WAL_BLOCK);
    struct wal_flush *flush = mem_zalloc(sizeof *flush);
    log_chunk_ref(chunk);
    flush->chunk = chunk;
    flush->data = chunk->data + from;
    flush->length = WAL_FLUSH_HEADER;
    flush->position = wal->writer.next_position;
    flush->file = file;
    flush->file_offset = wal_files_offset(&wal->files);
    chunk->fill = from + WAL_FLUSH_HEADER;
    wal->writer.open = flush;
}

static uint8_t *copy_payload(uint8_t *to, const struct iovec *iov, int n)
{
    for (int k = 0; k < n; k++) {
        if (iov[k].iov_len > 0) {
            memcpy(to, iov[k].iov_base, iov[k].iov_len);
            to += iov[k].iov_len;
        }
    }
    return to;
}

/* Of the flush so far and this frame of `bytes`; a large payload is not read
 * again. */
static uint32_t crc_with_frame(uint32_t crc, const uint8_t *at,
                               const struct wal_frame *frame, uint64_t bytes)
{
    uint64_t end = WAL_FRAME_HEADER + frame->size;
    if (frame->size < CRC32C_JOIN_MIN) {
        return crc32c(crc, at, bytes);
    }
    crc = crc32c(crc, at, WAL_FRAME_HEADER);
    crc = crc32c_join(crc, frame->payload_crc, frame->size);
    return crc32c(crc, at + end, bytes - end);
}

uint8_t *wal_append_frame(struct wal *wal, const struct wal_frame *frame,
                          const struct iovec *payload, int n_payload,
                          struct log_chunk **chunk)
{
    uint64_t need = wal_frame_bytes(frame->size);
    ASSERT(wal->life == WAL_OPEN);
    while (wal->writer.open == NULL || !flush_fits(wal->writer.open, need)) {
        if (wal->writer.open != NULL) {
            flush_seal(wal);
        }
        flush_open(wal, need);
    }
    struct wal_flush *flush = wal->writer.open;
    uint8_t *out = flush->data + flush->length;
    const uint8_t *end =
        copy_payload(out + WAL_FRAME_HEADER, payload, n_payload);
    ASSERT(end == out + WAL_FRAME_HEADER + frame->size);
    struct wal_frame copy = *frame;
    if (copy.payload_crc == 0) {
        copy.payload_crc = crc32c(0, out + WAL_FRAME_HEADER, frame->size);
    }
    ASSERT(IMPLIES(
        assert_is_thorough(),
        copy.payload_crc == crc32c(0, out + WAL_FRAME_HEADER, frame->size)));
    wal_frame_write(out, &copy, flush->file->generation,
                    wal->writer.next_position);
    wal->writer.next_position++;
    flush->crc = crc_with_frame(flush->crc, out, &copy, need);
    uint32_t from = flush->chunk->fill;
    flush->length += (uint32_t)need;
    flush->n_frames++;
    flush->chunk->fill += (uint32_t)need;
    uint64_t generation = wal_relog_is_appending(&wal->relog)
                              ? LOG_RUN_COPIES
                              : flush->file->generation;
    log_chunk_run(flush->chunk, from, generation)->to = flush->chunk->fill;
    if (frame->type == WAL_FRAME_ENTRY && frame->entry_type == ENTRY_DATA) {
        wal_erase_appended(wal, flush->file, generation == LOG_RUN_COPIES);
    }
    if (chunk != NULL) {
        *chunk = flush->chunk;
    }
    wal_turn_defer(wal);
    return out;
}

/* ---- writing ------------------------------------------------------------- */
/* The header is complete once it is known what durable files may say. */
static struct wal_flush_header flush_header(struct wal *wal,
                                            struct wal_flush *flush)
{
    wal_files_advance(wal);
    ASSERT(flush->position > wal->writer.prev_position);
    flush->oldest = wal_files_oldest(&wal->files);
    return (struct wal_flush_header){
        .log_id = wal->log_id,
        .generation = flush->file->generation,
        .oldest = wal_files_oldest(&wal->files),
        .checkpoint = wal_files_checkpoint(&wal->files),
        .position = flush->position,
        .prev_position = wal->writer.prev_position,
        .prev_crc = wal->writer.prev_crc,
        .n_frames = flush->n_frames,
        .length = flush->length};
}

/* On the log's thread, or blocking while the log opens. */
static enum err flush_write(struct wal *wal, const struct wal_flush *flush)
{
    if (flush->with_copy) {
        return wal_receipt_write_with(wal, flush->file, flush->file_offset,
                                      flush->data);
    }
    struct iovec iov = {flush->data, flush->length};
    enum err e =
        env_file_pwritev(flush->file->file, &iov, 1, flush->file_offset, true);
    return e == ERR_OK ? wal_receipt_write_after(
                             wal, flush->file, flush->file_offset, flush->data)
                       : e;
}

/* Writes the planned round. False: only its runs failed. */
static bool round_write(struct wal *wal, const struct wal_flush *first)
{
    struct wal_writer *w = &wal->writer;
    struct wal_round_result result =
        wal_bypass_write(wal, first, w->work_header);
    w->work_bypass_status = result.runs;
    w->work_status = result.image;
    w->work_crc = result.crc;
    return result.runs == ERR_OK || result.image != ERR_OK;
}

static void write_first(struct wal *wal)
{
    const struct wal_flush *flush = wal->writer.queue;
    wal->writer.work_bypass_status = ERR_OK;
    wal->writer.work_logged_ns = 0;
    if (wal_watch_blocks_writes(&wal->watch)) {
        wal->writer.work_status = ERR_NOSPACE; /* which is waited out */
        return;
    }
    if (wal_bypass_flushes(&wal->bypass) > 0 && round_write(wal, flush)) {
        return;
    }
    wal->writer.work_crc =
        flush->chunk == NULL || flush->length < CRC32C_JOIN_MIN
            ? wal_flush_seal(flush->data, &wal->writer.work_header)
            : wal_flush_seal_known(flush->data, &wal->writer.work_header,
                                   flush->crc);
    uint64_t start_ns = env_now_ns(wal->env);
    wal->writer.work_status = flush_write(wal, flush);
    if (!flush->with_copy) {
        wal->writer.work_logged_ns = env_now_ns(wal->env) - start_ns;
    }
}

/* Timed here, so that a late event loop does not look like a slow disk. */
static void flush_run(struct env_work *work)
{
    struct wal *wal = work->arg;
    wal->writer.work_began_ns = env_now_ns(wal->env);
    write_first(wal);
    env_note_io_end(wal->env, &wal->writer.work_ended_ns);
}

static void flush_done(struct env_work *work);

static void flush_submit(struct wal *wal)
{
    struct wal_flush *flush = wal->writer.queue;
    if (wal->writer.in_flight || flush == NULL ||
        env_timer_running(&wal->writer.space_timer)) {
        return;
    }
    wal->writer.in_flight = true;
    if (!wal->writer.no_space) { /* a repeated write keeps its plan */
        wal_bypass_plan(wal, flush);
    }
    /* Restoring a flush that failed must not need free space. */
    flush->with_copy =
        wal_receipt_goes_with_flush(flush->length,
                                    wal_bypass_saves_bytes(&wal->bypass)) &&
        flush->file_offset + flush->length <= flush->file->made;
    wal->writer.work_header = flush_header(wal, flush);
    env_timer_stop(&wal->writer.attest_timer);
    wal->writer.work = (struct env_work){
        .run = flush_run, .done = flush_done, .arg = wal, .env = wal->env};
    wal->writer.submitted_ns = env_now_ns(wal->env);
    env_work_submit(wal->env, ENV_POOL_LOG, &wal->writer.work);
}

/* The flush is on stable storage. */
static void flush_retire(struct wal *wal)
{
    ASSERT(wal->writer.queue != NULL &&
           wal->writer.queue->position > wal->writer.durable);
    struct wal_flush *flush = wal->writer.queue;
    wal->writer.queue = flush->next;
    if (wal->writer.queue == NULL) {
        wal->writer.queue_end = &wal->writer.queue;
    }
    wal->writer.bytes_written += flush->length;
    wal->writer.durable = flush->position + flush->n_frames - 1;
    wal->writer.attested = flush->chunk == NULL;
    if (!wal->writer.attested) {
        wal->writer.progress = wal->writer.durable;
    }
    if (flush->chunk != NULL) {
        log_chunk_unref(flush->chunk);
    }
    mem_free(flush);
}

/* An image was `bytes` shorter than its flushes, so later flushes in that file
 * move forward. */
static void close_gap(struct wal *wal, const struct wal_file *file,
                      uint32_t bytes)
{
    for (struct wal_flush *f = wal->writer.queue; f != NULL && f->file == file;
         f = f->next) {
        f->file_offset -= bytes;
    }
    if (file != wal_file_current(wal)) {
        return;
    }
    if (wal->writer.open != NULL) {
        wal->writer.open->file_offset -= bytes;
    }
    wal_files_written_to(&wal->files, wal_files_offset(&wal->files) - bytes);
    wal_room_changed(wal);
}

/* Retires the flushes that the last write covered. */
static void write_retire(struct wal *wal)
{
    uint32_t n_flushes = wal_bypass_flushes(&wal->bypass);
    uint32_t saved = wal_bypass_saved_bytes(&wal->bypass);
    struct wal_file *file = wal->writer.queue->file;
    uint64_t offset = wal->writer.queue->file_offset;
    uint64_t bytes_before = wal->writer.bytes_written;
    wal_files_free_below(wal, wal->writer.queue->oldest);
    flush_retire(wal);
    for (uint32_t k = 1; k < n_flushes; k++) {
        flush_retire(wal);
    }
    wal->writer.n_flushes++;
    if (saved > wal_bypass_gap_bytes(&wal->bypass)) {
        file->reclaimed += saved;
        close_gap(wal, file, saved);
    }
    wal->writer.bytes_written -= saved;
    wal->writer.bytes_bypassed += saved;
    wal_erase_written(file, offset, wal->writer.bytes_written - bytes_before);
    wal_bypass_retire(wal, wal->writer.durable);
}

static void space_due(struct env_timer *timer)
{
    flush_submit(timer->arg);
}

/* Nobody was told of what is queued: as if the process had died before. */
static void queue_drop(struct wal *wal)
{
    while (wal->writer.queue != NULL) {
        struct wal_flush *flush = wal->writer.queue;
        wal->writer.queue = flush->next;
        if (flush->chunk != NULL) {
            log_chunk_unref(flush->chunk);
        }
        mem_free(flush);
    }
    wal->writer.queue_end = &wal->writer.queue;
    wal->writer.attested = true;
}

/* The file had grown and the device is full. The flush goes to the same place
 * again until it fits; what comes meanwhile gathers behind it, and nothing of
 * it is told to be durable. */
static void flush_waits(struct wal *wal)
{
    if (!wal->writer.no_space && !wal_watch_is_failing(wal)) {
        log_error("wal",
                  "cannot write WAL file %s/wal-%08u.log: no space left on "
                  "device; writes are blocked until you free disk space",
                  wal->dir, wal->writer.queue->file->number);
    }
    wal->writer.no_space = true;
    if (wal->life == WAL_CLOSING) {
        wal_open_end(wal);
        queue_drop(wal);
        wal_close_step(wal);
    } else {
        env_timer_start(&wal->writer.space_timer, SPACE_AGAIN_MS);
    }
}

/* Retires the write that has just succeeded, and records its duration. */
static void write_complete(struct wal *wal)
{
    struct wal_writer *w = &wal->writer;
    uint64_t now_ns = env_now_ns(wal->env);
    uint64_t ns = w->work_ended_ns - w->work_began_ns;
    ASSERT(w->submitted_ns <= w->work_began_ns &&
           w->work_began_ns <= w->work_ended_ns);
    uint64_t bytes_before = w->bytes_written + w->bytes_bypassed;
    histogram_add(&w->flush_times, ns);
    w->recent_write_ns =
        (3 * w->recent_write_ns + now_ns - w->submitted_ns) / 4;
    w->prev_crc = w->work_crc;
    w->prev_position = w->queue->position;
    uint64_t runs_ns = wal_bypass_runs_ns(&wal->bypass);
    write_retire(wal);
    struct bypass_sample sample = {
        .now_ns = now_ns,
        .bytes = w->bytes_written + w->bytes_bypassed - bytes_before,
        .receipt_ns = wal_receipts_write_ns(&wal->receipts),
        .logged_ns = w->work_logged_ns,
        .runs_ns = runs_ns};
    wal_bypass_observe(&wal->bypass, &sample);
    wal_fill_note_write(wal, ns, sample.bytes);
    io_note_commit(wal->options.io, w->work_ended_ns, ns, sample.bytes);
}

static void flush_done(struct env_work *work)
{
    struct wal *wal = work->arg;
    bool was_bypassing = wal_is_bypassing(wal);
    if (wal->writer.work_bypass_status != ERR_OK) {
        wal_bypass_cancel(wal);
    }
    if (wal->writer.work_status == ERR_NOSPACE) {
        wal->writer.in_flight = false;
        flush_waits(wal);
        return;
    }
    if (wal->writer.no_space) {
        wal->writer.no_space = false;
        log_info(
            "wal",
            "the disk has free space again; writes to the WAL resume dir=%s",
            LOG_VALUE(wal->dir));
        wal_room_changed(wal);
    }
    if (wal->writer.work_status != ERR_OK) {
        env_fatal(wal->env,
                  "cannot write WAL file %s/wal-%08u.log at byte %llu: %s",
                  wal->dir, wal->writer.queue->file->number,
                  (unsigned long long)wal->writer.queue->file_offset,
                  err_text(wal->writer.work_status));
    }
    wal->writer.in_flight = false;
    write_complete(wal);
    if (!was_bypassing) { /* see wal_is_bypassing */
        wal_flush(wal);   /* the disk shall not wait for the callback below */
    }
    if (!wal->writer.in_flight && !wal->writer.attested &&
        wal->life != WAL_CLOSING) {
        env_timer_start(&wal->writer.attest_timer, LIMIT_WAL_ATTEST_MS);
    }
    wal->ops.durable(wal->arg, wal->writer.durable);
    wal_turn_defer(wal);
    if (wal->life == WAL_CLOSING) {
        wal_close_step(wal);
    }
}

void wal_flush(struct wal *wal)
{
    if (wal->writer.in_flight) {
        return;
    }
    if (wal->writer.queue == NULL && wal->writer.open != NULL) {
        flush_seal(wal);
    }
    flush_submit(wal);
}

/* ---- attestation --------------------------------------------------------- */
static bool is_idle(const struct wal *wal)
{
    return !wal->writer.in_flight && wal->writer.queue == NULL &&
           wal->writer.open == NULL;
}

/* Queues a flush that names the last one; the log is idle. */
static void attest_queue(struct wal *wal)
{
    ASSERT(is_idle(wal));
    struct wal_file *file = wal_file_current(wal);
    if (wal_files_offset(&wal->files) + WAL_BLOCK > file->bytes) {
        wal_file_grow(wal, file, WAL_BLOCK);
    }
    wal_attestation_write(
        wal->writer.attest_block,
        &(struct wal_flush_header){.generation = file->generation,
                                   .position = wal->writer.next_position,
                                   .prev_position = wal->writer.prev_position,
                                   .prev_crc = wal->writer.prev_crc});
    struct wal_flush *flush = mem_zalloc(sizeof *flush);
    flush->data = wal->writer.attest_block;
    flush->length = WAL_BLOCK;
    flush->n_frames = 1;
    flush->position = wal->writer.next_position++;
    flush->file = file;
    flush->file_offset = wal_files_offset(&wal->files);
    wal_files_written_to(&wal->files, flush->file_offset + WAL_BLOCK);
    *wal->writer.queue_end = flush;
    wal->writer.queue_end = &flush->next;
}

static void attest_due(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    if (is_idle(wal) && !wal->writer.attested && wal->life != WAL_CLOSING) {
        attest_queue(wal);
        flush_submit(wal);
    }
}

enum err wal_attest_blocking(struct wal *wal)
{
    attest_queue(wal);
    struct wal_flush *flush = wal->writer.queue;
    struct wal_flush_header header = flush_header(wal, flush);
    wal->writer.prev_crc = wal_flush_seal(flush->data, &header);
    wal->writer.prev_position = flush->position;
    enum err e = flush_write(wal, flush);
    write_retire(wal);
    return e;
}

/* ---- life cycle ---------------------------------------------------------- */
void wal_writer_init(struct wal *wal)
{
    wal->writer.queue_end = &wal->writer.queue;
    wal->writer.attest_block = mem_alloc_aligned(WAL_BLOCK, WAL_BLOCK);
    env_timer_init(wal->env, &wal->writer.attest_timer, attest_due, wal);
    env_timer_init(wal->env, &wal->writer.space_timer, space_due, wal);
}

void wal_writer_start(struct wal *wal)
{
    wal->writer.next_position = 1;
}

void wal_writer_replayed(struct wal *wal, uint64_t position)
{
    wal->writer.progress = position;
}

void wal_writer_resume(struct wal *wal, const struct wal_flush_header *last)
{
    uint64_t position = last->position + last->n_frames - 1;
    wal->writer.prev_position = last->position;
    wal->writer.prev_crc = last->crc;
    wal->writer.durable = position;
    wal->writer.next_position =
        (position / WAL_POSITION_STEP + 1) * WAL_POSITION_STEP;
}

void wal_writer_turn(struct wal *wal)
{
    wal_flush(wal);
    if (is_idle(wal) && wal_files_retiring(&wal->files)) {
        attest_queue(wal); /* says that files are free */
        flush_submit(wal);
    }
}

bool wal_writer_drain(struct wal *wal)
{
    if (wal->writer.open != NULL && wal->writer.queue == NULL) {
        flush_seal(wal);
    }
    flush_submit(wal);
    if (!is_idle(wal) || wal_fill_in_progress(wal) ||
        wal_watch_is_running(&wal->watch) ||
        wal_erase_is_writing(&wal->erase) ||
        wal_buffer_is_growing(&wal->buffer)) {
        return false;
    }
    if (!wal->writer.attested) {
        attest_queue(wal);
        flush_submit(wal);
        return false;
    }
    return true;
}

void wal_writer_stop(struct wal *wal)
{
    env_timer_stop(&wal->writer.attest_timer);
    env_timer_stop(&wal->writer.space_timer);
}

void wal_writer_free(struct wal *wal)
{
    ASSERT(!wal->writer.in_flight);
    mem_free_aligned(wal->writer.attest_block);
}

/* ---- queries ------------------------------------------------------------- */
uint64_t wal_position(const struct wal *wal)
{
    return wal->writer.next_position - 1;
}

uint64_t wal_progress(const struct wal *wal)
{
    return wal->writer.progress;
}

uint64_t wal_durable_position(const struct wal *wal)
{
    return wal->writer.durable;
}

uint64_t wal_recent_write_ms(const struct wal *wal)
{
    return wal->writer.recent_write_ns / 1000000;
}

bool wal_has_backlog(const struct wal *wal)
{
    return wal->writer.queue != NULL && wal->writer.queue->next != NULL;
}

bool wal_is_bypassing(const struct wal *wal)
{
    return wal->writer.in_flight && wal_bypass_flushes(&wal->bypass) > 0;
}

bool wal_waits_for_space(const struct wal *wal)
{
    return wal->writer.no_space;
}

void wal_writer_stats(const struct wal *wal, struct wal_stats *out)
{
    out->flushes = wal->writer.n_flushes;
    out->bytes_written = wal->writer.bytes_written;
    out->bytes_bypassed = wal->writer.bytes_bypassed;
    out->flush = wal->writer.flush_times;
}

/* ---- invariants ---------------------------------------------------------- */
/* Every position from the first to the newest is durable, in a queued flush or
 * in the open one, without a gap. */
static void check_positions(const struct wal *wal)
{
    const struct wal_flush *open = wal->writer.open;
    uint64_t newest = wal->writer.next_position - 1;
    uint64_t next = wal->writer.durable + 1;
    ASSERT(wal->writer.prev_position <= wal->writer.durable);
    if (wal->writer.queue != NULL) {
        ASSERT(wal->writer.queue->position == next &&
               wal->writer.queue->n_frames > 0);
    } else if (open != NULL) {
        ASSERT(open->position == next);
    } else {
        ASSERT(wal->writer.durable == newest);
    }
    ASSERT(open == NULL || open->position + open->n_frames == newest + 1);
}

/* What is written, is being written, or a timer sees to it. */
static void check_writing(const struct wal *wal)
{
    bool idle = wal->writer.queue == NULL && wal->writer.open == NULL;
    ASSERT((wal->writer.queue == NULL) ==
           (wal->writer.queue_end == &wal->writer.queue));
    ASSERT(IMPLIES(
        wal->writer.queue != NULL,
        wal->writer.in_flight || env_timer_running(&wal->writer.space_timer)));
    ASSERT(IMPLIES(wal->writer.open != NULL, wal->writer.queue != NULL));
    ASSERT(IMPLIES(idle && !wal->writer.attested,
                   env_timer_running(&wal->writer.attest_timer)));
}

static void check_queue(const struct wal *wal)
{
    uint64_t next = wal->writer.durable + 1;
    for (const struct wal_flush *f = wal->writer.queue; f != NULL;
         f = f->next) {
        ASSERT(f->position == next && f->length % WAL_BLOCK == 0);
        ASSERT(f->file->generation >= wal_files_oldest_durable(&wal->files));
        ASSERT(f->file_offset + f->length <= f->file->bytes);
        ASSERT(f->next != NULL || wal->writer.queue_end == &f->next);
        next += f->n_frames;
    }
}

void wal_writer_check(const struct wal *wal)
{
    check_positions(wal);
    check_writing(wal);
    if (assert_is_thorough()) {
        check_queue(wal);
    }
}

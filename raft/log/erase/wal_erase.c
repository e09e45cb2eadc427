#include "raft/log/erase/wal_erase.h"

#include "base/assert.h"
#include "raft/log/wal_internal.h"

/* A flush waits for at most one piece: 2 ms on a volume of 125 MB/s. */
#define PIECE_BYTES ((uint64_t)256 << 10)
/* Fractions of erase_ms: the time after which a WAL is idle or a Raft group is
 * stuck, and the time between two checks. */
#define PATIENCE_PART 10
#define CHECK_PART 500

struct wal_erase_piece {
    struct env_work work;
    struct wal *wal;
    struct wal_file *file;
    uint64_t generation; /* of the file, when the piece was planned */
    uint64_t from, bytes;
    uint64_t next_ms; /* the earliest start of the next piece */
    bool compare;     /* read first, and skip the write if nothing changes */
    bool syncs;       /* a killed process may have left zeros not fsynced */
    bool written;
    enum err status;
};

static uint64_t earlier(uint64_t a_ms, uint64_t b_ms)
{
    return a_ms == 0 || (b_ms != 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static uint64_t part_from_now(const struct wal *wal, uint64_t part)
{
    return env_now_ms(wal->env) + wal->options.erase_ms / part + 1;
}

static bool is_due(const struct wal *wal, uint64_t due_ms)
{
    return due_ms != 0 &&
           env_now_ms(wal->env) >= wal_min(due_ms, wal->erase.idle_ms);
}

static uint64_t file_due_ms(const struct wal_file *file)
{
    return earlier(file->residue.new_due_ms, file->residue.old_due_ms);
}

/* ---- what the files hold ------------------------------------------------- */
static void note_records(const struct wal *wal, struct wal_residue *r)
{
    if (r->new_due_ms == 0) {
        r->new_due_ms = part_from_now(wal, 1);
    }
}

void wal_erase_appended(struct wal *wal, struct wal_file *file, bool is_copy)
{
    if (is_copy) {
        file->residue.has_copies = true;
    } else {
        wal->erase.appended = true;
        note_records(wal, &file->residue);
    }
}

void wal_erase_written(struct wal_file *file, uint64_t offset, uint64_t bytes)
{
    struct wal_residue *r = &file->residue;
    if (offset == r->new_end) { /* the bypass may leave gaps */
        r->new_end += bytes;
    }
    r->end = offset + bytes > r->end ? offset + bytes : r->end;
    if (r->new_end == r->end) {
        r->old_due_ms = 0;
        r->unknown = false;
    }
}

void wal_erase_file_reused(struct wal *wal, struct wal_file *file)
{
    struct wal_residue *r = &file->residue;
    if (r->has_copies) {
        note_records(wal, r);
    }
    r->old_due_ms = file_due_ms(file);
    r->new_due_ms = r->new_end = 0;
    r->has_copies = false;
}

static bool has_released_entry(const struct wal_file *file)
{
    for (uint32_t k = 0; k < file->pins.n; k++) {
        const struct wal_pin *pin = &file->pins.v[k];
        if (pin->group == NULL || pin->group->settled.v >= pin->first.v) {
            return true;
        }
    }
    return false;
}

/* Copies in the newest file count only once one of them is no longer needed.
 * Otherwise the entries of a stuck Raft group would be copied forever. */
static void note_released_copies(struct wal *wal)
{
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        struct wal_file *file = wal_files_at(&wal->files, k);
        if (file->residue.has_copies &&
            (file != wal_file_current(wal) || has_released_entry(file))) {
            file->residue.has_copies = false;
            note_records(wal, &file->residue);
        }
    }
}

/* ---- overwriting a free file --------------------------------------------- */
/* An erased file starts with an empty flush. Without it, every recovery would
 * search the zeros for the file's generation. That flush cannot pass for the
 * end of the WAL, because it requires generation 0, which no file has. */
static void first_block_write(const struct wal_erase_piece *piece,
                              uint8_t *block)
{
    struct wal_flush_header header = {.log_id = piece->wal->log_id,
                                      .generation = piece->generation,
                                      .oldest = 0,
                                      .position = 1,
                                      .n_frames = 1,
                                      .length = WAL_BLOCK};
    wal_attestation_write(block, &header);
    wal_flush_seal(block, &header);
}

/* The caller frees it. */
static uint8_t *erased_image(const struct wal_erase_piece *piece, uint64_t from,
                             uint64_t bytes)
{
    uint8_t *data = mem_alloc_aligned(WAL_BLOCK, bytes);
    memset(data, 0, bytes);
    if (from == 0 && piece->generation != 0) {
        first_block_write(piece, data);
    }
    return data;
}

static bool is_on_disk(const struct wal_erase_piece *piece)
{
    uint8_t *data = erased_image(piece, piece->from, piece->bytes);
    uint8_t *found = mem_alloc_aligned(WAL_BLOCK, piece->bytes);
    size_t got = 0;
    /* After a failed fsync, the page cache has bytes that the disk lacks. */
    env_file_evict(piece->file->file, piece->from, piece->bytes);
    bool same = env_file_pread(piece->file->file, found, piece->bytes,
                               piece->from, &got) == ERR_OK &&
                got == piece->bytes && memcmp(found, data, got) == 0;
    mem_free_aligned(found);
    mem_free_aligned(data);
    return same;
}

/* Overwrites the file durably, from the end of the piece down to `from`. */
static enum err erase_down_to(const struct wal_erase_piece *piece,
                              uint64_t from)
{
    enum err e = ERR_OK;
    for (uint64_t end = piece->from + piece->bytes;
         e == ERR_OK && end > from;) {
        uint64_t bytes = wal_min(end - from, PIECE_BYTES);
        end -= bytes;
        struct iovec iov = {erased_image(piece, end, bytes), bytes};
        e = env_file_pwritev(piece->file->file, &iov, 1, end, true);
        mem_free_aligned(iov.iov_base);
    }
    return e;
}

static void piece_run(struct env_work *work)
{
    struct wal_erase_piece *piece = work->arg;
    piece->written = !piece->compare || !is_on_disk(piece);
    if (piece->written) {
        piece->status = erase_down_to(piece, piece->from);
    }
    if (piece->syncs && piece->status == ERR_OK) {
        piece->status = env_file_sync(piece->file->file);
    }
    /* The disk may go on returning zeros that it has not stored, and the next
     * start would trust them. The first error still counts. */
    if (piece->status != ERR_OK && !err_is_shortage(piece->status)) {
        (void)erase_down_to(piece, piece->syncs ? 0 : piece->from);
    }
}

static void piece_erased(struct wal *wal, const struct wal_erase_piece *piece)
{
    struct wal_residue *r = &piece->file->residue;
    wal->erase.bytes_erased += piece->written ? piece->bytes : 0;
    if (piece->file->generation != piece->generation) {
        return; /* it is in use again */
    }
    ASSERT(r->end == piece->from + piece->bytes);
    r->end = piece->from;
    if (r->end == 0) {
        *r = (struct wal_residue){0};
    } else if (r->end <= r->new_end) {
        *r = (struct wal_residue){
            .end = r->end, .new_end = r->end, .new_due_ms = r->new_due_ms};
    }
}

static void piece_done(struct env_work *work)
{
    struct wal_erase_piece *piece = work->arg;
    struct wal *wal = piece->wal;
    uint64_t now_ms = env_now_ms(wal->env);
    ASSERT(wal->erase.piece == piece);
    if (piece->status == ERR_OK) {
        piece_erased(wal, piece);
    } else if (err_is_shortage(piece->status)) { /* with copy-on-write */
        piece->next_ms = part_from_now(wal, PATIENCE_PART);
        piece->file->residue.unknown = false; /* the retry must not compare */
    } else {
        env_fatal(wal->env,
                  "cannot write WAL file %s/wal-%08u.log at byte %llu: %s",
                  wal->dir, piece->file->number,
                  (unsigned long long)piece->from, err_text(piece->status));
    }
    if (wal->life == WAL_CLOSING) {
        wal_close_step(wal);
    } else {
        env_timer_start(&wal->erase.timer,
                        piece->next_ms > now_ms ? piece->next_ms - now_ms : 0);
    }
    wal->erase.piece = NULL;
    mem_free(piece);
}

/* Erases from the end, at a pace that covers all files in 1.5 erase_ms. */
static void piece_begin(struct wal *wal, struct wal_file *file)
{
    ASSERT(wal->erase.piece == NULL);
    ASSERT(file->state == WAL_FILE_FREE || file->state == WAL_FILE_FILLING);
    const struct wal_residue *r = &file->residue;
    uint64_t keep = is_due(wal, r->new_due_ms) ? 0 : r->new_end;
    uint64_t bytes = wal_min(r->end - keep, PIECE_BYTES);
    uint64_t pause_ms =
        wal->options.erase_ms * 3 / 2 * bytes / wal_file_bytes(wal);
    ASSERT(file->generation < wal_files_oldest_durable(&wal->files));
    ASSERT(r->end > keep && bytes % WAL_BLOCK == 0);
    struct wal_erase_piece *piece = mem_alloc(sizeof *piece);
    *piece = (struct wal_erase_piece){
        .work = {.run = piece_run, .done = piece_done, .arg = piece},
        .wal = wal,
        .file = file,
        .generation = file->generation,
        .from = r->end - bytes,
        .bytes = bytes,
        .next_ms = env_now_ms(wal->env) + pause_ms,
        .compare = r->unknown,
        .syncs = r->unknown && r->end == file->bytes};
    wal->erase.piece = piece;
    env_work_submit(wal->env, ENV_POOL_LOG, &piece->work);
}

/* The free file that has been due the longest, or NULL. */
static struct wal_file *next_to_erase(const struct wal *wal)
{
    struct wal_file *next = NULL;
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        struct wal_file *file = wal_files_at(&wal->files, k);
        if ((file->state == WAL_FILE_FREE || file->state == WAL_FILE_FILLING) &&
            is_due(wal, file_due_ms(file)) &&
            (next == NULL || file_due_ms(file) < file_due_ms(next))) {
            next = file;
        }
    }
    return next;
}

/* ---- freeing the files in use -------------------------------------------- */
static void begin_next_file(struct wal *wal)
{
    uint64_t position = wal_position(wal);
    wal_open_end(wal);
    if (!wal_file_switch(wal, WAL_BLOCK)) {
        return;
    }
    /* wal_progress must survive the old file, so a WAL without Raft groups
     * logs the deletion of one that never existed. */
    if (wal_position(wal) == position) {
        uint64_t random[2] = {env_random(wal->env), env_random(wal->env)};
        struct partition_id id = {0};
        memcpy(id.topic.b, random, sizeof id.topic.b);
        wal_append_delete(wal, &id);
    }
    wal->erase.checkpoint_after = wal_position(wal);
}

static bool used_file_is_due(const struct wal *wal)
{
    for (uint32_t k = 0; k < wal_files_used_count(&wal->files); k++) {
        if (is_due(wal, file_due_ms(wal_files_used_at(&wal->files, k)))) {
            return true;
        }
    }
    return false;
}

/* What is not flushed in time is logged again. Mostly those are the no-ops of
 * elections, whose flush would touch the files of every idle partition. */
static void release_oldest_file(struct wal *wal)
{
    struct wal_erase *e = &wal->erase;
    if (e->relog_ms == 0) {
        e->relog_ms = part_from_now(wal, PATIENCE_PART);
    } else if (is_due(wal, e->relog_ms) && e->checkpoint_after == 0) {
        wal_relog_set_wanted(&wal->relog, true);
    }
    wal_turn_defer(wal);
}

static void free_due_files(struct wal *wal)
{
    if (!used_file_is_due(wal) ||
        (wal->ops.may_erase != NULL && !wal->ops.may_erase(wal->arg))) {
        wal->erase.relog_ms = 0;
    } else if (wal_files_used_count(&wal->files) > 1) {
        release_oldest_file(wal);
    } else {
        wal->erase.relog_ms = 0;
        /* The next file would be due at once if it were not erased first. */
        if (next_to_erase(wal) == NULL) {
            begin_next_file(wal);
        }
    }
}

/* ---- scheduling ---------------------------------------------------------- */
/* A new file has the only copy of the terms and votes. With a later checkpoint,
 * recovery can do without a corrupt one. */
static void request_checkpoint(struct wal *wal)
{
    uint64_t after = wal->erase.checkpoint_after;
    if (after != 0 && wal_durable_position(wal) >= after) {
        wal->erase.checkpoint_after = 0;
        if (wal->ops.wants_checkpoint != NULL) {
            wal->ops.wants_checkpoint(wal->arg);
        }
    }
}

static void step(struct env_timer *timer)
{
    struct wal *wal = timer->arg;
    struct wal_file *file = NULL;
    ASSERT(wal->erase.piece == NULL);
    if (wal->erase.appended) {
        wal->erase.appended = false;
        wal->erase.idle_ms = part_from_now(wal, PATIENCE_PART);
    }
    if (wal->life == WAL_OPEN && !wal_waits_for_space(wal) &&
        !wal_watch_is_failing(wal)) {
        note_released_copies(wal);
        request_checkpoint(wal);
        free_due_files(wal);
        file = next_to_erase(wal);
    }
    if (file != NULL) {
        piece_begin(wal, file);
    } else {
        env_timer_start(timer, wal->options.erase_ms / CHECK_PART + 1);
    }
}

uint64_t wal_erasure_due_ms(const struct wal *wal)
{
    uint64_t due_ms = 0;
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        due_ms = earlier(due_ms, file_due_ms(wal_files_at(&wal->files, k)));
    }
    return due_ms;
}

void wal_erase_init(struct wal *wal)
{
    env_timer_init(wal->env, &wal->erase.timer, step, wal);
}

void wal_erase_start(struct wal *wal)
{
    uint64_t soon_ms = part_from_now(wal, PATIENCE_PART);
    for (uint32_t k = 0; k < wal_files_count(&wal->files) && !wal->is_new;
         k++) {
        struct wal_file *file = wal_files_at(&wal->files, k);
        file->residue =
            (struct wal_residue){.end = file->bytes,
                                 .old_due_ms = file->bytes > 0 ? soon_ms : 0,
                                 .unknown = true};
    }
    wal->erase.idle_ms = soon_ms;
    if (wal->options.erase_ms > 0) {
        env_timer_start(&wal->erase.timer, wal->options.erase_ms / CHECK_PART);
    }
}

void wal_erase_stop(struct wal *wal)
{
    env_timer_stop(&wal->erase.timer);
}

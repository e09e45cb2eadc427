/* What is always true of a log that is open, looked at when a turn ends. */
#include "base/assert.h"
#include "raft/log/wal_internal.h"

/* Every position from the first to the newest is durable, in a queued flush or
 * in the open one, without a gap. */
static void check_positions(const struct wal *wal)
{
    const struct wal_flush *open = wal->open;
    uint64_t newest = wal->next_position - 1;
    uint64_t next = wal->durable + 1;
    ASSERT(wal->prev_position <= wal->durable);
    ASSERT(wal->oldest_after <= newest);
    if (wal->queue != NULL) {
        ASSERT(wal->queue->position == next && wal->queue->n_frames > 0);
    } else if (open != NULL) {
        ASSERT(open->position == next);
    } else {
        ASSERT(wal->durable == newest);
    }
    ASSERT(open == NULL || open->position + open->n_frames == newest + 1);
}

/* What is written, is being written, or a timer sees to it. */
static void check_writing(const struct wal *wal)
{
    bool idle = wal->queue == NULL && wal->open == NULL;
    ASSERT((wal->queue == NULL) == (wal->queue_end == &wal->queue));
    ASSERT(IMPLIES(wal->queue != NULL,
                   wal->in_flight || env_timer_running(&wal->space_timer)));
    ASSERT(IMPLIES(wal->open != NULL, wal->queue != NULL));
    ASSERT(
        IMPLIES(idle && !wal->attested, env_timer_running(&wal->attest_timer)));
    ASSERT(!wal->beginning && !wal->relogging);
}

/* Headers say of files and checkpoints no more than is so. */
static void check_headers(const struct wal *wal)
{
    ASSERT(wal->oldest_durable <= wal->oldest);
    ASSERT(wal->oldest <= wal->used[0]->generation);
    ASSERT(wal->oldest_wanted <= wal->used[0]->generation);
    ASSERT(wal->checkpoint <= wal->checkpoint_seq);
    ASSERT(wal->checkpoint_wanted <= wal->checkpoint_seq);
}

static void check_newest_file(const struct wal *wal)
{
    const struct wal_file *newest = wal_file_current(wal);
    ASSERT(wal->n_used <= wal->n_files && wal->n_files <= WAL_FILES_MAX);
    ASSERT(newest->state == WAL_FILE_USED);
    ASSERT(newest->generation == wal->generation);
    ASSERT(wal->file_at % WAL_BLOCK == 0 && wal->file_at <= newest->bytes);
}

/* ---- whole --------------------------------------------------------------- */
static void check_files(const struct wal *wal)
{
    uint64_t bytes = 0;
    uint32_t used = 0;
    for (uint32_t k = 0; k < wal->n_files; k++) {
        const struct wal_file *file = wal->files[k];
        bytes += file->bytes;
        used += file->state == WAL_FILE_USED;
        ASSERT(file->number == k + 1 && file->bytes % WAL_BLOCK == 0);
        ASSERT(IMPLIES(file->state == WAL_FILE_FREE,
                       file->generation < wal->oldest_durable));
        ASSERT(IMPLIES(file->state == WAL_FILE_RETIRED,
                       file->generation < wal->used[0]->generation));
        ASSERT(IMPLIES(file->state == WAL_FILE_FILLING,
                       wal->fill != NULL && wal->fill->extends == file));
    }
    ASSERT(bytes == wal->bytes_total && used == wal->n_used);
    for (uint32_t k = 1; k < wal->n_used; k++) {
        ASSERT(wal->used[k - 1]->generation < wal->used[k]->generation);
    }
}

static void check_queue(const struct wal *wal)
{
    uint64_t next = wal->durable + 1;
    for (const struct wal_flush *f = wal->queue; f != NULL; f = f->next) {
        ASSERT(f->position == next && f->length % WAL_BLOCK == 0);
        ASSERT(f->file->generation >= wal->oldest_durable);
        ASSERT(f->file_offset + f->length <= f->file->bytes);
        ASSERT(f->next != NULL || wal->queue_end == &f->next);
        next += f->n_frames;
    }
}

static void check_buffer(const struct log_buffer *buffer)
{
    uint64_t bytes = 0;
    uint32_t n_free = 0;
    for (const struct log_chunk *c = buffer->oldest; c != NULL; c = c->next) {
        bytes += c->size;
        ASSERT(c->refs > 0 && c->lent < c->refs && c->fill <= c->size);
        ASSERT(c->pins.done <= c->pins.n);
        ASSERT(c->next == NULL ? c == buffer->newest : c->id < c->next->id);
    }
    for (const struct log_chunk *c = buffer->free; c != NULL; c = c->next) {
        n_free++;
        ASSERT(c->refs == 0 && c->lent == 0);
    }
    /* evicted chunks live as long as somebody reads them */
    ASSERT(bytes <= buffer->bytes_live);
    ASSERT(buffer->bytes_lent <= buffer->bytes_live);
    ASSERT(buffer->bytes_count <= buffer->bytes_live);
    ASSERT(n_free == buffer->n_free && buffer->n_free_least <= n_free);
}

void wal_check(const struct wal *wal)
{
    check_positions(wal);
    check_writing(wal);
    check_headers(wal);
    check_newest_file(wal);
    if (assert_is_thorough()) {
        check_files(wal);
        check_queue(wal);
        check_buffer(wal->buffer);
    }
}

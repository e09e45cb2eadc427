#include "raft/log/wal_tails.h"

#include "base/assert.h"
#include "raft/log/wal_internal.h"

/* The size of a tail chunk, as a part of an ordinary chunk. */
#define TAIL_CHUNK_PART 4
/* Old entries are moved until tail chunks take this part of the buffer. */
#define TAILS_BUFFER_PART 4
/* A Raft group is quiet if it has at most this part of a chunk. With more, its
 * flush is worth the cost. */
#define QUIET_CHUNK_PART 16
/* A chunk is sparse if at most this part of it is live. */
#define SPARSE_CHUNK_PART 4
/* The budget for moving old entries. Under a heavy load they are soon flushed
 * anyway, and copying them would only cost CPU time. */
#define BYTES_PER_MS 8192
#define BURST_MS 1000

static struct log_buffer *chunks_of(const struct wal *wal)
{
    return wal_buffer_chunks(&wal->buffer);
}

static bool pin_is_live(const struct wal_pin *pin)
{
    return pin->group != NULL && pin->group->settled.v < pin->upto.v;
}

static uint32_t live_pins(const struct log_chunk *chunk)
{
    uint32_t n = 0;
    for (uint32_t k = 0; k < chunk->pins.n; k++) {
        n += pin_is_live(&chunk->pins.v[k]);
    }
    return n;
}

/* ---- moving -------------------------------------------------------------- */
static struct log_chunk *tail_for(struct wal *wal, struct log_chunk *from,
                                  uint64_t bytes)
{
    struct wal_tails *t = &wal->tails;
    if (t->open == NULL || t->open == from ||
        t->open->size - t->open->fill < bytes) {
        uint64_t usual = chunks_of(wal)->chunk_bytes / TAIL_CHUNK_PART;
        t->open = log_buffer_add_tail(from, bytes > usual ? bytes : usual);
        t->n_opened++;
    }
    return t->open;
}

static void move_entry(struct wal *wal, struct log_chunk *from,
                       const struct live_entry *entry)
{
    struct wal_group *group = entry->group;
    struct wal_frame frame;
    uint64_t length = wal_frame_peek(from->data + entry->at, &frame);
    ASSERT(frame.type == WAL_FRAME_ENTRY && frame.index == entry->index);
    struct log_chunk *to = tail_for(wal, from, length);
    uint32_t at = to->fill;
    memcpy(to->data + at, from->data + entry->at, length);
    to->fill += (uint32_t)length;
    log_chunk_run(to, at, entry->generation)->to = to->fill;
    wal_pins_note(&to->pins, group, (log_index){entry->index},
                  group->tail_number == wal->tails.n_opened, &group->tail_slot);
    group->tail_number = wal->tails.n_opened;
    if (entry->index > group->moved.v) {
        group->moved.v = entry->index;
    }
    log_chunk_ref(to);
    struct wal_place place = {.payload = to->data + at + WAL_FRAME_HEADER,
                              .size = frame.size,
                              .crc = frame.payload_crc,
                              .chunk = to};
    wal->tails.entries_moved++;
    wal->ops.moved(wal->arg, &group->id, (log_index){entry->index}, &place);
}

/* Moves the entries of each Raft group that has at most `bytes_max` in the
 * list. A pin keeps its flushed entries, which the owner has yet to release. */
static void move_groups(struct wal *wal, struct log_chunk *chunk,
                        const struct live_entries *live, uint64_t bytes_max)
{
    uint64_t mark = wal_relog_new_mark(&wal->relog);
    for (size_t first = 0, end = 0; first < live->n; first = end) {
        struct wal_group *group = live->v[first].group;
        uint64_t bytes = 0;
        for (; end < live->n && live->v[end].group == group; end++) {
            bytes += live->v[end].bytes;
        }
        for (size_t k = first; k < end && bytes <= bytes_max; k++) {
            move_entry(wal, chunk, &live->v[k]);
            group->marked = mark;
        }
    }
    for (uint32_t k = 0; k < chunk->pins.n; k++) {
        struct wal_pin *pin = &chunk->pins.v[k];
        if (pin_is_live(pin) && pin->group->marked == mark) {
            pin->upto = pin->group->settled;
            pin->group = pin->first.v <= pin->upto.v ? pin->group : NULL;
        }
    }
    wal_buffer_unpinned(&wal->buffer);
    wal_room_changed(wal);
}

/* ---- old chunks ---------------------------------------------------------- */
static void move_quiet_groups(struct wal *wal, struct log_chunk *chunk)
{
    struct wal_tails *t = &wal->tails;
    struct live_entries live = {0};
    uint64_t now = env_now_ms(wal->env);
    if (t->paid_ms > now + BURST_MS || live_pins(chunk) == 0 ||
        chunks_of(wal)->bytes_tails >=
            wal->options.buffer_bytes_max / TAILS_BUFFER_PART) {
        return;
    }
    wal_chunk_live_entries(wal, chunk, NULL, &live);
    move_groups(wal, chunk, &live,
                chunks_of(wal)->chunk_bytes / QUIET_CHUNK_PART);
    t->paid_ms =
        (t->paid_ms > now ? t->paid_ms : now) + live.bytes / BYTES_PER_MS;
    mem_free(live.v);
}

void wal_tails_move_old(struct wal *wal)
{
    struct wal_tails *t = &wal->tails;
    struct log_buffer *chunks = chunks_of(wal);
    uint64_t old_bytes = wal_min(wal_buffer_cache_bytes(&wal->buffer),
                                 wal->options.buffer_bytes_max / 4);
    if (wal->ops.moved == NULL || t->added_seen == chunks->bytes_added) {
        return;
    }
    t->added_seen = chunks->bytes_added;
    for (struct log_chunk *chunk = chunks->oldest;
         chunk != chunks->newest && log_chunk_age_bytes(chunk) >= old_bytes;
         chunk = chunk->next) {
        if (!chunk->is_tail && chunk->id > t->aged_id) {
            t->aged_id = chunk->id;
            move_quiet_groups(wal, chunk);
        }
    }
}

/* ---- a full buffer ------------------------------------------------------- */
/* The next chunk in which some entries are flushed and some are not. */
static struct log_chunk *next_partly_flushed(const struct wal *wal)
{
    struct log_chunk *chunk = chunks_of(wal)->oldest;
    for (; chunk != chunks_of(wal)->newest; chunk = chunk->next) {
        uint32_t n = chunk->id > wal->tails.sparse_id ? live_pins(chunk) : 0;
        if (n > 0 && n < chunk->pins.n) {
            return chunk;
        }
    }
    return NULL;
}

void wal_tails_move_sparse(struct wal *wal)
{
    struct live_entries live = {0};
    struct log_chunk *chunk =
        wal->ops.moved != NULL ? next_partly_flushed(wal) : NULL;
    wal->tails.sparse_id = chunk != NULL ? chunk->id : 0;
    if (chunk == NULL) {
        return;
    }
    wal_chunk_live_entries(wal, chunk, NULL, &live);
    if (live.bytes <= chunk->size / SPARSE_CHUNK_PART) {
        move_groups(wal, chunk, &live, UINT64_MAX);
    }
    mem_free(live.v);
}

/* ---- for the rest of the WAL --------------------------------------------- */
bool wal_tails_hold_alone(const struct wal_file *file)
{
    for (uint32_t k = file->pins.done; k < file->pins.n; k++) {
        const struct wal_pin *pin = &file->pins.v[k];
        if (pin_is_live(pin) && pin->group->moved.v < pin->upto.v) {
            return false;
        }
    }
    return true;
}

/* A pin is a range of indexes. If it grew again, truncated entries in the tail
 * chunk would pass for their replacements. */
void wal_tails_truncated(struct wal_tails *tails, struct wal_group *group)
{
    group->moved.v = 0;
    if (group->tail_number == tails->n_opened) {
        tails->open = NULL;
    }
}

void wal_tails_evicted(struct wal_tails *tails, const struct log_chunk *chunk)
{
    if (tails->open == chunk) {
        tails->open = NULL;
    }
}

/* Which frames of a chunk are alive follows from its pins: of a group, those
 * within [first, upto] that are not settled; where an index was written twice
 * (truncated in between), the later one. */
#include "raft/log/wal_relog.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/log/log.h"
#include "raft/log/wal_internal.h"

/* Relogging for quiet Raft groups adds at most this part to the WAL's writes,
 * unless files are scarce. */
#define QUIET_PART 32
/* More would take the event loop too long. Those Raft groups are flushed. */
#define QUIET_BYTES_MAX ((uint64_t)8 << 20)
#define ENTRIES_MAX 32768
/* Entries that still hold the oldest file when they were asked for so often
 * will not settle before there is room: they do not commit, since no other
 * broker has room for them, for the same reason. */
#define ASKED_IN_VAIN 5

/* What the chunk's pins say, where a frame can find it. */
static void chunk_mark(struct wal *wal, const struct log_chunk *chunk)
{
    wal->relog.mark++; /* older marks are void */
    for (uint32_t k = 0; k < chunk->pins.n; k++) {
        const struct wal_pin *pin = &chunk->pins.v[k];
        if (pin->group != NULL) {
            pin->group->marked = wal->relog.mark;
            pin->group->marked_first = pin->first.v;
            pin->group->marked_upto = pin->upto.v;
        }
    }
}

static void file_mark(struct wal *wal, const struct wal_file *file)
{
    wal->relog.file_mark++;
    for (uint32_t k = 0; k < file->pins.n; k++) {
        const struct wal_pin *pin = &file->pins.v[k];
        if (pin->group != NULL) {
            pin->group->file_marked = wal->relog.file_mark;
            pin->group->file_first = pin->first.v;
            pin->group->file_upto = pin->upto.v;
        }
    }
}

static bool is_alive(const struct wal *wal, const struct wal_group *group,
                     const struct wal_file *file, uint64_t index)
{
    return group != NULL && index > group->settled.v &&
           group->marked == wal->relog.mark && index >= group->marked_first &&
           index <= group->marked_upto &&
           (file == NULL ||
            (group->file_marked == wal->relog.file_mark &&
             index >= group->file_first && index <= group->file_upto));
}

static void list_add(struct live_entries *list, struct live_entry entry)
{
    if (list->n == list->capacity) {
        list->capacity = list->capacity * 2 + 64;
        list->v = mem_realloc(list->v, list->capacity * sizeof *list->v);
    }
    list->v[list->n++] = entry;
}

static int by_entry(const void *a, const void *b)
{
    const struct live_entry *x = a, *y = b;
    int c = memcmp(&x->group->id, &y->group->id, sizeof x->group->id);
    if (c != 0) {
        return c;
    }
    if (x->index != y->index) {
        return x->index < y->index ? -1 : 1;
    }
    return x->at < y->at ? -1 : x->at > y->at;
}

void wal_chunk_live_entries(struct wal *wal, const struct log_chunk *chunk,
                            const struct wal_file *file,
                            struct live_entries *list)
{
    struct wal_frame frame;
    uint64_t newest = file != NULL ? file->generation : LOG_RUN_COPIES - 1;
    size_t n = 0;
    list->n = 0;
    list->bytes = 0;
    chunk_mark(wal, chunk);
    for (uint32_t k = 0; k < chunk->n_runs; k++) {
        const struct log_run *run = &chunk->runs[k];
        for (uint32_t at = run->from;
             at < run->to && run->generation <= newest;) {
            uint32_t frame_at = at;
            at += (uint32_t)wal_frame_peek(chunk->data + at, &frame);
            struct wal_group *group = frame.type == WAL_FRAME_ENTRY
                                          ? wal_group_find(wal, &frame.group)
                                          : NULL;
            if (is_alive(wal, group, file, frame.index)) {
                list_add(list,
                         (struct live_entry){group, frame.index, frame_at,
                                             at - frame_at, run->generation});
            }
        }
    }
    if (list->n == 0) {
        return;
    }
    qsort(list->v, list->n, sizeof *list->v, by_entry);
    for (size_t k = 0; k < list->n; k++) {
        bool again = k + 1 < list->n &&
                     list->v[k].group == list->v[k + 1].group &&
                     list->v[k].index == list->v[k + 1].index;
        if (!again) {
            list->bytes += list->v[k].bytes;
            list->v[n++] = list->v[k];
        }
    }
    list->n = n;
}

void wal_relog_frame(struct wal *wal, struct wal_group *group,
                     const struct wal_frame *frame)
{
    union {
        const void *in;
        void *out;
    } p = {frame->payload};
    struct iovec iov = {p.out, frame->size};
    wal->relog.appending = true;
    wal_append_frame(wal, frame, &iov, 1, NULL);
    wal->relog.appending = false;
    wal_pin(group, NULL, wal_file_current(wal), (log_index){frame->index});
}

static void relog_one(struct wal *wal, const struct log_chunk *chunk,
                      const struct live_entry *entry)
{
    struct wal_frame frame;
    wal_frame_peek(chunk->data + entry->at, &frame);
    ASSERT(frame.type == WAL_FRAME_ENTRY && frame.index == entry->index);
    wal_relog_frame(wal, entry->group, &frame);
}

/* Whether the chunk has unflushed entries of the marked file. */
static bool overlaps_file(const struct wal *wal, const struct log_chunk *chunk)
{
    for (uint32_t k = 0; k < chunk->pins.n; k++) {
        const struct wal_pin *pin = &chunk->pins.v[k];
        const struct wal_group *g = pin->group;
        if (g != NULL && g->file_marked == wal->relog.file_mark &&
            pin->first.v <= g->file_upto && g->file_first <= pin->upto.v &&
            g->settled.v < wal_min(pin->upto.v, g->file_upto)) {
            return true;
        }
    }
    return false;
}

/* Bytes of all that holds the file; logs it again if asked. */
static uint64_t relog_all(struct wal *wal, const struct wal_file *file,
                          bool append)
{
    struct live_entries list = {0};
    uint64_t bytes = 0, last = wal_buffer_chunks(&wal->buffer)->newest->id;
    struct log_chunk *chunk = wal_buffer_chunks(&wal->buffer)->oldest;
    file_mark(wal, file);
    for (; chunk != NULL && chunk->id <= last; chunk = chunk->next) {
        if (!overlaps_file(wal, chunk)) {
            continue;
        }
        wal_chunk_live_entries(wal, chunk, file, &list);
        bytes += list.bytes;
        for (size_t k = 0; k < list.n && append; k++) {
            relog_one(wal, chunk, &list.v[k]);
        }
    }
    mem_free(list.v);
    return bytes;
}

static bool holds_many_entries(const struct wal_file *file)
{
    uint64_t n = 0;
    for (uint32_t k = file->pins.done; k < file->pins.n; k++) {
        const struct wal_pin *pin = &file->pins.v[k];
        if (pin->group != NULL && pin->group->settled.v < pin->upto.v) {
            n += wal_min(pin->upto.v - pin->group->settled.v,
                         pin->upto.v + 1 - pin->first.v);
        }
    }
    return n > ENTRIES_MAX;
}

static void relog_oldest(struct wal *wal)
{
    struct wal_file *oldest = wal_files_used_at(&wal->files, 0);
    if (wal_files_used_count(&wal->files) < 2 ||
        wal_buffer_chunks(&wal->buffer)->newest == NULL ||
        wal_file_is_settled(oldest)) {
        return;
    }
    bool flush_failed = wal_files_repeats(&wal->files) >= ASKED_IN_VAIN;
    if (holds_many_entries(oldest) && !wal->relog.forced && !flush_failed) {
        wal_files_need_oldest(&wal->files);
        return;
    }
    /* It should fit into what is left of the newest file. What is not settled
     * is at most a quarter of the log (the buffer's bound), so this frees more
     * than it takes, if not in this file then in those behind it. */
    uint64_t limit = wal_file_limit(wal_file_current(wal));
    uint64_t end = wal_file_end(wal);
    uint64_t most = limit > end ? limit - end : 0;
    uint64_t bytes = relog_all(wal, oldest, false);
    bool stuck = flush_failed && disk_space_fits(wal->options.space, 2 * bytes);
    if (wal_record_bytes(wal, bytes, 0) > most && !wal->relog.forced &&
        !stuck) {
        wal_files_need_oldest(&wal->files);
        return;
    }
    log_debug("wal",
              "rewriting unflushed entries to free the oldest WAL file file=%u "
              "bytes=%llu",
              oldest->number, (unsigned long long)bytes);
    wal->relog.bytes_relogged += bytes;
    relog_all(wal, oldest, true);
    wal_pins_clear(&oldest->pins);
}

bool wal_relog_quiet_groups(struct wal *wal, bool scarce)
{
    uint64_t bytes = wal_buffer_chunks(&wal->buffer)->bytes_tails, used = 0;
    for (uint32_t k = 0; k + 1 < wal_files_used_count(&wal->files); k++) {
        used += wal_files_used_at(&wal->files, k)->bytes;
    }
    bool is_cheap = (scarce || bytes <= used / QUIET_PART) &&
                    bytes <= QUIET_BYTES_MAX &&
                    bytes <= wal_file_current(wal)->bytes / 2 &&
                    wal_file_end(wal) + wal_record_bytes(wal, bytes, 0) <=
                        wal_file_limit(wal_file_current(wal));
    const struct wal_file *oldest = wal_files_used_at(&wal->files, 0);
    if (bytes == 0 || !is_cheap || wal_waits_for_space(wal) ||
        !wal_tails_hold_alone(oldest) || holds_many_entries(oldest)) {
        return false;
    }
    wal->relog.wanted = true;
    return true;
}

void wal_relog_turn(struct wal *wal)
{
    if (wal->relog.wanted && wal->life == WAL_OPEN) {
        wal->relog.wanted = false;
        relog_oldest(wal);
        wal->relog.forced = false;
        wal_files_retire(wal);
    }
}

/* ---- within the log buffer ----------------------------------------------- */
static bool is_held_by_unserved(const struct wal *wal,
                                const struct log_chunk *chunk)
{
    uint32_t held = 0;
    for (uint32_t k = 0; k < chunk->pins.n; k++) {
        const struct wal_pin *pin = &chunk->pins.v[k];
        if (pin->group == NULL || pin->group->settled.v >= pin->upto.v) {
            continue;
        }
        if (wal->ops.served(wal->arg, &pin->group->id)) {
            return false;
        }
        held++;
    }
    return held > 0;
}

void wal_excuse(struct wal *wal)
{
    struct log_chunk *chunk = wal_buffer_chunks(&wal->buffer)->oldest;
    for (; wal->ops.served != NULL &&
           chunk != wal_buffer_chunks(&wal->buffer)->newest;
         chunk = chunk->next) {
        if (chunk->counts > 0 && is_held_by_unserved(wal, chunk)) {
            log_buffer_excuse(wal_buffer_chunks(&wal->buffer), chunk);
            wal_room_changed(wal);
        }
    }
}

#include "partition/storage/segment.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/state_snapshot.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/tail.h"

void segment_path(char *path, const char *dir, int64_t number,
                  const char *suffix)
{
    int n =
        snprintf(path, LIMIT_PATH, "%s/%020" PRId64 ".%s", dir, number, suffix);
    ASSERT(n > 0 && n < LIMIT_PATH);
}

void segment_file(char *path, const char *dir, const struct segment *segment,
                  const char *suffix)
{
    char with[SEGMENT_SUFFIX_MAX + 16];
    if (segment->generation == 0) {
        segment_path(path, dir, segment->base.v, suffix);
        return;
    }
    snprintf(with, sizeof with, "%" PRIu32 ".%s", segment->generation, suffix);
    segment_path(path, dir, segment->base.v, with);
}

bool segment_name_parse(const char *name, int64_t *number, uint32_t *generation,
                        char suffix[SEGMENT_SUFFIX_MAX])
{
    int end = 0;
    *generation = 0;
    if (sscanf(name, "%20" SCNd64 ".%" SCNu32 ".%15[a-z]%n", number, generation,
               suffix, &end) == 3) {
        return *generation > 0 && name[end] == '\0';
    }
    *generation = 0;
    return sscanf(name, "%20" SCNd64 ".%15[a-z]%n", number, suffix, &end) ==
               2 &&
           name[end] == '\0';
}

static enum err open_file(struct env *env, const char *dir, kafka_offset base,
                          const char *suffix, int flags, struct env_file **out)
{
    char path[LIMIT_PATH];
    segment_path(path, dir, base.v, suffix);
    return env_file_open(env, path, flags, out);
}

/* ---- settling ------------------------------------------------------------ */
static int log_mode(const struct settle *s)
{
    return s->cached ? ENV_FILE_CACHED : ENV_FILE_DIRECT;
}

struct writer {
    struct settle *s;
    struct env_file *log, *side;
    struct block_writer blocks; /* of `log` */
    uint64_t side_from;         /* slot of slots[0] */
    struct buffer slots;
};

/* Slots gathered until they are written. */
#define WRITER_SLOTS_BYTES ((size_t)64 << 10)

static enum err writer_flush_side(struct writer *w)
{
    enum err status = ERR_OK;
    if (w->slots.size > 0) {
        struct iovec iov = {w->slots.data, w->slots.size};
        status = env_file_pwritev(w->side, &iov, 1, side_offset(w->side_from),
                                  false);
    }
    w->side_from = w->s->to.slots;
    buffer_clear(&w->slots);
    return status;
}

static enum err writer_flush(struct writer *w)
{
    enum err status = block_writer_flush(&w->blocks);
    return status == ERR_OK ? writer_flush_side(w) : status;
}

static uint8_t *writer_slot(struct writer *w)
{
    uint8_t *slot = buffer_reserve(&w->slots, SIDE_SLOT);
    buffer_added(&w->slots, SIDE_SLOT);
    w->s->to.slots++;
    return slot;
}

/* Closes the active segment: its bytes become durable here, since the host
 * syncs the last one only. */
static enum err writer_close_segment(struct writer *w)
{
    struct settle *s = w->s;
    enum err status = writer_flush(w);
    if (status == ERR_OK) {
        status = removal_cut(w->log, s->to.position);
    }
    if (status == ERR_OK) {
        status = removal_cut(w->side, side_offset(s->to.slots));
    }
    if (status == ERR_OK) {
        status = env_file_sync(w->log);
    }
    if (status == ERR_OK) {
        status = env_file_sync(w->side);
    }
    if (status != ERR_OK) {
        return status;
    }
    s->closed[s->n_closed++] =
        (struct segment){.base = s->to.base,
                         .end = s->to.next,
                         .bytes = s->to.position,
                         .slots = s->to.slots,
                         .max_timestamp = s->to.running_max,
                         .first_ms = log_state_first_ms(&s->to),
                         .written_ms = s->to.written_ms};
    if (w->log == s->new_log) {
        env_file_close(s->new_log);
        env_file_close(s->new_side);
        s->new_log = s->new_side = NULL;
    }
    return ERR_OK;
}

/* If the rename fails, the segment gets a new file. */
static void take_spare(struct settle *s)
{
    char spare[LIMIT_PATH], log[LIMIT_PATH];
    if (s->has_spare && !s->recycled) {
        segment_path(spare, s->dir, s->spare.v, SEGMENT_SPARE);
        segment_path(log, s->dir, s->to.base.v, "log");
        s->recycled = removal_replace(s->env, spare, log) == ERR_OK;
    }
}

static enum err writer_begin_segment(struct writer *w,
                                     const struct settle_entry *e)
{
    struct settle *s = w->s;
    int flags = ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE;
    ASSERT(s->new_log == NULL && s->new_side == NULL);
    s->to.base = s->to.next;
    s->to.position = 0;
    s->to.slots = 0;
    s->to.running_max = -1;
    s->to.first_timestamp = -1;
    s->to.aborted_slot = 0;
    s->created = true;
    take_spare(s);
    enum err status = open_file(s->env, s->dir, s->to.base, "log",
                                flags | log_mode(s), &s->new_log);
    if (status == ERR_OK) {
        status =
            open_file(s->env, s->dir, s->to.base, "side", flags, &s->new_side);
    }
    if (status != ERR_OK) {
        return status;
    }
    w->log = s->new_log;
    w->side = s->new_side;
    block_writer_start(&w->blocks, w->log, s->scratch, 0, NULL);
    w->side_from = 1;
    struct side_head head = {
        s->to.base,  e->index, s->group,
        s->to.chain, 0,        {s->tells_stable ? s->from.stable.v : 0}};
    uint8_t slot[SIDE_SLOT];
    struct iovec iov = {slot, sizeof slot};
    side_head_write(&head, slot);
    s->to.slots = 1;
    return env_file_pwritev(s->new_side, &iov, 1, 0, false);
}

/* Opens the active segment's files if the cache did not have them, and fetches
 * the beginning of the block that is gone on with. */
static enum err writer_resume(struct writer *w)
{
    struct settle *s = w->s;
    enum err status = ERR_OK;
    int flags = ENV_FILE_READ | ENV_FILE_WRITE;
    if (s->log.file == NULL) {
        status = open_file(s->env, s->dir, s->from.base, "log",
                           flags | log_mode(s), &s->log.file);
    }
    if (status == ERR_OK && s->side.file == NULL) {
        status = open_file(s->env, s->dir, s->from.base, "side", flags,
                           &s->side.file);
    }
    w->log = s->log.file;
    w->side = s->side.file;
    block_writer_start(&w->blocks, w->log, s->scratch, s->from.position,
                       &s->prewritten);
    w->side_from = s->from.slots;
    if (status == ERR_OK) {
        status = tail_load(w->log, w->side, &s->from, s->scratch);
    }
    if (status == ERR_OK) {
        status = tail_prepare_index(w->side, &s->from, s->dir);
    }
    return status;
}

void segment_describe_batch(const struct settle_entry *e,
                            struct side_entry *out)
{
    struct batch_header h;
    /* It was read when it was appended. */
    ASSERT(batch_header_read(e->payload, e->size, &h) == ERR_OK);
    out->base_offset = h.base_offset;
    out->head_crc = crc32c(0, e->payload, BATCH_CRC_FROM);
    out->producer_id = h.producer_id;
    out->producer_epoch = h.producer_epoch;
    out->attributes = h.attributes;
    out->base_sequence = h.base_sequence;
    out->last_offset_delta = h.last_offset_delta;
    out->record_count = h.record_count;
    out->max_timestamp = h.max_timestamp;
    struct control_batch control;
    ASSERT(control_batch_read(e->payload, e->size, &h, &control) == ERR_OK);
    out->control = control.type;
    out->coordinator_epoch = control.coordinator_epoch;
    out->aborted_from = e->aborted_from;
}

static void writer_continue(struct writer *w, const struct settle_entry *e)
{
    uint32_t back = 1;
    for (uint32_t at = 0; at < e->size; back++) {
        uint32_t n = e->size - at;
        n = n < SIDE_CONTINUATION_BYTES ? n : SIDE_CONTINUATION_BYTES;
        side_continuation_write(e->payload + at, n, back, writer_slot(w));
        at += n;
    }
}

static enum err writer_add(struct writer *w, const struct settle_entry *e)
{
    struct log_state *to = &w->s->to;
    enum err status = ERR_OK;
    struct side_entry out = {
        .type = e->type,
        .size = e->size,
        .index = e->index,
        .term = e->term,
        .base_offset = to->next,
        .position = to->position,
        .payload_crc = e->crc,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
        .last_offset_delta = -1,
        .max_timestamp = -1,
    };
    ASSERT(e->index.v == to->index.v + 1);
    to->chain =
        side_chain(to->chain, e->index, e->term, e->type, e->size, e->crc);
    out.chain = to->chain;
    if (e->type == ENTRY_DATA) {
        segment_describe_batch(e, &out);
        ASSERT(out.base_offset.v == to->next.v);
        if (to->position == 0) {
            to->first_timestamp =
                out.max_timestamp >= 0 ? out.max_timestamp : w->s->now_ms;
            to->first_stored_ms = w->s->now_ms;
        }
        to->written_ms = w->s->now_ms;
        if (out.max_timestamp > to->running_max) {
            to->running_max = out.max_timestamp;
        }
        status = block_writer_put(&w->blocks, e->payload, e->size);
        to->position += e->size;
        to->bytes += e->size;
        to->next.v = side_last_offset(&out).v + 1;
    }
    out.running_max = to->running_max;
    side_link_aborted(&out, to->slots, &to->aborted_slot);
    side_entry_write(&out, writer_slot(w));
    if (e->type != ENTRY_DATA) {
        writer_continue(w, e);
    }
    to->index = e->index;
    if (status == ERR_OK && w->slots.size >= WRITER_SLOTS_BYTES) {
        status = writer_flush_side(w);
    }
    return status;
}

/* Nobody may read it any more: it counts, but is written nowhere. */
static void writer_pass(struct writer *w, const struct settle_entry *e)
{
    struct log_state *to = &w->s->to;
    ASSERT(e->index.v == to->index.v + 1);
    to->chain =
        side_chain(to->chain, e->index, e->term, e->type, e->size, e->crc);
    if (e->type == ENTRY_DATA) {
        struct side_entry out = {0};
        segment_describe_batch(e, &out);
        to->bytes += e->size;
        to->next.v = side_last_offset(&out).v + 1;
    }
    to->index = e->index;
}

static void no_segments(struct log_state *to)
{
    to->base = to->next;
    to->position = to->slots = to->aborted_slot = 0;
    to->running_max = to->first_timestamp = -1;
}

static enum err settle_entries(struct writer *w)
{
    struct settle *s = w->s;
    enum err status = ERR_OK;
    for (size_t i = 0; i < s->n_gone; i++) {
        writer_pass(w, &s->entries[i]);
    }
    if (s->n_gone == s->n_entries) {
        no_segments(&s->to);
        return ERR_OK;
    }
    if (s->anew || s->from.slots == 0) {
        status = writer_begin_segment(w, &s->entries[s->n_gone]);
    } else {
        status = writer_resume(w);
    }
    for (size_t i = s->n_gone; i < s->n_entries && status == ERR_OK; i++) {
        if (s->entries[i].roll) {
            status = writer_close_segment(w);
            if (status == ERR_OK) {
                status = writer_begin_segment(w, &s->entries[i]);
            }
        }
        if (status == ERR_OK) {
            status = writer_add(w, &s->entries[i]);
        }
    }
    return status == ERR_OK ? writer_flush(w) : status;
}

static enum err settle_snapshot(struct settle *s)
{
    char path[LIMIT_PATH];
    if (!s->snapshot_due) {
        return ERR_OK;
    }
    s->to.snapshot_slot = s->to.slots;
    s->to.snapshot_index.v = 0;
    s->to.snapshot_bytes = s->snapshot.size;
    if (s->snapshot.size == 0) {
        return ERR_OK;
    }
    s->to.snapshot_index = s->to.index;
    segment_path(path, s->dir, (int64_t)s->to.index.v, "producers");
    return env_file_write_whole(s->env, path, s->snapshot.data,
                                s->snapshot.size);
}

static void remove_segment(const struct settle *s, kafka_offset base)
{
    removal_apply_segment(s->env, s->dir, &(struct segment){.base = base},
                          (struct removal_cause){.reason = REMOVAL_UNFINISHED});
}

static uint64_t whole_blocks(uint64_t bytes)
{
    return (bytes + ENV_BLOCK_SIZE - 1) / ENV_BLOCK_SIZE * ENV_BLOCK_SIZE;
}

/* Others may need the space for what makes room. Blocks that hold something
 * settled stay as they are. */
static void settle_give_back(struct settle *s)
{
    if (s->may_cut && s->from.slots > 0 && s->log.file != NULL &&
        s->side.file != NULL) {
        (void)!removal_cut(s->log.file, whole_blocks(s->needed));
        (void)!removal_cut(s->side.file,
                           whole_blocks(side_offset(s->from.slots)));
    }
    for (size_t i = s->n_closed_before; i < s->n_closed; i++) {
        if (s->from.slots == 0 || s->closed[i].base.v != s->from.base.v) {
            remove_segment(s, s->closed[i].base);
        }
    }
    if (s->created) {
        remove_segment(s, s->to.base);
    }
}

enum err settle_write(struct settle *s)
{
    struct writer *w = mem_zalloc(sizeof *w);
    ASSERT(s->n_entries > 0 && s->n_gone <= s->n_entries);
    ASSERT(s->entries[0].index.v == s->from.index.v + 1);
    w->s = s;
    s->to = s->from;
    s->to.stable = s->stable;
    s->to.tail_area = !s->from.tail_area;
    s->n_closed = s->n_closed_before;
    enum err status = settle_entries(w);
    if (status == ERR_OK) {
        ASSERT(s->to.index.v == s->from.index.v + s->n_entries);
        ASSERT(s->to.next.v >= s->from.next.v && s->to.base.v <= s->to.next.v);
        ASSERT(s->to.bytes >= s->from.bytes);
    }
    if (status == ERR_OK && s->to.slots > 0) {
        ASSERT(block_writer_position(&w->blocks) == s->to.position);
        s->log_dirty = s->created || w->blocks.dirty;
        status = tail_save(w->side, &s->to, s->scratch);
    }
    if (status == ERR_OK && s->n_closed > s->n_closed_before) {
        status = manifest_write(s->env, s->dir, s->closed, s->n_closed,
                                s->compacted, s->frames_good);
    }
    if (status == ERR_OK) {
        status = settle_snapshot(s);
    }
    if (status != ERR_OK && s->new_log != NULL) {
        env_file_close(s->new_log);
        s->new_log = NULL;
    }
    if (status != ERR_OK && s->new_side != NULL) {
        env_file_close(s->new_side);
        s->new_side = NULL;
    }
    if (err_is_shortage(status)) {
        settle_give_back(s);
    }
    buffer_free(&w->slots);
    mem_free(w);
    return status;
}

/* ---- reading ------------------------------------------------------------- */
enum err segment_view_open(struct segment_view *v, bool need_log)
{
    enum err status = ERR_OK;
    int flags = ENV_FILE_READ | ENV_FILE_WRITE;
    char path[LIMIT_PATH];
    if (v->premature) {
        return ERR_NO_FILES;
    }
    if (v->side.file == NULL) {
        segment_file(path, v->dir, &v->segment, "side");
        status = env_file_open(v->env, path, flags, &v->side.file);
    }
    if (status == ERR_OK && need_log && v->log.file == NULL) {
        flags |= v->past_cache ? ENV_FILE_DIRECT : ENV_FILE_CACHED;
        segment_file(path, v->dir, &v->segment, "log");
        status = env_file_open(v->env, path, flags, &v->log.file);
    }
    struct side_head head;
    if (status == ERR_OK && v->group != NULL &&
        segment_is_foreign(v, v->group, &head)) {
        status = ERR_CORRUPT;
    }
    /* Files that a checkpoint names and that are gone are damage. */
    return status == ERR_NOT_FOUND ? ERR_CORRUPT : status;
}

static enum err read_whole(struct env_file *file, void *to, size_t size,
                           uint64_t at)
{
    size_t got;
    enum err status = stored_file_read(file, to, size, at, &got);
    if (status == ERR_OK && got < size) {
        status = ERR_CORRUPT;
    }
    return status;
}

void segment_view_close(struct segment_view *v)
{
    if (v->log.file != NULL) {
        env_file_close(v->log.file);
        v->log.file = NULL;
    }
    if (v->side.file != NULL) {
        env_file_close(v->side.file);
        v->side.file = NULL;
    }
}

enum err segment_read_entry(struct segment_view *v, uint64_t *slot,
                            struct side_entry *out)
{
    uint8_t bytes[SIDE_SLOT];
    const uint8_t *data;
    uint32_t size, back;
    enum err status =
        read_whole(v->side.file, bytes, SIDE_SLOT, side_offset(*slot));
    if (status == ERR_OK && bytes[0] == SIDE_CONTINUATION) {
        status = side_continuation_read(bytes, &data, &size, &back);
        if (status == ERR_OK && back >= *slot) {
            status = ERR_CORRUPT;
        }
        if (status == ERR_OK) {
            *slot -= back;
            status =
                read_whole(v->side.file, bytes, SIDE_SLOT, side_offset(*slot));
        }
    }
    return status == ERR_OK ? side_entry_read(bytes, out) : status;
}

/* Bisection over [from, slots): the first entry for which `reached` holds,
 * which holds for all entries behind it too. */
static enum err bisect(struct segment_view *v, uint64_t from,
                       bool (*reached)(const struct side_entry *e, int64_t key),
                       int64_t key, uint64_t *slot, struct side_entry *out)
{
    uint64_t low = from, high = v->segment.slots;
    bool found = false;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        struct side_entry e;
        enum err status = segment_read_entry(v, &middle, &e);
        if (status != ERR_OK) {
            return status;
        }
        if (reached(&e, key)) {
            found = true;
            *slot = middle;
            *out = e;
            high = middle;
        } else {
            low = middle + side_slots(e.type, e.size);
        }
    }
    return found ? ERR_OK : ERR_NOT_FOUND;
}

enum err segment_find_index(struct segment_view *v, log_index index,
                            uint64_t *slot, struct side_entry *out)
{
    uint64_t low = 1, high = v->segment.slots;
    bool found = false;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2, end = middle;
        struct side_entry e;
        enum err status = segment_read_entry(v, &middle, &e);
        if (status == ERR_CORRUPT) {
            high = end; /* behind what was written whole */
        } else if (status != ERR_OK) {
            return status;
        } else if (e.index.v >= index.v) {
            found = e.index.v == index.v;
            *slot = middle;
            *out = e;
            high = middle;
        } else {
            low = middle + side_slots(e.type, e.size);
        }
    }
    return found ? ERR_OK : ERR_NOT_FOUND;
}

static enum err read_any_head(const struct segment_view *v,
                              struct side_head *out)
{
    uint8_t slot[SIDE_SLOT];
    enum err status = read_whole(v->side.file, slot, SIDE_SLOT, 0);
    return status == ERR_OK ? side_head_read(slot, out) : status;
}

bool segment_is_foreign(const struct segment_view *v,
                        const struct partition_id *group,
                        struct side_head *head)
{
    const struct segment *s = &v->segment;
    /* A segment without slots is known only by the name of its file. */
    return read_any_head(v, head) == ERR_OK &&
           (!partition_id_equal(&head->group, group) ||
            head->base.v != s->base.v ||
            (s->slots > 0 && head->compaction != s->compaction));
}

enum err segment_read_head(struct segment_view *v, struct side_head *out)
{
    enum err status = read_any_head(v, out);
    if (status == ERR_OK && out->base.v != v->segment.base.v) {
        status = ERR_CORRUPT;
    }
    return status;
}

static bool reached_offset(const struct side_entry *e, int64_t offset)
{
    /* No batch: base offset is the next one, so its predecessor counts. */
    return side_last_offset(e).v >= offset;
}

static bool reached_timestamp(const struct side_entry *e, int64_t timestamp)
{
    return e->running_max >= timestamp;
}

/* From the entry found on, the first one that is a batch and, with `timestamp`
 * >= 0, is itself that young. */
static enum err skip_to_batch(struct segment_view *v, int64_t timestamp,
                              uint64_t *slot, struct side_entry *out)
{
    struct side_cursor c = {.next = *slot};
    enum err status;
    do {
        status = side_cursor_next(v, &c, out);
        *slot = c.next - side_slots(out->type, out->size);
    } while (status == ERR_OK &&
             (out->type != ENTRY_DATA || out->max_timestamp < timestamp));
    side_cursor_free(&c);
    return status;
}

enum err segment_find_offset(struct segment_view *v, kafka_offset offset,
                             uint64_t *slot, struct side_entry *out)
{
    enum err status = bisect(v, 1, reached_offset, offset.v, slot, out);
    if (status == ERR_OK && out->type != ENTRY_DATA) {
        status = skip_to_batch(v, INT64_MIN, slot, out);
    }
    return status;
}

enum err segment_find_dropped(struct segment_view *v, kafka_offset offset,
                              bool *dropped)
{
    struct side_cursor c = {0};
    struct side_entry e;
    enum err status = bisect(v, 1, reached_offset, offset.v, &c.next, &e);
    while (status == ERR_OK && e.type != ENTRY_DATA && !e.dropped) {
        status = side_cursor_next(v, &c, &e);
    }
    side_cursor_free(&c);
    *dropped = status == ERR_OK && e.dropped;
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

enum err segment_find_timestamp(struct segment_view *v, uint64_t from,
                                int64_t timestamp, uint64_t *slot,
                                struct side_entry *out)
{
    enum err status = bisect(v, from, reached_timestamp, timestamp, slot, out);
    if (status == ERR_OK &&
        (out->type != ENTRY_DATA || out->max_timestamp < timestamp)) {
        status = skip_to_batch(v, timestamp, slot, out);
    }
    return status;
}

/* Slots read ahead at a time. */
#define CURSOR_SLOTS 256

static enum err cursor_fill(struct segment_view *v, struct side_cursor *c)
{
    uint64_t n = v->segment.slots - c->next;
    if (c->slots == NULL) {
        c->slots = mem_alloc((size_t)CURSOR_SLOTS * SIDE_SLOT);
    }
    c->from = c->next;
    c->count = n < CURSOR_SLOTS ? n : CURSOR_SLOTS;
    return read_whole(v->side.file, c->slots, (size_t)c->count * SIDE_SLOT,
                      side_offset(c->from));
}

enum err side_cursor_next(struct segment_view *v, struct side_cursor *c,
                          struct side_entry *out)
{
    enum err status = ERR_OK;
    if (c->next == 0) {
        c->next = 1;
    }
    if (c->next >= v->segment.slots) {
        return ERR_NOT_FOUND;
    }
    if (c->next < c->from || c->next >= c->from + c->count) {
        status = cursor_fill(v, c);
    }
    if (status == ERR_OK) {
        status =
            side_entry_read(c->slots + (c->next - c->from) * SIDE_SLOT, out);
    }
    if (status == ERR_OK) {
        c->next += side_slots(out->type, out->size);
    }
    return status;
}

void side_cursor_free(struct side_cursor *c)
{
    mem_free(c->slots);
    c->slots = NULL;
    c->count = 0;
}

/* Other entries that a read passes over in search of more batches. A share
 * group that drains a backlog can append millions in a row. */
#define READ_OTHER_ENTRIES 4096

struct read_plan {
    uint32_t n;
    uint64_t from, bytes;
    uint32_t capacity;
    struct side_entry *entries;
};

static void plan_add(struct read_plan *plan, const struct side_entry *e)
{
    if (plan->n == plan->capacity) {
        plan->capacity = plan->capacity == 0 ? 64 : plan->capacity * 2;
        plan->entries =
            mem_realloc(plan->entries, plan->capacity * sizeof *plan->entries);
    }
    plan->entries[plan->n++] = *e;
    plan->bytes += e->size;
}

static enum err plan_make(struct segment_view *v, uint64_t slot,
                          size_t max_bytes, bool at_least_one,
                          struct read_plan *plan)
{
    struct side_cursor c = {.next = slot};
    struct side_entry e;
    enum err status = ERR_OK;
    uint32_t n_others = 0;
    while (plan->n < LIMIT_FETCH_BATCHES && n_others < READ_OTHER_ENTRIES) {
        status = side_cursor_next(v, &c, &e);
        if (status != ERR_OK || (e.dropped && plan->n > 0)) {
            break;
        }
        if (e.type != ENTRY_DATA) {
            n_others += plan->n > 0;
            continue;
        }
        if (plan->n == 0) {
            plan->from = e.position;
        }
        if (plan->bytes + e.size > max_bytes &&
            !(at_least_one && plan->n == 0)) {
            break;
        }
        if (e.position != plan->from + plan->bytes ||
            e.position + e.size > v->segment.bytes ||
            e.size < BATCH_HEADER_SIZE) {
            status = ERR_CORRUPT;
            break;
        }
        plan_add(plan, &e);
    }
    side_cursor_free(&c);
    return plan->n > 0 || status == ERR_NOT_FOUND ? ERR_OK : status;
}

bool segment_batch_is(const uint8_t *batch, const struct side_entry *e)
{
    return crc32c(0, batch, BATCH_CRC_FROM) == e->head_crc &&
           batch_is_whole(batch, e->size) && get_i64(batch) == e->base_offset.v;
}

/* A read that nearly fills a standard buffer gets one. */
static void read_allocate(struct segment_fetch *read, size_t size)
{
    read->reusable =
        size > SEGMENT_BUFFER_BYTES / 8 * 7 && size <= SEGMENT_BUFFER_BYTES;
    if (read->reusable && read->buffer != NULL) {
        read->memory = read->buffer;
        read->buffer = NULL;
    } else {
        read->memory = mem_alloc(read->reusable ? SEGMENT_BUFFER_BYTES : size);
    }
    read->data = read->memory;
}

/* Whole blocks around what is wanted; read->data is inside. */
static enum err read_blocks(struct env_file *file, const struct read_plan *plan,
                            struct segment_fetch *read)
{
    uint64_t before = plan->from % ENV_BLOCK_SIZE,
             wanted = before + plan->bytes;
    uint64_t blocks = (wanted + ENV_BLOCK_SIZE - 1) / ENV_BLOCK_SIZE;
    size_t got;
    read_allocate(read, (blocks + 1) * ENV_BLOCK_SIZE);
    uintptr_t odd = (uintptr_t)read->memory % ENV_BLOCK_SIZE;
    uint8_t *block = read->memory + (odd == 0 ? 0 : ENV_BLOCK_SIZE - odd);
    enum err status = stored_file_read(file, block, blocks * ENV_BLOCK_SIZE,
                                       plan->from - before, &got);
    read->data = block + before;
    return status == ERR_OK && got < wanted ? ERR_CORRUPT : status;
}

/* How many bytes of what was read are the batches of the plan. */
static enum err check_batches(const struct read_plan *plan, const uint8_t *data,
                              size_t *size, kafka_offset *bad)
{
    for (uint32_t i = 0; i < plan->n; i++) {
        if (!segment_batch_is(data + *size, &plan->entries[i])) {
            *bad = plan->entries[i].base_offset;
            return i == 0 ? ERR_CORRUPT : ERR_OK;
        }
        *size += plan->entries[i].size;
    }
    return ERR_OK;
}

/* Opens the segment for direct I/O if the read must not fill the page cache.
 * Returns NULL otherwise, and also if the file cannot be opened. */
static struct env_file *open_for_miss(const struct segment_view *v,
                                      const struct read_plan *plan,
                                      const struct segment_fetch *read)
{
    char path[LIMIT_PATH];
    struct env_file *file;
    if (read->fills_cache || read->device_bytes <= plan->bytes / 2) {
        return NULL;
    }
    segment_file(path, v->dir, &v->segment, "log");
    int flags = ENV_FILE_READ | ENV_FILE_DIRECT;
    return env_file_open(v->env, path, flags, &file) == ERR_OK ? file : NULL;
}

/* A smaller read that misses the page cache loads this many bytes into it. */
#define FILL_BYTES_MIN ((uint64_t)256 << 10)

static void fill_cache(const struct segment_view *v, uint64_t from,
                       struct segment_fetch *read)
{
    uint64_t size = v->segment.bytes - from;
    size = size < FILL_BYTES_MIN ? size : FILL_BYTES_MIN;
    uint8_t *scratch = mem_alloc(size);
    read->device_bytes = env_file_uncached(v->log.file, from, size);
    /* The read that follows reports errors within its own range. */
    (void)!read_whole(v->log.file, scratch, size, from);
    mem_free(scratch);
}

static enum err read_planned(const struct segment_view *v,
                             const struct read_plan *plan,
                             struct segment_fetch *read)
{
    read->device_bytes =
        env_file_uncached(v->log.file, plan->from, plan->bytes);
    struct env_file *direct = open_for_miss(v, plan, read);
    if (direct != NULL) {
        enum err status = read_blocks(direct, plan, read);
        read->direct = true;
        read->device_bytes = plan->bytes;
        env_file_close(direct);
        return status;
    }
    if (read->fills_cache && read->device_bytes > 0 && read->max_bytes > 0 &&
        read->max_bytes < FILL_BYTES_MIN && plan->bytes < FILL_BYTES_MIN) {
        fill_cache(v, plan->from, read);
    }
    read_allocate(read, plan->bytes);
    return read_whole(v->log.file, read->data, plan->bytes, plan->from);
}

enum err segment_fetch(struct segment_view *v, uint64_t slot,
                       struct segment_fetch *read)
{
    struct read_plan plan = {0};
    ASSERT(!v->past_cache && read->memory == NULL && read->size == 0);
    read->bad.v = -1;
    enum err status =
        plan_make(v, slot, read->max_bytes, read->at_least_one, &plan);
    if (status == ERR_OK && plan.n > 0) {
        status = read_planned(v, &plan, read);
        read->bad.v =
            status == ERR_CORRUPT ? plan.entries[0].base_offset.v : -1;
    }
    if (status == ERR_OK) {
        status = check_batches(&plan, read->data, &read->size, &read->bad);
    }
    if (read->bad.v >= 0) {
        /* Only the cached copy may be corrupt, which no repair would find. */
        env_file_evict(v->log.file, plan.from, plan.bytes);
    }
    mem_free(plan.entries);
    if (read->size == 0) {
        mem_free(read->memory);
        read->memory = read->data = NULL;
    }
    return status;
}

enum err segment_read(struct segment_view *v, uint64_t slot, size_t max_bytes,
                      bool at_least_one, uint8_t **data, size_t *size,
                      kafka_offset *bad)
{
    struct segment_fetch read = {.max_bytes = max_bytes,
                                 .at_least_one = at_least_one,
                                 .fills_cache = true};
    enum err status = segment_fetch(v, slot, &read);
    ASSERT(read.data == read.memory);
    *data = read.data;
    *size = read.size;
    *bad = read.bad;
    return status;
}

/* Bytes that are read at once to be checked. */
#define VERIFY_BYTES ((uint64_t)256 << 10)

enum err segment_verify(struct segment_view *v, uint64_t bytes, uint64_t *slot)
{
    struct side_cursor c = {.next = *slot};
    struct side_entry e;
    enum err status;
    while ((status = side_cursor_next(v, &c, &e)) == ERR_OK) {
        uint8_t *data;
        size_t size;
        kafka_offset bad;
        if (e.type != ENTRY_DATA) {
            continue;
        }
        if (e.position > bytes || e.size > bytes - e.position) {
            c.next--;
            break;
        }
        uint64_t most = bytes - e.position;
        status = segment_read(v, c.next - 1,
                              most < VERIFY_BYTES ? most : VERIFY_BYTES, true,
                              &data, &size, &bad);
        if (status == ERR_OK && (data == NULL || bad.v >= 0)) {
            status = ERR_CORRUPT;
        }
        /* Go on behind what was read. */
        size_t read = 0;
        for (; status == ERR_OK && read + e.size < size;) {
            read += e.size;
            do {
                status = side_cursor_next(v, &c, &e);
            } while (status == ERR_OK && e.type != ENTRY_DATA);
        }
        mem_free(data);
        if (status != ERR_OK) {
            break;
        }
    }
    *slot = c.next;
    side_cursor_free(&c);
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

/* Verifies the payload of the entry at `slot`, and copies it unless `data` is
 * NULL. Slots that the cursor holds are not read again. */
static enum err payload_read(struct segment_view *v,
                             const struct side_cursor *c, uint64_t slot,
                             const struct side_entry *e, uint8_t *data)
{
    uint64_t end = slot + side_slots(e->type, e->size), at = 0;
    uint32_t crc = 0;
    ASSERT(e->type != ENTRY_DATA);
    for (uint64_t i = slot + 1; i < end; i++) {
        uint8_t own[SIDE_SLOT];
        const uint8_t *bytes = own, *piece;
        uint32_t size = 0, back = 0;
        enum err status = ERR_OK;
        if (i >= c->from && i < c->from + c->count) {
            bytes = c->slots + (i - c->from) * SIDE_SLOT;
        } else {
            status = read_whole(v->side.file, own, SIDE_SLOT, side_offset(i));
        }
        if (status == ERR_OK) {
            status = side_continuation_read(bytes, &piece, &size, &back);
        }
        if (status != ERR_OK || back != i - slot || size > e->size - at) {
            return status == ERR_OK ? ERR_CORRUPT : status;
        }
        crc = crc32c(crc, piece, size);
        if (data != NULL) {
            memcpy(data + at, piece, size);
        }
        at += size;
    }
    return at == e->size && crc == e->payload_crc ? ERR_OK : ERR_CORRUPT;
}

enum err segment_read_payload(struct segment_view *v, uint64_t slot,
                              const struct side_entry *e, uint8_t **data)
{
    if (slot + side_slots(e->type, e->size) > v->segment.slots) {
        return ERR_CORRUPT;
    }
    *data = mem_alloc(e->size);
    enum err status = payload_read(v, &(struct side_cursor){0}, slot, e, *data);
    if (status != ERR_OK) {
        mem_free(*data);
    }
    return status;
}

enum err side_cursor_verify_payload(struct segment_view *v,
                                    const struct side_cursor *c,
                                    const struct side_entry *e)
{
    uint64_t slot = c->next - side_slots(e->type, e->size);
    return c->next > v->segment.slots ? ERR_CORRUPT
                                      : payload_read(v, c, slot, e, NULL);
}

enum err snapshot_file_verify(struct env *env, const char *path)
{
    void *data;
    size_t size;
    enum err status =
        stored_file_read_whole(env, path, LIMIT_SNAPSHOT_BYTES, &data, &size);
    if (status == ERR_OK) {
        status = state_snapshot_verify(data, size);
        mem_free(data);
    }
    return status;
}

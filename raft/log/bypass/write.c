/* Writes the runs of a planned round and builds its image (wal_bypass.h). Runs
 * on the WAL's thread. */
#include "base/assert.h"
#include "base/crc32c.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_internal.h"

#define STAGE_BYTES ((uint32_t)MEM_HUGE_PAGE)

/* ---- the runs ------------------------------------------------------------ */
/* Up to ENV_BATCH_MAX runs whose files are open. Direct I/O needs aligned
 * memory, so their bytes pass through the stage. */
struct batch {
    struct env *env;
    uint8_t *stage;
    uint32_t staged;
    struct env_file_op writes[ENV_BATCH_MAX], syncs[ENV_BATCH_MAX];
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

static enum err batch_add(struct batch *b, const struct bypass_run *run)
{
    struct env_file *file;
    uint64_t offset = run->from;
    enum err e = env_file_open(b->env, run->path,
                               ENV_FILE_WRITE | ENV_FILE_DIRECT, &file);
    if (e != ERR_OK) {
        return e;
    }
    b->syncs[b->n_files++] = (struct env_file_op){.file = file};
    if (run->allocate_to > 0) {
        env_file_allocate(file, run->from, run->allocate_to - run->from);
    }
    for (uint32_t k = 0; k < run->n_pieces && e == ERR_OK; k++) {
        e = batch_put(b, file, offset, &run->pieces[k]);
        offset += run->pieces[k].size;
    }
    ASSERT(e != ERR_OK || offset == run->to);
    return e;
}

/* Makes one batch of runs durable, and advances *next. The fsyncs start
 * together, so that the kernel merges their journal commits and cache flushes.
 */
static enum err runs_write(struct wal *wal, const struct wal_run **next)
{
    struct batch b = {.env = wal->env, .stage = wal->bypass.stage};
    enum err e = ERR_OK;
    while (*next != NULL && b.n_files < ENV_BATCH_MAX && e == ERR_OK) {
        e = batch_add(&b, &(*next)->run);
        *next = (*next)->next;
    }
    if (e == ERR_OK) {
        e = batch_write(&b);
    }
    if (e == ERR_OK) {
        e = env_file_batch(b.env, b.syncs, b.n_files);
    }
    for (unsigned k = 0; k < b.n_files; k++) {
        env_file_close(b.syncs[k].file);
    }
    return e;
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

/* ---- the image ----------------------------------------------------------- */
/* Sets the sizes, offset and path of the entry's reference. False: the entry is
 * logged in full. */
static bool reference_of(const struct wal *wal, const struct wal_candidate *e,
                         struct wal_reference *out)
{
    if (e->run == NULL) {
        return false;
    }
    uint64_t end = e->offset + e->size;
    uint64_t from = e->offset > e->run->from ? e->offset : e->run->from;
    uint64_t to = e->size >= WAL_BYPASS_LARGE ? end - end % WAL_BLOCK
                                              : wal_min(end, e->run->to);
    const char *path = e->run->path + wal_bypass_root_bytes(wal);
    ASSERT(from - e->offset < WAL_BLOCK && end - to < WAL_BLOCK);
    *out = (struct wal_reference){.size = e->size,
                                  .offset = e->offset,
                                  .path = path,
                                  .path_bytes = (uint16_t)strlen(path),
                                  .head_bytes = (uint16_t)(from - e->offset),
                                  .tail_bytes = (uint16_t)(end - to)};
    return wal_reference_bytes(out) < e->size;
}

static void image_reserve(struct wal *wal)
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
 * first entry of the round that has not been passed. */
static uint8_t *image_add(const struct wal *wal, const struct wal_flush *flush,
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

static void image_build(struct wal *wal, const struct wal_flush *flush)
{
    struct wal_bypass *b = &wal->bypass;
    uint32_t next = 0;
    image_reserve(wal);
    uint8_t *end = image_add(wal, flush, &next, b->image + WAL_FLUSH_HEADER);
    /* The shard's thread may be setting the last flush's `next`. */
    for (uint32_t k = 1; k < b->round.n_flushes; k++) {
        flush = flush->next;
        end = image_add(wal, flush, &next, end);
    }
    size_t used = (size_t)(end - b->image);
    b->round.image_length = (uint32_t)wal_align(used, WAL_BLOCK);
    ASSERT(next == b->round.n_entries);
    ASSERT(b->round.image_length <=
           wal_min(b->round.length, b->image_capacity));
    memset(end, 0, b->round.image_length - used);
}

enum err wal_bypass_write(struct wal *wal, const struct wal_flush *first,
                          struct wal_flush_header *header, struct iovec *image)
{
    struct wal_bypass *b = &wal->bypass;
    if (b->round.image_length == 0) { /* else only the image's write failed */
        stage_prepare(b);
        for (const struct wal_run *next = b->round.runs; next != NULL;) {
            enum err e = runs_write(wal, &next);
            if (e != ERR_OK) {
                return e;
            }
        }
        image_build(wal, first);
    }
    header->n_frames = b->round.n_frames;
    header->length = b->round.image_length;
    header->free = wal_bypass_gap_bytes(b);
    *image = (struct iovec){b->image, b->round.image_length};
    return ERR_OK;
}

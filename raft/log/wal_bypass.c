#include "raft/log/wal_bypass.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/log/wal_replay.h"

/* What a frame has in place of the payload, see wal_format.h. */
enum {
    BYPASS_AT_SIZE = 0,
    BYPASS_AT_CRC = 4,
    BYPASS_AT_OFFSET = 8,
    BYPASS_AT_PATH = 16,
    BYPASS_AT_HEAD = 18,
    BYPASS_AT_TAIL = 20,
    BYPASS_AT_ZERO = 22,
    BYPASS_HEADER = 24
};

/* So that no frame is longer than that of the whole entry. */
#define PATH_MAX_BYTES ((size_t)(WAL_BLOCK - BYPASS_HEADER))

/* Which bytes of a payload fill whole blocks of its file. */
struct cut {
    uint32_t head, blocks, tail;
};

static struct cut cut_of(uint64_t offset, uint32_t size)
{
    uint64_t first = wal_align(offset, WAL_BLOCK);
    uint64_t end = offset + size, last = end - end % WAL_BLOCK;
    if (last <= first) {
        return (struct cut){.head = size};
    }
    return (struct cut){.head = (uint32_t)(first - offset),
                        .blocks = (uint32_t)(last - first),
                        .tail = (uint32_t)(end - last)};
}

/* Paths are kept from the directory on in which the log's own lies, so that it
 * may be moved as a whole. */
static size_t root_bytes(const struct wal *wal)
{
    const char *slash = strrchr(wal->dir, '/');
    return slash == NULL ? 0 : (size_t)(slash - wal->dir) + 1;
}

/* ---- the entries of a flush ---------------------------------------------- */
void wal_parts_note(struct wal *wal, const struct wal_frame *frame,
                    const uint8_t *at)
{
    uint32_t least = wal->options.bypass_bytes;
    struct wal_flush *flush = wal_writer_open_flush(&wal->writer);
    if (least == 0 || frame->size < least || frame->entry_type != ENTRY_DATA ||
        wal->ops.bypass == NULL) {
        return;
    }
    struct wal_parts *parts = &flush->parts;
    if (parts->n == parts->capacity) {
        parts->capacity = parts->capacity * 2 + 4;
        parts->v = mem_realloc(parts->v, parts->capacity * sizeof *parts->v);
    }
    ASSERT(at >= flush->data && at < flush->data + flush->length);
    parts->v[parts->n++] = (struct wal_part){.at = (uint32_t)(at - flush->data),
                                             .index = {frame->index},
                                             .term = {frame->term},
                                             .group = frame->group};
}

void wal_parts_ask(struct wal *wal, struct wal_flush *flush)
{
    struct settle_place place;
    size_t root = root_bytes(wal);
    if (flush->parts.asked) {
        return;
    }
    flush->parts.asked = true;
    for (uint32_t k = 0; k < flush->parts.n; k++) {
        struct wal_part *part = &flush->parts.v[k];
        if (!wal->ops.bypass(wal->arg, &part->group, part->index, part->term,
                             &place)) {
            continue;
        }
        if (strncmp(place.path, wal->dir, root) != 0 || /* another disk */
            strlen(place.path) - root > PATH_MAX_BYTES) {
            wal->ops.bypass_failed(wal->arg, &part->group, part->index,
                                   part->term);
            continue;
        }
        part->path = mem_strdup(place.path);
        part->offset = place.offset;
    }
}

void wal_parts_give_up(struct wal *wal, struct wal_flush *flush)
{
    for (uint32_t k = 0; k < flush->parts.n; k++) {
        struct wal_part *part = &flush->parts.v[k];
        if (part->path != NULL) {
            wal->ops.bypass_failed(wal->arg, &part->group, part->index,
                                   part->term);
            mem_free(part->path);
            part->path = NULL;
        }
    }
}

void wal_parts_free(struct wal_parts *parts)
{
    for (uint32_t k = 0; k < parts->n; k++) {
        mem_free(parts->v[k].path);
    }
    mem_free(parts->v);
    *parts = (struct wal_parts){0};
}

void wal_bypass_free(struct wal_bypass *bypass)
{
    mem_free_aligned(bypass->image);
    mem_free_aligned(bypass->step);
    *bypass = (struct wal_bypass){0};
}

/* ---- writing ------------------------------------------------------------- */
/* The blocks that the payload fills; the others belong to its neighbours, too.
 */
static enum err blocks_write(struct wal_bypass *bypass, struct env_file *file,
                             const struct wal_part *part,
                             const struct wal_frame *frame)
{
    struct cut cut = cut_of(part->offset, frame->size);
    enum err e = ERR_OK;
    for (uint32_t done = 0; done < cut.blocks && e == ERR_OK;) {
        uint32_t n = cut.blocks - done;
        n = n < WAL_BYPASS_STEP ? n : (uint32_t)WAL_BYPASS_STEP;
        memcpy(bypass->step, frame->payload + cut.head + done, n);
        struct iovec iov = {bypass->step, n};
        e = env_file_pwritev(file, &iov, 1, part->offset + cut.head + done,
                             false);
        done += n;
    }
    return e;
}

/* All parts that go to the file of the first; they follow each other mostly. */
static enum err file_write(struct wal *wal, const struct wal_flush *flush,
                           uint32_t *k)
{
    const struct wal_part *first = &flush->parts.v[*k];
    struct env_file *file;
    enum err e =
        env_file_open(wal->env, first->path,
                      ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_DIRECT, &file);
    if (e != ERR_OK) {
        return e;
    }
    for (; *k < flush->parts.n && e == ERR_OK; ++*k) {
        const struct wal_part *part = &flush->parts.v[*k];
        struct wal_frame frame;
        if (part->path == NULL) {
            continue;
        }
        if (strcmp(part->path, first->path) != 0) {
            break;
        }
        wal_frame_peek(flush->data + part->at, &frame);
        e = blocks_write(&wal->bypass, file, part, &frame);
    }
    if (e == ERR_OK) {
        e = env_file_sync(file);
    }
    env_file_close(file);
    return e;
}

/* The frame that stands for a bypassed entry: its length. */
static uint32_t frame_make(const struct wal *wal, const struct wal_part *part,
                           const struct wal_frame *whole, uint64_t generation,
                           uint64_t position, uint8_t *out)
{
    const char *path = part->path + root_bytes(wal);
    size_t path_bytes = strlen(path);
    struct cut cut = cut_of(part->offset, whole->size);
    uint8_t *to = out + WAL_FRAME_HEADER;
    le_put32(to + BYPASS_AT_SIZE, whole->size);
    le_put32(to + BYPASS_AT_CRC, whole->payload_crc);
    le_put64(to + BYPASS_AT_OFFSET, part->offset);
    le_put16(to + BYPASS_AT_PATH, (uint16_t)path_bytes);
    le_put16(to + BYPASS_AT_HEAD, (uint16_t)cut.head);
    le_put16(to + BYPASS_AT_TAIL, (uint16_t)cut.tail);
    le_put16(to + BYPASS_AT_ZERO, 0);
    to += BYPASS_HEADER;
    memcpy(to, path, path_bytes);
    to += path_bytes;
    memcpy(to, whole->payload, cut.head);
    to += cut.head;
    memcpy(to, whole->payload + cut.head + cut.blocks, cut.tail);
    struct wal_frame frame = *whole;
    frame.type = WAL_FRAME_BYPASS;
    frame.size = (uint32_t)(BYPASS_HEADER + path_bytes + cut.head + cut.tail);
    frame.payload_crc = crc32c(0, out + WAL_FRAME_HEADER, frame.size);
    wal_frame_write(out, &frame, generation, position);
    return (uint32_t)wal_frame_bytes(frame.size);
}

/* The flush without the bypassed blocks; a frame that says where takes no
 * more than the rest of the entry, a path and some words. */
static uint32_t image_bytes_max(const struct wal_flush *flush)
{
    uint64_t bytes = flush->length;
    for (uint32_t k = 0; k < flush->parts.n; k++) {
        const struct wal_part *part = &flush->parts.v[k];
        struct wal_frame frame;
        if (part->path != NULL) {
            wal_frame_peek(flush->data + part->at, &frame);
            bytes -= cut_of(part->offset, frame.size).blocks;
            bytes += BYPASS_HEADER + WAL_FRAME_ALIGN + strlen(part->path);
        }
    }
    return (uint32_t)wal_align(bytes, WAL_BLOCK);
}

static void image_make(struct wal *wal, const struct wal_flush *flush)
{
    struct wal_bypass *bypass = &wal->bypass;
    const struct wal_part *part = flush->parts.v;
    const struct wal_part *end = part + flush->parts.n;
    uint32_t from = WAL_FLUSH_HEADER, to = WAL_FLUSH_HEADER;
    uint32_t most = image_bytes_max(flush);
    if (bypass->capacity < most) {
        mem_free_aligned(bypass->image);
        bypass->image = mem_alloc_aligned(WAL_BLOCK, most);
        bypass->capacity = most;
    }
    for (uint32_t k = 0; k < flush->n_frames; k++) {
        struct wal_frame frame;
        uint32_t n = (uint32_t)wal_frame_peek(flush->data + from, &frame);
        while (part < end && (part->at < from || part->path == NULL)) {
            part++;
        }
        if (part < end && part->at == from) {
            to += frame_make(wal, part, &frame, flush->file->generation,
                             flush->position + k, bypass->image + to);
        } else {
            memcpy(bypass->image + to, flush->data + from, n);
            to += n;
        }
        from += n;
    }
    bypass->length = (uint32_t)wal_align(to, WAL_BLOCK);
    ASSERT(bypass->length <= flush->length && bypass->length <= most);
    memset(bypass->image + to, 0, bypass->length - to);
    bypass->free = flush->length - bypass->length;
}

enum err wal_bypass_write(struct wal *wal, const struct wal_flush *flush)
{
    bool any = false;
    enum err e = ERR_OK;
    wal_bypass_clear(&wal->bypass);
    if (flush->parts.n > 0 && wal->bypass.step == NULL) {
        wal->bypass.step = mem_alloc_aligned(WAL_BLOCK, WAL_BYPASS_STEP);
    }
    for (uint32_t k = 0; k < flush->parts.n && e == ERR_OK;) {
        if (flush->parts.v[k].path == NULL) {
            k++;
            continue;
        }
        any = true;
        e = file_write(wal, flush, &k);
    }
    if (any && e == ERR_OK) {
        image_make(wal, flush);
    }
    return e;
}

/* ---- reading ------------------------------------------------------------- */
/* What a frame says of its entry; false: nothing that could be. */
struct bypassed_entry {
    char path[LIMIT_PATH];
    uint32_t size, crc;
    uint64_t offset;
    struct cut cut;
    const uint8_t *head, *tail;
};

static bool entry_read(const struct wal *wal, const struct wal_frame *frame,
                       struct bypassed_entry *out)
{
    const uint8_t *p = frame->payload;
    size_t root = root_bytes(wal);
    if (frame->size < BYPASS_HEADER) {
        return false;
    }
    size_t path = le_get16(p + BYPASS_AT_PATH);
    out->size = le_get32(p + BYPASS_AT_SIZE);
    out->crc = le_get32(p + BYPASS_AT_CRC);
    out->offset = le_get64(p + BYPASS_AT_OFFSET);
    out->cut = cut_of(out->offset, out->size);
    /* files may have been larger than they are to be now */
    if (out->size > LIMIT_ENTRY_BYTES || root + path >= sizeof out->path ||
        frame->size != BYPASS_HEADER + path + out->cut.head + out->cut.tail ||
        le_get16(p + BYPASS_AT_HEAD) != out->cut.head ||
        le_get16(p + BYPASS_AT_TAIL) != out->cut.tail) {
        return false;
    }
    memcpy(out->path, wal->dir, root);
    memcpy(out->path + root, p + BYPASS_HEADER, path);
    out->path[root + path] = '\0';
    out->head = p + BYPASS_HEADER + path;
    out->tail = out->head + out->cut.head;
    return true;
}

/* The whole payload; ERR_CORRUPT: it is not there any more. */
static enum err payload_read(const struct wal *wal,
                             const struct bypassed_entry *e, uint8_t *to)
{
    struct env_file *file;
    size_t got = 0;
    enum err status = env_file_open(wal->env, e->path, ENV_FILE_READ, &file);
    if (status == ERR_OK) {
        status = env_file_pread(file, to + e->cut.head, e->cut.blocks,
                                e->offset + e->cut.head, &got);
        env_file_close(file);
    }
    memcpy(to, e->head, e->cut.head);
    memcpy(to + e->cut.head + e->cut.blocks, e->tail, e->cut.tail);
    if (status == ERR_OK && got == e->cut.blocks &&
        crc32c(0, to, e->size) == e->crc) {
        return ERR_OK;
    }
    return err_is_shortage(status) ? status : ERR_CORRUPT;
}

enum err wal_bypass_replay(struct replay *replay, struct wal_file *file,
                           const struct wal_frame *frame, const uint8_t *bytes,
                           uint64_t position)
{
    struct bypassed_entry entry;
    struct wal_frame whole = *frame;
    if (frame->type != WAL_FRAME_BYPASS) {
        return replay_frame(replay, file, frame, bytes, position);
    }
    if (!replay_wants(replay, frame)) {
        return ERR_OK;
    }
    whole.type = WAL_FRAME_ENTRY;
    if (!entry_read(replay->wal, frame, &entry)) {
        snprintf(replay->why, sizeof replay->why,
                 "a malformed reference to an entry that bypassed the WAL");
        return ERR_CORRUPT;
    }
    whole.size = entry.size;
    whole.payload_crc = entry.crc;
    uint8_t *data = mem_alloc(wal_frame_bytes(entry.size));
    enum err e = payload_read(replay->wal, &entry, data + WAL_FRAME_HEADER);
    if (e == ERR_OK) {
        whole.payload = data + WAL_FRAME_HEADER;
        wal_frame_write(data, &whole, file->generation, position);
        e = replay_frame(replay, file, &whole, data, position);
    } else if (e == ERR_CORRUPT) {
        /* Truncated since then, deleted with its group, or damaged. */
        log_info("wal",
                 "WAL recovery skips entry %llu, which is no longer in %s: it "
                 "was truncated or deleted, or is corrupt",
                 (unsigned long long)frame->index, entry.path);
        replay->damaged = true;
        e = replay_faulty(replay, file, &whole, position);
    }
    mem_free(data);
    return e;
}

#include "partition/storage/block_writer.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "raft/group.h"

#define BLOCK ((size_t)ENV_BLOCK_SIZE)

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

uint64_t prewritten_bytes(const struct prewritten *p, uint64_t position,
                          uint64_t size)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < p->n_ranges; i++) {
        const struct byte_range *r = &p->ranges[i];
        uint64_t from = r->from > position ? r->from : position;
        uint64_t to = least(r->to, position + size);
        sum += from < to ? to - from : 0;
    }
    return sum;
}

void prewritten_copy(struct prewritten *to, const struct prewritten *from)
{
    size_t size = from->n_unverified * sizeof *from->unverified;
    *to = *from;
    to->unverified =
        size > 0 ? memcpy(mem_alloc(size), from->unverified, size) : NULL;
}

void prewritten_free(struct prewritten *p)
{
    mem_free(p->unverified);
    *p = (struct prewritten){0};
}

void prewritten_add_unverified(struct prewritten *p, struct byte_range range)
{
    uint32_t n = p->n_unverified;
    ASSERT(range.from < range.to);
    ASSERT(n == 0 || range.from >= p->unverified[n - 1].from);
    /* Merge two ranges unless a whole block is between them. */
    if (n > 0 &&
        range.from / BLOCK <= (p->unverified[n - 1].to - 1) / BLOCK + 1) {
        if (range.to > p->unverified[n - 1].to) {
            p->unverified[n - 1].to = range.to;
        }
        return;
    }
    if ((n & (n - 1)) == 0) { /* the capacity is a power of two */
        size_t capacity = n > 0 ? 2 * (size_t)n : 1;
        p->unverified = mem_realloc(p->unverified, capacity * sizeof range);
    }
    p->unverified[p->n_unverified++] = range;
}

/* Whether the `size` bytes at `position` overlap an unverified range. */
static bool is_unverified(const struct prewritten *p, uint64_t position,
                          uint64_t size)
{
    uint32_t low = 0, high = p->n_unverified;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (p->unverified[middle].to <= position) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < p->n_unverified && p->unverified[low].from < position + size;
}

static bool is_prewritten(const struct block_writer *w, size_t at, size_t size)
{
    return prewritten_bytes(&w->prewritten, w->from + at, size) == size;
}

void block_writer_start(struct block_writer *w, struct env_file *file,
                        uint8_t *stage, uint64_t position,
                        const struct prewritten *prewritten)
{
    *w = (struct block_writer){.file = file,
                               .from = position - position % BLOCK,
                               .fill = position % BLOCK,
                               .written = position % BLOCK};
    w->stage = stage;
    if (prewritten != NULL) {
        w->prewritten = *prewritten;
    }
}

/* The bytes that the file now has where the staging buffer will be written.
 * Empty unless some of them are unverified. */
struct on_disk {
    uint8_t *data;
    size_t size;
};

static struct on_disk on_disk_read(struct block_writer *w, size_t size)
{
    struct on_disk old = {0};
    if (!is_unverified(&w->prewritten, w->from, size)) {
        return old;
    }
    /* Fsync even if nothing is rewritten: the bytes may not be durable yet. */
    w->dirty = true;
    /* A failed fsync leaves pages in the cache that are not on the disk. */
    env_file_evict(w->file, w->from, size);
    old.data = mem_alloc_aligned(BLOCK, size);
    if (env_file_pread(w->file, old.data, size, w->from, &old.size) != ERR_OK) {
        /* Treat the bytes as missing, because writing them again may repair an
         * unreadable block. */
        old.size = 0;
    }
    return old;
}

static bool block_is_there(const struct block_writer *w,
                           const struct on_disk *old, size_t at)
{
    size_t size = least(BLOCK, w->fill - at);
    return is_prewritten(w, at, size) ||
           (old->data != NULL && at + size <= old->size &&
            is_unverified(&w->prewritten, w->from + at, BLOCK) &&
            memcmp(old->data + at, w->stage + at, size) == 0);
}

static enum err write_missing(struct block_writer *w, size_t size)
{
    struct on_disk old = on_disk_read(w, size);
    enum err status = ERR_OK;
    for (size_t at = 0; at < size && status == ERR_OK; at += BLOCK) {
        size_t first = at;
        while (at < size && !block_is_there(w, &old, at)) {
            at += BLOCK;
        }
        if (at > first) {
            struct iovec iov = {w->stage + first, at - first};
            status = env_file_pwritev(w->file, &iov, 1, w->from + first, false);
            w->dirty = true;
        }
    }
    mem_free_aligned(old.data);
    return status;
}

enum err block_writer_flush(struct block_writer *w)
{
    size_t rest = w->fill % BLOCK, whole = w->fill - rest;
    size_t padded = whole + (rest > 0 ? BLOCK : 0);
    ASSERT(w->written <= w->fill && w->fill <= SETTLE_SCRATCH);
    if (w->fill == w->written) {
        return ERR_OK;
    }
    memset(w->stage + w->fill, 0, padded - w->fill);
    enum err status = write_missing(w, padded);
    if (whole > 0) {
        memcpy(w->stage, w->stage + whole, rest);
    }
    w->from += whole;
    w->fill = w->written = rest;
    return status;
}

enum err block_writer_put(struct block_writer *w, const uint8_t *data,
                          size_t size)
{
    enum err status = ERR_OK;
    while (size > 0 && status == ERR_OK) {
        size_t in_block = w->fill % BLOCK, n = least(size, BLOCK - in_block);
        /* Do not stage bytes that complete a block which is already on disk. */
        if (in_block + n < BLOCK ||
            !is_prewritten(w, w->fill - in_block, BLOCK)) {
            memcpy(w->stage + w->fill, data, n);
        }
        w->fill += n;
        data += n;
        size -= n;
        if (w->fill == SETTLE_SCRATCH) {
            status = block_writer_flush(w);
        }
    }
    return status;
}

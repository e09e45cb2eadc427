/* Appends batches to a segment in whole blocks, for direct I/O, and skips the
 * blocks that the WAL bypass has already written. Such a block may hold the
 * only copy of acknowledged records, and an interrupted write can destroy all
 * of a block, so it is rewritten only if its contents must change. Does
 * blocking I/O on a worker. */
#ifndef PARTITION_STORAGE_BLOCK_WRITER_H
#define PARTITION_STORAGE_BLOCK_WRITER_H

#include "base/env/env.h"

#define PREWRITTEN_RANGES_MAX 8

/* What a segment already holds beyond its flushed end. */
struct prewritten {
    /* Byte ranges known to be correct and durable, ascending. Each range starts
     * at a block boundary. */
    struct byte_range {
        uint64_t from, to;
    } ranges[PREWRITTEN_RANGES_MAX];
    uint32_t n_ranges;
    /* Ascending byte ranges that may be the only copy of their batches. A block
     * with such bytes is rewritten only if it differs. Other blocks are always
     * written, because after a failed fsync they can match and yet be lost. */
    struct byte_range *unverified;
    uint32_t n_unverified;
};

void prewritten_copy(struct prewritten *to, const struct prewritten *from);
/* Frees the memory, and leaves no ranges. */
void prewritten_free(struct prewritten *p);
/* Adds an unverified range, which must not start before the last one. */
void prewritten_add_unverified(struct prewritten *p, struct byte_range range);

static inline uint64_t prewritten_unverified_end(const struct prewritten *p)
{
    return p->n_unverified > 0 ? p->unverified[p->n_unverified - 1].to : 0;
}

/* How many of the `size` bytes at `position` are in the ranges. */
uint64_t prewritten_bytes(const struct prewritten *p, uint64_t position,
                          uint64_t size);

struct block_writer {
    struct env_file *file;
    struct prewritten prewritten;
    uint8_t *stage; /* block-aligned buffer of SETTLE_SCRATCH bytes */
    uint64_t from;  /* the position of stage[0], a block boundary */
    size_t fill;    /* bytes used in `stage` */
    size_t written; /* staged bytes that are already in the file */
    bool dirty;     /* the file needs an fsync */
};

/* The caller loads the partial block before `position` into the stage.
 * `prewritten` may be NULL, and must outlive the writer. */
void block_writer_start(struct block_writer *w, struct env_file *file,
                        uint8_t *stage, uint64_t position,
                        const struct prewritten *prewritten);
MUST_USE enum err block_writer_put(struct block_writer *w, const uint8_t *data,
                                   size_t size);
/* Writes the staging buffer, padded with zeros. A partial last block moves to
 * the start of the buffer. */
MUST_USE enum err block_writer_flush(struct block_writer *w);

static inline uint64_t block_writer_position(const struct block_writer *w)
{
    return w->from + w->fill;
}

#endif

/* Appends batches to a segment in whole blocks, for direct I/O, and skips the
 * blocks that the WAL bypass has already written. Such a block may hold the
 * only copy of acknowledged records, and an interrupted write can destroy all
 * of a block, so it is rewritten only if its contents must change. Blocks; runs
 * on a worker. */
#ifndef PARTITION_STORAGE_BLOCK_WRITER_H
#define PARTITION_STORAGE_BLOCK_WRITER_H

#include "base/env/env.h"

#define PREWRITTEN_RANGES_MAX 8

/* What a segment already holds beyond its flushed end. */
struct prewritten {
    /* Correct and durable bytes, in order. Each range starts a block. */
    struct byte_range {
        uint64_t from, to;
    } ranges[PREWRITTEN_RANGES_MAX];
    uint32_t n_ranges;
    uint64_t unverified_end; /* other blocks below this must be compared */
};

/* How many of the `size` bytes at `position` are in the ranges. */
uint64_t prewritten_bytes(const struct prewritten *p, uint64_t position,
                          uint64_t size);

struct block_writer {
    struct env_file *file;
    struct prewritten prewritten;
    uint8_t *stage; /* SETTLE_SCRATCH bytes, aligned to a block */
    uint64_t from;  /* the position of stage[0], a block boundary */
    size_t fill;    /* bytes in the stage */
    size_t written; /* of these, already in the file */
    bool dirty;     /* the file needs an fsync */
};

/* The caller loads the partial block before `position` into the stage.
 * `prewritten` may be NULL. */
void block_writer_start(struct block_writer *w, struct env_file *file,
                        uint8_t *stage, uint64_t position,
                        const struct prewritten *prewritten);
MUST_USE enum err block_writer_put(struct block_writer *w, const uint8_t *data,
                                   size_t size);
/* Writes the stage, padded with zeros. A partial last block moves to the start
 * of the stage. */
MUST_USE enum err block_writer_flush(struct block_writer *w);

static inline uint64_t block_writer_position(const struct block_writer *w)
{
    return w->from + w->fill;
}

#endif

/* Buffered sequential reads for a scan of a file. The reads are aligned, so the
 * file may use direct I/O, and short, so that they delay the WAL's writes
 * little. Does blocking I/O on a worker. */
#ifndef PARTITION_REPAIR_READ_WINDOW_H
#define PARTITION_REPAIR_READ_WINDOW_H

#include "base/env/env.h"

/* To initialize, zero the struct and set `file`. */
struct read_window {
    struct env_file *file;
    uint8_t *bytes;
    size_t size, capacity;
    uint64_t at; /* the position of bytes[0] */
};

/* Reads `size` bytes at position `at`. *out is valid until the next call. *got
 * is less than `size` only at the end of the file. */
MUST_USE enum err read_window_get(struct read_window *w, uint64_t at,
                                  size_t size, const uint8_t **out,
                                  size_t *got);
/* Does not close the file. */
void read_window_free(struct read_window *w);

#endif

/* The kinds of I/O that share a device, in order of priority. */
#ifndef BASE_ENV_SCHEDULER_IO_CLASS_H
#define BASE_ENV_SCHEDULER_IO_CLASS_H

#include <stdint.h>

enum io_class {
    IO_COMMIT,  /* the WAL's writes, which never wait */
    IO_FLUSH,   /* flushes to segments, and preparing WAL files */
    IO_CONSUME, /* consumers' reads that miss the page cache */
    IO_COPY,    /* catch-up, moves and the scans of a repair */
    IO_COMPACT,
    IO_UPLOAD,
    IO_SCRUB,
};
#define IO_FIRST_SCHEDULED IO_FLUSH
#define IO_CLASSES (IO_SCRUB + 1)

/* Totals since the start. */
struct io_class_stats {
    uint64_t steps, bytes, wait_ns;
};

#endif

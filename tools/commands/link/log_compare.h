/* Compares a partition of a source with its mirror, record by record.
 *
 * Records at the same offset must be equal. In a compacted topic either side
 * may lack a record, but each key must have the same latest value. Keys are
 * held as hashes, at most `keys_max` at a time; more keys take more passes.
 *
 * Pure: the records come from the caller's functions. */
#ifndef TOOLS_COMMANDS_LINK_LOG_COMPARE_H
#define TOOLS_COMMANDS_LINK_LOG_COMPARE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LIMIT_COMPARED_KEYS 2000000 /* this many keys take about 220 MB */

enum log_side { SIDE_SOURCE, SIDE_MIRROR, SIDE_COUNT };

struct compared_bytes {
    const void *data; /* NULL for a null key or value */
    size_t size;
};

struct compared_record {
    int64_t offset, timestamp;
    struct compared_bytes key, value, headers;
    /* librdkafka reports no timestamp for message format 0, which a mirror
     * stores as -1, and for timestamp 0 in format 1. */
    bool lacks_timestamp;
};

#define COMPARE_TO_LOG_END (-1)

struct log_comparison {
    int64_t start, end; /* `end` is excluded */
    bool compacted;
    size_t keys_max;
    /* Selects the offsets that `next` returns. */
    void (*seek)(void *reader, int64_t start, int64_t end);
    /* Returns the next record, valid until the reader's next call. Returns NULL
     * at the end or after an error. */
    const struct compared_record *(*next)(void *reader);
    void *readers[SIDE_COUNT];
};

struct log_differences {
    int64_t records; /* the number of records that both sides have */
    int64_t count;
    int64_t first_offset;
    const char *first_reason; /* static; NULL if nothing differs */
};

struct log_differences log_compare(const struct log_comparison *comparison);

#endif

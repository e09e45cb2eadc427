/* The format of a tiered object: the log's batches, unchanged, and a footer.
 * The batches are divided into chunks, which are read and verified one at a
 * time. A chunk has a CRC because a batch's own CRC omits its offset. The list
 * entry has the CRC of the footer. All functions are pure.
 *
 *   u32 magic "FTOB", u16 version, i64 base, i64 end, i64 log start,
 *   text partition name
 *   u32 count; each chunk: i64 end, u32 size, u32 CRC-32C, i64 max timestamp
 *   u32 count; each aborted transaction: i64 producer id, i64 first, i64 marker
 *   u32 size of the footer, so that an unlisted object can be read */
#ifndef PARTITION_TIER_TIER_OBJECT_H
#define PARTITION_TIER_TIER_OBJECT_H

#include "partition/partition.h"
#include "partition/tier/tier_entry.h"

/* The size of a default fetch. Only a chunk of a single batch is larger. */
#define TIER_CHUNK_BYTES ((uint32_t)1 << 20)

/* The chunks cover all offsets of the object, including those that compaction
 * has removed. An object without batches has one empty chunk. */
struct tier_chunk {
    kafka_offset base, end;
    uint64_t position;
    uint32_t size, crc;
    int64_t max_timestamp; /* -1: no record has one */
};

struct tier_footer {
    struct tier_chunk *chunks;
    uint32_t n_chunks;
    /* The transactions that may have batches here, by first offset. */
    struct aborted_transaction *aborted;
    uint32_t n_aborted;
};

/* A zeroed builder is ready. */
struct tier_builder {
    uint32_t chunk_bytes; /* 0: TIER_CHUNK_BYTES */
    /* Private. */
    struct buffer chunks;
    struct tier_chunk open;
    uint8_t end_markers;
    bool has_timestamp;
    int64_t first_timestamp;
};

/* What a footer says besides the chunks. */
struct tier_object_info {
    const char *name; /* "orders-3" */
    kafka_offset log_start;
    const struct aborted_transaction *aborted; /* by first offset */
    uint32_t n_aborted;
};

/* Indexes the next whole, verified batches. They are not copied. */
void tier_builder_add(struct tier_builder *b, const uint8_t *batches,
                      size_t size);
/* Writes the footer into the empty buffer, and frees the builder. The caller
 * has set `base` and `end` of the entry. Sets its `bytes`, `footer_size`,
 * `footer_crc`, `end_markers`, `first_timestamp` and `max_timestamp`. */
void tier_builder_finish(struct tier_builder *b,
                         const struct tier_object_info *info,
                         struct tier_entry *entry, struct buffer *footer);
void tier_builder_free(struct tier_builder *b);

/* Parses the entry->footer_size bytes at position entry->bytes of the object.
 * ERR_CORRUPT if they are not this entry's footer. */
MUST_USE enum err tier_footer_parse(const struct tier_entry *entry,
                                    const uint8_t *data,
                                    struct tier_footer *out);
void tier_footer_free(struct tier_footer *footer);
/* Whether these chunk->size bytes have the chunk's CRC, and are whole batches
 * that end within its offsets, in ascending order. */
bool tier_chunk_is_intact(const struct tier_chunk *chunk, const uint8_t *data);

#endif

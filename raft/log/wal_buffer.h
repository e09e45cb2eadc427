/* The memory budget of the log buffer: evicts chunks whose entries are all
 * flushed to segments, and returns free chunks to the allocator. log_chunk.h
 * has the chunks themselves. The newest chunk is never evicted, and no chunk
 * is evicted before the WAL's owner has released its entries. Runs on the
 * shard's thread. */
#ifndef RAFT_LOG_WAL_BUFFER_H
#define RAFT_LOG_WAL_BUFFER_H

#include "base/env/env.h"
#include "raft/log/log_chunk.h"

struct wal;

struct wal_buffer {
    struct log_buffer *chunks;
    uint64_t bytes_low; /* flushed chunks beyond this are evicted */
    uint64_t moved_ms;  /* when a sparse chunk was last looked for */
    bool evict_due;     /* a chunk may have become evictable */
    bool declined; /* the owner kept flushed entries at the last eviction */
    bool full;     /* a reservation failed for lack of memory */
    struct env_timer retry_timer, trim_timer;
    bool pauses;         /* surplus chunks stay until retry_timer fires */
    uint32_t n_released; /* pins of surplus chunks */
    /* The huge page that a worker is prefaulting, or NULL. */
    uint8_t *next_page;
    struct env_work prefault;
};

static inline bool wal_buffer_is_growing(const struct wal_buffer *b)
{
    return b->next_page != NULL;
}

static inline struct log_buffer *wal_buffer_chunks(const struct wal_buffer *b)
{
    return b->chunks;
}

static inline uint64_t wal_buffer_cache_bytes(const struct wal_buffer *b)
{
    return b->bytes_low;
}

/* Notes that some entries no longer pin their chunk, so that eviction is tried
 * again. */
static inline void wal_buffer_unpinned(struct wal_buffer *b)
{
    b->evict_due = true;
}

void wal_buffer_init(struct wal *wal);
/* Free bytes in the newest chunk. */
uint32_t wal_buffer_rest(const struct wal *wal);
/* Evicts chunks until `need` more bytes fit. Returns false if that fails;
 * wal_buffer_turn then tries to free more memory. The last chunk of a large
 * buffer is kept for small entries. */
bool wal_buffer_has_space(struct wal *wal, uint64_t need, bool is_small);
/* Whether the buffer stays over half full because the owner keeps
 * flushed entries. */
bool wal_buffer_is_held(struct wal *wal);
/* The most space that `records` records with `bytes` of payload take in a file
 * and in the buffer. If `records` is 0, `bytes` includes their frames. */
uint64_t wal_record_bytes(const struct wal *wal, uint64_t bytes,
                          uint64_t records);
/* Frees memory at the end of an event loop iteration. */
void wal_buffer_turn(struct wal *wal);
void wal_buffer_stop(struct wal *wal);
/* Asserts the invariants; walks all chunks. */
void wal_buffer_check(const struct wal *wal);

#endif

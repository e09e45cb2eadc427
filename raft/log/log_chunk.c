#include "raft/log/log_chunk.h"

#include "base/assert.h"
#include "base/mem.h"
#include "raft/log/wal_format.h"

struct log_buffer *log_buffer_new(uint32_t chunk_bytes, uint32_t counts_max,
                                  void (*released)(void *arg), void *arg)
{
    ASSERT(chunk_bytes > 0 && chunk_bytes % WAL_BLOCK == 0);
    ASSERT(counts_max >= chunk_bytes);
    struct log_buffer *buffer = mem_zalloc(sizeof *buffer);
    buffer->chunk_bytes = chunk_bytes;
    buffer->counts_max = counts_max;
    buffer->next_id = 1;
    buffer->released = released;
    buffer->arg = arg;
    return buffer;
}

static void chunk_free(struct log_chunk *chunk)
{
    mem_free(chunk->pins.v);
    mem_free(chunk->runs);
    if (chunk->huge) {
        mem_free_huge(chunk->data, chunk->size);
    } else {
        mem_free_aligned(chunk->data);
    }
    mem_free(chunk);
}

static void buffer_free_if_done(struct log_buffer *buffer)
{
    if (buffer->closed && buffer->n_live == 0) {
        ASSERT(buffer->free == NULL && buffer->bytes_live == 0 &&
               buffer->bytes_count == 0);
        mem_free(buffer);
    }
}

static void chunk_keep(struct log_chunk *chunk)
{
    struct log_buffer *buffer = chunk->buffer;
    chunk->next = buffer->free;
    buffer->free = chunk;
    buffer->n_free++;
}

/* The last reference is gone. */
static void chunk_release(struct log_chunk *chunk)
{
    struct log_buffer *buffer = chunk->buffer;
    ASSERT(buffer->bytes_live >= chunk->size && buffer->n_live > 0);
    buffer->bytes_live -= chunk->size;
    buffer->bytes_count -= chunk->counts;
    buffer->n_live--;
    buffer->bytes_tails -= chunk->is_tail ? chunk->size : 0;
    if (buffer->closed || chunk->is_tail ||
        chunk->size != buffer->chunk_bytes) {
        chunk_free(chunk);
    } else {
        chunk_keep(chunk);
    }
    if (buffer->closed) {
        buffer_free_if_done(buffer);
    } else {
        buffer->released(buffer->arg);
    }
}

void log_chunk_ref(struct log_chunk *chunk)
{
    ASSERT(chunk->refs > 0 && chunk->refs < UINT32_MAX);
    chunk->refs++;
}

void log_chunk_unref(struct log_chunk *chunk)
{
    ASSERT(chunk->refs > 0);
    if (--chunk->refs == 0) {
        chunk_release(chunk);
    }
}

void log_chunk_lend(struct log_chunk *chunk)
{
    log_chunk_ref(chunk);
    if (chunk->lent++ == 0) {
        chunk->buffer->bytes_lent += chunk->size;
    }
}

void log_chunk_return(struct log_chunk *chunk)
{
    ASSERT(chunk->lent > 0);
    if (--chunk->lent == 0) {
        ASSERT(chunk->buffer->bytes_lent >= chunk->size);
        chunk->buffer->bytes_lent -= chunk->size;
    }
    log_chunk_unref(chunk);
}

bool log_chunk_is_lent(const struct log_chunk *chunk)
{
    return chunk->lent > 0;
}

uint64_t log_chunk_lent_bytes(const struct log_chunk *chunk)
{
    return chunk->buffer->bytes_lent;
}

void log_buffer_close(struct log_buffer *buffer)
{
    while (buffer->free != NULL) {
        struct log_chunk *chunk = buffer->free;
        buffer->free = chunk->next;
        chunk_free(chunk);
    }
    buffer->n_free = 0;
    buffer->closed = true;
    buffer->n_live++; /* keeps the buffer until the loop is over */
    while (buffer->oldest != NULL) {
        log_buffer_drop(buffer, NULL);
    }
    buffer->n_live--;
    buffer_free_if_done(buffer);
}

/* A buffer that is in use grows by huge pages, of two chunks each; that of a
 * quiet broker stays small. */
uint8_t *log_buffer_next_page(const struct log_buffer *buffer)
{
    return buffer->free == NULL && buffer->n_live >= 2 &&
                   buffer->chunk_bytes == MEM_HUGE_PAGE / 2
               ? mem_alloc_huge()
               : NULL;
}

void log_buffer_add_page(struct log_buffer *buffer, uint8_t *page)
{
    for (size_t i = 0; page != NULL && i < 2; i++) {
        struct log_chunk *chunk = mem_zalloc(sizeof *chunk);
        chunk->size = buffer->chunk_bytes;
        chunk->data = page + i * chunk->size;
        chunk->huge = true;
        chunk->buffer = buffer;
        chunk_keep(chunk);
    }
}

static struct log_chunk *chunk_new(struct log_buffer *buffer, uint64_t bytes)
{
    struct log_chunk *chunk = mem_zalloc(sizeof *chunk);
    ASSERT(bytes <= UINT32_MAX);
    chunk->size = (uint32_t)bytes;
    chunk->counts =
        bytes < buffer->counts_max ? chunk->size : buffer->counts_max;
    chunk->data = mem_alloc_aligned(WAL_BLOCK, bytes);
    chunk->buffer = buffer;
    return chunk;
}

static void chunk_count_live(struct log_chunk *chunk)
{
    chunk->refs = 1;
    chunk->buffer->bytes_live += chunk->size;
    chunk->buffer->bytes_count += chunk->counts;
    chunk->buffer->n_live++;
}

struct log_chunk *log_buffer_add(struct log_buffer *buffer, uint64_t bytes)
{
    ASSERT(!buffer->closed);
    bytes = wal_align(bytes, WAL_BLOCK);
    struct log_chunk *chunk = NULL;
    if (bytes <= buffer->chunk_bytes) {
        bytes = buffer->chunk_bytes;
        log_buffer_add_page(buffer, log_buffer_next_page(buffer));
        chunk = buffer->free;
    }
    if (chunk != NULL) {
        buffer->free = chunk->next;
        chunk->counts = chunk->size; /* it may have been excused */
        buffer->n_free--;
        if (buffer->n_free_least > buffer->n_free) {
            buffer->n_free_least = buffer->n_free;
        }
        wal_pins_clear(&chunk->pins);
        chunk->n_runs = 0;
        chunk->fill = 0;
    } else {
        chunk = chunk_new(buffer, bytes);
    }
    chunk->id = buffer->next_id++;
    buffer->bytes_added += chunk->counts;
    chunk->added_at = buffer->bytes_added;
    chunk->next = NULL;
    if (buffer->newest != NULL) {
        buffer->newest->next = chunk;
    } else {
        buffer->oldest = chunk;
    }
    buffer->newest = chunk;
    chunk_count_live(chunk);
    return chunk;
}

struct log_chunk *log_buffer_add_tail(struct log_chunk *next, uint64_t bytes)
{
    struct log_buffer *buffer = next->buffer;
    struct log_chunk *chunk = chunk_new(buffer, wal_align(bytes, WAL_BLOCK));
    struct log_chunk **link = &buffer->oldest;
    while (*link != next) {
        link = &(*link)->next;
    }
    chunk->is_tail = true;
    chunk->id = next->id;
    chunk->added_at = next->added_at;
    chunk->next = next;
    *link = chunk;
    buffer->bytes_tails += chunk->size;
    chunk_count_live(chunk);
    return chunk;
}

void log_buffer_drop(struct log_buffer *buffer, struct log_chunk *before)
{
    struct log_chunk *chunk = before != NULL ? before->next : buffer->oldest;
    ASSERT(chunk != NULL);
    if (before != NULL) {
        before->next = chunk->next;
    } else {
        buffer->oldest = chunk->next;
    }
    if (buffer->newest == chunk) {
        buffer->newest = before;
    }
    chunk->next = NULL;
    wal_pins_clear(&chunk->pins);
    log_chunk_unref(chunk);
}

void log_buffer_excuse(struct log_buffer *buffer, struct log_chunk *chunk)
{
    ASSERT(buffer->bytes_count >= chunk->counts);
    buffer->bytes_count -= chunk->counts;
    chunk->counts = 0;
}

void log_buffer_trim(struct log_buffer *buffer, uint32_t keep)
{
    uint32_t idle = buffer->n_free_least;
    uint32_t n = idle > keep ? (idle - keep + 1) / 2 : 0;
    for (; n > 0; n--) {
        ASSERT(buffer->free != NULL);
        struct log_chunk *chunk = buffer->free;
        buffer->free = chunk->next;
        buffer->n_free--;
        chunk_free(chunk);
    }
    buffer->n_free_least = buffer->n_free;
}

struct log_run *log_chunk_run(struct log_chunk *chunk, uint32_t from,
                              uint64_t generation)
{
    ASSERT(from <= chunk->size);
    if (chunk->n_runs > 0) {
        struct log_run *last = &chunk->runs[chunk->n_runs - 1];
        if (last->generation == generation && last->to == from) {
            return last;
        }
    }
    if (chunk->n_runs == chunk->runs_capacity) {
        chunk->runs_capacity = chunk->runs_capacity * 2 + 8;
        chunk->runs = mem_realloc(chunk->runs,
                                  chunk->runs_capacity * sizeof *chunk->runs);
    }
    struct log_run *run = &chunk->runs[chunk->n_runs++];
    *run = (struct log_run){from, from, generation};
    return run;
}

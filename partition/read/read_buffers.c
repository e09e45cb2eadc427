#include "partition/read/read_buffers.h"

#include "base/mem.h"
#include "partition/partition_impl.h"

#define UNUSED_MS 1000

static void free_unused(struct env_timer *timer)
{
    read_buffers_free(timer->arg);
}

void read_buffers_init(struct partition_shard *shard)
{
    env_timer_init(shard->options.env, &shard->buffers.unused, free_unused,
                   shard);
}

void read_buffers_free(struct partition_shard *shard)
{
    env_timer_stop(&shard->buffers.unused);
    while (shard->buffers.n_free > 0) {
        mem_free(read_buffers_take(shard));
    }
}

uint8_t *read_buffers_take(struct partition_shard *shard)
{
    struct read_buffers *b = &shard->buffers;
    return b->n_free > 0 ? b->free[--b->n_free] : NULL;
}

void read_buffers_release(struct partition_shard *shard, uint8_t *memory,
                          bool reusable)
{
    struct read_buffers *b = &shard->buffers;
    uint64_t kept = (b->n_free + 1) * (uint64_t)SEGMENT_BUFFER_BYTES;
    if (memory == NULL || !reusable || b->n_free == READ_BUFFERS_MAX ||
        fetch_read_bytes(&shard->fetch) + kept >
            shard->options.read_bytes_max) {
        mem_free(memory);
        return;
    }
    b->free[b->n_free++] = memory;
    env_timer_start(&b->unused, UNUSED_MS);
}

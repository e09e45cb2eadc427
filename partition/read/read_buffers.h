/* Keeps the buffers of recent full-size fetches for the next ones. The
 * allocator would return them to the kernel, and each read would then fault
 * its pages in again. Runs on the shard's thread. */
#ifndef PARTITION_READ_READ_BUFFERS_H
#define PARTITION_READ_READ_BUFFERS_H

#include "partition/partition.h"

#define READ_BUFFERS_MAX 32

struct read_buffers {
    uint8_t *free[READ_BUFFERS_MAX]; /* of SEGMENT_BUFFER_BYTES each */
    uint32_t n_free;
    struct env_timer unused; /* frees them all when fetches stop */
};

void read_buffers_init(struct partition_shard *shard);
void read_buffers_free(struct partition_shard *shard);
/* Returns NULL if no buffer is kept. */
uint8_t *read_buffers_take(struct partition_shard *shard);
/* Frees a read's memory, or keeps it if it is `reusable` and the memory budget
 * for reads allows. */
void read_buffers_release(struct partition_shard *shard, uint8_t *memory,
                          bool reusable);

#endif

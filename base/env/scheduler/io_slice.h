/* Slices of background I/O. While a worker runs a scheduled step, the real
 * environment splits its reads, and waits for the device after each slice that
 * it writes. So a commit waits for one slice, and not for the whole step or for
 * a later fsync of many steps. All functions concern the calling thread. */
#ifndef BASE_ENV_SCHEDULER_IO_SLICE_H
#define BASE_ENV_SCHEDULER_IO_SLICE_H

#include <stddef.h>
#include <stdint.h>

/* `bytes` is a multiple of ENV_BLOCK_SIZE. */
void io_slices_begin(size_t bytes);
/* Returns the bytes that were read and written since. */
uint64_t io_slices_end(void);

/* For the environment. SIZE_MAX outside a step. */
size_t io_slice_bytes(void);
void io_slices_count(uint64_t bytes);

#endif

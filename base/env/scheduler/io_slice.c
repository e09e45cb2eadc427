#include "base/env/scheduler/io_slice.h"

static _Thread_local size_t slice_bytes = SIZE_MAX;
static _Thread_local uint64_t counted;

void io_slices_begin(size_t bytes)
{
    slice_bytes = bytes;
    counted = 0;
}

uint64_t io_slices_end(void)
{
    slice_bytes = SIZE_MAX;
    return counted;
}

size_t io_slice_bytes(void)
{
    return slice_bytes;
}

void io_slices_count(uint64_t bytes)
{
    counted += bytes;
}

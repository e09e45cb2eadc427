#include "raft/core/heap.h"

#include <raft.h>

#include "base/assert.h"
#include "base/mem.h"

static void *heap_malloc(void *data, size_t size)
{
    (void)data;
    return mem_zalloc(size); /* keeps unset bytes deterministic */
}

static void heap_free(void *data, void *p)
{
    (void)data;
    mem_free(p);
}

static void *heap_calloc(void *data, size_t n, size_t size)
{
    (void)data;
    ASSERT(size == 0 || n <= SIZE_MAX / size);
    return mem_zalloc(n * size);
}

static void *heap_realloc(void *data, void *p, size_t size)
{
    (void)data;
    return mem_realloc(p, size);
}

static void *heap_aligned_alloc(void *data, size_t align, size_t size)
{
    (void)data;
    return mem_alloc_aligned(align, size);
}

static void heap_aligned_free(void *data, size_t align, void *p)
{
    (void)data, (void)align;
    mem_free_aligned(p);
}

static struct raft_heap heap = {
    .malloc = heap_malloc,
    .free = heap_free,
    .calloc = heap_calloc,
    .realloc = heap_realloc,
    .aligned_alloc = heap_aligned_alloc,
    .aligned_free = heap_aligned_free,
};

void heap_install(void)
{
    raft_heap_set(&heap);
}

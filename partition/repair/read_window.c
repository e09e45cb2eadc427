#include "partition/repair/read_window.h"

#include "base/env/stored_file.h"
#include "base/mem.h"

#define READ_BYTES ((size_t)64 << 10)

static enum err load(struct read_window *w, uint64_t at, size_t size)
{
    size_t before = at % ENV_BLOCK_SIZE;
    size_t wanted = (before + size + READ_BYTES - 1) / READ_BYTES * READ_BYTES;
    if (w->capacity < wanted) {
        mem_free_aligned(w->bytes);
        w->bytes = mem_alloc_aligned(ENV_BLOCK_SIZE, wanted);
        w->capacity = wanted;
    }
    w->at = at - before;
    w->size = 0;
    for (size_t got = READ_BYTES; got == READ_BYTES && w->size < wanted;) {
        enum err e = stored_file_read(w->file, w->bytes + w->size, READ_BYTES,
                                      w->at + w->size, &got);
        if (e != ERR_OK) {
            return e;
        }
        w->size += got;
    }
    return ERR_OK;
}

enum err read_window_get(struct read_window *w, uint64_t at, size_t size,
                         const uint8_t **out, size_t *got)
{
    if (at < w->at || at + size > w->at + w->size) {
        enum err e = load(w, at, size);
        if (e != ERR_OK) {
            return e;
        }
    }
    size_t skipped = (size_t)(at - w->at);
    size_t left = w->size > skipped ? w->size - skipped : 0;
    *out = w->bytes + skipped;
    *got = left < size ? left : size;
    return ERR_OK;
}

void read_window_free(struct read_window *w)
{
    mem_free_aligned(w->bytes);
    *w = (struct read_window){0};
}

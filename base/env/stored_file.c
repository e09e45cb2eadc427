#include "base/env/stored_file.h"

#include <string.h>

#include "base/assert.h"
#include "base/env/env_impl.h"
#include "base/log/log.h"
#include "base/mem.h"

#define BLOCK ((size_t)ENV_BLOCK_SIZE)

/* Not zeros, which mean unused space in several formats. */
static const char filler[] = "UNREADABLE BLOCK";
#define FILLER_BYTES (sizeof filler - 1)
_Static_assert(BLOCK % FILLER_BYTES == 0, "the filler tiles a block");

static bool is_zero(const uint8_t *bytes, size_t size)
{
    return size == 0 ||
           (bytes[0] == 0 && memcmp(bytes, bytes + 1, size - 1) == 0);
}

/* Whether the device serves the file's blocks other than the one at `at`. Zeros
 * prove nothing, because a hole is read without the device. A failed neighbor
 * proves nothing either, because bad blocks come in runs. */
static bool device_reads(struct env_file *file, uint8_t *block, uint64_t at,
                         uint64_t file_size)
{
    /* Only the last three count if they fail. The fixed blocks before them have
     * data in a small segment index, which is mostly holes. */
    enum { FIRST_COUNTED = 4 };
    const uint64_t others[] = {at - BLOCK,    at + BLOCK,   BLOCK, 4 * BLOCK, 0,
                               file_size / 2, file_size - 1};
    bool any_failed = false;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        uint64_t other = others[i] - others[i] % BLOCK;
        size_t got = 0;
        if (other == at || other >= file_size) {
            continue;
        }
        env_file_evict(file, other, BLOCK);
        if (env_file_pread(file, block, BLOCK, other, &got) != ERR_OK) {
            any_failed = any_failed || i >= FIRST_COUNTED;
        } else if (!is_zero(block, got)) {
            return true;
        }
    }
    return !any_failed;
}

/* A block is bad if it fails before and after another block was read. An outage
 * of the whole device is ERR_IO, because the data may return with it. */
static enum err read_block(struct env_file *file, uint8_t *block, uint64_t at,
                           size_t *got, bool *is_bad)
{
    uint64_t file_size;
    enum err e = env_file_pread(file, block, BLOCK, at, got);
    *is_bad = false;
    if (e != ERR_IO || env_file_size(file, &file_size) != ERR_OK ||
        !device_reads(file, block, at, file_size)) {
        return e;
    }
    e = env_file_pread(file, block, BLOCK, at, got);
    if (e != ERR_IO) {
        return e;
    }
    for (size_t i = 0; i < BLOCK; i += FILLER_BYTES) {
        memcpy(block + i, filler, FILLER_BYTES);
    }
    uint64_t left = file_size > at ? file_size - at : 0;
    *got = left < BLOCK ? (size_t)left : BLOCK;
    *is_bad = true;
    return ERR_OK;
}

enum err stored_file_read(struct env_file *file, void *buf, size_t size,
                          uint64_t offset, size_t *got)
{
    enum err e = env_file_pread(file, buf, size, offset, got);
    if (e != ERR_IO) {
        return e;
    }
    uint8_t *block = mem_alloc_aligned(BLOCK, BLOCK);
    size_t in_block = BLOCK;
    e = ERR_OK;
    for (*got = 0; e == ERR_OK && *got < size && in_block == BLOCK;) {
        size_t skip = (size_t)((offset + *got) % BLOCK);
        bool is_bad;
        e = read_block(file, block, offset + *got - skip, &in_block, &is_bad);
        size_t n = e == ERR_OK && in_block > skip ? in_block - skip : 0;
        n = n < size - *got ? n : size - *got;
        memcpy((uint8_t *)buf + *got, block + skip, n);
        *got += n;
    }
    mem_free_aligned(block);
    return e;
}

enum err stored_file_read_whole(struct env *env, const char *path, size_t limit,
                                void **data, size_t *size)
{
    return env_file_read_whole_with(stored_file_read, env, path, limit, data,
                                    size);
}

bool stored_file_has_filler(const uint8_t *blocks, size_t size)
{
    ASSERT(size % BLOCK == 0);
    for (size_t at = 0; at < size; at += BLOCK) {
        if (memcmp(blocks + at, filler, FILLER_BYTES) == 0) {
            return true;
        }
    }
    return false;
}

enum err stored_file_clear_unreadable(struct env_file *file, uint64_t offset,
                                      uint64_t size, bool *cleared)
{
    struct iovec block = {mem_alloc_aligned(BLOCK, BLOCK), BLOCK};
    enum err e = ERR_OK;
    for (uint64_t at = offset - offset % BLOCK;
         e == ERR_OK && size > 0 && at < offset + size; at += BLOCK) {
        size_t got;
        bool is_bad;
        e = read_block(file, block.iov_base, at, &got, &is_bad);
        if (!is_bad) {
            continue;
        }
        log_warn("disk",
                 "overwriting a block that cannot be read: %s; check the "
                 "health of the disk position=%llu",
                 err_text(ERR_IO), (unsigned long long)at);
        memset(block.iov_base, 0, BLOCK);
        e = env_file_pwritev(file, &block, 1, at, true);
        if (cleared != NULL) {
            *cleared = true;
        }
    }
    mem_free_aligned(block.iov_base);
    return e;
}

/* Querying and dropping a file's pages in the kernel's page cache. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/env/env_uv_impl.h"
#include "base/log/log.h"
#include "base/mem.h"

/* The kernel caches files in aligned units of up to this size, and drops only
 * whole units. */
#define FOLIO_BYTES_MAX ((uint64_t)2 << 20)

/* A read with RWF_NOWAIT would be cheaper, but a miss would start to fill the
 * cache. The mapping here is never accessed. */
uint64_t uv_file_uncached(struct env_file *file, uint64_t offset, uint64_t size)
{
    static atomic_bool warned;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), missing = size;
    uint64_t from = offset - offset % page, length = offset + size - from;
    uint64_t n_pages = (length + page - 1) / page;
    void *map = mmap(NULL, length, PROT_READ, MAP_SHARED, uv_file_fd(file),
                     (off_t)from);
    if (map == MAP_FAILED) {
        return size;
    }
    unsigned char *resident = mem_alloc(n_pages);
    if (mincore(map, length, resident) == 0) {
        missing = 0;
        for (uint64_t i = 0; i < n_pages; i++) {
            missing += (resident[i] & 1) != 0 ? 0 : page;
        }
    } else if (!atomic_exchange(&warned, true)) {
        log_warn("disk",
                 "the read cache is ineffective, because mincore failed: %s; "
                 "allow this system call",
                 strerror(errno));
    }
    mem_free(resident);
    munmap(map, length);
    return missing < size ? missing : size;
}

void uv_file_evict(struct env_file *file, uint64_t offset, uint64_t size)
{
    uint64_t from = offset - offset % FOLIO_BYTES_MAX;
    uint64_t to = offset + size + FOLIO_BYTES_MAX - 1;
    to -= to % FOLIO_BYTES_MAX;
    (void)posix_fadvise(uv_file_fd(file), (off_t)from, (off_t)(to - from),
                        POSIX_FADV_DONTNEED);
}

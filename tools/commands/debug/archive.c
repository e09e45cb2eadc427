/* The format is POSIX ustar. Each file has a 512-byte header of strings and
 * octal numbers, and is padded with zeros. Two empty blocks end the archive. */
#include "tools/commands/debug/archive.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/assert.h"
#include "base/mem.h"

#define BLOCK 512

struct archive {
    gzFile file;
    time_t now;
    int failed; /* errno of the first failed write */
};

struct header {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8];
    char type, link[100], magic[6], version[2], owner[32], group[32];
    char major[8], minor[8], prefix[155], filler[12];
};
_Static_assert(sizeof(struct header) == BLOCK, "as POSIX has it");

struct archive *archive_new(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) {
        return NULL;
    }
    struct archive *a = mem_zalloc(sizeof *a);
    a->now = time(NULL);
    a->file = gzdopen(fd, "wb");
    if (a->file == NULL) {
        close(fd);
        mem_free(a);
        errno = ENOMEM;
        return NULL;
    }
    return a;
}

static void put(struct archive *a, const void *data, size_t size)
{
    if (a->failed == 0 && size > 0 &&
        gzfwrite(data, 1, size, a->file) != size) {
        a->failed = errno != 0 ? errno : EIO;
    }
}

void archive_add(struct archive *a, const char *name, const void *data,
                 size_t size)
{
    static const char zeros[BLOCK];
    struct header h = {.type = '0', .magic = "ustar", .version = {'0', '0'}};
    size_t length = strlen(name);
    ASSERT(length < sizeof h.name);
    memcpy(h.name, name, length);
    snprintf(h.mode, sizeof h.mode, "%07o", 0600);
    snprintf(h.uid, sizeof h.uid, "%07o", 0);
    snprintf(h.gid, sizeof h.gid, "%07o", 0);
    snprintf(h.size, sizeof h.size, "%011llo", (unsigned long long)size);
    snprintf(h.mtime, sizeof h.mtime, "%011llo", (unsigned long long)a->now);
    memset(h.sum, ' ', sizeof h.sum);
    unsigned sum = 0;
    for (size_t i = 0; i < BLOCK; i++) {
        sum += ((const unsigned char *)&h)[i];
    }
    snprintf(h.sum, sizeof h.sum, "%06o", sum);
    put(a, &h, sizeof h);
    put(a, data, size);
    put(a, zeros, (BLOCK - size % BLOCK) % BLOCK);
}

bool archive_end(struct archive *a)
{
    static const char zeros[2 * BLOCK];
    put(a, zeros, sizeof zeros);
    errno = 0;
    int status = gzclose(a->file);
    if (a->failed == 0 && status != Z_OK) {
        a->failed = errno != 0 ? errno : EIO;
    }
    int failed = a->failed;
    mem_free(a);
    errno = failed;
    return failed == 0;
}

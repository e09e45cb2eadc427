#include <sys/mman.h>
#include <unistd.h>

#include "base/env/memory_file.h"

int memory_file_open(const void *data, size_t size)
{
    int fd = memfd_create("secret", MFD_CLOEXEC);
    if (fd >= 0 && write(fd, data, size) != (ssize_t)size) {
        close(fd);
        return -1;
    }
    return fd;
}

void memory_file_close(int fd)
{
    if (fd >= 0) {
        close(fd);
    }
}

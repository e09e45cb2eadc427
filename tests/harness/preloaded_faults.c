/* Preloaded into a broker by preloaded_faults.py. Files in the directory
 * $FAULTS control its name server, its disks and its event loops. */
#undef _FORTIFY_SOURCE /* it would define some of these functions */
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) (__extension__(__typeof__(name) *) dlsym(RTLD_NEXT, #name))

/* The target of the symbolic link `name`, or "". Waits while it is "hang". */
static const char *setting(const char *name)
{
    static _Thread_local char value[64];
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", getenv("FAULTS"), name);
    for (;; usleep(10000)) {
        ssize_t n = readlink(path, value, sizeof value - 1);
        value[n < 0 ? 0 : n] = '\0';
        if (strcmp(value, "hang") != 0) {
            return value;
        }
    }
}

int getaddrinfo(const char *host, const char *service,
                const struct addrinfo *hints, struct addrinfo **list)
{
    if (host != NULL && strstr(host, ".test") != NULL) {
        host = setting("dns");
        if (host[0] == '\0') {
            return EAI_NONAME;
        }
    }
    return NEXT(getaddrinfo)(host, service, hints, list);
}

static void delay_fsync(void)
{
    int ms = atoi(setting("fsync"));
    if (ms > 0) {
        usleep((useconds_t)ms * 1000);
    }
}

int fsync(int fd)
{
    delay_fsync();
    return NEXT(fsync)(fd);
}

int fdatasync(int fd)
{
    delay_fsync();
    return NEXT(fdatasync)(fd);
}

ssize_t pwritev2(int fd, const struct iovec *iov, int n, off_t offset,
                 int flags)
{
    if ((flags & RWF_DSYNC) != 0) {
        delay_fsync();
    }
    return NEXT(pwritev2)(fd, iov, n, offset, flags);
}

/* A disk whose names are not cached: every lookup of a path on it waits. */
static void look_up(const char *path)
{
    if (strstr(path, "/cold-disk") != NULL) {
        (void)setting("cold-disk");
    }
}

int open(const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    mode_t mode = va_arg(args, mode_t);
    va_end(args);
    look_up(path);
    return NEXT(open)(path, flags, mode);
}

DIR *opendir(const char *path)
{
    look_up(path);
    /* cppcheck-suppress CastIntegerToAddressAtReturn ; NEXT has its type */
    return NEXT(opendir)(path);
}

int stat(const char *path, struct stat *out)
{
    look_up(path);
    return NEXT(stat)(path, out);
}

int statvfs(const char *path, struct statvfs *out)
{
    look_up(path);
    return NEXT(statvfs)(path, out);
}

/* The event loop that receives this client id waits. */
ssize_t read(int fd, void *buffer, size_t size)
{
    static const char id[] = "stuck-loop";
    ssize_t n = NEXT(read)(fd, buffer, size);
    if (n > 0 && memmem(buffer, (size_t)n, id, sizeof id - 1) != NULL) {
        (void)setting("loop");
    }
    return n;
}

/* Preloaded into a broker by preloaded_faults.py. Files in the directory
 * $FAULTS control its name server and its disk. */
#include <dlfcn.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

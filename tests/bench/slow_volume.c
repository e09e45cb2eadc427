/* A file in memory whose reads and writes each take a fixed time. Behind a loop
 * device it stands for a network volume: many requests can be in flight, and a
 * flush costs nothing, because there is no volatile cache.
 *
 *   slow_volume FILE BYTES MICROSECONDS [BANDWIDTH [IOPS]]
 *
 * Mounts itself on the existing FILE with FUSE, which needs root. Prints
 * "ready", and exits when it is unmounted. If MICROSECONDS is "-", each line of
 * standard input sets the times of reads and of writes, also of those in
 * flight. With a BANDWIDTH in bytes per second, reads and writes also queue for
 * it together, in the order of their arrival. IOPS limits their number. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define QUEUE_DEPTH 32 /* one thread for each request in flight */
#define IO_BYTES_MAX (256 << 10)
#define PAGE_BYTES 4096
#define STEP_US 50000
#define NS_PER_S UINT64_C(1000000000)

static int channel, memory;
static uint64_t volume_bytes, bandwidth, iops;
static _Atomic uint64_t bytes_until_ns, requests_until_ns;
static atomic_long read_us, write_us;

static void delay(const atomic_long *us)
{
    for (long waited = 0, left; (left = *us - waited) > 0;) {
        long step = left < STEP_US ? left : STEP_US;
        nanosleep(&(struct timespec){0, step * 1000}, NULL);
        waited += step;
    }
}

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Queues for `ns` of a resource, and returns when that time will be over. */
static uint64_t queue_for(_Atomic uint64_t *busy_until_ns, uint64_t ns)
{
    uint64_t end, now = now_ns(), before = *busy_until_ns;
    do {
        end = (before > now ? before : now) + ns;
    } while (!atomic_compare_exchange_weak(busy_until_ns, &before, end));
    return end;
}

/* Returns when `bytes` that arrive now will have been transferred. */
static struct timespec reserve_bandwidth(uint64_t bytes)
{
    uint64_t end = 0;
    if (bandwidth > 0) {
        end = queue_for(&bytes_until_ns, bytes * NS_PER_S / bandwidth);
    }
    if (iops > 0) { /* a request waits for its turn, but does not last it */
        uint64_t ns = NS_PER_S / iops;
        uint64_t turn = queue_for(&requests_until_ns, ns) - ns;
        end = turn > end ? turn : end;
    }
    return (struct timespec){(time_t)(end / NS_PER_S), (long)(end % NS_PER_S)};
}

static void wait_until(struct timespec end)
{
    if (bandwidth > 0 || iops > 0) {
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &end, NULL);
    }
}

static void read_delays(void)
{
    char line[64], *rest;
    while (fgets(line, sizeof line, stdin) != NULL) {
        read_us = strtol(line, &rest, 10);
        write_us = strtol(rest, NULL, 10);
    }
}

/* `result` is the size of the body, or a negative errno. */
static void reply(const struct fuse_in_header *in, void *body, ssize_t result)
{
    size_t size = result > 0 ? (size_t)result : 0;
    struct fuse_out_header out = {.len = (uint32_t)(sizeof out + size),
                                  .error = result < 0 ? (int32_t)result : 0,
                                  .unique = in->unique};
    const struct iovec parts[] = {{&out, sizeof out}, {body, size}};
    if (writev(channel, parts, 2) < 0 && errno != ENOENT && errno != ENODEV) {
        err(1, "cannot respond to the kernel");
    }
}

static void serve_read(const struct fuse_in_header *in,
                       struct fuse_read_in *request)
{
    void *data = request + 1;
    struct timespec end = reserve_bandwidth(request->size);
    ssize_t n = pread(memory, data, request->size, (off_t)request->offset);
    wait_until(end);
    delay(&read_us);
    reply(in, data, n < 0 ? -EIO : n);
}

static void serve_write(const struct fuse_in_header *in,
                        const struct fuse_write_in *request)
{
    struct fuse_write_out out = {.size = request->size};
    struct timespec end = reserve_bandwidth(request->size);
    ssize_t n =
        pwrite(memory, request + 1, request->size, (off_t)request->offset);
    wait_until(end);
    delay(&write_us);
    reply(in, &out, n == (ssize_t)out.size ? (ssize_t)sizeof out : -EIO);
}

/* Discards and requests to write zeroes both free the memory. */
static void serve_discard(const struct fuse_in_header *in,
                          const struct fuse_fallocate_in *request)
{
    int failed = fallocate(memory, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                           (off_t)request->offset, (off_t)request->length);
    reply(in, NULL, failed ? -EIO : 0);
}

static void serve(struct fuse_in_header *in)
{
    struct fuse_init_out init = {.major = FUSE_KERNEL_VERSION,
                                 .minor = FUSE_KERNEL_MINOR_VERSION,
                                 .flags = FUSE_ASYNC_DIO | FUSE_MAX_PAGES,
                                 .max_background = 4 * QUEUE_DEPTH,
                                 .congestion_threshold = 4 * QUEUE_DEPTH,
                                 .max_write = IO_BYTES_MAX,
                                 .max_pages = IO_BYTES_MAX / PAGE_BYTES};
    struct fuse_attr_out attributes = {
        .attr_valid = INT32_MAX,
        .attr = {.size = volume_bytes, .mode = S_IFREG | 0600, .nlink = 1}};
    struct fuse_open_out opened = {0};
    switch (in->opcode) {
        case FUSE_INIT:
            reply(in, &init, sizeof init);
            break;
        case FUSE_GETATTR:
            reply(in, &attributes, sizeof attributes);
            break;
        case FUSE_OPEN:
            reply(in, &opened, sizeof opened);
            break;
        case FUSE_READ:
            serve_read(in, (void *)(in + 1));
            break;
        case FUSE_WRITE:
            serve_write(in, (void *)(in + 1));
            break;
        case FUSE_FALLOCATE:
            serve_discard(in, (void *)(in + 1));
            break;
        case FUSE_FORGET: /* these get no response */
        case FUSE_BATCH_FORGET:
            break;
        default:
            reply(in, NULL, -ENOSYS);
    }
}

static void *work(void *unused)
{
    uint64_t request[(IO_BYTES_MAX + PAGE_BYTES) / sizeof(uint64_t)];
    for (;;) {
        if (read(channel, request, sizeof request) > 0) {
            serve((void *)request);
        } else if (errno == ENODEV) { /* unmounted */
            _exit(0);
        } else if (errno != EINTR && errno != ENOENT) {
            err(1, "cannot read from the kernel");
        }
    }
    return unused;
}

int main(int argc, char **argv)
{
    if (argc < 4 || argc > 6) {
        errx(2,
             "usage: slow_volume FILE BYTES MICROSECONDS [BANDWIDTH [IOPS]]");
    }
    bandwidth = argc > 4 ? strtoull(argv[4], NULL, 10) : 0;
    iops = argc > 5 ? strtoull(argv[5], NULL, 10) : 0;
    read_us = write_us = strtol(argv[3], NULL, 10);
    volume_bytes = strtoull(argv[2], NULL, 10);
    memory = memfd_create("volume", 0);
    if (memory < 0 || ftruncate(memory, (off_t)volume_bytes) != 0) {
        err(1, "cannot create the volume");
    }
    char options[96];
    channel = open("/dev/fuse", O_RDWR);
    snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0",
             channel, S_IFREG);
    if (channel < 0 || mount("slow_volume", argv[1], "fuse", 0, options) != 0) {
        err(1, "cannot mount %s with FUSE", argv[1]);
    }
    for (int i = 1; i < QUEUE_DEPTH; i++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, work, NULL) != 0) {
            errx(1, "cannot start a thread");
        }
    }
    puts("ready");
    fflush(stdout);
    if (argv[3][0] == '-') {
        read_delays();
    }
    work(NULL);
}

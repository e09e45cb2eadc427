/* Compares designs of the write path by their disk I/O alone:
 *
 *     storage_designs DIR [PARTITIONS [RUN_KIB]]
 *
 * Three threads stand for three brokers on one disk. Each repeats a commit
 * round in which every partition, up to ROUND_RUNS_MAX, stores one run. Then a
 * quarter of the partitions is read from the disk. There is no network.
 * The designs take turns, and the table has the medians. */
#include <err.h>
#include <fcntl.h>
#include <liburing.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define BROKERS 3
#define TURNS 3
#define PARTITIONS_MAX 1000
#define ROUND_RUNS_MAX 100
#define READ_PART 4
#define MIB ((size_t)1 << 20)
#define BROKER_BYTES (192 * MIB) /* per broker, in each turn */
#define BUFFER_BYTES (32 * MIB)  /* also the size of a recycled log */
#define REFERENCE_BYTES 4096     /* bytes in the log for each run */

enum design { OVERWRITE, SHARED, RECYCLED, ONE_SYNC, RUNS, TWICE, DESIGNS };

static const char *const names[DESIGNS] = {
    "One overwritten log, which retains nothing",
    "A growing shared log as the only store",
    "Runs in recycled segments, one flush",
    "Runs in growing segments, fsynced with the log",
    "Runs in growing segments, fsynced before the log",
    "The log, and later a copy in segments",
};

struct broker {
    struct io_uring ring;
    enum design design;
    int log, segments[PARTITIONS_MAX];
    size_t log_end, n_runs, n_copied;
};

static size_t n_partitions, run_bytes, round_runs;
static char *buffer;

static void require(bool ok, const char *action)
{
    if (!ok) {
        err(1, "cannot %s", action);
    }
}

static double seconds(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* ---- files --------------------------------------------------------------- */
static void put(int fd, size_t size, size_t offset, int flags)
{
    struct iovec iov = {buffer, size};
    require(pwritev2(fd, &iov, 1, (off_t)offset, flags) == (ssize_t)size,
            "write");
}

static int file_new(size_t size, bool recycled)
{
    int fd = open(".", O_TMPFILE | O_RDWR | O_DIRECT, 0600);
    require(fd >= 0 && fallocate(fd, 0, 0, (off_t)size) == 0, "create a file");
    for (size_t at = 0; recycled && at < size; at += MIB) {
        put(fd, least(MIB, size - at), at, 0);
    }
    return fd;
}

static size_t n_segments(const struct broker *b)
{
    return b->design >= RECYCLED ? n_partitions : 0;
}

static void broker_open(struct broker *b, enum design design)
{
    size_t runs = BROKER_BYTES / n_partitions / run_bytes + 1;
    *b = (struct broker){.design = design};
    errno = -io_uring_queue_init(ROUND_RUNS_MAX + 1, &b->ring, 0);
    require(errno == 0, "use io_uring");
    b->log = design == SHARED ? file_new(BROKER_BYTES, false)
                              : file_new(BUFFER_BYTES, true);
    for (size_t i = 0; i < n_segments(b); i++) {
        b->segments[i] = file_new(runs * run_bytes, design == RECYCLED);
    }
    require(syncfs(b->log) == 0, "sync");
}

static void broker_close(struct broker *b)
{
    for (size_t i = 0; i < n_segments(b); i++) {
        close(b->segments[i]);
    }
    close(b->log);
    io_uring_queue_exit(&b->ring);
}

/* ---- writing ------------------------------------------------------------- */
static void complete_all(struct broker *b)
{
    unsigned n = io_uring_sq_ready(&b->ring);
    require(io_uring_submit_and_wait(&b->ring, n) == (int)n, "submit");
    for (struct io_uring_cqe *cqe; n > 0; n--) {
        require(io_uring_wait_cqe(&b->ring, &cqe) == 0, "wait for I/O");
        errno = -cqe->res;
        require(cqe->res >= 0, "complete I/O");
        io_uring_cqe_seen(&b->ring, cqe);
    }
}

static void log_append(struct broker *b, size_t size, int flags)
{
    if (b->design != SHARED && b->log_end + size > BUFFER_BYTES) {
        b->log_end = 0;
    }
    put(b->log, size, b->log_end, flags);
    b->log_end += size;
}

static void queue_fsync(struct broker *b, int fd)
{
    io_uring_prep_fsync(io_uring_get_sqe(&b->ring), fd, IORING_FSYNC_DATASYNC);
}

static void round_of_runs(struct broker *b)
{
    size_t end = b->n_runs + round_runs;
    for (size_t i = b->n_runs; i < end; i++) {
        io_uring_prep_write(io_uring_get_sqe(&b->ring),
                            b->segments[i % n_partitions], buffer,
                            (unsigned)run_bytes, i / n_partitions * run_bytes);
    }
    complete_all(b);
    for (size_t i = b->n_runs; i < end && b->design != RECYCLED; i++) {
        queue_fsync(b, b->segments[i % n_partitions]);
    }
    if (b->design == ONE_SYNC) {
        log_append(b, round_runs * REFERENCE_BYTES, 0);
        queue_fsync(b, b->log);
    }
    complete_all(b);
    if (b->design != ONE_SYNC) {
        log_append(b, round_runs * REFERENCE_BYTES, RWF_DSYNC);
    }
}

static void copy_to_segments(struct broker *b)
{
    size_t each = (b->n_runs - b->n_copied) / n_partitions;
    for (size_t i = 0; i < n_partitions; i++) {
        put(b->segments[i], each * run_bytes,
            b->n_copied / n_partitions * run_bytes, 0);
    }
    require(syncfs(b->log) == 0, "sync");
    b->n_copied += each * n_partitions;
}

static void *broker_run(void *arg)
{
    struct broker *b = arg;
    while ((b->n_runs + round_runs) * run_bytes <= BROKER_BYTES) {
        if (b->design >= RECYCLED && b->design != TWICE) {
            round_of_runs(b);
        } else {
            log_append(b, round_runs * run_bytes, RWF_DSYNC);
        }
        b->n_runs += round_runs;
        if (b->design == TWICE &&
            (b->n_runs - b->n_copied + round_runs) * run_bytes > BUFFER_BYTES) {
            copy_to_segments(b);
        }
    }
    if (b->design == TWICE) {
        copy_to_segments(b);
    }
    return NULL;
}

/* ---- reading ------------------------------------------------------------- */
/* Reads like a consumer, up to 1 MiB at a time. In the shared log, 1 MiB spans
 * several runs, which are read in parallel. */
static void read_partition(struct broker *b, size_t partition, size_t n_runs)
{
    size_t step = least(MIB / run_bytes, ROUND_RUNS_MAX);
    for (size_t at = 0; at < n_runs; at += step) {
        size_t n = least(step, n_runs - at);
        for (size_t i = 0; i < n && b->design == SHARED; i++) {
            size_t run = (at + i) * n_partitions + partition;
            io_uring_prep_read(io_uring_get_sqe(&b->ring), b->log,
                               buffer + i * run_bytes, (unsigned)run_bytes,
                               run * run_bytes);
        }
        if (b->design != SHARED) {
            io_uring_prep_read(io_uring_get_sqe(&b->ring),
                               b->segments[partition], buffer,
                               (unsigned)(n * run_bytes), at * run_bytes);
        }
        complete_all(b);
    }
}

static double read_rate(struct broker *b)
{
    size_t n_runs = b->n_runs / n_partitions;
    size_t n = n_partitions / READ_PART + 1;
    double start = seconds(CLOCK_MONOTONIC);
    for (size_t i = 0; i < n; i++) {
        read_partition(b, i, n_runs);
    }
    return (double)(n * n_runs * run_bytes) /
           (seconds(CLOCK_MONOTONIC) - start);
}

/* ---- the table ----------------------------------------------------------- */
struct results {
    double write[TURNS], cpu[TURNS], read[TURNS];
};

static void measure(enum design design, int turn, struct results *out)
{
    static struct broker brokers[BROKERS];
    pthread_t threads[BROKERS];
    for (int i = 0; i < BROKERS; i++) {
        broker_open(&brokers[i], design);
    }
    double start = seconds(CLOCK_MONOTONIC);
    double cpu = seconds(CLOCK_PROCESS_CPUTIME_ID);
    for (int i = 0; i < BROKERS; i++) {
        errno = pthread_create(&threads[i], NULL, broker_run, &brokers[i]);
        require(errno == 0, "start a thread");
    }
    for (int i = 0; i < BROKERS; i++) {
        pthread_join(threads[i], NULL);
    }
    double bytes = (double)(brokers[0].n_runs * run_bytes);
    out->write[turn] = bytes / (seconds(CLOCK_MONOTONIC) - start) / 1e6;
    out->cpu[turn] = (seconds(CLOCK_PROCESS_CPUTIME_ID) - cpu) / bytes * 1e9;
    out->read[turn] = design == OVERWRITE ? 0 : read_rate(&brokers[0]) / 1e6;
    for (int i = 0; i < BROKERS; i++) {
        broker_close(&brokers[i]);
    }
}

static int ascending(const void *a, const void *b)
{
    const double *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static double median(double *values)
{
    qsort(values, TURNS, sizeof *values, ascending);
    return values[TURNS / 2];
}

static void prepare(const char *dir)
{
    struct rlimit files;
    require(getrlimit(RLIMIT_NOFILE, &files) == 0, "read the file limit");
    files.rlim_cur = files.rlim_max;
    require(setrlimit(RLIMIT_NOFILE, &files) == 0, "raise the file limit");
    require(chdir(dir) == 0, "enter the directory");
    buffer = aligned_alloc(2 * MIB, BUFFER_BYTES);
    require(buffer != NULL, "allocate memory");
    (void)madvise(buffer, BUFFER_BYTES, MADV_HUGEPAGE);
    for (size_t i = 0; i < BUFFER_BYTES; i++) {
        buffer[i] = (char)(i * 2654435761U >> 16);
    }
}

int main(int argc, char **argv)
{
    struct results results[DESIGNS];
    n_partitions = argc > 2 ? strtoul(argv[2], NULL, 10) : 12;
    run_bytes = (argc > 3 ? strtoul(argv[3], NULL, 10) : 96) << 10;
    round_runs = least(n_partitions, ROUND_RUNS_MAX);
    if (argc < 2 || n_partitions == 0 || n_partitions > PARTITIONS_MAX ||
        run_bytes == 0 || run_bytes % 4096 != 0 || run_bytes > MIB ||
        n_partitions * run_bytes > BUFFER_BYTES) {
        errx(2,
             "usage: storage_designs DIR [PARTITIONS [RUN_KIB]]\n"
             "At most 1000 partitions and 32 MiB of runs together. RUN_KIB is "
             "a multiple of 4, at most 1024.");
    }
    prepare(argv[1]);
    for (int turn = 0; turn < TURNS; turn++) {
        for (enum design d = 0; d < DESIGNS; d++) {
            measure(d, turn, &results[d]);
        }
    }
    printf("| Design | Write, MB/s | CPU, s/GB | Read, MB/s |\n");
    for (enum design d = 0; d < DESIGNS; d++) {
        printf("| %s | %.0f | %.1f | %.0f |\n", names[d],
               median(results[d].write), median(results[d].cpu),
               median(results[d].read));
    }
    return 0;
}

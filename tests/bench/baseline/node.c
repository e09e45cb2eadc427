/* The leader and the followers. They use the kernel's native asynchronous I/O,
 * which needs no library and works where io_uring is forbidden. */
#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/crc32c.h"
#include "tests/bench/baseline/baseline.h"

#define FILE_BYTES ((off_t)512 << 20)
#define BLOCK ((size_t)4096)
/* The number of write buffers, which bounds the lag of the slower follower. */
#define GROUPS 16
#define INPUT_BYTES ((size_t)256 << 10)

/* The contents of one write. */
struct group {
    char *data;
    size_t size;
    uint64_t end; /* position in the replicated stream */
    /* The number of messages from each client. Only the leader counts them. */
    size_t messages[CONNECTIONS_MAX];
};

struct log {
    int file, completions;
    aio_context_t context;
    off_t offset;
    struct group groups[GROUPS];
    uint64_t submitted, durable; /* writes submitted and completed so far */
    uint64_t bytes;
    uint32_t crc;
};

struct replica {
    int fd;
    /* The write being sent to this follower; `sent` of its bytes are done. */
    uint64_t group;
    size_t sent;
    uint64_t durable_bytes;
};

struct input {
    int fd;
    char *data;
    size_t size;
};

struct leader {
    struct log log;
    struct replica replicas[FOLLOWERS];
    struct input inputs[CONNECTIONS_MAX];
    size_t n_inputs, input_capacity, message_size;
    uint64_t committed; /* writes committed so far */
};

/* ---- the log ------------------------------------------------------------- */
static char *allocate(size_t size)
{
    char *data = aligned_alloc(BLOCK, roundup(size, BLOCK));
    require(data != NULL, "allocate a buffer");
    /* Touch every page now, to avoid page faults during the run. */
    return memset(data, '-', size);
}

/* Fills the file through the page cache. On a virtual disk, a file that was
 * filled with direct writes was slower to overwrite. */
int open_log(const char *folder)
{
    char path[64];
    snprintf(path, sizeof path, "%s/log", folder);
    require(mkdir(folder, 0700) == 0 || errno == EEXIST, "create a folder");
    int file = open(path, O_WRONLY | O_CREAT, 0600);
    require(file >= 0, "create a log file");
    char *filler = allocate(GROUP_BYTES);
    while (lseek(file, 0, SEEK_END) < FILE_BYTES) {
        require(write(file, filler, GROUP_BYTES) > 0, "fill a log file");
    }
    free(filler);
    require(fsync(file) == 0, "fsync a log file");
    (void)posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    close(file);
    file = open(path, O_WRONLY | O_DIRECT | O_DSYNC);
    require(file >= 0, "open a log file for direct I/O");
    return file;
}

static void log_init(struct log *log, int file)
{
    *log = (struct log){.file = file, .completions = eventfd(0, 0)};
    require(
        log->completions >= 0 && syscall(SYS_io_setup, 1L, &log->context) == 0,
        "set up asynchronous I/O");
    for (size_t i = 0; i < GROUPS; i++) {
        log->groups[i].data = allocate(GROUP_BYTES);
    }
}

static struct group *group_at(struct log *log, uint64_t number)
{
    return &log->groups[number % GROUPS];
}

/* Submits the current write buffer if the disk is idle, and starts the next. */
static void log_submit(struct log *log)
{
    struct group *g = group_at(log, log->submitted);
    if (log->durable < log->submitted || g->size == 0) {
        return;
    }
    off_t size = (off_t)roundup(g->size, BLOCK);
    if (log->offset + size > FILE_BYTES) {
        log->offset = 0;
    }
    struct iocb request = {.aio_data = (uint64_t)size,
                           .aio_lio_opcode = IOCB_CMD_PWRITE,
                           .aio_fildes = (uint32_t)log->file,
                           .aio_buf = (uintptr_t)g->data,
                           .aio_nbytes = (uint64_t)size,
                           .aio_offset = log->offset,
                           .aio_flags = IOCB_FLAG_RESFD,
                           .aio_resfd = (uint32_t)log->completions};
    struct iocb *list = &request;
    require(syscall(SYS_io_submit, log->context, 1L, &list) == 1,
            "submit a write");
    log->offset += size;
    log->bytes += g->size;
    g->end = log->bytes;
    struct group *next = group_at(log, ++log->submitted);
    *next = (struct group){.data = next->data};
}

static void log_complete(struct log *log)
{
    eventfd_t count;
    struct io_event event;
    require(
        eventfd_read(log->completions, &count) == 0 &&
            syscall(SYS_io_getevents, log->context, 1L, 1L, &event, NULL) == 1,
        "wait for a write");
    errno = event.res < 0 ? (int)-event.res : EIO;
    require((uint64_t)event.res == event.data, "write the log");
    log->durable++;
}

/* ---- a follower ---------------------------------------------------------- */
void run_follower(int file, int leader)
{
    struct log log;
    log_init(&log, file);
    raise(SIGSTOP);
    for (;;) {
        struct group *g = group_at(&log, log.submitted);
        struct pollfd fds[] = {
            {log.completions, POLLIN, 0},
            {g->size < GROUP_BYTES ? leader : -1, POLLIN, 0}};
        (void)poll(fds, 2, -1);
        if (fds[0].revents != 0) {
            log_complete(&log);
            require(
                write(leader, &log.bytes, sizeof log.bytes) == sizeof log.bytes,
                "acknowledge a write");
        }
        if (fds[1].revents != 0) {
            char *to = g->data + g->size;
            size_t n = receive_some(leader, to, GROUP_BYTES - g->size);
            log.crc = crc32c(log.crc, to, n);
            g->size += n;
        }
        log_submit(&log);
    }
}

/* ---- the leader ---------------------------------------------------------- */
/* Moves a client's complete messages to the current write buffer, as far as
 * they fit. */
static void append(struct leader *l, size_t client)
{
    struct input *in = &l->inputs[client];
    struct group *g = group_at(&l->log, l->log.submitted);
    size_t count = MIN(in->size, GROUP_BYTES - g->size) / l->message_size;
    size_t size = count * l->message_size;
    if (count > 0) {
        l->log.crc = crc32c(l->log.crc, in->data, size);
        memcpy(g->data + g->size, in->data, size);
        g->size += size;
        g->messages[client] += count;
        in->size -= size;
        memmove(in->data, in->data + size, in->size);
    }
}

static void replicate(struct log *log, struct replica *r)
{
    for (; r->group < log->submitted; r->group++, r->sent = 0) {
        const struct group *g = group_at(log, r->group);
        r->sent += send_some(r->fd, g->data + r->sent, g->size - r->sent);
        if (r->sent < g->size) {
            return;
        }
    }
}

static void commit(struct leader *l)
{
    static const char acks[IN_FLIGHT_MAX];
    uint64_t replicated =
        MAX(l->replicas[0].durable_bytes, l->replicas[1].durable_bytes);
    for (; l->committed < l->log.durable; l->committed++) {
        const struct group *g = group_at(&l->log, l->committed);
        if (g->end > replicated) {
            return;
        }
        for (size_t i = 0; i < l->n_inputs; i++) {
            size_t n = g->messages[i];
            require(n == 0 || write(l->inputs[i].fd, acks, n) == (ssize_t)n,
                    "acknowledge messages");
        }
    }
}

static void serve_replica(struct log *log, struct replica *r, short events)
{
    if ((events & POLLIN) != 0) {
        require(recv(r->fd, &r->durable_bytes, sizeof(uint64_t), MSG_WAITALL) ==
                    sizeof(uint64_t),
                "read from a follower");
    }
    if ((events & POLLOUT) != 0) {
        replicate(log, r);
    }
}

static void serve(struct leader *l)
{
    struct pollfd fds[1 + FOLLOWERS + CONNECTIONS_MAX];
    struct pollfd *replicas = fds + 1, *clients = replicas + FOLLOWERS;
    fds[0] = (struct pollfd){l->log.completions, POLLIN, 0};
    for (size_t i = 0; i < FOLLOWERS; i++) {
        bool behind = l->replicas[i].group < l->log.submitted;
        replicas[i] = (struct pollfd){l->replicas[i].fd,
                                      behind ? POLLIN | POLLOUT : POLLIN, 0};
    }
    for (size_t i = 0; i < l->n_inputs; i++) {
        bool waiting = l->inputs[i].size >= l->message_size;
        clients[i] = (struct pollfd){waiting ? -1 : l->inputs[i].fd, POLLIN, 0};
    }
    (void)poll(fds, 1 + FOLLOWERS + l->n_inputs, -1);
    if (fds[0].revents != 0) {
        log_complete(&l->log);
    }
    for (size_t i = 0; i < FOLLOWERS; i++) {
        serve_replica(&l->log, &l->replicas[i], replicas[i].revents);
    }
    for (size_t i = 0; i < l->n_inputs; i++) {
        struct input *in = &l->inputs[i];
        if (clients[i].revents != 0) {
            in->size += receive_some(in->fd, in->data + in->size,
                                     l->input_capacity - in->size);
        }
        append(l, i);
    }
}

/* Writes and replicates the current write buffer if possible, and fills the
 * next. */
static void advance(struct leader *l)
{
    uint64_t open = l->log.submitted;
    uint64_t sent = MIN(l->replicas[0].group, l->replicas[1].group);
    if (open - MIN(sent, l->committed) < GROUPS - 1) {
        log_submit(&l->log);
    }
    if (l->log.submitted == open) {
        return;
    }
    for (size_t i = 0; i < FOLLOWERS; i++) {
        replicate(&l->log, &l->replicas[i]);
    }
    /* Start with a different client each time, so that no client starves when
     * groups are full. */
    for (size_t i = 0; i < l->n_inputs; i++) {
        append(l, (open + i) % l->n_inputs);
    }
}

void run_leader(int file, const int *followers, const int *clients,
                size_t n_clients, size_t size)
{
    struct leader l = {.replicas = {{.fd = followers[0]}, {.fd = followers[1]}},
                       .n_inputs = n_clients,
                       .input_capacity = roundup(INPUT_BYTES, size),
                       .message_size = size};
    log_init(&l.log, file);
    for (size_t i = 0; i < n_clients; i++) {
        l.inputs[i] = (struct input){clients[i], allocate(l.input_capacity), 0};
    }
    raise(SIGSTOP);
    for (;;) {
        serve(&l);
        commit(&l);
        advance(&l);
    }
}

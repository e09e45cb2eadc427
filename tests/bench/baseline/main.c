/* Starts the nodes, runs the client, and prints the results as JSON. */
#include <err.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "tests/bench/baseline/baseline.h"

/* A run ends after this many messages. */
#define SAMPLES_MAX ((size_t)1 << 24)
#define SILENCE_S 30.0

struct connection {
    size_t started, acked; /* messages started and acknowledged so far */
    size_t unsent;         /* the unsent bytes of the last message */
    double due[IN_FLIGHT_MAX];
};

struct client {
    size_t n_connections, in_flight, size;
    double seconds, rate, start;
    size_t started, acked;
    struct pollfd fds[CONNECTIONS_MAX];
    struct connection connections[CONNECTIONS_MAX];
    char message[GROUP_BYTES];
    float latencies_ms[SAMPLES_MAX];
};

void require(bool ok, const char *action)
{
    if (!ok) {
        err(1, "cannot %s", action);
    }
}

size_t send_some(int fd, const void *data, size_t size)
{
    ssize_t n = send(fd, data, size, MSG_DONTWAIT);
    require(n >= 0 || errno == EAGAIN, "send");
    return n > 0 ? (size_t)n : 0;
}

size_t receive_some(int fd, void *data, size_t size)
{
    ssize_t n = recv(fd, data, size, MSG_DONTWAIT);
    require(n > 0 || (n < 0 && errno == EAGAIN), "receive");
    return n > 0 ? (size_t)n : 0;
}

/* ---- the nodes ----------------------------------------------------------- */
static void connect_pair(int *near, int *far)
{
    struct sockaddr_in loopback = {.sin_family = AF_INET,
                                   .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *address = (struct sockaddr *)&loopback;
    socklen_t size = sizeof loopback;
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    *near = socket(AF_INET, SOCK_STREAM, 0);
    require(bind(listener, address, size) == 0 && listen(listener, 1) == 0 &&
                getsockname(listener, address, &size) == 0 &&
                connect(*near, address, size) == 0,
            "connect over loopback");
    *far = accept(listener, NULL, NULL);
    require(*far >= 0, "accept a connection");
    close(listener);
    setsockopt(*near, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(*far, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

/* Forks. Returns true in the child, and false in the parent once the child is
 * ready. */
static bool is_new_child(pid_t *pid)
{
    *pid = fork();
    require(*pid >= 0, "start a node");
    if (*pid == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        return true;
    }
    require(waitpid(*pid, NULL, WUNTRACED) > 0 && kill(*pid, SIGCONT) == 0,
            "start a node");
    return false;
}

static void start_nodes(struct client *c, pid_t *pids)
{
    int files[] = {open_log("follower-1"), open_log("follower-2"),
                   open_log("leader")};
    int followers[FOLLOWERS], clients[CONNECTIONS_MAX];
    for (size_t i = 0; i < FOLLOWERS; i++) {
        int leader;
        connect_pair(&followers[i], &leader);
        if (is_new_child(&pids[i])) {
            run_follower(files[i], leader);
        }
    }
    for (size_t i = 0; i < c->n_connections; i++) {
        connect_pair(&c->fds[i].fd, &clients[i]);
    }
    if (is_new_child(&pids[FOLLOWERS])) {
        run_leader(files[FOLLOWERS], followers, clients, c->n_connections,
                   c->size);
    }
}

static double read_clock(clockid_t id)
{
    struct timespec t;
    require(clock_gettime(id, &t) == 0, "read a clock");
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static double cpu_seconds(const pid_t *pids)
{
    double sum = 0;
    for (size_t i = 0; i <= FOLLOWERS; i++) {
        clockid_t id;
        errno = clock_getcpuclockid(pids[i], &id);
        require(errno == 0, "read a node's CPU time");
        sum += read_clock(id);
    }
    return sum;
}

static void stop_nodes(const pid_t *pids)
{
    for (size_t i = 0; i <= FOLLOWERS; i++) {
        kill(pids[i], SIGKILL);
    }
    for (int status; wait(&status) > 0;) {
        if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGKILL) {
            errx(1, "a node failed during the run");
        }
    }
}

/* ---- the client ---------------------------------------------------------- */
static double elapsed(const struct client *c)
{
    return read_clock(CLOCK_MONOTONIC) - c->start;
}

static bool has_more(const struct client *c, double now)
{
    return now < c->seconds && c->started < SAMPLES_MAX;
}

/* Sends the messages that are due. If the next message is not due yet, stores
 * its due time in *wake. */
static void send_messages(struct client *c, size_t i, double *wake)
{
    struct connection *k = &c->connections[i];
    do {
        if (k->unsent == 0) {
            double now = elapsed(c);
            double due = c->rate > 0 ? (double)c->started / c->rate : now;
            if (k->started - k->acked == c->in_flight || !has_more(c, now)) {
                return;
            }
            if (due > now) {
                *wake = due;
                return;
            }
            k->due[k->started++ % IN_FLIGHT_MAX] = due;
            k->unsent = c->size;
            c->started++;
        }
        k->unsent -= send_some(c->fds[i].fd, c->message + c->size - k->unsent,
                               k->unsent);
    } while (k->unsent == 0);
}

static void receive_acks(struct client *c, size_t i)
{
    struct connection *k = &c->connections[i];
    char acks[IN_FLIGHT_MAX];
    size_t n = receive_some(c->fds[i].fd, acks, sizeof acks);
    for (double now = elapsed(c); n > 0; n--) {
        double due = k->due[k->acked++ % IN_FLIGHT_MAX];
        c->latencies_ms[c->acked++] = (float)((now - due) * 1e3);
    }
}

static void run_client(struct client *c)
{
    c->start = elapsed(c);
    while (has_more(c, elapsed(c)) || c->acked < c->started) {
        double wake = elapsed(c) + 0.1;
        for (size_t i = 0; i < c->n_connections; i++) {
            send_messages(c, i, &wake);
            c->fds[i].events =
                c->connections[i].unsent > 0 ? POLLIN | POLLOUT : POLLIN;
        }
        if (wake > c->seconds + SILENCE_S) {
            errx(1, "the leader has stopped acknowledging messages");
        }
        double left = wake - elapsed(c);
        long ns = left > 0 ? (long)(left * 1e9) : 0;
        const struct timespec timeout = {ns / 1000000000, ns % 1000000000};
        (void)ppoll(c->fds, c->n_connections, &timeout, NULL);
        for (size_t i = 0; i < c->n_connections; i++) {
            if ((c->fds[i].revents & POLLIN) != 0) {
                receive_acks(c, i);
            }
        }
    }
}

static int ascending(const void *a, const void *b)
{
    const float *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static void report(struct client *c, double seconds, double cpu)
{
    struct rusage nodes;
    getrusage(RUSAGE_CHILDREN, &nodes);
    size_t n = c->acked;
    float *ms = c->latencies_ms;
    qsort(ms, n, sizeof *ms, ascending);
    printf(
        "{\"messages\":%zu,\"seconds\":%.3f,\"mb_per_second\":%.2f,"
        "\"p50_ms\":%.3f,\"p99_ms\":%.3f,\"p99_9_ms\":%.3f,"
        "\"cpu_seconds\":%.3f,\"bytes_written\":%ld}\n",
        n, seconds, (double)(n * c->size) / seconds / 1e6, ms[n / 2],
        ms[n * 99 / 100], ms[n * 999 / 1000], cpu, nodes.ru_oublock * 512);
}

static size_t number(const char *text, size_t min, size_t max)
{
    char *end;
    size_t n = strtoul(text, &end, 10);
    if (end == text || *end != '\0' || n < min || n > max) {
        errx(2, "%s: expected a number from %zu to %zu", text, min, max);
    }
    return n;
}

int main(int argc, char **argv)
{
    static struct client c;
    if (argc != 7) {
        errx(2,
             "expected DIRECTORY CONNECTIONS IN-FLIGHT BYTES SECONDS RATE, "
             "where RATE is messages per second, or 0 for no limit");
    }
    require(chdir(argv[1]) == 0, "enter the directory");
    c.n_connections = number(argv[2], 1, CONNECTIONS_MAX);
    c.in_flight = number(argv[3], 1, IN_FLIGHT_MAX);
    c.size = number(argv[4], 1, GROUP_BYTES);
    c.seconds = (double)number(argv[5], 1, 86400);
    c.rate = (double)number(argv[6], 0, SAMPLES_MAX);
    for (size_t i = 0; i < c.size; i++) {
        c.message[i] = (char)random();
    }
    pid_t pids[FOLLOWERS + 1];
    start_nodes(&c, pids);
    double setup_cpu = cpu_seconds(pids);
    run_client(&c);
    double seconds = elapsed(&c);
    double cpu = cpu_seconds(pids) - setup_cpu;
    stop_nodes(pids);
    report(&c, seconds, cpu);
    return 0;
}

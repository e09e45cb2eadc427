#include "tools/commands/chaos/brokers.h"

#include <errno.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/assert.h"
#include "tools/client/metadata.h"
#include "tools/client/probe.h"
#include "tools/commands/dev/dev_secure.h"
#include "tools/commands/dev/local_broker.h"
#include "tools/server/config_load.h"

#define LOOPBACK "127.0.0.1"
#define PROBE_MS 2000
#define LOG_TAIL_BYTES 4096
#define VARIABLES_MAX 16

static const char common_properties[] =
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,DIRECT:PLAINTEXT\n"
    "admin.listener=\n"
    "shards=1\n"
    "wal.file.bytes=4194304\n"
    "auto.create.topics.enable=true\n"
    "default.replication.factor=3\n"
    "group.initial.rebalance.delay.ms=0\n"
    "offsets.topic.num.partitions=6\n"
    "transaction.state.log.num.partitions=6\n"
    /* Otherwise the repeated faults would demote every broker. */
    "leader.demotion.enable=false\n";

static bool open_public_ports(struct chaos_cluster *c)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        int *port = &c->brokers[i].public_port;
        *port = c->first_port != 0 ? c->first_port + i : 0;
        int fd = local_port_bind(c->host != NULL ? INADDR_ANY : INADDR_LOOPBACK,
                                 port);
        if (fd < 0 || listen(fd, LIMIT_LISTEN_BACKLOG) != 0) {
            return timeline_fail(
                c->timeline,
                "cannot listen on port %d: %s. Choose another --port.", *port,
                strerror(errno));
        }
        c->proxy.listeners[i] = fd;
    }
    return true;
}

/* The registry's ports follow the brokers'. If one is taken, the run uses a
 * free port, because many applications need no registry. */
static bool reserve_registry_port(struct chaos_cluster *c, int i)
{
    uint32_t host = c->host != NULL ? INADDR_ANY : INADDR_LOOPBACK;
    int *port = &c->brokers[i].registry_port;
    if (c->first_port != 0) {
        int wanted = *port = c->first_port + CHAOS_BROKERS + i;
        if (wanted <= UINT16_MAX && local_port_bind(host, port) >= 0) {
            return true;
        }
        timeline_add(c->timeline, "warning",
                     "port %d is not available, so the registry of broker %d "
                     "uses another port",
                     wanted, i + 1);
    }
    *port = 0;
    return local_port_bind(host, port) >= 0;
}

/* These sockets stay bound, without listening, until the process exits. A
 * broker can listen on such a port, but the kernel does not assign it to a
 * parallel run, even while the broker is down. */
static bool reserve_broker_ports(struct chaos_cluster *c)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        if (local_port_bind(INADDR_LOOPBACK, &c->proxy.broker_ports[i]) < 0 ||
            local_port_bind(INADDR_LOOPBACK, &c->brokers[i].direct_port) < 0 ||
            local_port_bind(INADDR_LOOPBACK, &c->brokers[i].peer_port) < 0 ||
            !reserve_registry_port(c, i)) {
            return timeline_fail(c->timeline,
                                 "cannot reserve a port on " LOOPBACK ": %s",
                                 strerror(errno));
        }
    }
    return true;
}

static const char *public_host(const struct chaos_cluster *c)
{
    return c->host != NULL ? c->host : LOOPBACK;
}

static bool write_properties(const struct chaos_cluster *c,
                             const struct chaos_broker *b)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/server.properties", b->dir);
    FILE *f = path_make_directory(b->dir) ? fopen(path, "we") : NULL;
    if (f == NULL) {
        return false;
    }
    fputs(common_properties, f);
    dev_put_path(f, "log.dirs", b->dir, "data");
    fprintf(f, "num.partitions=%d\n", c->partitions);
    fprintf(f, "node.id=%d\n", b->id);
    fprintf(f, "listeners=PLAINTEXT://%s:%d,DIRECT://%s:%d\n", LOOPBACK,
            c->proxy.broker_ports[b->id - 1], LOOPBACK, b->direct_port);
    fprintf(f, "advertised.listeners=PLAINTEXT://%s:%d,DIRECT://%s:%d\n",
            public_host(c), b->public_port, LOOPBACK, b->direct_port);
    fprintf(f, "schema.registry.listener=%s:%d\nhttp.allowed.hosts=%s\n",
            c->host != NULL ? "0.0.0.0" : LOOPBACK, b->registry_port,
            public_host(c));
    fprintf(f, "peer.listener=%s:%d\nseeds=", LOOPBACK, b->peer_port);
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        fprintf(f, "%s:%d%c", LOOPBACK, c->brokers[i].peer_port,
                i + 1 < CHAOS_BROKERS ? ',' : '\n');
    }
    return fclose(f) == 0;
}

/* A broker inherits only the variables of the loader and the sanitizers. Others
 * could name a real cluster or its data directory. */
bool chaos_broker_start(struct chaos_cluster *c, struct chaos_broker *b)
{
    char *variables[VARIABLES_MAX + 1] = {0};
    int n = 0;
    ASSERT(b->pid == 0);
    for (char **e = environ; *e != NULL && n < VARIABLES_MAX; e++) {
        if (fnmatch("@(LD_LIBRARY_PATH|@(A|T|UB)SAN_OPTIONS)=*", *e,
                    FNM_EXTMATCH) == 0) {
            variables[n++] = *e;
        }
    }
    pid_t pid = local_broker_start(c->cli, b->dir, variables);
    if (pid < 0) {
        return timeline_fail(c->timeline, "cannot start broker %d: %s", b->id,
                             strerror(errno));
    }
    b->pid = pid;
    b->stop_signal = 0;
    return true;
}

void chaos_broker_signal(struct chaos_broker *b, int signo)
{
    if (b->pid != 0 && kill(b->pid, signo) == 0 &&
        (signo == SIGKILL || signo == SIGTERM)) {
        b->stop_signal = signo;
    }
}

static void append_address(char *list, size_t size, const char *host, int port)
{
    size_t n = strlen(list);
    snprintf(list + n, size - n, "%s%s:%d", n > 0 ? "," : "", host, port);
}

bool chaos_cluster_start(struct chaos_cluster *c)
{
    char direct[sizeof c->bootstrap] = "";
    if (!open_public_ports(c) || !reserve_broker_ports(c)) {
        return false;
    }
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        struct chaos_broker *b = &c->brokers[i];
        b->id = i + 1;
        snprintf(b->dir, sizeof b->dir, "%s/broker-%d", c->dir, b->id);
        append_address(b->direct_address, sizeof b->direct_address, LOOPBACK,
                       b->direct_port);
        append_address(direct, sizeof direct, LOOPBACK, b->direct_port);
        append_address(c->bootstrap, sizeof c->bootstrap, public_host(c),
                       b->public_port);
        char url[CHAOS_HOST_MAX + 8];
        snprintf(url, sizeof url, "http://%s", public_host(c));
        append_address(c->registry, sizeof c->registry, url, b->registry_port);
        if (!write_properties(c, b)) {
            return timeline_fail(c->timeline, "cannot write to %s: %s", b->dir,
                                 strerror(errno));
        }
        if (!chaos_broker_start(c, b)) {
            return false;
        }
    }
    cli_insert(c->cli, 0, "bootstrap-server", direct);
    return true;
}

static bool is_healthy(const struct chaos_cluster *c,
                       const struct chaos_broker *b, const char *topic)
{
    const char *address = b->direct_address;
    struct probe probe;
    bool healthy = probe_broker(c->cli, address, PROBE_MS, &probe) &&
                   probe.n_brokers == CHAOS_BROKERS && probe.controller >= 0;
    if (!healthy || topic == NULL) {
        return healthy;
    }
    const struct client_request to = {
        .cli = c->cli, .address = address, .timeout_ms = PROBE_MS};
    struct metadata_response out;
    struct arena arena = {0};
    const struct metadata_response_topic *t =
        client_topic(to, topic, &arena, &out);
    healthy = t != NULL && t->error_code == KAFKA_NONE;
    for (int i = 0; healthy && i < t->n_partitions; i++) {
        healthy = t->partitions[i].leader_id >= 0 &&
                  t->partitions[i].n_isr_nodes == CHAOS_BROKERS;
    }
    arena_free(&arena);
    return healthy;
}

bool chaos_cluster_is_healthy(const struct chaos_cluster *c, const char *topic)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        if (!is_healthy(c, &c->brokers[i], topic)) {
            return false;
        }
    }
    return true;
}

void chaos_cluster_child_exited(struct chaos_cluster *c, pid_t pid, int status)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        struct chaos_broker *b = &c->brokers[i];
        if (b->pid != pid) {
            continue;
        }
        b->pid = 0;
        /* A broker exits with 0 only after a signal. systemd and some CI
         * systems stop a job by signalling each of its processes. */
        if (status == 0 ||
            (WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM)) {
            if (b->stop_signal == 0) {
                timeline_add(c->timeline, "stopping",
                             "another process shut down broker %d", b->id);
                c->interrupted = true;
            }
        } else if (WIFSIGNALED(status) && WTERMSIG(status) != b->stop_signal) {
            timeline_fail(c->timeline,
                          "broker %d exited unexpectedly on signal %d", b->id,
                          WTERMSIG(status));
        } else if (WIFEXITED(status)) {
            timeline_fail(c->timeline,
                          "broker %d exited unexpectedly with status %d", b->id,
                          WEXITSTATUS(status));
        }
    }
}

void chaos_cluster_print_logs(const struct chaos_cluster *c)
{
    for (int i = 0; i < CHAOS_BROKERS && c->brokers[i].id != 0; i++) {
        char path[LIMIT_PATH], line[LOG_TAIL_BYTES];
        snprintf(path, sizeof path, "%s/broker.log", c->brokers[i].dir);
        FILE *f = fopen(path, "re");
        if (f == NULL) {
            continue;
        }
        bool partial = fseek(f, -LOG_TAIL_BYTES, SEEK_END) == 0;
        for (; fgets(line, sizeof line, f) != NULL; partial = false) {
            if (!partial) {
                fprintf(stderr, "broker %d: %s", c->brokers[i].id, line);
            }
        }
        fclose(f);
    }
}

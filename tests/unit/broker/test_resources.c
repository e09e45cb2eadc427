/* Tests the libuv environment when system resources fail: unresponsive name
 * servers, descriptor exhaustion, and a log pipe that is not read. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "base/env/env.h"
#include "base/env/env_uv.h"
#include "base/env/loop/stream_limit.h"
#include "base/limits.h"
#include "base/mem.h"
#include "broker/resources.h"
#include "broker/memory.h"
#include "tests/unit/support/runner/test.h"

static struct env *env;

static void setup(void)
{
    env = env_uv_new(NULL);
}

static void teardown(void)
{
    env_uv_free(env);
}

/* ---- name servers -------------------------------------------------------- */
/* Replaces the C library's resolver. Lookups of "silent..." never return. Other
 * names resolve to `answer` and are counted. */
static pthread_mutex_t names = PTHREAD_MUTEX_INITIALIZER;
static uint32_t answer = INADDR_LOOPBACK;
static bool silent;
static int n_asked;

int getaddrinfo(const char *host, const char *service,
                const struct addrinfo *hints, struct addrinfo **list)
{
    struct {
        struct addrinfo info;
        struct sockaddr_in sa;
    } *found = calloc(1, sizeof *found);
    (void)service;
    (void)hints;
    pthread_mutex_lock(&names);
    volatile bool never = silent || strncmp(host, "silent", 6) == 0;
    n_asked++;
    found->sa.sin_addr.s_addr = htonl(answer);
    pthread_mutex_unlock(&names);
    while (never) {
        pause();
    }
    found->sa.sin_family = AF_INET;
    found->info = (struct addrinfo){.ai_family = AF_INET,
                                    .ai_addr = (struct sockaddr *)&found->sa,
                                    .ai_addrlen = sizeof found->sa};
    *list = &found->info;
    return 0;
}

void freeaddrinfo(struct addrinfo *list)
{
    free(list);
}

/* ---- connections --------------------------------------------------------- */
static char accepted_at[LIMIT_ADDRESS];
static int n_accepted;

static void on_accept(void *arg, struct env_stream *stream)
{
    struct env_listener **listener = arg;
    snprintf(accepted_at, sizeof accepted_at, "%s",
             env_listener_address(*listener));
    n_accepted++;
    env_stream_close(stream);
    env_uv_stop(env);
}

static void on_connected(struct env_stream *stream, enum err status)
{
    (void)stream;
    (void)status;
}

static struct iovec no_space(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){NULL, 0};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    (void)size;
    (void)status;
    env_stream_close(stream);
}

static void on_closed(struct env_stream *stream)
{
    (void)stream;
}

static const struct env_stream_ops ops = {
    .connected = on_connected,
    .alloc = no_space,
    .read = on_read,
    .closed = on_closed,
};

static struct env_listener *listen_at(const char *address,
                                      struct env_listener **listener)
{
    ck_assert_int_eq(env_listen(env, address, on_accept, listener, listener),
                     ERR_OK);
    return *listener;
}

static struct env_stream *connect_to(const char *host,
                                     const struct env_listener *listener)
{
    char address[LIMIT_ADDRESS];
    const char *port = strrchr(env_listener_address(listener), ':');
    snprintf(address, sizeof address, "%s%s", host, port);
    return env_stream_connect(env, address, &ops, NULL);
}

TEST_CASE("surroundings", .timeout = 20, .setup = setup, .teardown = teardown);

/* Hanging lookups, even on more than half of the threads, delay neither other
 * lookups nor shutdown. */
TEST(test_names__the_silent_hold_nobody_up)
{
    struct env_listener *listener;
    struct env_stream *waiting[LIMIT_LOOKUP_THREADS / 2 + 4];
    const int n = sizeof waiting / sizeof *waiting;
    listen_at("127.0.0.1:0", &listener);
    for (int i = 0; i < n; i++) {
        char host[32];
        snprintf(host, sizeof host, "silent-%d", i);
        waiting[i] = connect_to(host, listener);
    }
    connect_to("healthy", listener);
    env_uv_run(env);
    ck_assert_int_eq(n_accepted, 1);
    env_stream_close(waiting[0]);
}

/* In containers, the address of a host name changes often. */
TEST(test_names__are_asked_for_again)
{
    struct env_listener *first, *second;
    char there[LIMIT_ADDRESS];
    listen_at("127.0.0.1:0", &first);
    snprintf(there, sizeof there, "127.0.0.2%s",
             strrchr(env_listener_address(first), ':'));
    listen_at(there, &second);
    connect_to("moves", first);
    env_uv_run(env);
    ck_assert_str_eq(accepted_at, env_listener_address(first));
    answer = INADDR_LOOPBACK + 1;
    connect_to("moves", first);
    env_uv_run(env);
    ck_assert_str_eq(accepted_at, there);
    /* While the name server is silent, the cached address is used. */
    silent = true;
    connect_to("moves", first);
    env_uv_run(env);
    ck_assert_str_eq(accepted_at, there);
    ck_assert_int_eq(n_accepted, 3);
}

TEST(test_names__known_ones_do_not_delay_listening)
{
    struct env_listener *first, *second;
    env_uv_know("here");
    env_uv_know("127.0.0.1");
    env_uv_know("");
    ck_assert_int_eq(n_asked, 1);
    silent = true;
    listen_at("here:0", &first);
    listen_at("here:0", &second);
}

/* ---- descriptors --------------------------------------------------------- */
static int taken[256], n_taken;

static void take_descriptors(int but)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = sizeof taken / sizeof taken[0];
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    for (n_taken = 0; (taken[n_taken] = dup(0)) >= 0; n_taken++) {
    }
    while (but-- > 0) {
        close(taken[--n_taken]);
    }
}

static void give_descriptors(void)
{
    while (n_taken > 0) {
        close(taken[--n_taken]);
    }
}

/* Connects an existing socket, bypassing the environment. */
static void dial(int fd, const struct env_listener *listener)
{
    const char *port = strrchr(env_listener_address(listener), ':') + 1;
    struct sockaddr_in sa = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)atoi(port)),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, sizeof sa), 0);
}

static void stop_timer(struct env_timer *timer)
{
    (void)timer;
    env_uv_stop(env);
}

static void run_for(uint64_t ms)
{
    struct env_timer timer;
    env_timer_init(env, &timer, stop_timer, NULL);
    env_timer_start(&timer, ms);
    env_uv_run(env);
    env_timer_stop(&timer);
}

/* Runs until the peer has closed the socket. */
static void run_until_closed(int fd)
{
    char byte;
    while (recv(fd, &byte, 1, MSG_DONTWAIT) < 0) {
        run_for(5);
    }
}

static double cpu_seconds(void)
{
    struct timespec used;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (double)used.tv_sec + (double)used.tv_nsec / 1e9;
}

TEST(test_accept__without_descriptors_clients_hear_at_once)
{
    struct env_listener *listener;
    int clients[4];
    listen_at("127.0.0.1:0", &listener);
    for (int i = 0; i < 4; i++) {
        clients[i] = socket(AF_INET, SOCK_STREAM, 0);
    }
    take_descriptors(0);
    for (int i = 0; i < 3; i++) {
        dial(clients[i], listener);
    }
    for (int i = 0; i < 3; i++) {
        run_until_closed(clients[i]);
    }
    ck_assert_int_eq(n_accepted, 0);
    give_descriptors();
    dial(clients[3], listener);
    env_uv_run(env);
    ck_assert_int_eq(n_accepted, 1);
}

/* Another thread took the spare descriptor too, so connections cannot even be
 * rejected. */
TEST(test_accept__never_spins)
{
    struct env_listener *listener;
    int client = socket(AF_INET, SOCK_STREAM, 0);
    take_descriptors(1);
    listen_at("127.0.0.1:0", &listener);
    dial(client, listener);
    double before = cpu_seconds();
    run_for(400);
    ck_assert_double_lt(cpu_seconds() - before, 0.1);
    ck_assert_int_eq(n_accepted, 0);
    give_descriptors();
    env_uv_run(env);
    ck_assert_int_eq(n_accepted, 1);
}

static void keep(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_stream_start(stream, &ops, NULL);
    n_accepted++;
    env_uv_stop(env);
}

/* Clients are rejected before files and peers run out of descriptors. */
TEST(test_accept__who_yields_leaves_the_rest)
{
    struct env_listener *clients, *peers;
    int fds[4];
    ck_assert_int_eq(env_listen(env, "127.0.0.1:0", keep, NULL, &clients),
                     ERR_OK);
    ck_assert_int_eq(env_listen(env, "127.0.0.1:0", keep, NULL, &peers),
                     ERR_OK);
    env_listener_yield(clients);
    ck_assert(!env_is_crowded(env));
    stream_limit_set((struct stream_limit){.max = 2, .why = "only two"});
    for (int i = 0; i < 4; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM, 0);
        dial(fds[i], i < 3 ? clients : peers);
        if (i == 2) {
            run_until_closed(fds[i]);
        } else {
            env_uv_run(env);
        }
    }
    ck_assert_int_eq(n_accepted, 3);
    ck_assert(env_is_crowded(env));
    ck_assert_uint_eq(stream_limit_rejections(false).n, 1);
}

TEST(test_descriptors__the_soft_limit_becomes_the_hard_one)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = 64;
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_uint_eq(env_uv_machine("").descriptors, limit.rlim_max);
    getrlimit(RLIMIT_NOFILE, &limit);
    ck_assert_uint_eq(limit.rlim_cur, limit.rlim_max);
}

/* ---- disks --------------------------------------------------------------- */
/* Simulates direct I/O on a disk with 8 KiB blocks. */
static int n_refused;

ssize_t pwritev2(int fd, const struct iovec *iov, int n_iov, off_t offset,
                 int flags)
{
    bool direct = (fcntl(fd, F_GETFL) & O_DIRECT) != 0;
    if (direct && (offset % 8192 != 0 || iov[0].iov_len % 8192 != 0)) {
        n_refused++;
        errno = EINVAL;
        return -1;
    }
    (void)flags;
    return pwritev(fd, iov, n_iov, offset);
}

TEST(test_disk__with_large_blocks_is_written_through_the_cache)
{
    char dir[] = "/var/tmp/flotilla-test-XXXXXX", path[64];
    struct env_file *file;
    size_t got;
    ck_assert_ptr_nonnull(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/log", dir);
    ck_assert_int_eq(env_file_open(env, path,
                                   ENV_FILE_READ | ENV_FILE_WRITE |
                                       ENV_FILE_CREATE | ENV_FILE_DIRECT,
                                   &file),
                     ERR_OK);
    char *block = mem_alloc_aligned(ENV_BLOCK_SIZE, ENV_BLOCK_SIZE);
    struct iovec iov = {block, ENV_BLOCK_SIZE};
    for (int i = 0; i < 3; i++) {
        memset(block, 'a' + i, ENV_BLOCK_SIZE);
        ck_assert_int_eq(
            env_file_pwritev(file, &iov, 1, (uint64_t)i * ENV_BLOCK_SIZE, true),
            ERR_OK);
    }
    /* At most one direct write is tried, and none if all I/O is buffered. */
    ck_assert_int_le(n_refused, 1);
    ck_assert_int_eq(
        env_file_pread(file, block, ENV_BLOCK_SIZE, ENV_BLOCK_SIZE, &got),
        ERR_OK);
    ck_assert_int_eq(block[0], 'b');
    mem_free_aligned(block);
    env_file_close(file);
    ck_assert_int_eq(env_dir_remove(env, dir), ERR_OK);
}

/* ---- control groups ------------------------------------------------------ */
static char root[] = "/tmp/flotilla-test-XXXXXX";

/* Writes a file under the fake root directory. */
static void put(const char *path, const char *text)
{
    char name[512];
    snprintf(name, sizeof name, "%s%s", root, path);
    *strrchr(name, '/') = '\0';
    ck_assert_int_eq(env_dir_make(env, name), ERR_OK);
    name[strlen(name)] = '/';
    ck_assert_int_eq(env_file_write_whole(env, name, text, strlen(text)),
                     ERR_OK);
}

static struct env_uv_machine here, there;

static void machine_begin(const char *mounts, const char *groups)
{
    memcpy(root + sizeof root - 7, "XXXXXX", 6);
    ck_assert_ptr_nonnull(mkdtemp(root));
    /* Measure the machine before the cgroup files exist. */
    here = env_uv_machine(root);
    put("/proc/self/mountinfo", mounts);
    put("/proc/self/cgroup", groups);
}

static void machine_end(void)
{
    there = env_uv_machine(root);
    ck_assert_int_eq(env_dir_remove(env, root), ERR_OK);
}

/* The lowest limit of a cgroup and its ancestors applies. "max" means
 * unlimited. */
TEST(test_machine__nested_groups_of_version_2)
{
    machine_begin(
        "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 "
        "cgroup2 rw,nsdelegate\n",
        "0::/a.slice/b.service\n");
    put("/sys/fs/cgroup/a.slice/b.service/memory.max", "max\n");
    put("/sys/fs/cgroup/a.slice/b.service/memory.high", "67108864\n");
    put("/sys/fs/cgroup/a.slice/b.service/cpu.max", "max 100000\n");
    put("/sys/fs/cgroup/a.slice/memory.max", "33554432\n");
    put("/sys/fs/cgroup/a.slice/cpu.max", "50000 100000\n");
    machine_end();
    ck_assert_uint_eq(there.memory, 33554432);
    ck_assert_uint_eq(there.processors, 1);
}

/* A container without a cgroup namespace sees its own cgroup as the root. Only
 * the kernel knows the ancestors. */
TEST(test_machine__a_container_of_version_1)
{
    machine_begin(
        "34 30 0:29 /docker/c1 /sys/fs/cgroup/memory ro master:11 - "
        "cgroup cgroup rw,memory\n"
        "35 30 0:30 /docker/c1 /sys/fs/cgroup/cpu,cpuacct ro - "
        "cgroup cgroup rw,cpu,cpuacct\n",
        "4:memory:/docker/c1\n3:cpu,cpuacct:/docker/c1\n"
        "1:name=systemd:/docker/c1\n");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/fs/cgroup/memory/memory.stat",
        "cache 0\nhierarchical_memory_limit 50331648\ntotal_rss 1\n");
    put("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us", "10000\n");
    put("/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us", "100000\n");
    machine_end();
    ck_assert_uint_eq(there.memory, 50331648);
    ck_assert_uint_eq(there.processors, 1);
}

TEST(test_machine__without_bounds_it_is_the_machine)
{
    machine_begin(
        "34 30 0:29 / /sys/fs/cgroup/memory rw - cgroup cgroup "
        "rw,memory\n"
        "35 30 0:30 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
        "36 30 0:31 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n",
        "4:memory:/x/y\n3:cpu:/\n0::/../outside\n");
    put("/sys/fs/cgroup/memory/x/y/memory.limit_in_bytes",
        "9223372036854771712\n");
    put("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "-1\n");
    put("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    machine_end();
    ck_assert_uint_gt(here.memory, 0);
    ck_assert_uint_eq(there.memory, here.memory);
    ck_assert_uint_eq(there.processors, here.processors);
}

TEST(test_machine__threads_that_it_may_have)
{
    struct rlimit before;
    ck_assert_int_eq(getrlimit(RLIMIT_NPROC, &before), 0);
    struct rlimit none = {0, before.rlim_max};
    bool is_root = geteuid() == 0;
    ck_assert(env_uv_threads_possible(8));
    ck_assert(env_uv_threads_possible(0));
    if (is_root) { /* RLIMIT_NPROC does not apply to root */
        ck_assert_int_eq(setresuid(65534, 65534, 0), 0);
    }
    ck_assert_int_eq(setrlimit(RLIMIT_NPROC, &none), 0);
    ck_assert(!env_uv_threads_possible(8));
    /* LeakSanitizer needs a thread when the process exits. */
    ck_assert_int_eq(setrlimit(RLIMIT_NPROC, &before), 0);
    ck_assert(!is_root || setresuid(0, 0, 0) == 0);
}

/* ---- fitting limits to the machine --------------------------------------- */
static struct broker_config *config_with(const char *key, const char *value)
{
    char why[256];
    struct broker_config *c = broker_config_new();
    ck_assert_int_eq(
        broker_config_set(c, key, value, "test", NULL, why, sizeof why),
        ERR_OK);
    return c;
}

/* A broker's memory limits stay below the available memory for every practical
 * container size. A large machine keeps the defaults. */
TEST(test_fit__bounds_follow_the_memory)
{
    struct machine m = {.processors = 2, .descriptors = 1 << 20};
    struct broker_config *c;
    for (m.memory = (uint64_t)400 << 20; m.memory < (uint64_t)8 << 30;
         m.memory += m.memory / 8) {
        c = config_with("seeds", "a:1,b:1,c:1");
        resources_fit(&m, c, 1);
        ck_assert_uint_lt(memory_buffers(c, 1, 2), m.memory / 8 * 5);
        ck_assert_uint_le(memory_bound(c, 1, 2, 0, 0), m.memory / 8 * 7);
        ck_assert_int_ge(broker_config_int(c, "log.buffer.bytes"), 32 << 20);
        broker_config_free(c);
    }
    c = config_with("log.buffer.bytes", "200000000");
    resources_fit(&m, c, 1);
    ck_assert_int_eq(broker_config_int(c, "request.memory.bytes"), 128 << 20);
    m.memory = (uint64_t)1 << 30;
    resources_fit(&m, c, 1);
    ck_assert_int_lt(broker_config_int(c, "request.memory.bytes"), 128 << 20);
    ck_assert_int_eq(broker_config_int(c, "log.buffer.bytes"), 200000000);
    broker_config_free(c);
}

TEST(test_fit__less_memory_never_raises_the_bound)
{
    uint64_t before = 0;
    for (uint64_t mib = 64; mib < 4096; mib += mib / 16) {
        struct machine m = {2, mib << 20, 1 << 20, 4096};
        struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
        resources_fit(&m, c, 1);
        uint64_t bound = memory_bound(c, 1, 2, 0, 0);
        ck_assert_uint_ge(bound, before);
        before = bound;
        broker_config_free(c);
    }
}

/* The Helm chart's default memory, with 1 to 8 shards. */
TEST(test_fit__ten_thousand_tls_connections_fit_in_2_gib, 1, 9)
{
    struct machine m = {16, (uint64_t)2 << 30, 1 << 20, 4096};
    unsigned n_shards = (unsigned)_i;
    char why[256];
    struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
    ck_assert_int_eq(broker_config_set(c, "listeners", "SSL://a:9092", "test",
                                       NULL, why, sizeof why),
                     ERR_OK);
    ck_assert_uint_gt(memory_connection(c), MEMORY_CONNECTION);
    resources_fit(&m, c, n_shards);
    uint64_t streams = resources_streams(&m, c, n_shards).max;
    ck_assert_uint_ge(streams, 10000 + 2 * 4 * n_shards); /* with the peers */
    ck_assert_uint_le(memory_bound(c, n_shards, 2, streams, 0), m.memory);
    broker_config_free(c);
}

TEST(test_fit__compaction_counts_once_for_all_shards)
{
    static const char key[] = "log.cleaner.dedupe.buffer.size";
    struct machine m = {8, (uint64_t)2 << 30, 1 << 20, 4096};
    struct broker_config *c = config_with(key, "1073741824");
    struct broker_config *unset = config_with("shards", "3");
    ck_assert_uint_eq(
        memory_bound(c, 3, 0, 0, 0) - memory_bound(unset, 3, 0, 0, 0),
        (1024 - 128) << 20);
    resources_fit(&m, unset, 3);
    ck_assert_int_eq(broker_config_int(unset, key), 64 << 20);
    resources_fit_dynamic(&m, c);
    ck_assert_int_eq(broker_config_int(c, key), 1 << 30);
    broker_config_free(c);
    broker_config_free(unset);
}

TEST(test_fit__descriptors_are_for_files_first)
{
    struct machine m = {
        .processors = 2, .memory = (uint64_t)16 << 30, .descriptors = 1024};
    struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
    resources_fit(&m, c, 1);
    ck_assert_int_eq(broker_config_int(c, "open.files.max"), 256);
    uint64_t streams = resources_streams(&m, c, 1).max;
    ck_assert_uint_gt(streams, 512);
    ck_assert_uint_lt(streams, 1024 - 256 - 64);
    m.descriptors = 64; /* even this limit must allow some connections */
    ck_assert_uint_gt(resources_streams(&m, c, 1).max, 16);
    broker_config_free(c);
}

TEST(test_fit__shards)
{
    struct machine m = {.processors = 1, .memory = (uint64_t)512 << 20};
    struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
    ck_assert_uint_eq(resources_shards(&m, c, 0), 1);
    /* The machine has too little memory for two shards. */
    ck_assert_uint_eq(resources_shards(&m, c, 2), 1);
    m.memory = (uint64_t)16 << 30;
    ck_assert_uint_eq(resources_shards(&m, c, 2), 2);
    m.processors = 9;
    m.descriptors = 1 << 20;
    ck_assert_uint_eq(resources_shards(&m, c, 0), 4);
    /* a pod whose memory is limited, on a large machine */
    m = (struct machine){64, (uint64_t)2 << 30, 1 << 20, 4096};
    ck_assert_uint_eq(resources_shards(&m, c, 0), 3);
    ck_assert_uint_eq(resources_shards(&m, c, 7), 7);
    resources_fit(&m, c, 7);
    ck_assert_uint_le(memory_buffers(c, 7, 2), m.memory / 8 * 5);
    ck_assert_uint_le(memory_bound(c, 7, 2, 0, 0), m.memory / 8 * 7);
    ck_assert_int_ge(broker_config_int(c, "response.memory.bytes"), 256 << 20);
    broker_config_free(c);
    c = config_with("shards", "3");
    ck_assert_uint_eq(resources_shards(&m, c, 2), 3);
    broker_config_free(c);
}

static struct broker_config *config_with_features(int features)
{
    static const char *const keys[][2] = {{"http.listener", "a:80"},
                                          {"schema.registry.listener", "a:81"},
                                          {"tier.url", "s3://bucket/prefix"}};
    char why[256];
    struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
    for (int i = 0; i < features; i++) {
        ck_assert_int_eq(broker_config_set(c, keys[i][0], keys[i][1], "test",
                                           NULL, why, sizeof why),
                         ERR_OK);
    }
    return c;
}

/* Returns the configuration of a new broker on the machine. */
static struct broker_config *fitted_to(const struct machine *m, int features)
{
    struct broker_config *c = config_with_features(features);
    unsigned n = resources_shards(m, c, 0);
    ck_assert_uint_eq(resources_shards(m, c, n), n); /* after a restart */
    resources_fit(m, c, n);
    ck_assert_uint_le(memory_buffers(c, n, 2), m->memory / 8 * 5);
    ck_assert_uint_le(memory_bound(c, n, 2, 0, 0), m->memory / 8 * 7);
    return c;
}

/* Without HTTP, with it, with the registry too, and with tiering too. */
TEST(test_fit__client_limits_do_not_depend_on_the_cores, 0, 4)
{
    static const char *const keys[] = {"socket.request.max.bytes",
                                       "response.memory.bytes",
                                       "schema.registry.max.bytes"};
    for (uint64_t mib = 768; mib < 40000; mib += mib / 3) {
        struct machine m = {2, mib << 20, 1 << 20, 4096};
        struct broker_config *small = fitted_to(&m, _i);
        for (m.processors = 4; m.processors <= 64; m.processors *= 4) {
            struct broker_config *c = fitted_to(&m, _i);
            for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
                ck_assert_int_eq(broker_config_int(c, keys[i]),
                                 broker_config_int(small, keys[i]));
            }
            ck_assert_uint_eq(memory_decoded_max(c), memory_decoded_max(small));
            broker_config_free(c);
        }
        broker_config_free(small);
    }
}

TEST(test_fit__shards_that_do_not_fit_with_http_are_reduced)
{
    struct machine m = {16, (uint64_t)2 << 30, 1 << 20, 4096};
    struct broker_config *c = config_with_features(2);
    ck_assert_uint_eq(resources_shards(&m, c, 7), 3);
    resources_fit(&m, c, 3);
    ck_assert_uint_eq(memory_registry(c), 128 << 20);
    broker_config_free(c);
}

TEST(test_fit__shards_leave_descriptors_for_connections)
{
    struct machine m = {64, (uint64_t)64 << 30, 1024, 4096};
    struct broker_config *c = config_with_features(0);
    unsigned n = resources_shards(&m, c, 0);
    resources_fit(&m, c, n);
    ck_assert_uint_ge(resources_streams(&m, c, n).max, 512);
    broker_config_free(c);
}

TEST(test_fit__more_request_memory_does_not_shrink_responses)
{
    struct machine m = {8, (uint64_t)4 << 30, 1 << 20, 4096};
    char why[256];
    struct broker_config *c = config_with("seeds", "a:1,b:1,c:1");
    ck_assert_int_eq(broker_config_set(c, "request.memory.bytes", "536870912",
                                       "test", NULL, why, sizeof why),
                     ERR_OK);
    resources_fit(&m, c, 2);
    ck_assert_int_eq(broker_config_int(c, "response.memory.bytes"), 512 << 20);
    broker_config_free(c);
}

/* ---- the log ------------------------------------------------------------- */
enum { LINES = 3000 };

/* Redirects standard error to a pipe, and returns the read end. */
static int stderr_is_a_pipe(void)
{
    int ends[2];
    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_ge(dup2(ends[1], STDERR_FILENO), 0);
    close(ends[1]);
    return ends[0];
}

/* Reads until all lines have arrived or were reported as dropped. Returns the
 * number dropped. */
static unsigned long read_lines(int from, unsigned long all)
{
    static const char told[] = "log lines were dropped";
    unsigned long n = 0, lost = 0;
    char line[4096];
    FILE *f = fdopen(from, "r");
    while (n + lost < all && fgets(line, sizeof line, f) != NULL) {
        const char *number = strstr(line, " lines=");
        if (strstr(line, told) != NULL) {
            ck_assert_ptr_nonnull(number);
            lost += strtoul(number + 7, NULL, 10);
        } else {
            n++;
        }
    }
    ck_assert_uint_eq(n + lost, all);
    ck_assert_uint_gt(n, 0);
    return lost;
}

TEST(test_log__a_full_pipe_loses_lines_and_says_how_many)
{
    char text[600];
    int from = stderr_is_a_pipe();
    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    env_uv_log_begin();
    for (int i = 0; i < LINES; i++) { /* five times the buffer capacity */
        env_uv_log_sink(NULL, LOG_INFO, "test", text);
    }
    ck_assert_uint_gt(read_lines(from, LINES), LINES / 2);
}

TEST(test_log__a_closed_pipe_ends_nobody)
{
    close(stderr_is_a_pipe());
    env_uv_log_begin();
    for (int i = 0; i < 7; i++) {
        env_uv_log_sink(NULL, LOG_INFO, "test", "nobody hears this");
    }
    env_uv_log_flush();
    int from = stderr_is_a_pipe();
    env_uv_log_sink(NULL, LOG_INFO, "test", "somebody is there again");
    ck_assert_uint_eq(read_lines(from, 8), 7);
}

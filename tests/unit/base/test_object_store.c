/* The contract of object_store.h, for the directory store and the simulator's
 * bucket. With TEST_STORE_URL, that store replaces the directory store. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/env/env_uv.h"
#include "base/env/store/store_open.h"
#include "base/env/store/store_probe.h"
#include "base/env/store/store_threads.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/runner/test.h"

static char dir[] = "/tmp/flotilla-test-XXXXXX";
static struct env *env;
static struct object_store *store;
static int n_pending;
static struct sim *sim; /* NULL with a real store */
static struct sim_bucket *bucket;

static const char *setting(const void *timeout_ms, const char *key)
{
    return strcmp(key, "tier.timeout.ms") == 0 ? timeout_ms : NULL;
}

static void open_store(const char *timeout_ms)
{
    char url[256], why[256] = "";
    const char *base = getenv("TEST_STORE_URL");
    snprintf(url, sizeof url, "%s%s", base != NULL ? base : "file://", dir);
    object_store_close(store);
    store = object_store_open(
        &(struct store_settings){url, setting, timeout_ms}, why, sizeof why);
    ck_assert_msg(store != NULL, "%s", why);
}

static void setup(void)
{
    env = env_uv_new(&(struct env_uv_options){.no_shard = true});
    ck_assert_ptr_nonnull(mkdtemp(dir));
    ck_assert_int_eq(chdir(dir), 0);
    open_store("600000");
}

static void teardown(void)
{
    object_store_close(store);
    ck_assert_int_eq(env_dir_remove(env, dir), ERR_OK);
    env_uv_free(env);
}

static void boot(struct env *shard, void *arg)
{
    (void)arg;
    env = shard;
}

static void setup_simulator(void)
{
    sim = sim_new(1);
    bucket = sim_bucket_new(sim);
    store = &bucket->store;
    sim_node_start(sim_node_add(sim, "a", 1), boot, NULL);
    sim_run_for(sim, SIM_S);
}

static void teardown_simulator(void)
{
    sim_bucket_free(bucket);
    sim_free(sim);
}

static void completed(void)
{
    ck_assert_int_ge(--n_pending, 0);
    if (sim == NULL) {
        env_uv_stop(env);
    }
}

static void wait_until_pending(int n)
{
    while (n_pending > n) {
        if (sim == NULL) {
            env_uv_run(env);
        } else {
            ck_assert(sim_step(sim));
        }
    }
}

static void on_response(struct object_request *request)
{
    (void)request;
    completed();
}

static void start(struct object_request *request)
{
    int n = ++n_pending;
    request->cb = on_response;
    object_submit(store, env, request);
    ck_assert_int_eq(n_pending, n);
}

static struct object_request expect(enum object_status status,
                                    struct object_request request)
{
    start(&request);
    wait_until_pending(0);
    ck_assert_msg(request.status == status, "%s: status %d: %s", request.key,
                  request.status, request.message);
    ck_assert(status == OBJECT_OK || request.message[0] != '\0');
    return request;
}
#define EXPECT(status, operation, ...) \
    expect(OBJECT_##status,            \
           (struct object_request){.op = OBJECT_##operation, __VA_ARGS__})
#define BODY(text) .body = &(struct iovec){text, strlen(text)}, .n_body = 1

static const char *get(const char *key, uint64_t offset, size_t length)
{
    static char text[100];
    text[EXPECT(OK, GET, .key = key, .offset = offset, .length = length,
                .into = text)
             .got] = '\0';
    return text;
}

TEST_CASE("contract", .timeout = 300, .setup = setup, .teardown = teardown);

/* ---- the contract -------------------------------------------------------- */

TEST(test_store__reads_ranges)
{
    EXPECT(OK, PUT, .key = "a/b", BODY("0123456789"));
    ck_assert_str_eq(get("a/b", 0, 10), "0123456789");
    ck_assert_str_eq(get("a/b", 3, 2), "34");
    ck_assert_str_eq(get("a/b", 3, 0), "");
    ck_assert_str_eq(get("a/b", 8, 50), "89");
    ck_assert_str_eq(get("a/b", 10, 5), "");
    ck_assert_str_eq(get("a/b", 70, 5), "");
    EXPECT(OK, PUT, .key = "empty");
    ck_assert_str_eq(get("empty", 0, 5), "");
}

TEST(test_store__joins_the_pieces_of_a_large_body)
{
    enum { SIZE = 3000001, CUT = 200003 };
    static uint8_t written[SIZE], copy[SIZE];
    for (size_t i = 0; i < SIZE; i++) {
        written[i] = (uint8_t)(i % 251);
    }
    const struct iovec body[] = {
        {written + CUT, SIZE - CUT}, {written, 0}, {written, CUT}};
    EXPECT(OK, PUT, .key = "large", .body = body, .n_body = 3);
    ck_assert(
        EXPECT(OK, GET, .key = "large", .length = SIZE, .into = copy).got ==
        SIZE);
    ck_assert_mem_eq(copy, written + CUT, SIZE - CUT);
    ck_assert_mem_eq(copy + SIZE - CUT, written, CUT);
}

TEST(test_store__replaces_only_without_a_condition)
{
    EXPECT(OK, PUT, .key = "k", BODY("first"), .if_absent = true);
    EXPECT(EXISTS, PUT, .key = "k", BODY("second"), .if_absent = true);
    ck_assert_str_eq(get("k", 0, 50), "first");
    EXPECT(OK, PUT, .key = "k", BODY("new"));
    ck_assert_str_eq(get("k", 0, 50), "new");
}

TEST(test_store__reads_and_deletes_unusual_keys)
{
    const char *key = "a b+c/=&<%41>~\xc3\xa9";
    char byte;
    EXPECT(OK, PUT, .key = key, BODY("text"));
    ck_assert_str_eq(get(key, 0, 50), "text");
    struct object_request list = EXPECT(OK, LIST, .key = "a b+c/");
    ck_assert_uint_eq(list.n_objects, 1);
    ck_assert_str_eq(list.objects[0].key, key);
    ck_assert_uint_eq(list.objects[0].size, 4);
    ck_assert_int_lt(llabs(list.objects[0].modified_ms - env_wall_ms(env)),
                     600000);
    object_request_clear(&list);
    EXPECT(OK, DELETE, .key = key);
    EXPECT(OK, DELETE, .key = key);
    EXPECT(MISSING, GET, .key = key, .length = 1, .into = &byte);
}

TEST(test_store__lists_each_object_once_across_pages)
{
    enum { N = 2 * OBJECT_LIST_MAX + 100 }; /* most of them in one folder */
    static const char *const folders[] = {"a/", "a-", "a/b/", "a-b/"};
    static struct object_request puts[N];
    static char keys[N][32], page[1024];
    size_t n_listed = 0;
    EXPECT(OK, PUT, .key = "pq/outside");
    for (int i = 0; i < N; i++) {
        snprintf(keys[i], sizeof keys[i], "p/%s_%d",
                 folders[i % 100 < 4 ? i % 4 : 1], i);
        puts[i] = (struct object_request){.op = OBJECT_PUT, .key = keys[i]};
        start(&puts[i]);
    }
    wait_until_pending(0);
    do {
        struct object_request list = EXPECT(
            OK, LIST, .key = "p/", .page = page[0] == '\0' ? NULL : page);
        ck_assert_uint_le(list.n_objects, OBJECT_LIST_MAX);
        for (size_t i = 0; i < list.n_objects; i++, n_listed++) {
            char *key = keys[atoi(strchr(list.objects[i].key, '_') + 1)];
            ck_assert_str_eq(list.objects[i].key, key);
            key[0] = '\0';
        }
        snprintf(page, sizeof page, "%s",
                 list.next_page == NULL ? "" : list.next_page);
        object_request_clear(&list);
    } while (page[0] != '\0');
    ck_assert_uint_eq(n_listed, N);
}

static void on_probed(struct store_probe *probe, const char *failure)
{
    *(const char **)probe->arg = failure == NULL ? "" : failure;
    completed();
}

static const char *probe_store(void)
{
    static const char *failure;
    static struct store_probe probe = {.cb = on_probed, .arg = &failure};
    n_pending++;
    store_probe_start(&probe, store, env, "probe/");
    wait_until_pending(0);
    return failure;
}

TEST(test_store__passes_the_probe_and_keeps_nothing_of_it)
{
    ck_assert_str_eq(probe_store(), "");
    struct object_request list = EXPECT(OK, LIST, .key = "");
    ck_assert_uint_eq(list.n_objects, 0);
    object_request_clear(&list);
}

TEST_CASE("simulator", .timeout = 300, .setup = setup_simulator,
          .teardown = teardown_simulator);
TEST_AGAIN(test_store__reads_ranges);
TEST_AGAIN(test_store__joins_the_pieces_of_a_large_body);
TEST_AGAIN(test_store__replaces_only_without_a_condition);
TEST_AGAIN(test_store__reads_and_deletes_unusual_keys);
TEST_AGAIN(test_store__lists_each_object_once_across_pages);
TEST_AGAIN(test_store__passes_the_probe_and_keeps_nothing_of_it);

TEST_CASE("faults", .timeout = 300, .setup = setup, .teardown = teardown);

/* ---- the directory store ------------------------------------------------- */

TEST(test_directory__is_not_an_empty_store_while_it_is_missing)
{
    ck_assert_int_eq(rmdir(dir), 0);
    EXPECT(REJECTED, GET, .key = "k");
    EXPECT(REJECTED, LIST, .key = "");
    EXPECT(REJECTED, DELETE, .key = "k");
    ck_assert_ptr_nonnull(strstr(probe_store(), "create or mount it"));
    ck_assert_int_eq(mkdir(dir, 0700), 0);
}

TEST(test_directory__rejects_keys_that_are_not_plain_paths)
{
    EXPECT(OK, PUT, .key = "a/k");
    EXPECT(REJECTED, GET, .key = "a/../a/k");
    EXPECT(REJECTED, DELETE, .key = "a//k");
    EXPECT(REJECTED, DELETE, .key = "");
    EXPECT(REJECTED, GET, .key = dir);
}

TEST(test_directory__removes_what_crashed_writers_left)
{
    static const char *const files[] = {
        ".incoming/old", "probe/0000000000000000", ".incoming/new",
        "probe/0000000000000001"};
    const struct timespec long_ago[2] = {{0}};
    ck_assert(mkdir(".incoming", 0700) == 0 && mkdir("probe", 0700) == 0);
    for (int i = 0; i < 4; i++) {
        int fd = creat(files[i], 0600);
        ck_assert_int_eq(ftruncate(fd, STORE_PROBE_BYTES), 0);
        ck_assert_int_eq(futimens(fd, i < 2 ? long_ago : NULL), 0);
        close(fd);
    }
    ck_assert_str_eq(probe_store(), "");
    for (int i = 0; i < 4; i++) {
        ck_assert_int_eq(access(files[i], F_OK) == 0, i >= 2);
    }
}

static void work_run(struct env_work *work)
{
    (void)work;
}

static void work_done(struct env_work *work)
{
    (void)work;
    completed();
}

/* Opening a FIFO that has no writer hangs as a dead NFS server does. */
TEST(test_directory__that_hangs_blocks_neither_disk_jobs_nor_closing)
{
    enum { N = 3 * STORE_THREADS_MAX };
    static struct object_request gets[N];
    struct env_work work = {.run = work_run, .done = work_done};
    ck_assert_int_eq(mkfifo("hangs", 0600), 0);
    for (int i = 0; i < N; i++) {
        gets[i] = (struct object_request){.op = OBJECT_GET, .key = "hangs"};
        start(&gets[i]);
    }
    n_pending++;
    env_work_submit(env, ENV_POOL_IO, &work);
    wait_until_pending(N);
    for (int i = 0; i < N; i++) {
        object_cancel(&gets[i]);
    }
    wait_until_pending(0);
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(gets[i].status, OBJECT_CANCELLED);
    }
    open_store("20");
    EXPECT(UNAVAILABLE, GET, .key = "hangs");
}

/* ---- a backend that misbehaves ------------------------------------------- */
static sem_t started, resumed, destroyed;

static void run_late(struct store_backend *backend, struct store_job *job)
{
    (void)backend;
    sem_post(&started);
    sem_wait(&resumed);
    store_job_deliver(job, "late", 4);
}

/* Accepts every request, and returns zeros. */
static void run_forgetful(struct store_backend *backend, struct store_job *job)
{
    static const char zeros[STORE_PROBE_BYTES];
    (void)backend;
    if (job->op == OBJECT_GET) {
        store_job_deliver(job, zeros, sizeof zeros - job->offset);
    }
}

static void destroy(struct store_backend *backend)
{
    (void)backend;
    sem_post(&destroyed);
}

static void use_backend(void (*run)(struct store_backend *, struct store_job *))
{
    static struct store_backend backend = {.destroy = destroy, .location = ""};
    backend.run = run;
    backend.closing = false;
    sem_init(&started, 0, 0);
    sem_init(&resumed, 0, 0);
    sem_init(&destroyed, 0, 0);
    object_store_close(store);
    store = store_threads_new(&backend, "", 600000);
}

TEST(test_job__does_not_touch_a_cancelled_request)
{
    char text[] = "mine";
    struct object_request request = {
        .op = OBJECT_GET, .key = "k", .length = 4, .into = text};
    use_backend(run_late);
    start(&request);
    sem_wait(&started);
    object_cancel(&request);
    wait_until_pending(0);
    sem_post(&resumed);
    open_store(NULL);
    sem_wait(&destroyed);
    ck_assert_str_eq(text, "mine");
    ck_assert_int_eq(request.status, OBJECT_CANCELLED);
}

TEST(test_probe__detects_a_store_that_changes_bytes)
{
    use_backend(run_forgetful);
    ck_assert_ptr_nonnull(strstr(probe_store(), "other bytes"));
}

/* ---- a source of credentials that hangs ---------------------------------- */
static const char *container_setting(const void *endpoint, const char *key)
{
    return strcmp(key, "tier.s3.credentials") == 0 ? "container"
           : strcmp(key, "tier.s3.endpoint") == 0  ? endpoint
                                                   : NULL;
}

TEST(test_closing__ends_a_fetch_of_credentials)
{
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    char url[64], text[1024];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert(bind(listener, (struct sockaddr *)&address, size) == 0 &&
              listen(listener, 1) == 0 &&
              getsockname(listener, (struct sockaddr *)&address, &size) == 0);
    snprintf(url, sizeof url, "http://127.0.0.1:%d", ntohs(address.sin_port));
    clearenv();
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url, 1);
    object_store_close(store);
    store = object_store_open(
        &(struct store_settings){"s3://b", container_setting, url}, text,
        sizeof text);
    ck_assert_msg(store != NULL, "%s", text);

    struct object_request request = {.op = OBJECT_DELETE, .key = "k"};
    start(&request);
    int peer = accept(listener, NULL, NULL);
    ck_assert_int_gt(read(peer, text, sizeof text), 0);
    object_cancel(&request);
    wait_until_pending(0);
    open_store(NULL);
    /* The fetch's own timeout would close the connection after 10 seconds. */
    const struct timeval patience = {.tv_sec = 5};
    setsockopt(peer, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    ck_assert_int_eq(read(peer, text, sizeof text), 0);
    close(peer);
    close(listener);
}

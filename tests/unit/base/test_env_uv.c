/* The libuv environment: timers, turn ends, posts, works, files, streams, log,
 * all for real on loopback and a directory of its own. */
#include <check.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <time.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/env/env.h"
#include "base/env/stored_file.h"
#include "base/env/env_thread.h"
#include "base/env/env_uv.h"
#include "base/limits.h"
#include "base/mem.h"
#include "tests/unit/support/flipped_stream.h"

static struct env *env;
static char dir[] = "/tmp/flotilla-test-XXXXXX";

static void setup(void)
{
    memcpy(dir + sizeof dir - 7, "XXXXXX", 6);
    ck_assert_ptr_nonnull(mkdtemp(dir));
    env = env_uv_new(NULL);
}

static void teardown(void)
{
    ck_assert_int_eq(env_dir_remove(env, dir), ERR_OK);
    env_uv_free(env);
}

static const char *path_of(const char *name)
{
    static char paths[4][256];
    static unsigned int at;
    char *path = paths[at++ % 4];
    snprintf(path, sizeof paths[0], "%s/%s", dir, name);
    return path;
}

/* ---- timers and turns ---------------------------------------------------- */
static char trace[256];

static void note(const char *what)
{
    strncat(trace, what, sizeof trace - strlen(trace) - 1);
}

static void note_timer(struct env_timer *timer)
{
    note(timer->arg);
}

static void note_deferred(struct env_deferred *d)
{
    note(d->arg);
}

static void stop_timer(struct env_timer *timer)
{
    (void)timer;
    env_uv_stop(env);
}

static struct env_deferred late = {.cb = note_deferred, .arg = "D"};

static void defer_timer(struct env_timer *timer)
{
    note(timer->arg);
    env_defer(env, &late);
    env_defer(env, &late);
}

START_TEST(test_timers__fire_in_order_of_due_then_start)
{
    struct env_timer t[6];
    static char names[6][2] = {"a", "b", "c", "d", "e", "z"};
    trace[0] = '\0';
    for (int i = 0; i < 6; i++) {
        env_timer_init(env, &t[i], i == 1 ? defer_timer : note_timer, names[i]);
    }
    env_timer_start(&t[2], 30);
    env_timer_start(&t[0], 5);
    env_timer_start(&t[1], 5);
    env_timer_start(&t[3], 30);
    env_timer_start(&t[4], 1);
    env_timer_start(&t[4], 40); /* again: later */
    env_timer_start(&t[5], 2);
    env_timer_stop(&t[5]);
    env_timer_stop(&t[5]);
    ck_assert(env_timer_running(&t[0]));
    ck_assert(!env_timer_running(&t[5]));
    struct env_timer stop;
    env_timer_init(env, &stop, stop_timer, NULL);
    env_timer_start(&stop, 60);
    uint64_t from = env_now_ns(env);
    env_uv_run(env);
    /* on a machine that is late c and d are due in the turn of a and b */
    ck_assert_msg(strcmp(trace, "abDcde") == 0 ||
                      strcmp(trace, "abcdDe") == 0 ||
                      strcmp(trace, "abcdeD") == 0,
                  "%s", trace);
    ck_assert_uint_ge(env_now_ns(env) - from, 55000000);
    ck_assert(!env_timer_running(&t[0]));
}
END_TEST

static int restarts, turns;
static void count_turn(struct env_deferred *d)
{
    (void)d;
    turns++;
}

static struct env_deferred turn_counter = {.cb = count_turn};

static void restart_timer(struct env_timer *timer)
{
    env_defer(env, &turn_counter);
    if (++restarts < 100) {
        env_timer_start(timer, 0);
    } else {
        env_uv_stop(env);
    }
}

START_TEST(test_timers__zero_delay_restart_lets_the_loop_turn)
{
    struct env_timer timer;
    restarts = turns = 0;
    env_timer_init(env, &timer, restart_timer, NULL);
    env_timer_start(&timer, 0);
    env_uv_run(env);
    ck_assert_int_eq(restarts, 100);
    ck_assert_int_ge(turns, 99);
}
END_TEST

START_TEST(test_timers__heap_keeps_order_under_random_changes)
{
    enum { N = 500 };
    static struct env_timer t[N];
    trace[0] = '\0';
    for (int i = 0; i < N; i++) {
        env_timer_init(env, &t[i], note_timer, "");
    }
    for (int i = 0; i < 20 * N; i++) {
        struct env_timer *timer = &t[env_random(env) % N];
        if (env_random(env) % 3 == 0) {
            env_timer_stop(timer);
        } else {
            env_timer_start(timer, env_random(env) % 1000000);
        }
    }
    for (int i = 0; i < N; i++) {
        env_timer_stop(&t[i]);
        ck_assert(!env_timer_running(&t[i]));
    }
}
END_TEST

START_TEST(test_timers__a_long_start_is_not_counted)
{
    struct env_timer timer;
    usleep(100000); /* the loop does not run yet */
    env_timer_init(env, &timer, stop_timer, NULL);
    uint64_t from = env_now_ns(env);
    env_timer_start(&timer, 50);
    env_uv_run(env);
    ck_assert_uint_ge(env_now_ns(env) - from, 49000000);
}
END_TEST

START_TEST(test_random__differs)
{
    ck_assert_uint_ne(env_random(env), env_random(env));
    ck_assert_int_gt(env_wall_ms(env), 1600000000000);
}
END_TEST

/* ---- posts --------------------------------------------------------------- */
enum { N_POSTS = 20000 };
static struct {
    struct env_post post;
    int number;
} posts[N_POSTS];
static int next_post;
static struct env *other;

static void on_post(struct env_post *post)
{
    ck_assert_ptr_eq(post->arg, &posts[next_post]);
    if (++next_post == N_POSTS) {
        env_uv_stop(env);
    }
}

static void send_posts(struct env_timer *timer)
{
    (void)timer;
    for (int i = 0; i < N_POSTS; i++) {
        posts[i].post.cb = on_post;
        posts[i].post.arg = &posts[i];
        env_post(env, &posts[i].post);
    }
}

START_TEST(test_post__arrives_in_order_from_another_thread)
{
    struct env_timer timer;
    next_post = 0;
    other = env_uv_new(NULL);
    env_timer_init(other, &timer, send_posts, NULL);
    env_timer_start(&timer, 1);
    env_uv_thread_start(other);
    env_uv_run(env);
    env_uv_stop(other);
    env_uv_thread_join(other);
    env_uv_free(other);
    ck_assert_int_eq(next_post, N_POSTS);
}
END_TEST

/* ---- works --------------------------------------------------------------- */
static int runs, dones, log_order;
static void on_run(struct env_work *work)
{
    if (work->arg != NULL) { /* the log's own thread: one after another */
        ck_assert_int_eq(log_order, *(int *)work->arg);
        log_order++;
    }
    __atomic_add_fetch(&runs, 1, __ATOMIC_SEQ_CST);
}

static void on_done(struct env_work *work)
{
    ck_assert_ptr_eq(work->env, env);
    if (++dones == 200) {
        env_uv_stop(env);
    }
}

/* As on a disk that hangs: more of them than there are workers. */
enum { HELD = 10 };
static atomic_int held;
static atomic_bool let_go;

static void on_run_held(struct env_work *work)
{
    (void)work;
    atomic_fetch_add(&held, 1);
    while (!atomic_load(&let_go)) {
        usleep(1000);
    }
}

static void on_done_free(struct env_work *work)
{
    ck_assert(!atomic_load(&let_go)); /* nobody waited for those */
    dones = 200 - HELD - 1;
    atomic_store(&let_go, true);
    on_done(work);
}

START_TEST(test_work__some_hang)
{
    static struct env_work works[HELD], last;
    dones = 0;
    for (int i = 0; i < HELD; i++) {
        works[i] = (struct env_work){.run = on_run_held, .done = on_done};
        env_work_submit(env, ENV_POOL_IO, &works[i]);
    }
    last = (struct env_work){.run = on_run, .done = on_done_free};
    env_work_submit(env, ENV_POOL_IO, &last);
    env_uv_run(env);
    ck_assert_int_eq(atomic_load(&held), HELD);
    ck_assert_int_eq(dones, 200);
}
END_TEST

static void on_run_outside(struct env_work *work)
{
    env_worker_leave_pool();
    on_run_held(work);
}

/* The loop is not running yet, so it adds no threads for jobs that hang. */
START_TEST(test_work__network_waits_leave_every_worker_free)
{
    enum { ALL = HELD + ENV_UV_THREADS };
    static struct env_work works[ALL];
    held = 0;
    let_go = false;
    dones = 200 - ALL;
    for (int i = 0; i < ALL; i++) {
        works[i] = (struct env_work){
            .run = i < HELD ? on_run_outside : on_run_held, .done = on_done};
        env_work_submit(env, ENV_POOL_IO, &works[i]);
    }
    for (int ms = 0; held < ALL && ms < 10000; ms++) {
        usleep(1000);
    }
    ck_assert_int_eq(held, ALL);
    let_go = true;
    env_uv_run(env);
}
END_TEST

/* As above, the loop adds no threads yet. */
START_TEST(test_work__pools_follow_the_number_of_shards)
{
    enum { EACH = 3 * ENV_UV_THREADS, ALL = 2 * EACH };
    static struct env_work works[ALL];
    held = 0;
    let_go = false;
    dones = 200 - ALL;
    ck_assert_uint_eq(env_uv_pool_threads(1000), env_uv_pool_threads(2000));
    env_uv_pools_resize(env_uv_pool_threads(3));
    for (int i = 0; i < ALL; i++) {
        works[i] = (struct env_work){.run = on_run_held, .done = on_done};
        if (i < EACH) {
            env_work_submit(env, ENV_POOL_IO, &works[i]);
        } else {
            env_read_submit(env, &works[i]);
        }
    }
    for (int ms = 0; held < ALL && ms < 10000; ms++) {
        usleep(1000);
    }
    ck_assert_int_eq(held, ALL);
    let_go = true;
    env_uv_run(env);
}
END_TEST

static atomic_bool has_read;

static void on_run_read(struct env_work *work)
{
    (void)work;
    atomic_store(&has_read, true);
}

/* As above, the loop adds no threads yet. */
START_TEST(test_work__reads_do_not_wait_for_busy_workers)
{
    static struct env_work works[HELD], read;
    held = 0;
    let_go = false;
    dones = 200 - HELD - 1;
    for (int i = 0; i < HELD; i++) {
        works[i] = (struct env_work){.run = on_run_held, .done = on_done};
        if (_i == 0) {
            env_work_submit(env, ENV_POOL_IO, &works[i]);
        } else {
            env_long_submit(env, &works[i]);
        }
    }
    read = (struct env_work){.run = on_run_read, .done = on_done};
    env_read_submit(env, &read);
    for (int ms = 0; !has_read && ms < 10000; ms++) {
        usleep(1000);
    }
    ck_assert(has_read);
    let_go = true;
    env_uv_run(env);
}
END_TEST

/* As above, the loop adds no threads yet. */
START_TEST(test_work__a_hung_disk_delays_no_other_reads)
{
    static struct env_work works[HELD], read;
    held = 0;
    let_go = has_read = false;
    dones = 200 - HELD - 1;
    for (int i = 0; i < HELD; i++) {
        works[i] = (struct env_work){.run = on_run_held, .done = on_done};
        env_disk_read_submit(env, "/hung", &works[i]);
    }
    read = (struct env_work){.run = on_run_read, .done = on_done};
    if (_i == 0) {
        env_disk_read_submit(env, "/healthy", &read);
    } else {
        env_read_submit(env, &read);
    }
    for (int ms = 0; !has_read && ms < 10000; ms++) {
        usleep(1000);
    }
    ck_assert(has_read);
    let_go = true;
    env_uv_run(env);
}
END_TEST

START_TEST(test_work__both_pools)
{
    static struct env_work works[200];
    static int order[100];
    runs = dones = log_order = 0;
    for (int i = 0; i < 200; i++) {
        works[i] = (struct env_work){.run = on_run, .done = on_done};
        if (i % 2 == 0) {
            order[i / 2] = i / 2;
            works[i].arg = &order[i / 2];
        }
        env_work_submit(env, i % 2 == 0 ? ENV_POOL_LOG : ENV_POOL_IO,
                        &works[i]);
    }
    ck_assert_int_eq(dones, 0);
    env_uv_run(env);
    ck_assert_int_eq(runs, 200);
    ck_assert_int_eq(dones, 200);
}
END_TEST

/* ---- files --------------------------------------------------------------- */
START_TEST(test_file__open_read_write)
{
    struct env_file *f;
    uint64_t size;
    size_t got;
    char text[32];
    const char *path = path_of("a");
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_READ, &f),
                     ERR_NOT_FOUND);
    int flags =
        ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE | ENV_FILE_EXCLUSIVE;
    ck_assert_int_eq(env_file_open(env, path, flags, &f), ERR_OK);
    struct iovec iov[3] = {{"hello ", 6}, {"", 0}, {"world", 5}};
    ck_assert_int_eq(env_file_pwritev(f, iov, 3, 2, true), ERR_OK);
    ck_assert_int_eq(env_file_sync(f), ERR_OK);
    ck_assert_int_eq(env_file_size(f, &size), ERR_OK);
    ck_assert_uint_eq(size, 13);
    ck_assert_int_eq(env_file_pread(f, text, sizeof text, 0, &got), ERR_OK);
    ck_assert_uint_eq(got, 13);
    ck_assert_mem_eq(text, "\0\0hello world", 13);
    ck_assert_int_eq(env_file_truncate(f, 4), ERR_OK);
    ck_assert_int_eq(env_file_pread(f, text, sizeof text, 3, &got), ERR_OK);
    ck_assert_uint_eq(got, 1);
    env_file_close(f);
    ck_assert_int_eq(env_file_open(env, path, flags, &f), ERR_EXISTS);
}
END_TEST

static void forbid_io_uring(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_io_uring_setup, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    struct sock_fprog program = {sizeof code / sizeof code[0], code};
    ck_assert_int_eq(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
    ck_assert_int_eq(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program), 0);
}

/* With threads, with io_uring, and with io_uring forbidden as in a container.
 */
START_TEST(test_file__batch)
{
    enum { SIZE = 2 * ENV_BLOCK_SIZE, ALL = ENV_BATCH_MAX * SIZE };
    struct env *own = env_uv_new(&(struct env_uv_options){.io_uring = _i > 0});
    uint8_t *data = mem_alloc_aligned(ENV_BLOCK_SIZE, ALL);
    struct env_file_op ops[ENV_BATCH_MAX];
    struct env_file *file, *full;
    if (_i == 2) {
        forbid_io_uring();
    }
    int flags = ENV_FILE_WRITE | ENV_FILE_CREATE | ENV_FILE_DIRECT;
    ck_assert_int_eq(env_file_open(own, path_of("b"), flags, &file), ERR_OK);
    env_file_allocate(file, 0, ALL / 2);
    for (size_t k = 0; k < ENV_BATCH_MAX; k++) {
        memset(data + k * SIZE, (int)k + 1, SIZE);
        ops[k] = (struct env_file_op){.file = file,
                                      .data = data + k * SIZE,
                                      .size = SIZE,
                                      .offset = k * SIZE,
                                      .durable = k % 50 == 0,
                                      .status = ERR_IO};
    }
    ck_assert_int_eq(env_file_batch(own, ops, ENV_BATCH_MAX), ERR_OK);

    ck_assert_int_eq(env_file_open(own, "/dev/full", ENV_FILE_WRITE, &full),
                     ERR_OK);
    ops[0] = (struct env_file_op){.file = file, .status = ERR_IO};
    ops[1].file = full;
    ops[2] = (struct env_file_op){.file = full}; /* cannot be fsynced */
    ck_assert_int_eq(env_file_batch(own, ops, 3), ERR_NOSPACE);
    ck_assert_int_eq(ops[0].status, ERR_OK);
    ck_assert_int_eq(ops[2].status, ERR_IO);

    void *stored;
    size_t size;
    ck_assert_int_eq(
        env_file_read_whole(own, path_of("b"), ALL, &stored, &size), ERR_OK);
    ck_assert_uint_eq(size, ALL);
    ck_assert_mem_eq(stored, data, ALL);
    mem_free(stored);
    mem_free_aligned(data);
    env_file_close(file);
    env_file_close(full);
    env_uv_free(own);
}
END_TEST

static uint64_t descriptors_open(void)
{
    struct env_usage usage;
    env_usage(env, &usage);
    return usage.files;
}

/* A large deleted file is truncated in the background. That must spare a file
 * that has a hard link (case 1) or a reader (case 2). */
START_TEST(test_file__unlink_large)
{
    enum { SIZE = 20 << 20 };
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s", path_of("large"));
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    ck_assert_int_eq(ftruncate(fd, SIZE), 0);
    ck_assert(_i != 1 || link(path, path_of("copy")) == 0);
    ck_assert(_i == 2 || close(fd) == 0);
    uint64_t before = descriptors_open();
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
    ck_assert_int_eq(access(path, F_OK), -1);
    while (descriptors_open() > before) {
        usleep(1000);
    }
    if (_i > 0) {
        fd = _i == 1 ? open(path_of("copy"), O_RDONLY) : fd;
        ck_assert_int_eq(lseek(fd, 0, SEEK_END), SIZE);
        close(fd);
    }
}
END_TEST

START_TEST(test_file__time)
{
    struct env_file *f;
    int64_t ms, before = env_wall_ms(env);
    int flags = ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE;
    ck_assert_int_eq(env_file_open(env, path_of("time"), flags, &f), ERR_OK);
    ck_assert_int_eq(env_file_set_time(f, 1234567890123), ERR_OK);
    ck_assert_int_eq(env_file_time(f, &ms), ERR_OK);
    ck_assert_int_eq(ms, 1234567890123);
    struct iovec iov = {"x", 1};
    ck_assert_int_eq(env_file_pwritev(f, &iov, 1, 0, false), ERR_OK);
    ck_assert_int_eq(env_file_time(f, &ms), ERR_OK);
    ck_assert_int_ge(ms, before - 100); /* file systems' clocks are coarse */
    ck_assert_int_le(ms, env_wall_ms(env));
    env_file_close(f);
}
END_TEST

START_TEST(test_file__many_pieces)
{
    enum { N = 3000 };
    static struct iovec iov[N];
    static uint32_t words[N], back[N];
    struct env_file *f;
    size_t got;
    for (uint32_t i = 0; i < N; i++) {
        words[i] = i * 2654435761U;
        iov[i] = (struct iovec){&words[i], sizeof words[i]};
    }
    ck_assert_int_eq(
        env_file_open(env, path_of("many"),
                      ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE, &f),
        ERR_OK);
    ck_assert_int_eq(env_file_pwritev(f, iov, N, 0, false), ERR_OK);
    ck_assert_int_eq(env_file_pread(f, back, sizeof back, 0, &got), ERR_OK);
    ck_assert_uint_eq(got, sizeof back);
    ck_assert_mem_eq(words, back, sizeof back);
    env_file_close(f);
}
END_TEST

START_TEST(test_file__direct)
{
    struct env_file *f;
    size_t got;
    uint8_t *block = mem_alloc_aligned(ENV_BLOCK_SIZE, 2 * ENV_BLOCK_SIZE);
    memset(block, 0x5a, 2 * ENV_BLOCK_SIZE);
    int flags = ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE |
                ENV_FILE_EXCLUSIVE | ENV_FILE_DIRECT;
    ck_assert_int_eq(env_file_open(env, path_of("direct"), flags, &f), ERR_OK);
    struct iovec iov = {block, 2 * ENV_BLOCK_SIZE};
    ck_assert_int_eq(env_file_pwritev(f, &iov, 1, ENV_BLOCK_SIZE, true),
                     ERR_OK);
    ck_assert_int_eq(
        env_file_pread(f, block, 2 * ENV_BLOCK_SIZE, 2 * ENV_BLOCK_SIZE, &got),
        ERR_OK);
    ck_assert_uint_eq(got, ENV_BLOCK_SIZE);
    env_file_close(f);
    ck_assert_int_eq(env_file_open(env, path_of("direct"), flags, &f),
                     ERR_EXISTS);
    mem_free_aligned(block);
}
END_TEST

START_TEST(test_file__write_whole_and_read_whole)
{
    void *data;
    size_t size;
    const char *path = path_of("whole");
    ck_assert_int_eq(env_file_read_whole(env, path, 10, &data, &size),
                     ERR_NOT_FOUND);
    ck_assert_int_eq(env_file_write_whole(env, path, "12345678", 8), ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, path, "123456", 6), ERR_OK);
    ck_assert_int_eq(env_file_read_whole(env, path, 5, &data, &size),
                     ERR_TOO_LARGE);
    ck_assert_int_eq(env_file_read_whole(env, path, 6, &data, &size), ERR_OK);
    ck_assert_uint_eq(size, 6);
    ck_assert_mem_eq(data, "123456", 6);
    mem_free(data);
    ck_assert_int_eq(env_file_write_whole(env, path, "", 0), ERR_OK);
    ck_assert_int_eq(env_file_read_whole(env, path, 6, &data, &size), ERR_OK);
    ck_assert_uint_eq(size, 0);
    mem_free(data);
}
END_TEST

static void note_name(void *arg, const char *name)
{
    (void)arg;
    note(name);
    note(" ");
}

START_TEST(test_dir__several_are_prepared_together)
{
    char paths[3][LIMIT_PATH];
    const char *const all[] = {paths[0], paths[1], paths[2]};
    for (int i = 0; i < 3; i++) {
        snprintf(paths[i], sizeof paths[i], "%s/%c", path_of("x"), 'a' + i);
    }
    env_dirs_prepare(env, all, 3);
    ck_assert_int_eq(env_dir_sync(env, path_of("x")), ERR_NOT_FOUND);
    ck_assert_int_eq(env_dir_make(env, paths[1]), ERR_OK);
    env_dirs_prepare(env, all, 3);
    trace[0] = '\0';
    ck_assert_int_eq(env_dir_list(env, path_of("x"), note_name, NULL), ERR_OK);
    ck_assert_str_eq(trace, "a b c ");
}
END_TEST

START_TEST(test_dir__make_list_remove_lock)
{
    uint64_t total, bytes;
    trace[0] = '\0';
    ck_assert_int_eq(env_dir_make(env, path_of("x/y//z/")), ERR_OK);
    ck_assert_int_eq(env_dir_make(env, path_of("x/y/z")), ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, path_of("x/y/b"), "1", 1),
                     ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, path_of("x/y/B"), "1", 1),
                     ERR_OK);
    ck_assert_int_eq(env_dir_list(env, path_of("x/y"), note_name, NULL),
                     ERR_OK);
    ck_assert_str_eq(trace, "B b z ");
    ck_assert_int_eq(env_dir_list(env, path_of("no"), note_name, NULL),
                     ERR_NOT_FOUND);
    ck_assert_int_eq(env_file_rename(env, path_of("x/y/b"), path_of("x/c")),
                     ERR_OK);
    ck_assert_int_eq(env_file_unlink(env, path_of("x/c")), ERR_OK);
    ck_assert_int_eq(env_file_unlink(env, path_of("x/c")), ERR_NOT_FOUND);
    ck_assert_int_eq(env_dir_lock(env, path_of("x")), ERR_OK);
    other = env_uv_new(NULL);
    ck_assert_int_eq(env_dir_lock(other, path_of("x")), ERR_BUSY);
    env_uv_free(other);
    ck_assert_int_eq(env_fs_space(env, dir, &total, &bytes), ERR_OK);
    ck_assert_uint_ge(total, bytes);
    ck_assert_uint_gt(bytes, 0);
    ck_assert_int_eq(env_dir_remove(env, path_of("x")), ERR_OK);
    ck_assert_int_eq(env_dir_remove(env, path_of("x")), ERR_NOT_FOUND);
}
END_TEST

/* ---- descriptors --------------------------------------------------------- */
static int taken[256], n_taken;

/* Takes all descriptors that there are, but for `but`. */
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

START_TEST(test_file__no_descriptor_is_a_shortage)
{
    struct env_file *file;
    void *data;
    size_t size;
    const char *path = path_of("whole");
    ck_assert_int_eq(env_file_write_whole(env, path, "old", 3), ERR_OK);
    take_descriptors(0);
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_READ, &file),
                     ERR_NO_FILES);
    ck_assert(err_is_shortage(ERR_NO_FILES));
    ck_assert_int_eq(env_file_write_whole(env, path, "new", 3), ERR_NO_FILES);
    ck_assert_int_eq(env_dir_make(env, path_of("x")), ERR_NO_FILES);
    ck_assert_int_eq(env_dir_sync(env, dir), ERR_NO_FILES);
    give_descriptors();
    ck_assert_int_eq(env_file_read_whole(env, path, 5, &data, &size), ERR_OK);
    ck_assert_mem_eq(data, "old", 3);
    mem_free(data);
    ck_assert_int_eq(env_dir_remove(env, path_of("x")), ERR_NOT_FOUND);
    ck_assert_int_eq(env_dir_make(env, path_of("x")), ERR_OK);
}
END_TEST

/* ---- streams ------------------------------------------------------------- */
enum { BULK = 10 << 20 };

/* One side of a connection, keeping what it received. */
struct side {
    struct env_stream *stream;
    uint8_t *bytes;
    size_t size, want; /* stops the loop at `want` bytes */
    size_t room;       /* of one read */
    bool echo, paused;
    bool closed, connected;
    enum err connect_status, read_status;
    int writes_ok, writes_failed, in_call;
};

static void side_connected(struct env_stream *stream, enum err status)
{
    struct side *side = env_stream_arg(stream);
    ck_assert_int_eq(side->in_call, 0);
    side->connected = true;
    side->connect_status = status;
}

static struct iovec side_alloc(struct env_stream *stream)
{
    struct side *side = env_stream_arg(stream);
    size_t room = side->paused ? 0 : side->room;
    return (struct iovec){side->bytes + side->size, room};
}

static void side_written(struct env_write *req, enum err status)
{
    struct side *side = req->arg;
    ck_assert_int_eq(side->in_call, 0);
    if (status == ERR_OK) {
        side->writes_ok++;
    } else {
        side->writes_failed++;
    }
    mem_free(req);
}

static void side_write(struct side *side, const void *data, size_t size)
{
    struct env_write *req = mem_zalloc(sizeof *req);
    size_t half = size / 2;
    struct iovec iov[2] = {{(void *)(uintptr_t)data, half},
                           {(uint8_t *)(uintptr_t)data + half, size - half}};
    req->cb = side_written;
    req->arg = side;
    side->in_call++;
    env_stream_write(side->stream, req, iov, 2);
    side->in_call--;
}

static void side_read(struct env_stream *stream, size_t size, enum err status)
{
    struct side *side = env_stream_arg(stream);
    if (status != ERR_OK) {
        ck_assert_uint_eq(size, 0);
        side->read_status = status;
        env_stream_close(stream);
        env_stream_close(stream);
        return;
    }
    if (side->echo) {
        side_write(side, side->bytes + side->size, size);
    }
    side->size += size;
    if (side->size == side->want) {
        env_uv_stop(env);
    }
}

static void side_closed(struct env_stream *stream)
{
    struct side *side = env_stream_arg(stream);
    ck_assert(!side->closed);
    side->closed = true;
    env_uv_stop(env);
}

static const struct env_stream_ops side_ops = {
    .connected = side_connected,
    .alloc = side_alloc,
    .read = side_read,
    .closed = side_closed,
};

static struct side server, client;

static void side_accept(void *arg, struct env_stream *stream)
{
    struct side *side = arg;
    side->stream = stream;
    ck_assert_uint_gt(strlen(env_stream_peer(stream)), 8);
    env_stream_start(stream, &side_ops, side);
}

static void side_init(struct side *side)
{
    memset(side, 0, sizeof *side);
    side->bytes = mem_alloc(BULK + 65536);
    side->room = 65536;
}

static struct env_listener *listen_here(void)
{
    struct env_listener *listener;
    side_init(&server);
    side_init(&client);
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", side_accept, &server, &listener),
        ERR_OK);
    return listener;
}

static void sides_free(void)
{
    mem_free(server.bytes);
    mem_free(client.bytes);
}

static uint8_t *bulk_new(void)
{
    uint8_t *bulk = mem_alloc(BULK);
    for (size_t i = 0; i < BULK; i++) {
        bulk[i] = (uint8_t)(i * 31 + (i >> 10));
    }
    return bulk;
}

START_TEST(test_stream__ten_megabytes_there_and_back)
{
    struct env_listener *listener = listen_here();
    uint8_t *bulk = bulk_new();
    server.echo = true;
    client.stream = env_stream_connect(env, env_listener_address(listener),
                                       &side_ops, &client);
    client.want = BULK;
    for (size_t at = 0; at < BULK; at += BULK / 8) { /* before connected */
        side_write(&client, bulk + at, BULK / 8);
    }
    ck_assert(!client.connected);
    env_uv_run(env);
    ck_assert(client.connected);
    ck_assert_int_eq(client.connect_status, ERR_OK);
    ck_assert_uint_eq(client.size, BULK);
    ck_assert_mem_eq(client.bytes, bulk, BULK);
    ck_assert_int_eq(client.writes_ok, 8);
    env_stream_close(client.stream);
    env_uv_run(env); /* client closed */
    if (!server.closed) {
        env_uv_run(env);
    }
    ck_assert(client.closed && server.closed);
    ck_assert_int_eq(server.read_status, ERR_CLOSED);
    ck_assert_int_eq(server.writes_failed, 0);
    env_listener_close(listener);
    mem_free(bulk);
    sides_free();
}
END_TEST

static void accept_flipped(void *arg, struct env_stream *stream)
{
    side_accept(arg, flipped_accepted(stream));
}

/* Both ends wrapped, then one: what is on the wire is not what is written. */
START_TEST(test_stream__wraps_another)
{
    struct env_listener *listener;
    uint8_t *bulk = bulk_new();
    for (int wrapped = 1; wrapped >= 0; wrapped--) {
        side_init(&server);
        side_init(&client);
        ck_assert_int_eq(
            env_listen(env, "127.0.0.1:0", accept_flipped, &server, &listener),
            ERR_OK);
        const char *address = env_listener_address(listener);
        server.echo = true;
        client.want = BULK;
        client.stream =
            wrapped ? flipped_connect(env, address, &side_ops, &client)
                    : env_stream_connect(env, address, &side_ops, &client);
        side_write(&client, bulk, BULK);
        env_uv_run(env);
        ck_assert_uint_eq(client.size, BULK);
        ck_assert_mem_eq(client.bytes, bulk, BULK);
        ck_assert_uint_eq(server.bytes[1], wrapped ? bulk[1] : 255 - bulk[1]);
        env_stream_close(client.stream);
        env_uv_run(env);
        if (!server.closed) {
            env_uv_run(env);
        }
        ck_assert(client.closed && server.closed);
        env_listener_close(listener);
        sides_free();
    }
    mem_free(bulk);
}
END_TEST

static void resume_reading(struct env_timer *timer)
{
    (void)timer;
    ck_assert_uint_eq(client.size, 0);
    client.paused = false;
    env_stream_resume(client.stream);
    env_stream_resume(client.stream);
    ck_assert_uint_eq(client.size, 0);
}

static void accept_and_greet(void *arg, struct env_stream *stream)
{
    side_accept(arg, stream);
    side_write(arg, "hello", 5);
}

START_TEST(test_stream__pause_and_resume)
{
    struct env_listener *listener;
    struct env_timer timer;
    side_init(&server);
    side_init(&client);
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", accept_and_greet, &server, &listener),
        ERR_OK);
    client.paused = true;
    client.want = 5;
    client.stream = env_stream_connect(env, env_listener_address(listener),
                                       &side_ops, &client);
    env_timer_init(env, &timer, resume_reading, NULL);
    env_timer_start(&timer, 50);
    env_uv_run(env);
    ck_assert_mem_eq(client.bytes, "hello", 5);
    env_listener_close(listener);
    env_uv_free(env); /* with open streams: nothing is called back */
    env = env_uv_new(NULL);
    ck_assert(!client.closed);
    sides_free();
}
END_TEST

START_TEST(test_stream__refused_and_malformed)
{
    struct env_listener *listener = listen_here();
    char address[64];
    snprintf(address, sizeof address, "%s", env_listener_address(listener));
    env_listener_close(listener);
    client.stream = env_stream_connect(env, address, &side_ops, &client);
    side_write(&client, "lost", 4);
    ck_assert(!client.connected);
    env_uv_run(env);
    ck_assert_int_eq(client.connect_status, ERR_REFUSED);
    ck_assert_int_eq(client.writes_failed, 1);
    ck_assert(client.closed);
    const char *bad[] = {"nonsense", ":1", "127.0.0.1:65536", "host:"};
    for (int i = 0; i < 4; i++) {
        client.closed = client.connected = false;
        client.stream = env_stream_connect(env, bad[i], &side_ops, &client);
        env_uv_run(env);
        ck_assert_int_eq(client.connect_status, ERR_INVALID);
        ck_assert(client.closed);
    }
    sides_free();
}
END_TEST

START_TEST(test_stream__name_is_looked_up)
{
    struct env_listener *listener = listen_here();
    char address[64];
    snprintf(address, sizeof address, "localhost%s",
             strrchr(env_listener_address(listener), ':'));
    client.stream = env_stream_connect(env, address, &side_ops, &client);
    server.want = 2;
    side_write(&client, "hi", 2);
    env_uv_run(env);
    ck_assert_mem_eq(server.bytes, "hi", 2);
    env_stream_close(client.stream);
    /* Closed while its name is looked up: only `closed` comes. */
    struct side third;
    side_init(&third);
    third.stream = env_stream_connect(env, address, &side_ops, &third);
    env_stream_close(third.stream);
    while (!third.closed) {
        env_uv_run(env);
    }
    ck_assert(!third.connected);
    env_listener_close(listener);
    mem_free(third.bytes);
    sides_free();
}
END_TEST

static void accept_and_reset(void *arg, struct env_stream *stream)
{
    (void)arg; /* closing with unread bytes resets */
    struct env_timer *timer = arg;
    timer->arg = stream;
    env_timer_start(timer, 30);
}

static void reset_late(struct env_timer *timer)
{
    env_stream_close(timer->arg);
}

START_TEST(test_stream__reset)
{
    struct env_listener *listener;
    struct env_timer timer;
    uint8_t *bulk = bulk_new();
    side_init(&client);
    env_timer_init(env, &timer, reset_late, NULL);
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", accept_and_reset, &timer, &listener),
        ERR_OK);
    client.stream = env_stream_connect(env, env_listener_address(listener),
                                       &side_ops, &client);
    side_write(&client, bulk, BULK);
    side_write(&client, bulk, BULK);
    env_uv_run(env);
    ck_assert_int_eq(client.read_status, ERR_IO);
    ck_assert_int_eq(client.writes_failed, 2);
    ck_assert(client.closed);
    env_listener_close(listener);
    mem_free(bulk);
    mem_free(client.bytes);
}
END_TEST

START_TEST(test_listen__errors)
{
    struct env_listener *listener = listen_here();
    struct env_listener *second;
    ck_assert_int_eq(env_listen(env, env_listener_address(listener),
                                side_accept, &server, &second),
                     ERR_BUSY);
    ck_assert_int_eq(env_listen(env, "x", side_accept, &server, &second),
                     ERR_INVALID);
    ck_assert_int_eq(
        env_listen(env, "localhost:0", side_accept, &server, &second), ERR_OK);
    env_listener_close(second);
    env_listener_close(listener);
    sides_free();
}
END_TEST

/* Says "hi" to `host` at the listener's port; who the server saw, without its
 * port. */
static const char *reached_by(const struct env_listener *listener,
                              const char *host)
{
    static char address[LIMIT_ADDRESS];
    side_init(&client);
    side_init(&server);
    snprintf(address, sizeof address, "%s%s", host,
             strrchr(env_listener_address(listener), ':'));
    client.stream = env_stream_connect(env, address, &side_ops, &client);
    server.want = 2;
    side_write(&client, "hi", 2);
    env_uv_run(env);
    ck_assert_msg(client.connected, "nobody listens at %s", address);
    snprintf(address, sizeof address, "%s", env_stream_peer(server.stream));
    *strrchr(address, ':') = '\0';
    env_stream_close(client.stream);
    while (!server.closed || !client.closed) {
        env_uv_run(env);
    }
    sides_free();
    return address;
}

static bool has_ipv6(void)
{
    struct env_listener *listener;
    bool has =
        env_listen(env, "[::1]:0", side_accept, &server, &listener) == ERR_OK;
    if (has) {
        env_listener_close(listener);
    }
    return has;
}

START_TEST(test_listen__any_address_is_of_both_families)
{
    static const char *const any[] = {":0", "0.0.0.0:0", "[::]:0"};
    bool both = has_ipv6();
    for (int i = 0; i < 3; i++) {
        struct env_listener *listener;
        ck_assert_int_eq(
            env_listen(env, any[i], side_accept, &server, &listener), ERR_OK);
        ck_assert_str_eq(reached_by(listener, "127.0.0.1"), "127.0.0.1");
        if (both) {
            ck_assert_str_eq(reached_by(listener, "[::1]"), "[::1]");
        }
        env_listener_close(listener);
    }
}
END_TEST

static void accept_local(void *arg, struct env_stream *stream)
{
    struct side *side = arg;
    side->stream = stream;
    ck_assert_str_eq(env_stream_peer(stream), "");
    env_stream_start(stream, &side_ops, side);
}

/* A process of this machine that connects to the socket and is echoed. */
static void ask_local(const char *path)
{
    char here[] = "/proc/self/fd/0000000000/socket", got[6] = "";
    struct sockaddr_un sa = {.sun_family = AF_UNIX};
    char *parent = mem_strdup(path);
    *strrchr(parent, '/') = '\0';
    int folder = open(parent, O_PATH | O_DIRECTORY);
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    mem_free(parent);
    snprintf(here, sizeof here, "/proc/self/fd/%d/socket", folder);
    memcpy(sa.sun_path, here, sizeof here);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&sa, sizeof sa), 0);
    ck_assert_int_eq(send(fd, "hello", 5, 0), 5);
    env_uv_run(env); /* until the server has read it, and echoed */
    ck_assert_int_eq(recv(fd, got, 5, 0), 5);
    ck_assert_str_eq(got, "hello");
    close(fd);
    close(folder);
}

START_TEST(test_listen__in_the_file_system)
{
    char path[300], address[310];
    struct env_listener *listener;
    /* longer than the kernel's paths of sockets */
    snprintf(path, sizeof path, "%s/%0150d", dir, 0);
    ck_assert_int_eq(env_dir_make(env, path), ERR_OK);
    strcat(path, "/socket");
    snprintf(address, sizeof address, "unix:%s", path);
    side_init(&server);
    server.echo = true;
    for (int i = 0; i < 2; i++) {
        /* the second time what a killed process left is in its place */
        ck_assert_int_eq(
            env_listen(env, address, accept_local, &server, &listener), ERR_OK);
        ck_assert_int_eq(strncmp(env_listener_address(listener), address, 200),
                         0);
        server.want = server.size + 5;
        ask_local(path);
        env_uv_run(env); /* until it is closed */
        server.closed = false;
        env_listener_close(listener);
        ck_assert_int_ne(access(path, F_OK), 0);
        ck_assert_int_eq(env_file_write_whole(env, path, "", 0), ERR_OK);
    }
    mem_free(server.bytes);
    ck_assert_int_eq(
        env_listen(env, "unix:/none/here", accept_local, &server, &listener),
        ERR_NOT_FOUND);
}
END_TEST

static struct env *accepted_on;
static void accept_moved(void *arg, struct env_stream *stream)
{
    accepted_on = other;
    side_accept(arg, stream);
}

static void accept_to_move(void *arg, struct env_stream *stream)
{
    env_stream_move(stream, other, accept_moved, arg);
}

START_TEST(test_stream__moves_to_another_shard)
{
    struct env_listener *listener;
    side_init(&server);
    side_init(&client);
    accepted_on = NULL;
    other = env_uv_new(NULL);
    env_uv_thread_start(other);
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", accept_to_move, &server, &listener),
        ERR_OK);
    server.echo = true;
    client.want = 9;
    client.stream = env_stream_connect(env, env_listener_address(listener),
                                       &side_ops, &client);
    side_write(&client, "over ther", 9);
    env_uv_run(env);
    ck_assert_mem_eq(client.bytes, "over ther", 9);
    ck_assert_ptr_eq(accepted_on, other);
    env_uv_stop(other);
    env_uv_thread_join(other);
    env_uv_free(other);
    env_listener_close(listener);
    sides_free();
}
END_TEST

static int n_lost;
static void accept_lost(void *arg, struct env_stream *stream)
{
    (void)arg;
    ck_assert_ptr_null(stream);
    n_lost++;
    env_uv_stop(env);
}

static void accept_to_lose(void *arg, struct env_stream *stream)
{
    take_descriptors(0);
    env_stream_move(stream, env, accept_lost, arg);
    give_descriptors();
}

/* Whoever waits for it is told. */
START_TEST(test_stream__finds_no_descriptor_to_move)
{
    struct env_listener *listener;
    side_init(&client);
    n_lost = 0;
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", accept_to_lose, NULL, &listener),
        ERR_OK);
    client.stream = env_stream_connect(env, env_listener_address(listener),
                                       &side_ops, &client);
    while (n_lost == 0 || !client.closed) {
        env_uv_run(env);
    }
    ck_assert_int_eq(n_lost, 1);
    env_listener_close(listener);
    mem_free(client.bytes);
}
END_TEST

/* ---- signals ------------------------------------------------------------- */
static void on_signal(void *arg, int signo)
{
    *(int *)arg = signo;
    env_uv_stop(env);
}

START_TEST(test_signal__is_called_back)
{
    int seen = 0;
    env_uv_free(env);
    struct env_uv_options options = {.on_signal = on_signal, .arg = &seen};
    env = env_uv_new(&options);
    kill(getpid(), SIGTERM);
    env_uv_run(env);
    ck_assert_int_eq(seen, SIGTERM);
}
END_TEST

START_TEST(test_fatal__ends_the_process)
{
    env_fatal(env, "the disk said %s", "no");
}
END_TEST

/* ---- log ----------------------------------------------------------------- */
/* What the sink writes to standard error for a line. */
static const char *logged(const char *line)
{
    static char text[4096];
    int ends[2], was = dup(STDERR_FILENO);
    ck_assert_int_eq(pipe(ends), 0);
    ck_assert_int_ge(dup2(ends[1], STDERR_FILENO), 0);
    env_uv_log_sink(NULL, LOG_WARN, "test", line);
    ck_assert_int_ge(dup2(was, STDERR_FILENO), 0);
    ssize_t n = read(ends[0], text, sizeof text - 1);
    ck_assert_int_gt(n, 0);
    text[n] = '\0';
    close(ends[0]);
    close(ends[1]);
    close(was);
    return strstr(text, " level=");
}

START_TEST(test_log__words_are_quoted)
{
    char line[LIMIT_LOG_LINE];
    ck_assert_str_eq(logged("it is so node=7 why=\"x\""),
                     " level=warn component=test msg=\"it is so\" node=7 "
                     "why=\"x\"\n");
    ck_assert_str_eq(logged("that n == 0, and m = 7 a=b=c"),
                     " level=warn component=test "
                     "msg=\"that n == 0, and m = 7\" a=b=c\n");
    ck_assert_str_eq(logged("a.b=7 in \"f\" is too much"),
                     " level=warn component=test "
                     "msg=\"a.b=7 in \\\"f\\\" is too much\"\n");
    ck_assert_str_eq(logged("unknown key \"a\\b\""),
                     " level=warn component=test "
                     "msg=\"unknown key \\\"a\\\\b\\\"\"\n");
    ck_assert_str_eq(logged("two\nlines id=a\nb"),
                     " level=warn component=test msg=\"two?lines\" id=a?b\n");
    memset(line, '"', sizeof line - 1);
    line[sizeof line - 1] = '\0';
    const char *text = logged(line);
    ck_assert_uint_gt(strlen(text), 2 * (sizeof line - 1));
    ck_assert_str_eq(text + strlen(text) - 4, "\\\"\"\n");
}
END_TEST

static char told[LIMIT_LOG_LINE];
static void keep_told(void *arg, enum log_level level, const char *component,
                      const char *line)
{
    (void)arg;
    (void)level;
    (void)component;
    snprintf(told, sizeof told, "%s", line);
    env_uv_stop(env);
}

/* Works for longer than a turn should, in the second turn. */
static void work_long(struct env_timer *timer)
{
    uint64_t cpu = (uint64_t)clock();
    while ((uint64_t)clock() - cpu < 40 * CLOCKS_PER_SEC / 1000) {
    }
    env_timer_start(timer, 1000); /* the line may come a second later */
}

START_TEST(test_turn__a_long_one_is_told)
{
    struct env_timer timer;
    unsigned ms = 0, work_ms = 0, n = 0;
    log_set_sink(keep_told, NULL);
    env_timer_init(env, &timer, work_long, NULL);
    env_timer_start(&timer, 10);
    env_uv_run(env);
    log_set_sink(NULL, NULL);
    const char *numbers = strstr(told, "shard=0 ");
    ck_assert_ptr_nonnull(numbers);
    ck_assert_int_eq(
        sscanf(numbers, "shard=0 ms=%u work_ms=%u turns=%u", &ms, &work_ms, &n),
        3);
    ck_assert_uint_ge(ms, 39);
    ck_assert_uint_ge(work_ms, 39);
    ck_assert_uint_eq(n, 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("env_uv");
    TCase *tc = tcase_create("env_uv");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_set_timeout(tc, 20);
    tcase_add_test(tc, test_timers__fire_in_order_of_due_then_start);
    tcase_add_test(tc, test_timers__zero_delay_restart_lets_the_loop_turn);
    tcase_add_test(tc, test_timers__heap_keeps_order_under_random_changes);
    tcase_add_test(tc, test_timers__a_long_start_is_not_counted);
    tcase_add_test(tc, test_random__differs);
    tcase_add_test(tc, test_post__arrives_in_order_from_another_thread);
    tcase_add_test(tc, test_work__both_pools);
    tcase_add_test(tc, test_work__some_hang);
    tcase_add_test(tc, test_work__network_waits_leave_every_worker_free);
    tcase_add_test(tc, test_work__pools_follow_the_number_of_shards);
    tcase_add_loop_test(tc, test_work__reads_do_not_wait_for_busy_workers, 0,
                        2);
    tcase_add_loop_test(tc, test_work__a_hung_disk_delays_no_other_reads, 0, 2);
    tcase_add_test(tc, test_file__open_read_write);
    tcase_add_test(tc, test_file__many_pieces);
    tcase_add_loop_test(tc, test_file__batch, 0, 3);
    tcase_add_test(tc, test_file__time);
    tcase_add_test(tc, test_file__direct);
    tcase_add_loop_test(tc, test_file__unlink_large, 0, 3);
    tcase_add_test(tc, test_file__write_whole_and_read_whole);
    tcase_add_test(tc, test_dir__make_list_remove_lock);
    tcase_add_test(tc, test_dir__several_are_prepared_together);
    tcase_add_test(tc, test_file__no_descriptor_is_a_shortage);
    tcase_add_test(tc, test_stream__ten_megabytes_there_and_back);
    tcase_add_test(tc, test_stream__wraps_another);
    tcase_add_test(tc, test_stream__pause_and_resume);
    tcase_add_test(tc, test_stream__refused_and_malformed);
    tcase_add_test(tc, test_stream__name_is_looked_up);
    tcase_add_test(tc, test_stream__reset);
    tcase_add_test(tc, test_listen__errors);
    tcase_add_test(tc, test_listen__any_address_is_of_both_families);
    tcase_add_test(tc, test_listen__in_the_file_system);
    tcase_add_test(tc, test_stream__moves_to_another_shard);
    tcase_add_test(tc, test_stream__finds_no_descriptor_to_move);
    tcase_add_test(tc, test_signal__is_called_back);
    tcase_add_test(tc, test_log__words_are_quoted);
    tcase_add_test(tc, test_turn__a_long_one_is_told);
    tcase_add_exit_test(tc, test_fatal__ends_the_process, 70);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}

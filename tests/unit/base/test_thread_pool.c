/* The thread pool: limits, cancellation, and closing while a job hangs. */
#include <semaphore.h>

#include "base/env/threads/thread_pool.h"
#include "tests/unit/support/runner/test.h"

#define LONG_MS 60000 /* longer than the test's timeout */

static struct thread_pool pool;
static struct env_work jobs[4];
static sem_t started, gate, closed;
static struct env_work *_Atomic last_started;
static atomic_int n_ran, n_exited;

/* Hangs until the test posts `gate`. */
static void run(struct env_work *job)
{
    last_started = job;
    n_ran++;
    sem_post(&started);
    sem_wait(&gate);
}

static void count_exit(void)
{
    n_exited++;
}

static void on_closed(void *arg)
{
    sem_post(arg);
}

static void setup(void)
{
    pool = (struct thread_pool){.run = run,
                                .size = 1,
                                .before_thread_exit = count_exit,
                                THREAD_POOL_INIT};
    n_ran = n_exited = 0;
    sem_init(&started, 0, 0);
    sem_init(&gate, 0, 0);
    sem_init(&closed, 0, 0);
}

static void start(struct env_work *job)
{
    ck_assert(thread_pool_submit(&pool, job));
    sem_wait(&started);
}

/* Lets `n` jobs finish, and waits until every thread has exited. */
static void finish(int n)
{
    while (n-- > 0) {
        sem_post(&gate);
    }
    thread_pool_close(&pool, LONG_MS, on_closed, &closed);
    ck_assert_int_eq(sem_trywait(&closed), 0);
}

TEST_CASE("thread_pool", .timeout = 30, .setup = setup);

TEST(test_unused__starts_no_thread)
{
    ck_assert(!thread_pool_grow_if_stuck(&pool, 0, 1));
    thread_pool_wait(&pool, LONG_MS);
    finish(0);
    ck_assert_int_eq(n_exited, 0);
}

/* Cancels the first, the middle or the last of the queue. */
TEST(test_cancel__keeps_the_order_of_the_others, 1, 4)
{
    struct env_work *cancelled = &jobs[_i];
    start(&jobs[0]);
    for (int i = 1; i < 4; i++) {
        ck_assert(thread_pool_submit(&pool, &jobs[i]));
    }
    ck_assert(!thread_pool_cancel(&pool, &jobs[0]));
    ck_assert(thread_pool_cancel(&pool, cancelled));
    ck_assert(!thread_pool_cancel(&pool, cancelled));
    ck_assert(thread_pool_submit(&pool, cancelled));
    for (int i = 1; i < 4; i++) {
        sem_post(&gate);
        sem_wait(&started);
        ck_assert_ptr_eq(last_started,
                         i == 3 ? cancelled : &jobs[i < _i ? i : i + 1]);
    }
    finish(1);
    ck_assert_int_eq(n_ran, 4);
    ck_assert_int_eq(n_exited, 1);
}

TEST(test_no_queue__rejects_a_job_beyond_the_size)
{
    pool.no_queue = true;
    start(&jobs[0]);
    ck_assert(!thread_pool_submit(&pool, &jobs[1]));
    finish(1);
    ck_assert_int_eq(n_ran, 1);
}

TEST(test_no_thread__rejects_the_job)
{
    pool.stack_bytes = SIZE_MAX / 2;
    ck_assert(!thread_pool_submit(&pool, &jobs[0]));
    pool.stack_bytes = 0;
    start(&jobs[1]);
    finish(1);
    ck_assert_int_eq(n_ran, 1);
}

TEST(test_idle__threads_exit_and_start_again, 0, 2)
{
    pool.idle_ms = (uint64_t)_i;
    for (int i = 1; i <= 2; i++) {
        start(&jobs[0]);
        sem_post(&gate);
        thread_pool_wait(&pool, LONG_MS);
        ck_assert_int_eq(n_exited, i);
    }
    finish(0);
}

TEST(test_stuck__adds_a_limited_number_of_threads)
{
    start(&jobs[0]);
    ck_assert(thread_pool_submit(&pool, &jobs[1]));
    ck_assert(thread_pool_submit(&pool, &jobs[2]));
    ck_assert(thread_pool_grow_if_stuck(&pool, LONG_MS, 2));
    ck_assert(thread_pool_grow_if_stuck(&pool, 0, 1));
    sem_wait(&started);
    ck_assert(thread_pool_grow_if_stuck(&pool, 0, 1));
    ck_assert(thread_pool_cancel(&pool, &jobs[2]));
    finish(2);
    ck_assert_int_eq(n_exited, 2);
}

TEST(test_close__is_completed_by_a_thread_that_hung)
{
    pool.idle_ms = THREAD_POOL_FOREVER;
    start(&jobs[0]);
    thread_pool_close(&pool, 1, on_closed, &closed);
    ck_assert_int_eq(sem_trywait(&closed), -1);
    sem_post(&gate);
    sem_wait(&closed);
    ck_assert_int_eq(n_exited, 1);
}

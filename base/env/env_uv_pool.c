/* The worker threads that all envs of a process share (ENV_POOL_IO).
 *
 * A few threads run jobs in FIFO order. A hung disk blocks every thread that
 * touches it. So when jobs are waiting and none has started for a while, a
 * thread is added, up to THREADS_MAX, and jobs for other disks continue. */
#include <pthread.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/env_uv_impl.h"

#define THREADS_MAX 64
#define STUCK_MS 300
#define NS_OF_MS UINT64_C(1000000)

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t wake;  /* signalled when a job is queued */
    pthread_cond_t ended; /* signalled when an env's last job finishes */
    struct env_work *first, *last;
    unsigned n_threads, n_idle;
    atomic_uint n_waiting;
    atomic_ullong taken_ns; /* when a job or a thread last started */
} pool = {.mutex = PTHREAD_MUTEX_INITIALIZER,
          .wake = PTHREAD_COND_INITIALIZER,
          .ended = PTHREAD_COND_INITIALIZER};

static _Thread_local bool in_pool; /* this thread is counted in n_threads */

/* Called with the mutex held. Returns NULL if this thread should exit. */
static struct env_work *next_work(void)
{
    while (pool.first == NULL) {
        if (pool.n_idle >= ENV_UV_THREADS) {
            return NULL;
        }
        pool.n_idle++;
        pthread_cond_wait(&pool.wake, &pool.mutex);
        pool.n_idle--;
    }
    struct env_work *work = pool.first;
    pool.first = work->next;
    atomic_fetch_sub(&pool.n_waiting, 1);
    atomic_store(&pool.taken_ns, uv_hrtime());
    return work;
}

static void *thread_main(void *arg)
{
    struct env_work *work;
    pthread_mutex_lock(&pool.mutex);
    in_pool = true;
    while (in_pool && (work = next_work()) != NULL) {
        struct uv_env *env = uv_env_of(work->env);
        pthread_mutex_unlock(&pool.mutex);
        work->run(work);
        uv_work_ran(env, work);
        pthread_mutex_lock(&pool.mutex);
        if (--env->n_pooled == 0) { /* `env` may be freed from now on */
            pthread_cond_broadcast(&pool.ended);
        }
    }
    pool.n_threads -= in_pool;
    pthread_mutex_unlock(&pool.mutex);
    return arg;
}

/* Called with the mutex held. */
static void thread_add(void)
{
    pthread_t thread;
    atomic_store(&pool.taken_ns, uv_hrtime());
    if (pthread_create(&thread, NULL, thread_main, NULL) == 0) {
        pthread_detach(thread);
        pool.n_threads++;
    }
    ASSERT(pool.n_threads > 0); /* without a thread, no job would ever run */
}

void env_worker_leave_pool(void)
{
    pthread_mutex_lock(&pool.mutex);
    unsigned before = pool.n_threads;
    if (in_pool) {
        thread_add();
        /* This thread stays in the pool if no replacement could be created. */
        in_pool = pool.n_threads == before;
        pool.n_threads = before;
    }
    pthread_mutex_unlock(&pool.mutex);
}

void uv_pool_submit(struct uv_env *env, struct env_work *work)
{
    work->next = NULL;
    pthread_mutex_lock(&pool.mutex);
    env->n_pooled++;
    if (pool.first == NULL) {
        pool.first = work;
    } else {
        pool.last->next = work;
    }
    pool.last = work;
    unsigned waiting = atomic_fetch_add(&pool.n_waiting, 1) + 1;
    if (waiting > pool.n_idle && pool.n_threads < ENV_UV_THREADS) {
        thread_add();
    }
    pthread_cond_signal(&pool.wake);
    pthread_mutex_unlock(&pool.mutex);
}

uint64_t uv_pool_look(void)
{
    if (atomic_load(&pool.n_waiting) == 0) {
        return UINT64_MAX;
    }
    uint64_t taken_ns = atomic_load(&pool.taken_ns), now_ns = uv_hrtime();
    if (now_ns < taken_ns + STUCK_MS * NS_OF_MS) {
        return STUCK_MS;
    }
    pthread_mutex_lock(&pool.mutex);
    /* Check again, because another loop may have just added a thread. */
    if (pool.first != NULL && pool.n_idle == 0 &&
        pool.n_threads < THREADS_MAX &&
        atomic_load(&pool.taken_ns) == taken_ns) {
        thread_add();
    }
    pthread_mutex_unlock(&pool.mutex);
    return STUCK_MS;
}

void uv_pool_leave(struct uv_env *env)
{
    pthread_mutex_lock(&pool.mutex);
    while (env->n_pooled > 0) {
        pthread_cond_wait(&pool.ended, &pool.mutex);
    }
    pthread_mutex_unlock(&pool.mutex);
}

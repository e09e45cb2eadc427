/* The worker threads that all envs of a process share. One pool runs the jobs
 * of ENV_POOL_IO. Another runs those of env_read_submit, which therefore never
 * queue behind a write or an fsync, and a third those of env_long_submit. Each
 * disk has a pool for its reads.
 *
 * In each, a few threads per shard run jobs in FIFO order. A hung disk blocks
 * every thread that touches it. So when jobs are waiting and none has started
 * for a while, a thread is added, up to EXTRA_THREADS_MAX, and jobs for other
 * disks continue. Long computations get no further threads, because they wait
 * only for the CPU. */
#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/env_thread.h"
#include "base/env/env_uv_impl.h"
#include "base/env/threads/thread_pool.h"

#define THREADS_MAX 64
#define EXTRA_THREADS_MAX 60
#define STUCK_MS 300

static void run_work(struct env_work *work);

#define WORKER_POOL(threads)                                                \
    {                                                                       \
        .run = run_work, .size = (threads), .idle_ms = THREAD_POOL_FOREVER, \
        THREAD_POOL_INIT                                                    \
    }

static struct thread_pool io_pool = WORKER_POOL(ENV_UV_THREADS);
static struct thread_pool read_pool = WORKER_POOL(ENV_UV_THREADS);
static struct thread_pool long_pool = WORKER_POOL(ENV_UV_THREADS);
static struct disk_pool {
    struct thread_pool pool;
    uint32_t name_crc;
} disk_pools[LIMIT_DATA_DIRS];
static atomic_uint n_disk_pools;
static unsigned pool_size = ENV_UV_THREADS;
/* Protects pool_size, the creation of disk pools, and waits for `ended`. */
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* Signalled when an env's last job finishes. */
static pthread_cond_t ended = PTHREAD_COND_INITIALIZER;

static void run_work(struct env_work *work)
{
    struct uv_env *env = uv_env_of(work->env);
    work->run(work);
    uv_work_ran(env, work);
    if (--env->n_pooled == 0) { /* `env` may be freed from now on */
        pthread_mutex_lock(&mutex);
        pthread_cond_broadcast(&ended);
        pthread_mutex_unlock(&mutex);
    }
}

unsigned env_uv_pool_threads(unsigned n_shards)
{
    unsigned n = ENV_UV_THREADS * n_shards;
    return n < THREADS_MAX ? n : THREADS_MAX;
}

void env_uv_pools_resize(unsigned n)
{
    ASSERT(n >= ENV_UV_THREADS && n <= THREADS_MAX);
    pthread_mutex_lock(&mutex);
    pool_size = n;
    thread_pool_resize(&io_pool, n);
    thread_pool_resize(&read_pool, n);
    thread_pool_resize(&long_pool, n);
    for (unsigned i = 0; i < n_disk_pools; i++) {
        thread_pool_resize(&disk_pools[i].pool, n);
    }
    pthread_mutex_unlock(&mutex);
}

void env_worker_leave_pool(void)
{
    thread_pool_leave();
}

/* Uses the common read pool if `pool` cannot have a thread, unless it is the
 * pool for writes. */
static void submit(struct thread_pool *pool, struct uv_env *env,
                   struct env_work *work)
{
    env->n_pooled++;
    bool accepted = thread_pool_submit(pool, work) ||
                    (pool != &io_pool && thread_pool_submit(&read_pool, work));
    ASSERT(accepted); /* without a thread, no job would ever run */
}

void uv_pool_submit(struct uv_env *env, struct env_work *work)
{
    submit(&io_pool, env, work);
}

void uv_pool_submit_read(struct env *env, struct env_work *work)
{
    submit(&read_pool, uv_env_of(env), work);
}

void uv_pool_submit_long(struct env *env, struct env_work *work)
{
    submit(&long_pool, uv_env_of(env), work);
}

/* Needs no mutex: a pool is counted only once it is initialized. */
static struct thread_pool *find_disk_pool(uint32_t name_crc)
{
    for (unsigned i = 0, n = atomic_load(&n_disk_pools); i < n; i++) {
        if (disk_pools[i].name_crc == name_crc) {
            return &disk_pools[i].pool;
        }
    }
    return NULL;
}

/* Returns the common read pool if there are too many disks. */
static struct thread_pool *pool_of_disk(const char *disk)
{
    uint32_t crc = crc32c(0, disk, strlen(disk));
    struct thread_pool *pool = find_disk_pool(crc);
    if (pool == NULL) {
        pthread_mutex_lock(&mutex);
        if (find_disk_pool(crc) == NULL && n_disk_pools < LIMIT_DATA_DIRS) {
            disk_pools[n_disk_pools] =
                (struct disk_pool){WORKER_POOL(pool_size), crc};
            n_disk_pools++;
        }
        pthread_mutex_unlock(&mutex);
        pool = find_disk_pool(crc);
    }
    return pool != NULL ? pool : &read_pool;
}

void uv_pool_submit_disk_read(struct env *env, const char *disk,
                              struct env_work *work)
{
    submit(pool_of_disk(disk), uv_env_of(env), work);
}

/* Returns whether jobs are waiting. */
static bool look(struct thread_pool *pool)
{
    return thread_pool_grow_if_stuck(pool, STUCK_MS, EXTRA_THREADS_MAX);
}

uint64_t uv_pool_look(void)
{
    bool waits = look(&io_pool);
    waits |= look(&read_pool);
    for (unsigned i = 0; i < n_disk_pools; i++) {
        waits |= look(&disk_pools[i].pool);
    }
    return waits ? STUCK_MS : UINT64_MAX;
}

void uv_pool_leave(struct uv_env *env)
{
    pthread_mutex_lock(&mutex);
    while (env->n_pooled > 0) {
        pthread_cond_wait(&ended, &mutex);
    }
    pthread_mutex_unlock(&mutex);
}

/* Batches of file operations that run in parallel (env_file_batch).
 *
 * With io_uring, one system call submits a batch and waits for it. Where the
 * kernel or a container's seccomp profile forbids io_uring, helper threads make
 * the blocking calls. Everything here is created at the first batch, and
 * belongs to the WAL's thread. */
#include <errno.h>
#include <liburing.h>
#include <pthread.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/env_uv_impl.h"
#include "base/mem.h"

/* The maximum number of helper threads. The calling thread runs operations
 * too. */
#define HELPERS_MAX 15
#define HELPER_STACK_BYTES ((size_t)256 << 10)

struct uv_batch {
    bool has_ring;
    struct io_uring ring;

    pthread_t helpers[HELPERS_MAX];
    unsigned n_helpers;
    pthread_mutex_t mutex; /* protects the fields below */
    pthread_cond_t started, finished;
    struct env_file_op *ops;
    unsigned n_ops, n_taken, n_done;
    bool stopping;
};

/* ---- io_uring ------------------------------------------------------------ */
/* Opens an io_uring, and returns 0 or an errno. Requires Linux 5.12 or later,
 * where io_uring's workers are threads of this process and share its limits. */
static int ring_open(struct io_uring *ring)
{
    struct io_uring_params params = {0};
    int status = io_uring_queue_init_params(ENV_BATCH_MAX, ring, &params);
    if (status == 0 && (params.features & IORING_FEAT_NATIVE_WORKERS) == 0) {
        io_uring_queue_exit(ring);
        return ENOSYS;
    }
    return -status;
}

static void ring_prepare(struct io_uring *ring, struct env_file_op *op)
{
    struct io_uring_sqe *sqe = io_uring_get_sqe(ring);
    ASSERT(sqe != NULL);
    if (op->size == 0) {
        io_uring_prep_fsync(sqe, uv_file_fd(op->file), IORING_FSYNC_DATASYNC);
    } else {
        io_uring_prep_write(sqe, uv_file_fd(op->file), op->data, op->size,
                            op->offset);
    }
    io_uring_sqe_set_data(sqe, op);
}

/* Handles an io_uring completion. A failed or short write is retried with a
 * blocking call, which reports the cause. A failed fsync is never retried,
 * because the retry could succeed although data was lost. */
static void ring_complete(struct env_file_op *op, int result)
{
    if (result == (int)op->size) {
        op->status = ERR_OK;
        op->file->env->bytes_counted += op->file->counts_writes ? op->size : 0;
    } else if (op->size == 0) {
        op->status = result == -ENOSPC ? ERR_NOSPACE : ERR_IO;
    } else {
        env_file_op_run(op);
    }
}

static bool needs_blocking_call(const struct env_file_op *op)
{
    return op->durable || op->blocks;
}

/* Queues the operations that need no blocking call, and runs the others.
 * Returns the number queued. */
static unsigned ring_start(struct io_uring *ring, struct env_file_op *ops,
                           unsigned n)
{
    unsigned n_queued = 0;
    for (unsigned i = 0; i < n; i++) {
        if (!needs_blocking_call(&ops[i])) {
            ring_prepare(ring, &ops[i]);
            n_queued++;
        }
    }
    for (unsigned i = 0; i < n; i++) {
        if (needs_blocking_call(&ops[i])) {
            /* On failure, ring_run submits the remaining operations. */
            (void)io_uring_submit(ring);
            env_file_op_run(&ops[i]);
        }
    }
    return n_queued;
}

static void ring_run(struct env *env, struct io_uring *ring,
                     struct env_file_op *ops, unsigned n)
{
    n = ring_start(ring, ops, n);
    while (n > 0) {
        struct io_uring_cqe *cqe;
        int status = io_uring_submit_and_wait(ring, n);
        if (status < 0 && status != -EINTR && status != -EAGAIN) {
            env_fatal(env, "io_uring failed: %s; set io.uring.enable=false",
                      strerror(-status));
        }
        for (; io_uring_peek_cqe(ring, &cqe) == 0; n--) {
            ring_complete(io_uring_cqe_get_data(cqe), cqe->res);
            io_uring_cqe_seen(ring, cqe);
        }
    }
}

/* ---- threads ------------------------------------------------------------- */
/* Runs the batch's unclaimed operations. Called with the mutex held. */
static void run_available(struct uv_batch *b)
{
    while (b->n_taken < b->n_ops) {
        struct env_file_op *op = &b->ops[b->n_taken++];
        pthread_mutex_unlock(&b->mutex);
        env_file_op_run(op);
        pthread_mutex_lock(&b->mutex);
        if (++b->n_done == b->n_ops) {
            pthread_cond_signal(&b->finished);
        }
    }
}

static void *helper_main(void *arg)
{
    struct uv_batch *b = arg;
    pthread_mutex_lock(&b->mutex);
    for (run_available(b); !b->stopping; run_available(b)) {
        pthread_cond_wait(&b->started, &b->mutex);
    }
    pthread_mutex_unlock(&b->mutex);
    return NULL;
}

/* Starts up to `wanted` helper threads. Failure to create a thread is ignored,
 * because it only makes batches slower. */
static void helpers_start(struct uv_batch *b, unsigned wanted)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, HELPER_STACK_BYTES);
    while (b->n_helpers < wanted && b->n_helpers < HELPERS_MAX &&
           pthread_create(&b->helpers[b->n_helpers], &attributes, helper_main,
                          b) == 0) {
        b->n_helpers++;
    }
    pthread_attr_destroy(&attributes);
}

static void threads_run(struct uv_batch *b, struct env_file_op *ops, unsigned n)
{
    helpers_start(b, n - 1);
    pthread_mutex_lock(&b->mutex);
    b->ops = ops;
    b->n_ops = n;
    b->n_taken = b->n_done = 0;
    pthread_mutex_unlock(&b->mutex);
    for (unsigned i = 1; i < n; i++) {
        pthread_cond_signal(&b->started);
    }
    pthread_mutex_lock(&b->mutex);
    run_available(b);
    while (b->n_done < n) {
        pthread_cond_wait(&b->finished, &b->mutex);
    }
    pthread_mutex_unlock(&b->mutex);
}

/* ---- life cycle ---------------------------------------------------------- */
static struct uv_batch *batch_new(const struct env_uv_options *options)
{
    struct uv_batch *b = mem_zalloc(sizeof *b);
    int error = options->io_uring ? ring_open(&b->ring) : 0;
    b->has_ring = options->io_uring && error == 0;
    pthread_mutex_init(&b->mutex, NULL);
    pthread_cond_init(&b->started, NULL);
    pthread_cond_init(&b->finished, NULL);
    if (error != 0) {
        log_info("disk",
                 "parallel writes use threads, because io_uring is not "
                 "available: %s shard=%u",
                 strerror(error), options->shard);
    } else {
        log_info("disk", "parallel writes use %s shard=%u",
                 b->has_ring ? "io_uring" : "threads", options->shard);
    }
    return b;
}

/* Whether the batch has more than one blocking call. Such a batch avoids
 * io_uring, because ring_start would run them sequentially. */
static bool has_several_blocking(const struct env_file_op *ops, unsigned n)
{
    unsigned n_blocking = 0;
    for (unsigned i = 0; i < n; i++) {
        n_blocking += needs_blocking_call(&ops[i]);
    }
    return n_blocking > 1;
}

void uv_file_batch(struct env *base, struct env_file_op *ops, unsigned n)
{
    struct uv_env *env = uv_env_of(base);
    if (env->batch == NULL) {
        env->batch = batch_new(&env->options);
    }
    if (env->batch->has_ring && !has_several_blocking(ops, n)) {
        ring_run(base, &env->batch->ring, ops, n);
    } else {
        threads_run(env->batch, ops, n);
    }
}

void uv_batch_free(struct uv_batch *b)
{
    if (b == NULL) {
        return;
    }
    pthread_mutex_lock(&b->mutex);
    b->stopping = true;
    pthread_cond_broadcast(&b->started);
    pthread_mutex_unlock(&b->mutex);
    for (unsigned i = 0; i < b->n_helpers; i++) {
        pthread_join(b->helpers[i], NULL);
    }
    if (b->has_ring) {
        io_uring_queue_exit(&b->ring);
    }
    pthread_cond_destroy(&b->finished);
    pthread_cond_destroy(&b->started);
    pthread_mutex_destroy(&b->mutex);
    mem_free(b);
}

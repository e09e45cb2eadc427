/* A step waits in its class's queue. Whichever shard ends a step grants the
 * next ones, and posts each to its own shard. That shard sits out any pause,
 * and gives the step to a worker. The mutex is never held during a callback. */
#include "base/env/scheduler/io_scheduler.h"

#include <pthread.h>
#include <stdatomic.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/scheduler/io_policy.h"
#include "base/env/scheduler/io_slice.h"
#include "base/env/scheduler/rate_limit.h"
#include "base/env/stored_file.h"
#include "base/mem.h"

#define NS_PER_MS UINT64_C(1000000)
/* A waiting step checks this often whether the running ones hang. */
#define CHECK_MS 500
#define SCRUB_SAVED_MS 250

enum step_state { STEP_QUEUED, STEP_PAUSED, STEP_RUNNING };

struct io_step {
    struct io_step *prev, *next;
    struct io_scheduler *scheduler;
    struct env *env;
    struct env_work *job; /* the caller's */
    const char *disk;     /* whose read threads run it; NULL: ENV_POOL_IO */
    struct io_grant grant;
    enum step_state state; /* as its own shard knows it */
    uint64_t queued_ns, begun_ns, bytes;
    struct env_work work;
    struct env_post post;
    struct env_timer timer;
};

struct io_scheduler {
    pthread_mutex_t mutex;
    struct io_policy policy;
    struct io_step *queues[IO_CLASSES];
    struct io_class_stats stats[IO_CLASSES];
    _Atomic uint64_t commits, commit_bytes;
    atomic_bool stopped;
    struct rate_limit *scrub_limit;
};

static void grant_steps(struct io_scheduler *s, struct env *env);

/* ---- running a step ------------------------------------------------------ */
static void submit_to_worker(struct env *env, const char *disk,
                             struct env_work *work)
{
    if (disk != NULL) {
        env_disk_read_submit(env, disk, work);
    } else {
        env_work_submit(env, ENV_POOL_IO, work);
    }
}

static void step_run(struct env_work *work)
{
    struct io_step *step = work->arg;
    io_slices_begin((size_t)step->grant.slice_bytes);
    step->job->run(step->job);
    step->bytes = io_slices_end();
}

static void step_done(struct env_work *work)
{
    struct io_step *step = work->arg;
    struct io_scheduler *s = step->scheduler;
    struct io_class_stats *stats = &s->stats[step->grant.io_class];
    uint64_t now_ns = env_now_ns(step->env);
    ASSERT(env_is_current(step->env));
    ASSERT(step->state == STEP_RUNNING && !env_timer_running(&step->timer));
    /* After a stop, the last `done` may free the scheduler. Otherwise it comes
     * first, so that the job's next step competes for this turn. */
    bool stopped = s->stopped;
    step->job->done(step->job);
    if (!stopped) {
        pthread_mutex_lock(&s->mutex);
        if (!s->stopped) {
            io_policy_done(&s->policy, &step->grant, now_ns,
                           now_ns - step->begun_ns, step->bytes);
        }
        stats->steps++;
        stats->bytes += step->bytes;
        stats->wait_ns += step->begun_ns - step->queued_ns;
        pthread_mutex_unlock(&s->mutex);
        grant_steps(s, step->env);
    }
    mem_free(step);
}

static void step_begin(struct io_step *step)
{
    ASSERT(step->state != STEP_RUNNING);
    env_timer_stop(&step->timer);
    step->state = STEP_RUNNING;
    step->begun_ns = env_now_ns(step->env);
    submit_to_worker(step->env, step->disk, &step->work);
}

static void step_granted(struct env_post *post)
{
    struct io_step *step = post->arg;
    uint64_t now_ns = env_now_ns(step->env);
    ASSERT(step->state == STEP_QUEUED);
    if (step->grant.start_ns < now_ns + NS_PER_MS) {
        step_begin(step);
        return;
    }
    step->state = STEP_PAUSED;
    env_timer_start(&step->timer, (step->grant.start_ns - now_ns) / NS_PER_MS);
}

static void step_tick(struct env_timer *timer)
{
    struct io_step *step = timer->arg;
    if (step->state == STEP_PAUSED) {
        step_begin(step);
        return;
    }
    ASSERT(step->state == STEP_QUEUED);
    env_timer_start(timer, CHECK_MS);
    grant_steps(step->scheduler, step->env);
}

/* ---- queues -------------------------------------------------------------- */
static bool next_grant(struct io_scheduler *s, uint64_t now_ns,
                       struct io_grant *out)
{
    if (!s->stopped) {
        return io_policy_next(&s->policy, now_ns, out);
    }
    for (enum io_class c = IO_FIRST_SCHEDULED; c < IO_CLASSES; c++) {
        if (s->queues[c] != NULL) {
            *out = (struct io_grant){.io_class = c, .slice_bytes = SIZE_MAX};
            return true;
        }
    }
    return false;
}

static struct io_step *take_step(struct io_scheduler *s, uint64_t now_ns)
{
    struct io_step *step = NULL;
    struct io_grant grant;
    pthread_mutex_lock(&s->mutex);
    if (next_grant(s, now_ns, &grant)) {
        step = s->queues[grant.io_class];
        ASSERT(step != NULL);
        DL_DELETE(s->queues[grant.io_class], step);
        step->grant = grant;
    }
    pthread_mutex_unlock(&s->mutex);
    return step;
}

static void grant_steps(struct io_scheduler *s, struct env *env)
{
    struct io_step *step;
    while ((step = take_step(s, env_now_ns(env))) != NULL) {
        if (step->env == env) {
            step_granted(&step->post);
        } else {
            env_post(step->env, &step->post);
        }
    }
}

static struct io_step *submit(struct io_scheduler *s, enum io_class io_class,
                              const char *disk, struct env *env,
                              struct env_work *job)
{
    if (s == NULL) {
        submit_to_worker(env, disk, job);
        return NULL;
    }
    struct io_step *step = mem_alloc(sizeof *step);
    job->env = env;
    *step = (struct io_step){
        .scheduler = s,
        .env = env,
        .job = job,
        .disk = disk,
        .queued_ns = env_now_ns(env),
        .work = {.run = step_run, .done = step_done, .arg = step},
        .post = {.cb = step_granted, .arg = step}};
    env_timer_init(env, &step->timer, step_tick, step);
    pthread_mutex_lock(&s->mutex);
    DL_APPEND(s->queues[io_class], step);
    io_policy_add(&s->policy, io_class, step->queued_ns);
    pthread_mutex_unlock(&s->mutex);
    grant_steps(s, env);
    if (step->state == STEP_QUEUED) {
        env_timer_start(&step->timer, CHECK_MS);
    }
    return step;
}

void io_submit(struct io_scheduler *s, enum io_class io_class, struct env *env,
               struct env_work *work)
{
    submit(s, io_class, NULL, env, work);
}

const struct io_step *io_submit_read(struct io_scheduler *s, const char *disk,
                                     struct env *env, struct env_work *work)
{
    return submit(s, IO_CONSUME, disk, env, work);
}

bool io_step_is_waiting(const struct io_step *step)
{
    return step != NULL && step->state != STEP_RUNNING;
}

/* ---- commits, statistics and the life cycle ------------------------------ */
void io_note_commit(struct io_scheduler *s, uint64_t now_ns, uint64_t ns,
                    uint64_t bytes)
{
    if (s == NULL) {
        return;
    }
    s->commits++;
    s->commit_bytes += bytes;
    if (pthread_mutex_trylock(&s->mutex) == 0) { /* a sample may be lost */
        io_policy_commit(&s->policy, now_ns, ns, bytes);
        pthread_mutex_unlock(&s->mutex);
    }
}

struct rate_limit *io_scrub_limit(struct io_scheduler *s)
{
    return s->scrub_limit;
}

void io_scheduler_stats(struct io_scheduler *s, struct io_stats *out)
{
    pthread_mutex_lock(&s->mutex);
    for (int c = 0; c < IO_CLASSES; c++) {
        out->classes[c] = s->stats[c];
    }
    out->window_bytes = IO_SLICE_MIN * s->policy.depth / IO_DEPTH_ONE;
    pthread_mutex_unlock(&s->mutex);
    out->classes[IO_COMMIT] =
        (struct io_class_stats){.steps = s->commits, .bytes = s->commit_bytes};
}

struct io_scheduler *io_scheduler_new(uint64_t scrub_bytes_per_s)
{
    struct io_scheduler *s = mem_alloc(sizeof *s);
    *s = (struct io_scheduler){.mutex = PTHREAD_MUTEX_INITIALIZER};
    s->scrub_limit = rate_limit_new(scrub_bytes_per_s, SCRUB_SAVED_MS);
    io_policy_init(&s->policy);
    return s;
}

void io_scheduler_stop(struct io_scheduler *s, struct env *env)
{
    s->stopped = true;
    grant_steps(s, env);
}

void io_scheduler_free(struct io_scheduler *s)
{
    if (s != NULL) {
        rate_limit_free(s->scrub_limit);
        mem_free(s);
    }
}

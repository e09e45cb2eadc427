/* The rule that a serving event loop touches no file (env_forbid_files). Every
 * file operation passes through here. */
#include "base/assert.h"
#include "base/env/env_impl.h"
#include "base/env/env_thread.h"
#include "base/log/log.h"
#include "base/mem.h"

#define LOG_EVERY_MS 60000

static bool is_fatal;

void env_make_file_rule_fatal(void)
{
    is_fatal = true;
}

void env_forbid_files(struct env *env, bool forbidden)
{
    ASSERT(env_is_current(env));
    env->files_forbidden = forbidden;
}

/* The caller's event loop, if files are forbidden there. A file may belong to
 * another env than that loop's. */
static struct env *forbidding_loop(const struct env *env)
{
    struct env *loop = env->ops->calling_loop(env);
    return loop != NULL && loop->files_forbidden ? loop : NULL;
}

const struct env_ops *env_file_ops(const struct env *env, const char *what)
{
    struct env *loop = forbidding_loop(env);
    if (loop == NULL) {
        return env->ops;
    }
    if (env_now_ms(loop) >= loop->file_error_ms) {
        loop->file_error_ms = env_now_ms(loop) + LOG_EVERY_MS;
        log_error("shards",
                  "an event loop has blocked on a file, so a slow disk can "
                  "delay all its clients; report this defect operation=%s",
                  what);
    }
    if (is_fatal) {
        UNREACHABLE("a file operation in an event loop");
    }
    return env->ops;
}

static void close_run(struct env_work *work)
{
    env_file_close(work->arg);
}

static void close_done(struct env_work *work)
{
    mem_free(work);
}

/* A close can block: it may write, or free the blocks of a deleted file. */
bool env_file_close_elsewhere(struct env_file *file)
{
    struct env *loop = forbidding_loop(file->env);
    if (loop != NULL) {
        struct env_work *work = mem_alloc(sizeof *work);
        *work = (struct env_work){
            .run = close_run, .done = close_done, .arg = file};
        env_work_submit(loop, ENV_POOL_IO, work);
    }
    return loop != NULL;
}

#include "tools/client/loop.h"

#include <signal.h>

/* Restores the SIGPIPE handler after creating the loop, because `| head` must
 * still end a command. */
struct env *loop_env(void)
{
    static struct env *env;
    if (env == NULL) {
        sighandler_t before = signal(SIGPIPE, SIG_IGN);
        env = env_uv_new(
            &(struct env_uv_options){.no_shard = true, .every_address = true});
        signal(SIGPIPE, before);
    }
    return env;
}

void loop_run_until(const bool *done)
{
    sighandler_t before = signal(SIGPIPE, SIG_IGN);
    while (!*done) {
        env_uv_run(loop_env());
    }
    signal(SIGPIPE, before);
}

static void on_awake(struct env_timer *timer)
{
    *(bool *)timer->arg = true;
    env_uv_stop(loop_env());
}

void loop_sleep(int64_t ms)
{
    bool done = false;
    struct env_timer timer;
    env_timer_init(loop_env(), &timer, on_awake, &done);
    env_timer_start(&timer, ms > 0 ? (uint64_t)ms : 0);
    loop_run_until(&done);
}

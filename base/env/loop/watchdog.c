#include "base/env/loop/watchdog.h"

#include <stdatomic.h>

#include "base/env/env_impl.h"
#include "base/env/loop/client_sockets.h"
#include "base/log/log.h"
#include "base/mem.h"

/* Time is counted in ticks, so a pause of the whole process does not count. */
#define TICK_MS 500
#define STUCK_TICKS 10

struct watched {
    struct env *env;
    struct env_post ping;
    atomic_bool waits; /* the loop has not run the ping yet */
    unsigned ticks;    /* since it was posted */
};

struct watchdog {
    struct env_timer timer;
    unsigned n_shards;
    struct watched shards[];
};

bool env_is_stuck(const struct env *env)
{
    return env->stuck;
}

static void on_ping(struct env_post *post)
{
    struct watched *shard = post->arg;
    shard->env->stuck = false;
    shard->waits = false;
}

static void look(struct watched *shard, unsigned index)
{
    if (!shard->waits) {
        if (shard->ticks >= STUCK_TICKS) {
            log_warn("shards",
                     "the event loop is running again shard=%u stuck_ms=%u",
                     index, shard->ticks * TICK_MS);
        }
        shard->env->stuck = false;
        shard->ticks = 0;
        shard->waits = true;
        shard->ping = (struct env_post){.cb = on_ping, .arg = shard};
        env_post(shard->env, &shard->ping);
        return;
    }
    /* Until the loop is serving, it may block on its files. */
    if (!shard->env->files_forbidden || ++shard->ticks < STUCK_TICKS) {
        return;
    }
    if (shard->ticks == STUCK_TICKS) {
        log_error("shards",
                  "an event loop is stuck, so its clients are disconnected; "
                  "restart the broker if it does not recover shard=%u",
                  index);
    }
    shard->env->stuck = true;
    client_sockets_disconnect(shard->env);
}

static void tick(struct env_timer *timer)
{
    struct watchdog *w = timer->arg;
    for (unsigned i = 0; i < w->n_shards; i++) {
        look(&w->shards[i], i);
    }
    env_timer_start(timer, TICK_MS);
}

struct watchdog *watchdog_start(struct env *env, struct env *const *shards,
                                unsigned n_shards)
{
    struct watchdog *w = mem_zalloc(sizeof *w + n_shards * sizeof *w->shards);
    w->n_shards = n_shards;
    for (unsigned i = 0; i < n_shards; i++) {
        w->shards[i].env = shards[i];
    }
    env_timer_init(env, &w->timer, tick, w);
    env_timer_start(&w->timer, TICK_MS);
    return w;
}

void watchdog_free(struct watchdog *w)
{
    if (w != NULL) {
        env_timer_stop(&w->timer);
        mem_free(w);
    }
}

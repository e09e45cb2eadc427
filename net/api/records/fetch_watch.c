#include "net/api/records/fetch_watch.h"

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/mem.h"
#include "partition/waiters.h"

static void run_on(struct env *env, struct env_post *post,
                   void (*cb)(struct env_post *post), struct fetch_watch *w)
{
    *post = (struct env_post){.cb = cb, .arg = w};
    if (w->owner == w->all->env) {
        cb(post);
    } else {
        env_post(env, post);
    }
}

static void watch_fired(struct env_post *post)
{
    struct fetch_watch *w = post->arg;
    ASSERT(w->lent);
    w->lent = false;
    if (w->arg != NULL) {
        w->all->fired(w->arg);
    }
}

static void watch_woken(struct partition_waiter *waiter)
{
    struct fetch_watch *w = waiter->arg;
    w->partition = NULL;
    run_on(w->all->env, &w->fire_post, watch_fired, w);
}

struct fetch_watch *fetch_watch_new(struct fetch_watches *all,
                                    const struct partition_id *id,
                                    struct env *owner, void *arg)
{
    struct fetch_watch *w = mem_alloc(sizeof *w);
    *w = (struct fetch_watch){.all = all,
                              .id = *id,
                              .owner = owner,
                              .arg = arg,
                              .waiter = {.wake = watch_woken, .arg = w}};
    all->count++;
    return w;
}

static void watch_free(struct fetch_watch *w)
{
    struct fetch_watches *all = w->all;
    ASSERT(all->count > 0 && w->partition == NULL);
    mem_free(w);
    if (--all->count == 0 && all->emptied != NULL) {
        void (*emptied)(void *arg) = all->emptied;
        all->emptied = NULL;
        emptied(all->emptied_arg);
    }
}

static void watch_returned(struct env_post *post)
{
    watch_free(post->arg);
}

/* The home shard frees the watch, because `fire_post` may be in flight. Posts
 * keep their order. */
static void watch_recalled(struct env_post *post)
{
    struct fetch_watch *w = post->arg;
    fetch_watch_check(w);
    partition_unwait(&w->waiter);
    w->partition = NULL;
    run_on(w->all->env, &w->drop_post, watch_returned, w);
}

void fetch_watch_drop(struct fetch_watch *w)
{
    w->arg = NULL;
    if (w->lent) {
        run_on(w->owner, &w->drop_post, watch_recalled, w);
    } else {
        watch_free(w);
    }
}

static raft_term_t led_term(const struct partition *p)
{
    struct group_role role = partition_role(p);
    return role.is_leader ? role.term : (raft_term_t){0};
}

void fetch_watch_start(struct fetch_watch *w, struct partition *p)
{
    ASSERT(env_is_current(w->owner) && w->partition == NULL);
    w->partition = p;
    w->high_watermark = partition_high_watermark(p);
    w->last_stable = partition_last_stable(p);
    w->log_start = partition_log_start(p);
    w->led_term = led_term(p);
    partition_wait(p, &w->waiter);
}

void fetch_watch_check(const struct fetch_watch *w)
{
    const struct partition *p = w->partition;
    if (!assert_is_thorough() || p == NULL || waiters_are_signalled(p)) {
        return;
    }
    ASSERT(partition_high_watermark(p).v == w->high_watermark.v);
    ASSERT(partition_last_stable(p).v == w->last_stable.v);
    ASSERT(partition_log_start(p).v == w->log_start.v);
    ASSERT(led_term(p).v == w->led_term.v);
}

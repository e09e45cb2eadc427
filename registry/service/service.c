/* Calls, the shards' snapshots, and the service's life cycle. */
#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/codec/be.h"
#include "base/mem.h"
#include "metadata/registry/registry_topic.h"
#include "net/front.h"
#include "registry/service/limits.h"
#include "registry/service/service_impl.h"

/* How often deadlines and the metadata are checked. */
#define TICK_BUSY_MS 100
#define TICK_IDLE_MS 1000

static struct registry *registry_of(const struct broker_shard *s)
{
    return broker_shard(s->broker, 0)->clients->registry;
}

bool registry_is_started(const struct broker_shard *s)
{
    return registry_of(s) != NULL;
}

/* ---- snapshots ----------------------------------------------------------- */
static uint64_t part_of(const struct uuid *id)
{
    return get_u64(id->b);
}

void registry_publish(struct registry *r)
{
    ASSERT(env_is_current(r->shard->env) && r->follower.snapshot != NULL);
    for (unsigned i = 0; i < broker_n_shards(r->shard->broker); i++) {
        registry_state_release(atomic_exchange(
            &r->views[i].offered, registry_state_retain(r->follower.snapshot)));
    }
    atomic_store(&r->published_topic, part_of(&r->follower.topic));
    atomic_store(&r->loaded, true);
}

const struct registry_state *registry_current(struct broker_shard *s)
{
    struct registry *r = registry_of(s);
    struct view *view = &r->views[s->index];
    /* Only its own shard uses view->taken. */
    ASSERT(env_is_current(s->env));
    if (!atomic_load(&r->loaded)) {
        return NULL;
    }
    /* A restore or a link may have replaced the topic since the follower's last
     * step, and clients would cache what an id named in the old one. */
    const struct image_topic *topic =
        image_topic(s->image, r->topic_name, strlen(r->topic_name));
    if (topic != NULL &&
        part_of(&topic->id) != atomic_load(&r->published_topic)) {
        return NULL;
    }
    if (atomic_load(&view->offered) != NULL) {
        registry_state_release(view->taken);
        view->taken = atomic_exchange(&view->offered, NULL);
    }
    return view->taken;
}

/* ---- calls --------------------------------------------------------------- */
static void on_returned(struct env_post *post)
{
    struct pending *p = post->arg;
    struct registry_call *call = p->call;
    ASSERT(env_is_current(p->caller));
    arena_move(call->arena, &p->arena);
    call->error = p->decision.error;
    call->decision = p->decision;
    call->state = p->state;
    call->done(call);
    registry_state_release(p->state);
    mem_free(p);
}

static struct pending **queue_of(const struct pending *p)
{
    return p->write != NULL ? &p->registry->writes : &p->registry->syncs;
}

static void send_back(struct pending *p)
{
    ASSERT(p->registry->n_calls > 0);
    /* The writer works on the first queued write. */
    ASSERT(IMPLIES(p == p->registry->writes,
                   p->registry->writer.phase == WRITER_IDLE));
    DL_DELETE(*queue_of(p), p);
    p->registry->n_calls--;
    p->post = (struct env_post){.cb = on_returned, .arg = p};
    env_post(p->caller, &p->post);
}

void pending_finish(struct pending *p)
{
    ASSERT(p->state == NULL);
    p->state = registry_state_retain(p->registry->follower.snapshot);
    send_back(p);
}

void pending_fail(struct pending *p, enum registry_code code,
                  const char *format, ...)
{
    char message[512];
    va_list args;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    p->decision = (struct registry_decision){
        .error = {code, arena_strdup(&p->arena, message)}};
    p->registry->counters.failed_calls += code >= REGISTRY_STORE_ERROR;
    send_back(p);
}

bool pending_is_caught_up(const struct pending *p)
{
    return p->end >= 0 && p->registry->follower.next >= p->end &&
           atomic_load(&p->registry->loaded);
}

static void time_out(struct pending *p)
{
    const struct registry *r = p->registry;
    const char *outcome = p->sent ? " The change may still take effect." : "";
    if (r->closing) {
        pending_fail(p, p->sent ? REGISTRY_TIMEOUT : REGISTRY_NO_LEADER,
                     "The broker is stopping. Use another broker.%s", outcome);
    } else if (r->problem[0] == '\0') {
        pending_fail(p, REGISTRY_TIMEOUT,
                     "The registry is loading or overloaded. Retry later.%s",
                     outcome);
    } else {
        pending_fail(p, p->sent ? REGISTRY_TIMEOUT : REGISTRY_NO_LEADER,
                     "The registry's topic '%s' is unavailable (%s). Check "
                     "`flotilla cluster health`.%s",
                     r->topic_name, r->problem, outcome);
    }
}

static void expire_calls(struct registry *r)
{
    uint64_t now = r->closing ? UINT64_MAX : env_now_ms(r->shard->env);
    while (r->syncs != NULL && r->syncs->deadline_ms <= now) {
        time_out(r->syncs);
    }
    while (r->writes != NULL && r->writes->deadline_ms <= now &&
           writer_abandon(r)) {
        time_out(r->writes);
    }
}

static void on_arrived(struct env_post *post)
{
    struct pending *p = post->arg;
    struct registry *r = p->registry;
    ASSERT(env_is_current(r->shard->env));
    p->deadline_ms = env_now_ms(r->shard->env) + LIMIT_REGISTRY_CALL_MS;
    DL_APPEND(*queue_of(p), p);
    if (++r->n_calls > LIMIT_REGISTRY_CALLS) {
        pending_fail(p, REGISTRY_STORE_ERROR,
                     "Too many requests are waiting for the registry's topic. "
                     "Retry later.");
    } else if (r->closing) {
        time_out(p);
    } else {
        log_end_request(p);
        registry_wake(r);
    }
}

void registry_submit(struct broker_shard *s, const struct registry_write *write,
                     struct registry_call *call)
{
    struct pending *p = mem_alloc(sizeof *p);
    *p = (struct pending){.post = {.cb = on_arrived, .arg = p},
                          .registry = registry_of(s),
                          .caller = s->env,
                          .call = call,
                          .write = write};
    env_post(p->registry->shard->env, &p->post);
}

void registry_sync(struct broker_shard *s, struct registry_call *call)
{
    registry_submit(s, NULL, call);
}

/* ---- steps --------------------------------------------------------------- */
static void step_closing(struct registry *r)
{
    void (*closed)(void *arg) = r->closed;
    if (r->n_works == 0 && closed != NULL) {
        ASSERT(r->n_calls == 0);
        r->closed = NULL;
        closed(r->closed_arg);
    }
}

static void step(struct env_deferred *deferred)
{
    struct registry *r = deferred->arg;
    ASSERT(r->n_calls <= LIMIT_REGISTRY_CALLS);
    ASSERT((r->n_calls == 0) == (r->syncs == NULL && r->writes == NULL));
    ASSERT(IMPLIES(r->writer.phase != WRITER_IDLE, r->writes != NULL));
    ASSERT(IMPLIES(r->writer.phase == WRITER_DECIDING, r->n_works > 0));
    if (r->closing) {
        expire_calls(r);
        step_closing(r);
        return;
    }
    follower_check_topic(r);
    while (r->syncs != NULL && pending_is_caught_up(r->syncs)) {
        pending_finish(r->syncs);
    }
    expire_calls(r);
    if (!r->shard->caught_up) {
        snprintf(r->problem, sizeof r->problem, "the broker is starting");
    } else if (image_level(r->shard->image) <
               LEVEL_LINKS) { /* no internal sessions */
        snprintf(r->problem, sizeof r->problem, "the upgrade is not finalized");
    } else {
        writer_step(r);
        log_end_step(r);
        follower_step(r);
    }
    bool idle = r->n_calls == 0 && atomic_load(&r->loaded);
    env_timer_start(&r->tick, idle ? TICK_IDLE_MS : TICK_BUSY_MS);
}

void registry_wake(struct registry *r)
{
    env_defer(r->shard->env, &r->step);
}

static void on_tick(struct env_timer *timer)
{
    registry_wake(timer->arg);
}

/* ---- life cycle ---------------------------------------------------------- */
void registry_start(struct broker_shard *first)
{
    ASSERT(first->index == 0 && first->clients->registry == NULL);
    struct registry *r = first->clients->registry = mem_zalloc(sizeof *r);
    r->shard = first;
    r->topic_name = broker_config_get(broker_static_config(first->broker),
                                      REGISTRY_TOPIC_KEY);
    r->bytes_max = broker_config_int(broker_static_config(first->broker),
                                     "schema.registry.max.bytes");
    r->views = mem_zalloc(broker_n_shards(first->broker) * sizeof *r->views);
    r->step = (struct env_deferred){.cb = step, .arg = r};
    follower_init(r);
    log_end_init(r);
    writer_init(r);
    env_timer_init(first->env, &r->tick, on_tick, r);
    env_timer_start(&r->tick, TICK_BUSY_MS);
}

void registry_stop(struct broker_shard *first, void (*closed)(void *arg),
                   void *arg)
{
    struct registry *r = first->clients->registry;
    r->closing = true;
    r->closed = closed;
    r->closed_arg = arg;
    env_timer_stop(&r->tick);
    exchange_cancel(&r->follower.fetch);
    exchange_cancel(&r->log_end.list);
    exchange_cancel(&r->writer.produce);
    registry_wake(r);
}

void registry_free(struct broker_shard *first)
{
    struct registry *r = first->clients->registry;
    for (unsigned i = 0; i < broker_n_shards(first->broker); i++) {
        registry_state_release(atomic_load(&r->views[i].offered));
        registry_state_release(r->views[i].taken);
    }
    follower_free(&r->follower);
    writer_free(&r->writer);
    mem_free(r->views);
    mem_free(r);
    first->clients->registry = NULL;
}

struct registry_status registry_status(struct broker_shard *first)
{
    const struct registry *r = first->clients->registry;
    const struct uuid owned = image_registry(first->image).topic;
    struct registry_status status = r->counters;
    status.loaded = atomic_load(&r->loaded);
    if (status.loaded) {
        status.state = *registry_state_stats(r->follower.snapshot);
        status.writable = uuid_equal(&owned, &r->follower.topic) &&
                          status.state.unreadable == 0 &&
                          image_level(first->image) >= LEVEL_SCHEMAS;
    }
    return status;
}

#include "base/assert.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "http/call/call_impl.h"

struct cleanup {
    void (*run)(void *arg);
    void *arg;
    struct cleanup *next;
};

bool rest_shard_is_congested(const struct rest_shard *home)
{
    return http_server_unsent(home->server) > home->settings.responses_max;
}

bool rest_shard_is_short_of_memory(const struct rest_shard *home)
{
    return home->fetched_bytes + http_server_unsent(home->server) >
           home->settings.responses_max;
}

void rest_shard_check_closed(struct rest_shard *home)
{
    if (home->closing && home->n_closing == 0 && home->n_calls == 0) {
        home->closed(home->closed_arg);
    }
}

static void call_free(struct env_deferred *d)
{
    struct call *c = d->arg;
    struct rest_shard *home = c->home;
    if (c->holds > 0) {
        return; /* rest_release schedules call_free again */
    }
    for (const struct cleanup *at = c->cleanups; at != NULL; at = at->next) {
        at->run(at->arg);
    }
    home->body_bytes -= c->body_bytes;
    call_body_memory_freed(home);
    home->fetched_bytes -= c->fetched_bytes;
    home->n_calls--;
    buffer_free(&c->pub.body);
    buffer_free(&c->pub.out.text);
    arena_free(&c->pub.arena);
    mem_free(c);
    rest_shard_check_closed(home);
}

void call_end(struct call *c)
{
    c->exchange = NULL;
    env_timer_stop(&c->timer);
    call_kafka_cancel(c);
    call_work_cancel(c);
    call_body_cancel(c);
    if (c->cancel != NULL) {
        c->cancel(&c->pub);
    }
    env_defer(c->pub.shard->env, &c->free_later);
}

void rest_hold(struct rest_call *call)
{
    call_of(call)->holds++;
}

bool rest_release(struct rest_call *call)
{
    struct call *c = call_of(call);
    ASSERT(c->holds > 0);
    c->holds--;
    if (c->exchange == NULL) {
        env_defer(call->shard->env, &c->free_later);
    }
    return c->exchange != NULL;
}

void rest_on_free(struct rest_call *call, void (*cleanup)(void *arg), void *arg)
{
    struct cleanup *added = REST_NEW(call, struct cleanup, 1);
    *added = (struct cleanup){cleanup, arg, call_of(call)->cleanups};
    call_of(call)->cleanups = added;
}

static void on_timer(struct env_timer *timer)
{
    struct call *c = timer->arg;
    c->after_timer(&c->pub);
}

void rest_after(struct rest_call *call, uint64_t ms, rest_step next)
{
    struct call *c = call_of(call);
    ASSERT(!env_timer_running(&c->timer));
    if (c->exchange != NULL) {
        c->after_timer = next;
        env_timer_start(&c->timer, ms);
    }
}

static void on_readable(void *arg)
{
    struct call *c = arg;
    /* Ignore the event unless the route is waiting for the body. rest_body_poll
     * can trigger the event without waiting. */
    if (c->after_body != NULL) {
        call_body_take(c);
    }
}

static void on_stalled(void *arg)
{
    /* Ignore the timeout unless the route is waiting for the body. After
     * rest_body_poll the route may be busy, even on a worker thread. */
    if (call_of(arg)->after_body == NULL) {
        return;
    }
    rest_fail(arg, HTTP_REQUEST_TIMEOUT,
              "The request body did not arrive in time. Check Content-Length, "
              "and send the body without long pauses.");
}

static void on_drained(void *arg)
{
    struct call *c = arg;
    rest_step next = c->after_send;
    c->after_send = NULL;
    if (next != NULL) {
        next(&c->pub);
    }
}

static void on_gone(void *arg)
{
    struct call *c = arg;
    http_abort(c->exchange);
    call_end(c);
}

struct rest_call *rest_call_new(struct rest_shard *home,
                                struct http_exchange *exchange,
                                const struct http_request *request)
{
    static const struct http_events events = {.readable = on_readable,
                                              .stalled = on_stalled,
                                              .drained = on_drained,
                                              .gone = on_gone};
    struct call *c = mem_zalloc(sizeof *c);
    c->denied_api = -1;
    struct rest_call *call = &c->pub;
    c->home = home;
    c->exchange = exchange;
    c->free_later = (struct env_deferred){.cb = call_free, .arg = c};
    env_timer_init(home->shard->env, &c->timer, on_timer, c);
    call->shard = home->shard;
    call->tls = home->settings.security.tls;
    call->content_type = REST_JSON;
    call->path_prefix = "";
    if (request->status == HTTP_OK) {
        const char *head =
            arena_copy(&call->arena, request->all.p, request->all.n);
        (void)http_request_read(head, request->all.n, HTTP_STRICT,
                                &call->request);
    }
    home->n_calls++;
    http_watch(exchange, &events, c);
    return call;
}

#include "net/usage/use_reports.h"

#include <sys/param.h>

#include "base/mem.h"
#include "metadata/image/topic_history.h"
#include "metadata/image/topic_uses.h"
#include "net/front.h"
#include "net/usage/topic_clients.h"

#define PAUSE_MS 50
#define RETRY_MS 1000
#define TIMEOUT_MS 2000

struct use_reports {
    struct broker_shard *shard;
    struct buffer pending; /* the ids of topics whose due_ms is INT64_MAX */
    struct env_timer timer;
    struct rpc_call call;
    bool is_calling, is_stopped;
};

/* If so, the topic's next report is due when its bound is about to end. */
static bool is_recorded(const struct broker_shard *s, const struct uuid *id)
{
    struct topic_clients *table = s->clients->topic_clients;
    const struct image_topic *topic = image_stored_topic(s->image, id);
    if (topic_clients_find(table, id) == NULL) {
        return true;
    }
    struct topic_use *use = topic_clients_topic(table, id);
    const int64_t origin_ms = env_wall_ms(s->env) - (int64_t)env_now_ms(s->env);
    if (topic == NULL || topic->internal) {
        use->due_ms = (int64_t)env_now_ms(s->env) + TOPIC_USES_PERIOD_MS;
        return true;
    }
    if (!topic_use_is_covered(topic, origin_ms + use->used_ms)) {
        return false;
    }
    use->due_ms = MIN(topic->used_until_ms - TOPIC_USES_MARGIN_MS - origin_ms,
                      use->used_ms + TOPIC_USES_PERIOD_MS);
    return true;
}

static size_t drop_recorded(struct use_reports *r)
{
    struct uuid *ids = (void *)r->pending.data;
    size_t n = 0;
    for (size_t i = 0; i < r->pending.size / sizeof *ids; i++) {
        if (!is_recorded(r->shard, &ids[i])) {
            ids[n++] = ids[i];
        }
    }
    r->pending.size = n * sizeof *ids;
    return n;
}

static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct use_reports *r = call->arg;
    (void)body, (void)size;
    r->is_calling = false;
    env_timer_start(&r->timer, status == ERR_OK ? PAUSE_MS : RETRY_MS);
}

static void send_pending(struct env_timer *timer)
{
    struct use_reports *r = timer->arg;
    const struct broker_shard *s = r->shard;
    const node_id controller = broker_controller(s->broker);
    const size_t n = drop_recorded(r);
    if (n == 0) {
        buffer_free(&r->pending);
    } else if (controller < 0 || image_level(s->image) < LEVEL_TOPIC_USES) {
        env_timer_start(timer, RETRY_MS);
    } else {
        r->is_calling = true;
        r->call = (struct rpc_call){.cb = on_response, .arg = r};
        transport_call(
            s->transport, controller, RPC_TOPIC_USES, r->pending.data,
            MIN(n, TOPIC_USES_MAX) * sizeof(struct uuid), TIMEOUT_MS, &r->call);
    }
}

static void on_due(void *arg, const struct uuid *id)
{
    struct use_reports *r = arg;
    buffer_append(&r->pending, id, sizeof *id);
    if (!r->is_stopped && !r->is_calling && !env_timer_running(&r->timer)) {
        env_timer_start(&r->timer, 0);
    }
}

struct use_reports *use_reports_new(struct broker_shard *s)
{
    struct use_reports *r = mem_zalloc(sizeof *r);
    r->shard = s;
    env_timer_init(s->env, &r->timer, send_pending, r);
    topic_clients_on_due(s->clients->topic_clients, on_due, r);
    return r;
}

void use_reports_stop(struct use_reports *r)
{
    if (r->is_calling) {
        transport_cancel(r->shard->transport, &r->call);
    }
    r->is_calling = false;
    r->is_stopped = true;
    env_timer_stop(&r->timer);
}

void use_reports_free(struct use_reports *r)
{
    use_reports_stop(r);
    buffer_free(&r->pending);
    mem_free(r);
}

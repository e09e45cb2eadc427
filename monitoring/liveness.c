/* /livez: checks that every shard's event loop responds to a message. It
 * ignores disks and the quorum, because a restart would not cure those. During
 * startup the loops may be busy replaying the WAL for a long time. */
#include "base/mem.h"
#include "monitoring/impl.h"
#include "monitoring/limits.h"

/* Respond before a liveness probe's one-second timeout expires. */
#define RESPONSE_TIMEOUT_MS 500

struct loop {
    struct admin_port *admin;
    struct env *shard;
    struct env_post post;
    bool asked;
    uint64_t asked_ms;
};

static void respond_with_liveness(struct waiter *w, bool in_time);

/* Runs on the admin thread when a shard has responded to the ping. */
static void on_pong(struct env_post *post)
{
    struct loop *l = post->arg;
    struct admin_port *a = l->admin;
    l->asked = false;
    for (unsigned i = 0; i < a->options.n_shards; i++) {
        if (a->loops[i].asked) {
            return;
        }
    }
    waiters_respond(a, respond_with_liveness);
}

/* Runs on the shard's thread. */
static void on_ping(struct env_post *post)
{
    struct loop *l = post->arg;
    l->post = (struct env_post){.cb = on_pong, .arg = l};
    env_post(l->admin->env, &l->post);
}

static void respond_with_liveness(struct waiter *w, bool in_time)
{
    struct admin_port *a = w->admin;
    struct buffer body = {0};
    uint64_t now = env_now_ms(a->env);
    enum http_status status = HTTP_OK;
    for (unsigned i = 0; i < a->options.n_shards && !in_time; i++) {
        const struct loop *l = &a->loops[i];
        if (l->asked && now - l->asked_ms >= LIMIT_LOOP_STUCK_MS) {
            status = HTTP_UNAVAILABLE;
            text_add(&body, "shard %u has not responded for %llu s\n", i,
                     (unsigned long long)((now - l->asked_ms) / 1000));
        }
    }
    if (status == HTTP_OK) {
        text_add(&body, "ok\n");
    }
    http_response(w->exchange, status, NULL, &body);
    waiter_end(w);
}

void serve_livez(struct admin_port *a, struct http_exchange *exchange,
                 const struct http_request *request)
{
    (void)request;
    if (!atomic_load(&a->serving)) {
        struct buffer body = {0};
        text_add(&body, "ok\n");
        http_response(exchange, HTTP_OK, NULL, &body);
        return;
    }
    for (unsigned i = 0; i < a->options.n_shards; i++) {
        struct loop *l = &a->loops[i];
        if (!l->asked) {
            l->asked = true;
            l->asked_ms = env_now_ms(a->env);
            l->post = (struct env_post){.cb = on_ping, .arg = l};
            env_post(l->shard, &l->post);
        }
    }
    waiter_new(a, exchange, RESPONSE_TIMEOUT_MS, respond_with_liveness);
}

struct loop *loops_new(struct admin_port *a)
{
    struct loop *loops = mem_zalloc(a->options.n_shards * sizeof *loops);
    for (unsigned i = 0; i < a->options.n_shards; i++) {
        loops[i].admin = a;
        loops[i].shard = a->options.shards[i];
    }
    return loops;
}

void loops_free(struct loop *loops)
{
    mem_free(loops);
}

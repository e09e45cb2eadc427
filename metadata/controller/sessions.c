#include "metadata/controller/sessions.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/image/record.h"
#include "metadata/metadata_impl.h"
#include "metadata/placement/replace_disk.h"

/* A liveness record that is not seen applied in this time is proposed again. */
#define REPEAT_MS 1000
/* A longer gap between two ticks means that this process was not running. */
#define STALL_MS (5 * CONTROLLER_TICK_MS)

struct session {
    node_id node;
    uint64_t heard_ms;
    /* The broker epoch of the last registration that renewed the session. */
    uint64_t epoch;
    log_index applied;
    /* When a record to fence or unfence the broker was proposed; 0: not
     * recently. */
    uint64_t proposed_ms;
    bool proposed_live; /* the proposed record unfences the broker */
    /* The broker epoch for which `levels` was reported; 0: no report yet. */
    uint64_t told_epoch;
    struct levels levels; /* the feature levels that the broker supports */
    uint64_t started_ms;  /* when the broker started, by the local clock */
};

static struct session *session_of(struct metadata *m, node_id node)
{
    struct sessions *s = &m->controller.sessions;
    for (int i = 0; i < s->n; i++) {
        if (s->list[i].node == node) {
            return &s->list[i];
        }
    }
    s->list = mem_realloc(s->list, (size_t)(s->n + 1) * sizeof *s->list);
    s->list[s->n] =
        (struct session){.node = node, .heard_ms = env_now_ms(m->env)};
    return &s->list[s->n++];
}

void sessions_start(struct metadata *m)
{
    m->controller.sessions.ticked_ms = env_now_ms(m->env);
}

void sessions_clear(struct sessions *s)
{
    mem_free(s->list);
    s->list = NULL;
    s->n = 0;
}

/* ---- queries ------------------------------------------------------------- */
uint64_t sessions_silent_ms(struct metadata *m, node_id node)
{
    uint64_t heard_ms = session_of(m, node)->heard_ms;
    return env_now_ms(m->env) - heard_ms;
}

bool sessions_broker_usable(void *arg, const struct image_broker *broker)
{
    const struct metadata *m = arg;
    return broker->live &&
           transport_peer_is_up(m->options.transport, broker->node);
}

bool sessions_broker_serves(void *arg, const struct image_broker *broker)
{
    return sessions_broker_usable(arg, broker) &&
           !metadata_is_out_of_service(arg, broker->node);
}

unsigned sessions_broker_shards(void *arg, const struct image_broker *broker)
{
    const struct metadata *m = arg;
    return transport_peer_shards(m->options.transport, broker->node);
}

/* Only heartbeats count. An open connection may belong to another process with
 * the same node id. */
bool sessions_broker_silent(void *arg, const struct image_broker *broker)
{
    struct metadata *m = arg;
    return broker->node != m->options.node &&
           env_now_ms(m->env) - session_of(m, broker->node)->heard_ms >
               m->options.session_ms / 3;
}

bool sessions_all_usable(struct metadata *m)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (!sessions_broker_usable(m, brokers[i])) {
            return false;
        }
    }
    return true;
}

log_index sessions_applied_by_all(struct metadata *m)
{
    const struct image_broker *const *brokers;
    log_index least = m->applied;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (brokers[i]->node == m->options.node ||
            !sessions_broker_serves(m, brokers[i])) {
            continue;
        }
        log_index applied = session_of(m, brokers[i]->node)->applied;
        if (applied.v < least.v) {
            least = applied;
        }
    }
    return least;
}

/* ---- feature levels ------------------------------------------------------ */
void sessions_note_levels(struct metadata *m, const struct image_broker *broker,
                          struct levels levels, uint64_t running_ms)
{
    ASSERT(controller_is_active(&m->controller) &&
           levels.oldest <= levels.newest);
    struct session *session = session_of(m, broker->node);
    uint64_t now = env_now_ms(m->env);
    session->told_epoch = broker->epoch;
    session->levels = levels;
    session->started_ms = now - (running_ms < now ? running_ms : now);
}

enum levels_told sessions_levels(void *arg, const struct image_broker *broker,
                                 struct levels *out)
{
    struct metadata *m = arg;
    const struct session *session = session_of(m, broker->node);
    if (!sessions_broker_usable(m, broker)) {
        return LEVELS_DOWN;
    }
    *out = session->levels;
    return session->told_epoch == broker->epoch ? LEVELS_TOLD : LEVELS_NOT_TOLD;
}

uint64_t sessions_uptime_ms(struct metadata *m,
                            const struct image_broker *broker)
{
    return env_now_ms(m->env) - session_of(m, broker->node)->started_ms;
}

/* ---- liveness ------------------------------------------------------------ */
static void beat_respond(struct rpc_request *request, enum heartbeat_code code,
                         const char *why)
{
    struct buffer b = {0};
    codec_put_u8(&b, BEAT_FORMAT);
    codec_put_u8(&b, (uint8_t)code);
    codec_put_text(&b, why);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

static void set_live(struct metadata *m, const struct image_broker *broker,
                     bool live)
{
    struct session *session = session_of(m, broker->node);
    uint64_t now = env_now_ms(m->env);
    ASSERT(controller_is_active(&m->controller) && broker->live != live);
    if (session->proposed_ms != 0 && session->proposed_live == live &&
        now - session->proposed_ms < REPEAT_MS) {
        return;
    }
    log_info("metadata", "broker %s node=%d",
             live ? "unfenced: its heartbeats have resumed"
                  : "fenced: the controller no longer receives its heartbeats",
             broker->node);
    session->proposed_ms = now;
    session->proposed_live = live;
    record_put_broker_live(reports_batch(&m->controller.reports), broker->node,
                           broker->epoch, live);
    if (live) {
        replace_is_over(m->image, broker->node,
                        reports_batch(&m->controller.reports));
    }
    controller_wake(m);
}

void sessions_serve_heartbeat(void *arg, struct rpc_request *request,
                              node_id from, const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct reader r = codec_reader(body, size);
    if (!controller_is_active(&m->controller)) {
        rpc_respond(request, ERR_NOT_LEADER, NULL, 0);
        return;
    }
    uint8_t format = codec_get_u8(&r);
    node_id node = codec_get_i32(&r);
    struct uuid directory = codec_get_uuid(&r);
    log_index applied = {codec_get_u64(&r)};
    if (!codec_ok(&r) || format != BEAT_FORMAT || node != from) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    const struct image_broker *broker = image_broker(m->image, node);
    if (broker == NULL) {
        beat_respond(request, HEARTBEAT_UNKNOWN, "");
        return;
    }
    if (!uuid_equal(&broker->directory, &directory)) {
        char why[96];
        snprintf(why, sizeof why,
                 "node.id %d is registered with another data directory", node);
        beat_respond(request, HEARTBEAT_REFUSED, why);
        return;
    }
    struct session *session = session_of(m, node);
    session->heard_ms = env_now_ms(m->env);
    session->applied = applied;
    if (broker->live) {
        session->proposed_ms = 0;
    } else {
        set_live(m, broker, true);
    }
    /* replica reports may be recorded only from LEVEL_MEMBERS on */
    if (!leadership_read(&r, m->image, reports_add_leader, m) ||
        (image_level(m->image) >= LEVEL_MEMBERS && r.left > 0 &&
         !replica_reports_read(&r, m->image, reports_add_replicas, m))) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    beat_respond(request, HEARTBEAT_OK, "");
    if (!change_queue_is_empty(&m->controller.changes)) {
        controller_wake(m);
    }
}

void sessions_tick(struct metadata *m)
{
    struct sessions *s = &m->controller.sessions;
    const struct image_broker *const *brokers;
    uint64_t now = env_now_ms(m->env);
    uint64_t gap = now - s->ticked_ms;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        struct session *session = session_of(m, brokers[i]->node);
        if (gap > STALL_MS) {
            /* This process was paused, so the silence does not count. */
            uint64_t heard_ms = session->heard_ms + gap;
            session->heard_ms = heard_ms < now ? heard_ms : now;
        }
        if (brokers[i]->live && session->epoch != brokers[i]->epoch) {
            /* Count a new registration as a heartbeat: the first real heartbeat
             * may still be in flight. */
            session->epoch = brokers[i]->epoch;
            session->heard_ms = now;
        }
        if (brokers[i]->live &&
            now > session->heard_ms + m->options.session_ms) {
            set_live(m, brokers[i], false);
        }
    }
    s->ticked_ms = now;
}

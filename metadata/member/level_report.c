/* Which levels this broker supports, told to the metadata leader in a call of
 * its own, since older leaders would refuse a longer registration; and what the
 * leader makes of it: the cluster rises when all registered brokers support a
 * newer level.
 *
 * body: u8 format (1), i32 node, uuid directory, u64 epoch of its registration,
 * u16 oldest and u16 newest level, u64 milliseconds that it has been running */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/image/features.h"
#include "metadata/metadata_impl.h"

#define TELL_FORMAT 1
#define TELL_TIMEOUT_MS 1000
#define RISE_TIMEOUT_MS 5000
#define RISE_AGAIN_MS 1000

/* ---- this broker tells --------------------------------------------------- */
static void told(struct rpc_call *rpc, enum err status, const uint8_t *body,
                 size_t size)
{
    struct metadata *m = rpc->arg;
    ASSERT(m->telling == TELLING_ASKED);
    (void)body, (void)size;
    m->telling = TELLING_NOT;
    if (status == ERR_OK || status == ERR_UNSUPPORTED) {
        m->telling = TELLING_DONE; /* or the leader is older: nobody asks */
    }
}

void levels_tell(struct metadata *m)
{
    struct buffer b = {0};
    ASSERT(m->role.leader >= 0 && m->registered.v != 0);
    if (m->telling != TELLING_NOT || m->levels.newest < LEVEL_FEATURES) {
        return;
    }
    codec_put_u8(&b, TELL_FORMAT);
    codec_put_i32(&b, m->options.node);
    codec_put_uuid(&b, &m->options.directory);
    codec_put_u64(&b, m->registered.v);
    codec_put_u16(&b, m->levels.oldest);
    codec_put_u16(&b, m->levels.newest);
    codec_put_u64(&b, env_now_ms(m->env) - m->begun_ms);
    m->telling = TELLING_ASKED;
    m->tell.cb = told;
    m->tell.arg = m;
    transport_call(m->options.transport, m->role.leader, RPC_BROKER_LEVELS,
                   b.data, b.size, TELL_TIMEOUT_MS, &m->tell);
    buffer_free(&b);
}

void levels_tell_anew(struct metadata *m)
{
    if (m->telling == TELLING_ASKED) {
        transport_cancel(m->options.transport, &m->tell);
    }
    m->telling = TELLING_NOT;
}

/* ---- the leader hears ---------------------------------------------------- */
void controller_serve_levels(void *arg, struct rpc_request *request,
                             node_id from, const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    node_id node = codec_get_i32(&r);
    struct uuid directory = codec_get_uuid(&r);
    uint64_t epoch = codec_get_u64(&r);
    struct levels levels = {.oldest = codec_get_u16(&r)};
    levels.newest = codec_get_u16(&r);
    uint64_t running_ms = codec_get_u64(&r);
    const struct image_broker *broker = image_broker(m->image, node);
    enum err e = ERR_OK;
    if (m->levels.newest < LEVEL_FEATURES) {
        e = ERR_UNSUPPORTED;
    } else if (!m->controller.active) {
        e = ERR_NOT_LEADER;
    } else if (!codec_done(&r) || format != TELL_FORMAT || node != from ||
               levels.oldest > levels.newest) {
        e = ERR_INVALID;
    } else if (broker == NULL || broker->epoch != epoch ||
               !uuid_equal(&broker->directory, &directory)) {
        e = ERR_NOT_READY; /* its newest registration is not applied here */
    } else {
        controller_note_levels(m, broker, levels, running_ms);
    }
    rpc_respond(request, e, NULL, 0);
}

/* ---- the cluster rises by itself ----------------------------------------- */
#define AFTER_KEY "cluster.finalize.after.ms"

void metadata_finalize_after(struct metadata *m, int64_t ms)
{
    m->options.finalize_after_ms = ms;
}

static int64_t finalize_after(const struct metadata *m)
{
    const char *set = image_broker_config(m->image, m->options.node, AFTER_KEY);
    if (set == NULL) {
        set = image_broker_config(m->image, -1, AFTER_KEY);
    }
    return set == NULL ? m->options.finalize_after_ms : strtoll(set, NULL, 10);
}

static void risen(struct call *call)
{
    struct metadata *m = call->m;
    ASSERT(m->rising == call);
    m->rising = NULL;
    m->risen_ms = env_now_ms(m->env);
}

/* How long the broker that was started last has been running. */
static uint64_t calm_ms(struct metadata *m)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(m->image, &brokers);
    uint64_t least = UINT64_MAX;
    for (int i = 0; i < n; i++) {
        uint64_t running = controller_running_ms(m, brokers[i]);
        least = running < least ? running : least;
    }
    return least;
}

int64_t levels_rise_ms(struct metadata *m)
{
    int64_t after = finalize_after(m);
    uint64_t calm = calm_ms(m);
    return after < 0 ? -1 : calm >= (uint64_t)after ? 0 : after - (int64_t)calm;
}

void levels_rise(struct metadata *m)
{
    ASSERT(m->controller.active);
    char why[8];
    unsigned level = m->levels.newest;
    uint64_t now = env_now_ms(m->env);
    if (image_level(m->image) >= level || m->rising != NULL ||
        levels_rise_ms(m) != 0 ||
        (m->risen_ms != 0 && now - m->risen_ms < RISE_AGAIN_MS)) {
        return;
    }
    while (level > image_level(m->image) &&
           !features_level_is_free(m->image, level, controller_levels, m, why,
                                   sizeof why)) {
        level--;
    }
    if (level == image_level(m->image)) {
        return;
    }
    ASSERT(level > image_level(m->image));
    log_info("metadata", "all brokers support a newer level level=%u", level);
    const struct metadata_feature_change item = {FEATURE_LEVEL, (uint16_t)level,
                                                 FEATURE_UPGRADE};
    const struct change change = {
        .kind = CHANGE_FEATURES, .n = 1, .u.features = &item};
    const struct uuid id = call_request_id(m);
    m->rising = call_new(m, &change, &id, RISE_TIMEOUT_MS);
    m->rising->done = risen;
}

/* All who form the cluster say in their hellos what they support: it begins at
 * the newest level that they share. */
unsigned levels_at_formation(const struct metadata *m)
{
    unsigned level = m->levels.newest;
    ASSERT(m->identity.n_members > 0);
    for (int i = 0; i < m->identity.n_members; i++) {
        unsigned theirs = transport_peer_level(m->options.transport,
                                               m->identity.members[i].node);
        level = theirs < level ? theirs : level;
    }
    return level;
}

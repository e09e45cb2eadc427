#include "metadata/controller/auto_finalize.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "metadata/image/features.h"
#include "metadata/metadata_impl.h"

#define AFTER_KEY "cluster.finalize.after.ms"
#define FINALIZE_TIMEOUT_MS 5000
#define FINALIZE_RETRY_MS 1000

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

static void finalize_done(struct call *call)
{
    struct metadata *m = call->m;
    ASSERT(m->auto_finalize.call == call);
    m->auto_finalize.call = NULL;
    m->auto_finalize.finished_ms = env_now_ms(m->env);
}

/* How long the broker that was started last has been running. */
static uint64_t shortest_uptime_ms(struct metadata *m)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(m->image, &brokers);
    uint64_t least = UINT64_MAX;
    for (int i = 0; i < n; i++) {
        uint64_t running = sessions_uptime_ms(m, brokers[i]);
        least = running < least ? running : least;
    }
    return least;
}

int64_t auto_finalize_due_in_ms(struct metadata *m)
{
    int64_t after = finalize_after(m);
    uint64_t uptime = shortest_uptime_ms(m);
    return after < 0                   ? -1
           : uptime >= (uint64_t)after ? 0
                                       : after - (int64_t)uptime;
}

void auto_finalize_tick(struct metadata *m)
{
    ASSERT(controller_is_active(&m->controller));
    char why[8];
    unsigned level = m->levels.newest;
    uint64_t now = env_now_ms(m->env);
    if (image_level(m->image) >= level || m->auto_finalize.call != NULL ||
        auto_finalize_due_in_ms(m) != 0 ||
        (m->auto_finalize.finished_ms != 0 &&
         now - m->auto_finalize.finished_ms < FINALIZE_RETRY_MS)) {
        return;
    }
    while (level > image_level(m->image) &&
           !features_level_is_supported(m->image, level, sessions_levels, m,
                                        why, sizeof why)) {
        level--;
    }
    if (level == image_level(m->image)) {
        return;
    }
    ASSERT(level > image_level(m->image));
    log_info("metadata",
             "all brokers support a newer feature level; finalizing the "
             "upgrade level=%u",
             level);
    const struct metadata_feature_change item = {FEATURE_LEVEL, (uint16_t)level,
                                                 FEATURE_UPGRADE};
    const struct change change = {
        .kind = CHANGE_FEATURES, .n = 1, .u.features = &item};
    const struct uuid id = call_request_id(m);
    m->auto_finalize.call = call_new(m, &change, &id, FINALIZE_TIMEOUT_MS);
    m->auto_finalize.call->done = finalize_done;
}

void auto_finalize_check(const struct metadata *m)
{
    ASSERT(
        IMPLIES(m->auto_finalize.call != NULL, m->auto_finalize.call->m == m));
}

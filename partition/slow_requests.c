#include "partition/slow_requests.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"

/* A shard logs each cause at most once in this time. */
#define LOG_INTERVAL_MS 10000

static const struct {
    const char *label, *text;
} causes[] = {
#define CAUSE_ROW(name, label, text) {label, text},
    WAIT_CAUSES(CAUSE_ROW)
#undef CAUSE_ROW
};

const char *wait_cause_label(enum wait_cause cause)
{
    ASSERT(cause < N_WAIT_CAUSES);
    return causes[cause].label;
}

bool slow_request_check(struct partition *p, const char *api,
                        enum wait_cause cause, uint64_t since_ms)
{
    struct slow_requests *slow = &p->shard->slow;
    uint64_t now = env_now_ms(p->env);
    ASSERT(cause < N_WAIT_CAUSES && since_ms <= now);
    if (now - since_ms < SLOW_REQUEST_MS) {
        return false;
    }
    slow->counts[cause]++;
    if (now >= slow->log_after_ms[cause]) {
        slow->log_after_ms[cause] = now + LOG_INTERVAL_MS;
        log_info("partition",
                 "%s: slow request: a %s has waited for %s cause=%s "
                 "waited_ms=%" PRIu64,
                 p->name, api, causes[cause].text, causes[cause].label,
                 now - since_ms);
    }
    return true;
}

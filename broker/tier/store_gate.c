#include "broker/tier/store_gate.h"

enum store_gate store_gate_next(enum store_gate gate,
                                const struct store_facts *facts)
{
    if (gate == STORE_GATE_OPEN || !facts->has_tiered_topics || facts->usable) {
        return STORE_GATE_OPEN;
    }
    if (!facts->has_url) {
        return STORE_GATE_NO_URL;
    }
    if (facts->marker_missing) {
        return STORE_GATE_WRONG_STORE;
    }
    if (facts->waited_ms < STORE_GATE_WAIT_MS) {
        return STORE_GATE_CHECKING;
    }
    /* A store that fails for all brokers has an outage, which must not block
     * restarts or keep clients from the local records. */
    return facts->usable_on_peer ? STORE_GATE_FAILS_ONLY_HERE : STORE_GATE_OPEN;
}

bool store_gate_is_blocked(enum store_gate gate)
{
    return gate != STORE_GATE_CHECKING && gate != STORE_GATE_OPEN;
}

const char *store_gate_reason(enum store_gate gate)
{
    static const char *const reasons[] = {
        [STORE_GATE_CHECKING] = "the object store is not checked yet",
        [STORE_GATE_OPEN] = "",
        [STORE_GATE_NO_URL] =
            "the cluster has tiered topics, whose history this broker cannot "
            "read without tier.url; set it as before, and restart the broker",
        [STORE_GATE_WRONG_STORE] =
            "tier.url names a store that lacks this cluster's tiered records; "
            "set it as before, or run `flotilla tier adopt` if the bucket was "
            "lost",
        [STORE_GATE_FAILS_ONLY_HERE] =
            "other brokers can use the object store, but this broker cannot; "
            "see `flotilla tier status`, and check its tier.* settings"};
    return reasons[gate];
}

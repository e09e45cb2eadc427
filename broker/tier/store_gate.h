/* Keeps a broker that starts without access to the tiered records from becoming
 * ready, so that a rollout of wrong tier.* settings stops at its first broker.
 * Once the gate has opened, it stays open until the broker stops. Pure. */
#ifndef BROKER_TIER_STORE_GATE_H
#define BROKER_TIER_STORE_GATE_H

#include <stdbool.h>
#include <stdint.h>

/* The time for this broker's first checks of the store, and for the reports of
 * its peers. */
#define STORE_GATE_WAIT_MS 3000

enum store_gate {
    STORE_GATE_CHECKING,
    STORE_GATE_OPEN,
    STORE_GATE_NO_URL,
    STORE_GATE_WRONG_STORE,
    STORE_GATE_FAILS_ONLY_HERE
};

struct store_facts {
    bool has_tiered_topics, has_url;
    bool usable;         /* the latest check has passed */
    bool marker_missing; /* the store works, but is not this cluster's */
    bool usable_on_peer;
    uint64_t waited_ms; /* since the broker began to serve */
};

enum store_gate store_gate_next(enum store_gate gate,
                                const struct store_facts *facts);
/* Whether the broker is known to have no access to the tiered records. */
bool store_gate_is_blocked(enum store_gate gate);
/* Why the broker is not ready, or "". */
const char *store_gate_reason(enum store_gate gate);

#endif

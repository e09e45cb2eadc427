/* Queries the broker at an address for its id, its clock and its readiness. */
#ifndef TOOLS_COMMANDS_CLUSTER_BROKER_SELF_H
#define TOOLS_COMMANDS_CLUSTER_BROKER_SELF_H

#include "tools/client/address.h"
#include "tools/commands/cluster/health_warnings.h"

/* Whether clients that are sent to `broker` reach a different broker. If so,
 * `why` gets a phrase that explains the problem. `brokers` are the rows of
 * `cluster status`, and `broker` is one of these rows. */
bool broker_self_is_misdirected(const struct cli *cli, const json_t *brokers,
                                const json_t *broker, int timeout_ms, char *why,
                                size_t why_size);
struct broker_damage {
    bool corrupt;  /* it has data that no other replica could repair */
    bool diverged; /* it has set aside data that the other replicas lost */
};
/* All false if the broker at `address` does not say. */
struct broker_damage broker_self_damage(const struct cli *cli,
                                        const char *address, int timeout_ms);
/* Warns of each broker that is not ready, as `cluster health --local --ready`
 * defines it. Older releases count as ready. */
void broker_self_check_ready(const struct health_check *check);
/* The same, and warns of each broker whose erasure is delayed, or that
 * rejects clients at a limit. */
void broker_self_check_state(const struct health_check *check);
/* Whether another broker reports that `node` runs with an empty data directory.
 * Brokers in `silent`, an array of ids, are not asked. */
bool broker_self_is_empty(const struct health_check *check,
                          const json_t *silent, int32_t node);
/* Finds a broker that knows the findings of broker/self_check.h. Sets `address`
 * to "" if the bootstrap broker does, or if that is unknown. Returns false if
 * all brokers run an older release. */
bool broker_self_find_checker(const struct health_check *check,
                              char address[ADDRESS_TEXT_SIZE]);
/* Warns when the brokers' clocks are far apart. */
void broker_self_check_clocks(const struct health_check *check);

#endif

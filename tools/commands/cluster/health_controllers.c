#include "tools/commands/cluster/health_controllers.h"

#include "tools/client/metadata.h"
#include "tools/query/nodes.h"
#include "tools/client/request.h"

#define SILENT_MS 3000 /* a broker's session timeout */

static void warn_if_silent(
    const struct health_check *check,
    const struct describe_quorum_response_replica_state *member,
    int64_t leader_ms)
{
    struct nodes brokers;
    if (leader_ms - member->last_fetch_timestamp < SILENT_MS ||
        !nodes_query_brokers(check->cli, check->timeout_ms, &brokers)) {
        return;
    }
    if (nodes_find(&brokers, member->replica_id) == NULL) {
        health_warn(check,
                    "Controller %d is down, so the metadata quorum tolerates "
                    "fewer failures.",
                    (int)member->replica_id);
    }
    nodes_free(&brokers);
}

static void check_voters(const struct health_check *check,
                         const struct describe_quorum_response_partition *p)
{
    int64_t leader_ms = 0; /* all times are by the leader's clock */
    for (int i = 0; i < p->n_current_voters; i++) {
        if (p->current_voters[i].replica_id == p->leader_id) {
            leader_ms = p->current_voters[i].last_fetch_timestamp;
        }
    }
    for (int i = 0; i < p->n_current_voters; i++) {
        warn_if_silent(check, &p->current_voters[i], leader_ms);
    }
}

void controllers_check_health(const struct health_check *check)
{
    struct arena arena = {0};
    int16_t error;
    const struct client_request call = {
        .cli = check->cli,
        .timeout_ms = check->timeout_ms < 1000 ? check->timeout_ms : 1000,
        .version = 1};
    const struct describe_quorum_response_partition *p =
        client_quorum(call, "__cluster_metadata", &arena, &error);
    if (p != NULL) {
        check_voters(check, p);
    }
    arena_free(&arena);
}

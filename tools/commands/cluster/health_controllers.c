#include "tools/commands/cluster/health_controllers.h"

#include "base/mem.h"
#include "schema/apis.h"
#include "schema/describe_quorum.h"
#include "tools/client/client.h"
#include "tools/query/nodes.h"
#include "tools/client/wire_call.h"

#define SILENT_MS 3000 /* a broker's session timeout */
#define RESPONSE_BYTES_MAX ((size_t)1 << 20)

static void warn_if_silent(
    const struct health_check *check,
    const struct describe_quorum_response_replica_state *member,
    int64_t leader_ms)
{
    char why[256];
    struct nodes brokers;
    if (leader_ms - member->last_fetch_timestamp < SILENT_MS ||
        !nodes_ask_brokers(check->cli, client_addresses(check->cli),
                           check->timeout_ms, &brokers, why, sizeof why)) {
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
    char why[256];
    void *frame = NULL;
    struct arena arena;
    struct describe_quorum_request_partition partition = {0};
    struct describe_quorum_request_topic topic = {
        .topic_name = wire_str_of("__cluster_metadata"),
        .partitions = &partition,
        .n_partitions = 1};
    struct describe_quorum_request in = {.topics = &topic, .n_topics = 1};
    struct describe_quorum_response out;
    const struct wire_call call = {
        .cli = check->cli,
        .addresses = client_addresses(check->cli),
        .timeout_ms = check->timeout_ms < 1000 ? check->timeout_ms : 1000,
        .api = API_DESCRIBE_QUORUM,
        .version = 1};
    arena_init(&arena, RESPONSE_BYTES_MAX);
    if (wire_call(&call, &in, &arena, &out, &frame, why, sizeof why) &&
        out.n_topics == 1 && out.topics->n_partitions == 1) {
        check_voters(check, out.topics->partitions);
    }
    mem_free(frame);
    arena_free(&arena);
}

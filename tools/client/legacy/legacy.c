#include "tools/client/legacy/legacy.h"

#include "net/api/legacy/legacy.h"
#include "partition/partition.h"
#include "schema/describe_broker.h"
#include "schema/describe_log_dirs.h"
#include "schema/describe_replicas.h"
#include "schema/describe_tier.h"
#include "schema/salvage_replicas.h"
#include "tools/client/metadata.h"

#define QUORUM_VERSION 2 /* the first with error messages */
#define ELECT_VERSION 2
#define LOG_DIRS_VERSION 4

/* ---- DescribeBroker ------------------------------------------------------ */
static bool describe_broker(struct client_request call, const void *request,
                            struct arena *arena, void *response)
{
    struct describe_broker_response *out = response;
    int16_t error;
    (void)request;
    call.version = QUORUM_VERSION;
    const struct describe_quorum_response_partition *p =
        client_quorum(call, LEGACY_BROKER_TOPIC, arena, &error);
    describe_broker_response_init(out);
    if (p == NULL || p->n_current_voters != 1 ||
        p->current_voters->last_fetch_timestamp < 0) {
        out->error_code =
            error != KAFKA_NONE ? error : (int16_t)KAFKA_UNSUPPORTED_VERSION;
        return error != KAFKA_NETWORK_EXCEPTION;
    }
    out->node_id = p->current_voters->replica_id;
    out->wall_clock_ms = p->current_voters->last_fetch_timestamp;
    out->not_ready_reason = p->error_message;
    out->corrupt_replicas =
        p->high_watermark > 0 ? (int32_t)p->high_watermark : 0;
    out->has_diverged_files = p->current_voters->log_end_offset > 0;
    return true;
}

/* ---- DescribeReplicas ---------------------------------------------------- */
static struct describe_replicas_response_partition named_replica(
    const struct describe_quorum_response_partition *p)
{
    struct describe_replicas_response_partition out = {
        .partition_index = p->partition_index,
        .error_code = p->error_code,
        .leader_id = p->leader_id,
        .last_term = p->leader_epoch,
        .high_watermark = p->high_watermark,
        .log_end_offset = -1,
        .last_timestamp_ms = -1,
        .condition = -1,
        .problem = p->error_message};
    if (p->n_current_voters == 1) {
        out.log_end_offset = p->current_voters->log_end_offset;
        out.last_timestamp_ms = p->current_voters->last_caught_up_timestamp;
    } else if (p->error_code == KAFKA_NONE) {
        out.error_code = KAFKA_REPLICA_NOT_AVAILABLE;
    }
    if (p->n_observers == 1 &&
        (uint32_t)p->observers->replica_id <= REPLICA_UNUSABLE) {
        out.condition = (int8_t)p->observers->replica_id;
        out.stored_bytes = p->observers->log_end_offset;
        out.stranded_end_offset = p->observers->last_fetch_timestamp;
    }
    return out;
}

static struct describe_quorum_request_topic old_topic(
    struct arena *arena, const struct describe_replicas_request_topic *topic)
{
    struct describe_quorum_request_topic out = {
        .topic_name =
            wire_str_of(arena_printf(arena, "%c%s", LEGACY_REPLICA_PREFIX,
                                     client_text(arena, topic->name))),
        .partitions = arena_array(arena, (size_t)topic->n_partitions,
                                  sizeof *out.partitions),
        .n_partitions = topic->n_partitions};
    for (int p = 0; p < topic->n_partitions; p++) {
        out.partitions[p].partition_index = topic->partitions[p];
    }
    return out;
}

static bool describe_replicas(struct client_request call, const void *request,
                              struct arena *arena, void *response)
{
    const struct describe_replicas_request *in = request;
    struct describe_replicas_response *out = response;
    struct describe_quorum_response old;
    struct describe_quorum_request old_in = {
        .topics =
            arena_array(arena, (size_t)in->n_topics, sizeof *old_in.topics),
        .n_topics = in->n_topics};
    for (int t = 0; t < in->n_topics; t++) {
        old_in.topics[t] = old_topic(arena, &in->topics[t]);
    }
    call.api = API_DESCRIBE_QUORUM;
    call.version = QUORUM_VERSION;
    if (!client_request(&call, &old_in, arena, &old)) {
        return false;
    }
    *out = (struct describe_replicas_response){
        .error_code = old.error_code,
        .topics = arena_array(arena, (size_t)in->n_topics, sizeof *out->topics),
        .n_topics = old.n_topics < in->n_topics ? old.n_topics : in->n_topics};
    for (int t = 0; t < out->n_topics; t++) {
        struct describe_replicas_response_topic *to = &out->topics[t];
        to->name = in->topics[t].name;
        to->n_partitions = old.topics[t].n_partitions;
        to->partitions = arena_array(arena, (size_t)to->n_partitions,
                                     sizeof *to->partitions);
        for (int p = 0; p < to->n_partitions; p++) {
            to->partitions[p] = named_replica(&old.topics[t].partitions[p]);
        }
    }
    return true;
}

/* ---- SalvageReplicas ----------------------------------------------------- */
static struct salvage_replicas_response_topic named_result(
    struct arena *arena,
    const struct elect_leaders_response_replica_election_result *from)
{
    struct salvage_replicas_response_topic out = {
        .name = from->topic,
        .partitions = arena_array(arena, (size_t)from->n_partition_result,
                                  sizeof *out.partitions),
        .n_partitions = from->n_partition_result};
    for (int p = 0; p < out.n_partitions; p++) {
        out.partitions[p] = (struct salvage_replicas_response_partition){
            .partition_index = from->partition_result[p].partition_id,
            .error_code = from->partition_result[p].error_code,
            .error_message = from->partition_result[p].error_message};
    }
    return out;
}

static bool salvage_replicas(struct client_request call, const void *request,
                             struct arena *arena, void *response)
{
    const struct salvage_replicas_request *in = request;
    struct salvage_replicas_response *out = response;
    struct elect_leaders_response old;
    struct elect_leaders_request old_in = {
        .election_type = (int8_t)(LEGACY_SALVAGE_TYPE + in->mode),
        .topic_partitions = arena_array(arena, (size_t)in->n_topics,
                                        sizeof *old_in.topic_partitions),
        .n_topic_partitions = in->n_topics};
    for (int t = 0; t < in->n_topics; t++) {
        old_in.topic_partitions[t] =
            (struct elect_leaders_request_topic_partition){
                .topic = in->topics[t].name,
                .partitions = in->topics[t].partitions,
                .n_partitions = in->topics[t].n_partitions};
    }
    call.api = API_ELECT_LEADERS;
    call.version = ELECT_VERSION;
    if (!client_request(&call, &old_in, arena, &old)) {
        return false;
    }
    *out = (struct salvage_replicas_response){
        .error_code = old.error_code,
        .n_topics = old.n_replica_election_results};
    out->topics =
        arena_array(arena, (size_t)out->n_topics, sizeof *out->topics);
    for (int t = 0; t < out->n_topics; t++) {
        out->topics[t] = named_result(arena, &old.replica_election_results[t]);
    }
    return true;
}

/* ---- DescribeTier -------------------------------------------------------- */
static void copy_topic(
    struct arena *arena,
    const struct describe_log_dirs_response_tiered_topic *from,
    struct describe_tier_response_tiered_topic *to)
{
    *to = (struct describe_tier_response_tiered_topic){
        .name = from->name,
        .topic_id = from->topic_id,
        .partition_count = from->partition_count,
        .n_replicas = from->n_replicas};
    to->replicas =
        arena_array(arena, (size_t)to->n_replicas, sizeof *to->replicas);
    for (int i = 0; i < to->n_replicas; i++) {
        const struct describe_log_dirs_response_tiered_replica *r =
            &from->replicas[i];
        to->replicas[i] = (struct describe_tier_response_tiered_replica){
            .partition_index = r->partition_index,
            .is_leader = r->is_leader,
            .state = r->state,
            .detail = r->detail,
            .log_start_offset = r->log_start_offset,
            .local_start_offset = r->local_start_offset,
            .tiered_end_offset = r->tiered_end_offset,
            .end_offset = r->end_offset,
            .local_bytes = r->local_bytes,
            .remote_bytes = r->remote_bytes,
            .pending_bytes = r->pending_bytes,
            .objects = r->objects};
    }
}

static void copy_tier(struct arena *arena,
                      const struct describe_log_dirs_response_tier *from,
                      struct describe_tier_response *to)
{
    *to = (struct describe_tier_response){
        .store_url = from->store_url,
        .store_usable = from->store_usable,
        .broker_warnings = from->broker_warnings,
        .n_broker_warnings = from->n_broker_warnings,
        .cluster_warnings = from->cluster_warnings,
        .n_cluster_warnings = from->n_cluster_warnings,
        .n_generations = from->n_generations,
        .n_topics = from->n_topics,
        .can_free = from->can_free};
    to->generations =
        arena_array(arena, (size_t)to->n_generations, sizeof *to->generations);
    for (int i = 0; i < to->n_generations; i++) {
        const struct describe_log_dirs_response_generation *g =
            &from->generations[i];
        to->generations[i] = (struct describe_tier_response_generation){
            .cluster_id = g->cluster_id,
            .generation_id = g->generation_id,
            .state = g->state};
    }
    to->topics = arena_array(arena, (size_t)to->n_topics, sizeof *to->topics);
    for (int t = 0; t < to->n_topics; t++) {
        copy_topic(arena, &from->topics[t], &to->topics[t]);
    }
}

static bool describe_tier(struct client_request call, const void *request,
                          struct arena *arena, void *response)
{
    const struct describe_log_dirs_request old_in = {.describe_tier = true};
    struct describe_tier_response *out = response;
    struct describe_log_dirs_response old;
    (void)request;
    call.api = API_DESCRIBE_LOG_DIRS;
    call.version = LOG_DIRS_VERSION;
    if (!client_request(&call, &old_in, arena, &old)) {
        return false;
    }
    *out = (struct describe_tier_response){.error_code = old.error_code};
    if (old.error_code == KAFKA_NONE && old.tier == NULL) {
        out->error_code = KAFKA_UNSUPPORTED_VERSION;
    } else if (old.error_code == KAFKA_NONE) {
        copy_tier(arena, old.tier, out);
    }
    return true;
}

legacy_fallback *legacy_fallback_for(int16_t api)
{
    switch (api) {
        case API_DESCRIBE_BROKER:
            return describe_broker;
        case API_DESCRIBE_REPLICAS:
            return describe_replicas;
        case API_SALVAGE_REPLICAS:
            return salvage_replicas;
        case API_DESCRIBE_TIER:
            return describe_tier;
        case API_DRAIN_BROKER:
            return legacy_send_drain_broker;
        case API_REPLACE_DISK:
            return legacy_send_replace_disk;
        case API_BALANCE_CLUSTER:
            return legacy_send_balance_cluster;
        case API_ADOPT_TIER:
            return legacy_send_adopt_tier;
        default:
            return NULL;
    }
}

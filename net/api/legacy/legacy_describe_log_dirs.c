/* The old form of DescribeTier. */
#include "net/api/api.h"
#include "net/api/legacy/legacy.h"
#include "net/api/tier/describe_tier.h"
#include "schema/describe_log_dirs.h"

static void copy_topic(struct arena *arena,
                       const struct describe_tier_response_tiered_topic *from,
                       struct describe_log_dirs_response_tiered_topic *to)
{
    *to = (struct describe_log_dirs_response_tiered_topic){
        .name = from->name,
        .topic_id = from->topic_id,
        .partition_count = from->partition_count,
        .n_replicas = from->n_replicas};
    to->replicas =
        arena_array(arena, (size_t)to->n_replicas, sizeof *to->replicas);
    for (int i = 0; i < to->n_replicas; i++) {
        const struct describe_tier_response_tiered_replica *r =
            &from->replicas[i];
        to->replicas[i] = (struct describe_log_dirs_response_tiered_replica){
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
                      const struct describe_tier_response *from,
                      struct describe_log_dirs_response_tier *to)
{
    *to = (struct describe_log_dirs_response_tier){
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
        const struct describe_tier_response_generation *g =
            &from->generations[i];
        to->generations[i] = (struct describe_log_dirs_response_generation){
            .cluster_id = g->cluster_id,
            .generation_id = g->generation_id,
            .state = g->state};
    }
    to->topics = arena_array(arena, (size_t)to->n_topics, sizeof *to->topics);
    for (int t = 0; t < to->n_topics; t++) {
        copy_topic(arena, &from->topics[t], &to->topics[t]);
    }
}

static void tier_done(struct request *rq,
                      const struct describe_tier_response *from)
{
    struct describe_log_dirs_response out = {.error_code = from->error_code};
    if (from->error_code == KAFKA_NONE) {
        out.tier = api_alloc(rq, 1, sizeof *out.tier);
        copy_tier(&rq->arena, from, out.tier);
    }
    request_respond(rq, &describe_log_dirs_response_message, &out);
}

void legacy_describe_tier(struct request *rq)
{
    describe_tier_begin(rq, tier_done);
}

/* The old forms of DescribeBroker and DescribeReplicas. */
#include "net/api/api.h"
#include "net/api/cluster/describe_broker.h"
#include "net/api/legacy/legacy.h"
#include "net/api/topics/describe_replicas.h"

typedef struct describe_quorum_response_replica_state replica_state;
typedef struct describe_quorum_response_partition old_partition;

static replica_state *one_state(struct request *rq, replica_state state)
{
    replica_state *copy = api_alloc(rq, 1, sizeof *copy);
    *copy = state;
    return copy;
}

static void broker_done(struct request *rq,
                        const struct describe_broker_response *from)
{
    old_partition *partition = api_alloc(rq, 1, sizeof *partition);
    struct describe_quorum_response_topic *topic =
        api_alloc(rq, 1, sizeof *topic);
    *partition = (old_partition){
        .error_message = from->not_ready_reason,
        .leader_id = -1,
        .leader_epoch = -1,
        .high_watermark = from->corrupt_replicas,
        .current_voters = one_state(
            rq,
            (replica_state){.replica_id = from->node_id,
                            .log_end_offset = from->has_diverged_files ? 1 : -1,
                            .last_fetch_timestamp = from->wall_clock_ms,
                            .last_caught_up_timestamp = -1}),
        .n_current_voters = 1};
    *topic = (struct describe_quorum_response_topic){
        .topic_name = WIRE_STR(LEGACY_BROKER_TOPIC),
        .partitions = partition,
        .n_partitions = 1};
    const struct describe_quorum_response out = {
        .error_code = from->error_code,
        .error_message = WIRE_STR(""),
        .topics = topic,
        .n_topics = from->error_code == KAFKA_NONE};
    request_respond(rq, &describe_quorum_response_message, &out);
}

static old_partition old_replica(
    struct request *rq, const struct describe_replicas_response_partition *p)
{
    old_partition out = {.partition_index = p->partition_index,
                         .error_code = p->error_code,
                         .error_message = p->problem,
                         .leader_id = p->leader_id,
                         .leader_epoch = p->last_term,
                         .high_watermark = p->high_watermark};
    if (p->error_code == KAFKA_NONE) {
        out.n_current_voters = 1;
        out.current_voters = one_state(
            rq,
            (replica_state){.replica_id = broker_node(rq->shard->broker),
                            .log_end_offset = p->log_end_offset,
                            .last_fetch_timestamp = -1,
                            .last_caught_up_timestamp = p->last_timestamp_ms});
    }
    if (p->condition >= 0) {
        out.n_observers = 1;
        out.observers = one_state(
            rq,
            (replica_state){.replica_id = (uint8_t)p->condition,
                            .log_end_offset = p->stored_bytes,
                            .last_fetch_timestamp = p->stranded_end_offset});
    }
    return out;
}

static void replicas_done(struct request *rq,
                          const struct describe_replicas_response *from)
{
    struct describe_quorum_response out = {
        .error_code = from->error_code,
        .error_message = WIRE_STR(""),
        .topics = api_alloc(rq, (size_t)from->n_topics, sizeof *out.topics),
        .n_topics = from->n_topics};
    for (int t = 0; t < from->n_topics; t++) {
        struct describe_quorum_response_topic *to = &out.topics[t];
        to->topic_name =
            wire_str_of(arena_printf(&rq->arena, "%c%s", LEGACY_REPLICA_PREFIX,
                                     api_cstr(rq, from->topics[t].name)));
        to->n_partitions = from->topics[t].n_partitions;
        to->partitions =
            api_alloc(rq, (size_t)to->n_partitions, sizeof *to->partitions);
        for (int p = 0; p < to->n_partitions; p++) {
            to->partitions[p] = old_replica(rq, &from->topics[t].partitions[p]);
        }
    }
    request_respond(rq, &describe_quorum_response_message, &out);
}

static bool has_prefix(struct wire_str name)
{
    return name.n > 0 && name.p[0] == LEGACY_REPLICA_PREFIX;
}

static void describe_replicas(struct request *rq,
                              const struct describe_quorum_request *in)
{
    struct describe_replicas_request *named = api_alloc(rq, 1, sizeof *named);
    named->topics = api_alloc(rq, (size_t)in->n_topics, sizeof *named->topics);
    named->n_topics = in->n_topics;
    for (int t = 0; t < in->n_topics; t++) {
        struct wire_str name = in->topics[t].topic_name;
        struct describe_replicas_request_topic *to = &named->topics[t];
        to->name = has_prefix(name)
                       ? (struct wire_str){.p = name.p + 1, .n = name.n - 1}
                       : WIRE_STR("");
        to->n_partitions = in->topics[t].n_partitions;
        to->partitions =
            api_alloc(rq, (size_t)to->n_partitions, sizeof *to->partitions);
        for (int p = 0; p < to->n_partitions; p++) {
            to->partitions[p] = in->topics[t].partitions[p].partition_index;
        }
    }
    describe_replicas_begin(rq, named, replicas_done);
}

bool legacy_describe_quorum(struct request *rq,
                            const struct describe_quorum_request *in)
{
    if (in->n_topics <= 0 || !has_prefix(in->topics[0].topic_name)) {
        return false;
    }
    if (in->n_topics == 1 &&
        wire_str_is(in->topics[0].topic_name, LEGACY_BROKER_TOPIC)) {
        describe_broker_begin(rq, broker_done);
    } else {
        describe_replicas(rq, in);
    }
    return true;
}

/* The broker's id and wall clock, for `flotilla cluster health`. It is an
 * extension of DescribeQuorum, which older releases answer with an unknown
 * topic where an API of its own would make them close the connection. */
#include "net/api/api.h"
#include "schema/describe_quorum.h"

void api_describe_self(struct request *rq, struct wire_str topic_name)
{
    struct describe_quorum_response out;
    struct describe_quorum_response_topic *topic =
        api_alloc(rq, 1, sizeof *topic);
    struct describe_quorum_response_partition *partition =
        api_alloc(rq, 1, sizeof *partition);
    struct describe_quorum_response_replica_state *self =
        api_alloc(rq, 1, sizeof *self);
    *self = (struct describe_quorum_response_replica_state){
        .replica_id = broker_node(rq->shard->broker),
        .log_end_offset = -1,
        .last_fetch_timestamp = env_wall_ms(rq->shard->env),
        .last_caught_up_timestamp = -1};
    *partition = (struct describe_quorum_response_partition){
        .error_message = WIRE_STR(""),
        .leader_id = -1,
        .leader_epoch = -1,
        .high_watermark = -1,
        .current_voters = self,
        .n_current_voters = 1};
    *topic = (struct describe_quorum_response_topic){
        .topic_name = topic_name, .partitions = partition, .n_partitions = 1};
    describe_quorum_response_init(&out);
    out.error_message = WIRE_STR("");
    out.topics = topic;
    out.n_topics = 1;
    request_respond(rq, &describe_quorum_response_message, &out);
}

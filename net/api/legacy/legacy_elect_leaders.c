/* The old form of SalvageReplicas. */
#include "net/api/legacy/legacy.h"
#include "net/api/topics/salvage_replicas.h"
#include "partition/partition.h"

static void salvage_done(struct request *rq,
                         const struct salvage_replicas_response *from,
                         struct request_audit *audit)
{
    struct elect_leaders_response *out = api_alloc(rq, 1, sizeof *out);
    out->error_code = from->error_code;
    out->replica_election_results = api_alloc(
        rq, (size_t)from->n_topics, sizeof *out->replica_election_results);
    out->n_replica_election_results = from->n_topics;
    for (int t = 0; t < from->n_topics; t++) {
        const struct salvage_replicas_response_topic *topic = &from->topics[t];
        struct elect_leaders_response_replica_election_result *to =
            &out->replica_election_results[t];
        to->topic = topic->name;
        to->partition_result = api_alloc(rq, (size_t)topic->n_partitions,
                                         sizeof *to->partition_result);
        to->n_partition_result = topic->n_partitions;
        for (int p = 0; p < topic->n_partitions; p++) {
            to->partition_result[p] =
                (struct elect_leaders_response_partition_result){
                    .partition_id = topic->partitions[p].partition_index,
                    .error_code = topic->partitions[p].error_code,
                    .error_message = topic->partitions[p].error_message};
        }
    }
    audit_event_respond(rq, audit, &elect_leaders_response_message, out);
}

bool legacy_elect_leaders(struct request *rq,
                          const struct elect_leaders_request *in)
{
    int mode = in->election_type - LEGACY_SALVAGE_TYPE;
    if (in->n_topic_partitions <= 0 || mode < SALVAGE_EXACT ||
        mode > SALVAGE_DROP) {
        return false;
    }
    struct salvage_replicas_request *named = api_alloc(rq, 1, sizeof *named);
    named->mode = (int8_t)mode;
    named->n_topics = in->n_topic_partitions;
    named->topics =
        api_alloc(rq, (size_t)named->n_topics, sizeof *named->topics);
    for (int t = 0; t < named->n_topics; t++) {
        named->topics[t] = (struct salvage_replicas_request_topic){
            .name = in->topic_partitions[t].topic,
            .partitions = in->topic_partitions[t].partitions,
            .n_partitions = in->topic_partitions[t].n_partitions};
    }
    salvage_replicas_begin(rq, named, salvage_done);
    return true;
}

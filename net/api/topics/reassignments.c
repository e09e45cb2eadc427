/* AlterPartitionReassignments and ListPartitionReassignments. */
#include "metadata/placement/replace_disk.h"
#include "net/api/api.h"
#include "schema/alter_partition_reassignments.h"
#include "schema/list_partition_reassignments.h"

/* ---- changing ------------------------------------------------------------ */
struct reassign_call {
    struct alter_partition_reassignments_request in;
    struct metadata_move *moves;
    /* of each of them */
    struct alter_partition_reassignments_response_partition **results;
    int n;
    struct alter_partition_reassignments_response out;
    struct api_metadata_step step;
};

static void reassign_back(struct api_metadata_step *step)
{
    struct request *rq = step->rq;
    struct reassign_call *call = rq->handler_data;
    for (int i = 0; i < call->n; i++) {
        call->results[i]->error_code =
            api_metadata_result(step, i, &call->results[i]->error_message);
    }
    request_respond(rq, &alter_partition_reassignments_response_message,
                    &call->out);
}

static void reassign_start(struct api_metadata_step *step, struct metadata *m)
{
    struct reassign_call *call = step->rq->handler_data;
    int32_t ms = call->in.timeout_ms < 0 ? 0 : call->in.timeout_ms;
    metadata_move(m, call->moves, call->n, (uint32_t)ms, &step->call);
}

/* Those of one topic; the answer in the order of the question. */
static void take_topic(
    struct request *rq, struct reassign_call *call,
    const struct alter_partition_reassignments_request_topic *in,
    struct alter_partition_reassignments_response_topic *out)
{
    const struct image_topic *topic = NULL;
    size_t n = (size_t)in->n_partitions;
    enum kafka_error refused = (enum kafka_error)call->out.error_code;
    enum kafka_error error =
        access_topic(rq, ACCESS_GRANTED, in->name, NULL, &topic);
    /* not the image's: the topic may be deleted before it is used */
    const char *name = api_cstr(rq, in->name);
    out->name = in->name;
    out->partitions = api_alloc(rq, n, sizeof *out->partitions);
    out->n_partitions = in->n_partitions;
    for (int i = 0; i < in->n_partitions; i++) {
        struct alter_partition_reassignments_response_partition *p =
            &out->partitions[i];
        p->partition_index = in->partitions[i].partition_index;
        p->error_message = WIRE_NULL_STR;
        if (refused != KAFKA_NONE) {
            p->error_code = (int16_t)refused;
            continue;
        }
        if (error != KAFKA_NONE || topic == NULL) {
            p->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            p->error_message = api_copy(rq, "The topic does not exist.");
            continue;
        }
        call->results[call->n] = p;
        call->moves[call->n++] = (struct metadata_move){
            .topic = name,
            .partition = in->partitions[i].partition_index,
            .n_nodes = in->partitions[i].n_replicas,
            .nodes = in->partitions[i].replicas,
            .same_factor = !call->in.allow_replication_factor_change};
    }
}

void api_alter_partition_reassignments(struct request *rq)
{
    struct reassign_call *call = api_alloc(rq, 1, sizeof *call);
    size_t n = 0;
    rq->handler_data = call;
    if (!request_decode(rq, &alter_partition_reassignments_request_message,
                        &call->in)) {
        return;
    }
    alter_partition_reassignments_response_init(&call->out);
    call->out.error_message = WIRE_NULL_STR;
    call->out.allow_replication_factor_change =
        call->in.allow_replication_factor_change;
    call->step.rq = rq;
    call->step.then = reassign_start;
    call->step.back = reassign_back;
    call->out.error_code = (int16_t)access_cluster(rq, ACCESS_ALTER);
    for (int t = 0; t < call->in.n_topics; t++) {
        n += (size_t)call->in.topics[t].n_partitions;
    }
    call->moves = api_alloc(rq, n, sizeof *call->moves);
    call->results = api_alloc(rq, n, sizeof *call->results);
    call->out.responses =
        api_alloc(rq, (size_t)call->in.n_topics, sizeof *call->out.responses);
    call->out.n_responses = call->in.n_topics;
    for (int t = 0; t < call->in.n_topics; t++) {
        take_topic(rq, call, &call->in.topics[t], &call->out.responses[t]);
    }
    if (call->n == 0) {
        reassign_back(&call->step);
        return;
    }
    api_metadata_begin(rq, &call->step);
}

/* ---- telling ------------------------------------------------------------- */
static bool has_node(const struct group_replica *replicas, int n, node_id node)
{
    for (int i = 0; i < n; i++) {
        if (replicas[i].node == node) {
            return true;
        }
    }
    return false;
}

static void tell_move(
    struct request *rq, const struct image_move *move,
    const struct image_partition *p,
    struct list_partition_reassignments_response_partition *out)
{
    size_t n = (size_t)(move->n_target + p->n_replicas);
    out->partition_index = move->id.partition;
    out->replicas = api_alloc(rq, n, sizeof *out->replicas);
    out->adding_replicas = api_alloc(rq, n, sizeof *out->adding_replicas);
    out->removing_replicas = api_alloc(rq, n, sizeof *out->removing_replicas);
    for (int i = 0; i < move->n_target; i++) {
        node_id node = move->target[i].node;
        out->replicas[out->n_replicas++] = node;
        if (!has_node(move->origin, move->n_origin, node)) {
            out->adding_replicas[out->n_adding_replicas++] = node;
        }
    }
    for (int i = 0; i < p->n_replicas; i++) {
        node_id node = p->replicas[i].node;
        if (!has_node(move->target, move->n_target, node)) {
            out->replicas[out->n_replicas++] = node;
            out->removing_replicas[out->n_removing_replicas++] = node;
        }
    }
}

/* Those that change, of one topic: all that are asked for, or all. */
static void tell_topic(
    struct request *rq, const struct image_topic *topic,
    const struct list_partition_reassignments_request_topic *asked,
    struct list_partition_reassignments_response *out)
{
    const struct image_move *const *moves = NULL;
    int n_moves = image_moves(rq->shard->image, &moves);
    int n = asked != NULL ? asked->n_partition_indexes : topic->n_partitions;
    struct list_partition_reassignments_response_topic *t =
        &out->topics[out->n_topics];
    if (n_moves == 0 || n == 0) {
        return;
    }
    t->partitions = api_alloc(rq, (size_t)n, sizeof *t->partitions);
    for (int i = 0; i < n; i++) {
        struct partition_id id = {
            .topic = topic->id,
            .partition = asked != NULL ? asked->partition_indexes[i] : i};
        const struct image_move *move = image_move(rq->shard->image, &id);
        if (move != NULL && !image_is_restoring(rq->shard->image, move)) {
            tell_move(rq, move, &topic->partitions[id.partition],
                      &t->partitions[t->n_partitions++]);
        }
    }
    if (t->n_partitions > 0) {
        t->name = api_copy(rq, topic->name);
        out->n_topics++;
    }
}

void api_list_partition_reassignments(struct request *rq)
{
    struct list_partition_reassignments_request in;
    struct list_partition_reassignments_response out;
    if (!request_decode(rq, &list_partition_reassignments_request_message,
                        &in)) {
        return;
    }
    list_partition_reassignments_response_init(&out);
    out.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    out.error_message = WIRE_NULL_STR;
    const struct image_topic *const *topics = NULL;
    int n = in.n_topics >= 0 ? in.n_topics
                             : access_topics(rq, ACCESS_GRANTED, &topics);
    if (out.error_code == KAFKA_NONE) {
        out.topics = api_alloc(rq, (size_t)n, sizeof *out.topics);
        for (int i = 0; i < n; i++) {
            const struct image_topic *topic =
                in.n_topics >= 0 ? NULL : topics[i];
            if (in.n_topics >= 0 &&
                access_topic(rq, ACCESS_GRANTED, in.topics[i].name, NULL,
                             &topic) != KAFKA_NONE) {
                continue;
            }
            tell_topic(rq, topic, in.n_topics >= 0 ? &in.topics[i] : NULL,
                       &out);
        }
    }
    request_respond(rq, &list_partition_reassignments_response_message, &out);
}

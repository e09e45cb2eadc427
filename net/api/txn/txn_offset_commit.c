/* TxnOffsetCommit: offsets that take effect when the producer's transaction
 * commits. The transaction coordinator first verifies that the group's
 * partition is in the transaction, or adds it for newer clients. */
#include "broker/peers/transaction_calls.h"
#include "net/api/compatible_error.h"
#include "net/route/group_api.h"
#include "schema/txn_offset_commit.h"

#define ADDS_VERSION 5
#define ABORTS_VERSION 4 /* first version with TRANSACTION_ABORTABLE */
#define ASK_MS 5000

struct commit_call {
    struct group_step step;
    struct txn_offset_commit_request in;
    struct coordinator_commit_offset *offsets;
    int n_offsets;
    struct group_pieces pieces;
    struct coordinator_commit commit; /* the commit of the current piece */
    struct transaction_query ask;
    bool refused; /* denied for the transactional id or the group */
};

static void respond(struct group_step *step)
{
    struct commit_call *call = (struct commit_call *)step;
    struct request *rq = step->rq;
    const struct coordinator_commit *commit = &call->commit;
    struct txn_offset_commit_response out;
    txn_offset_commit_response_init(&out);
    out.topics = api_alloc(rq, (size_t)call->in.n_topics, sizeof *out.topics);
    out.n_topics = call->in.n_topics;
    int k = 0;
    for (int t = 0; t < call->in.n_topics; t++) {
        const struct txn_offset_commit_request_topic *ti = &call->in.topics[t];
        struct txn_offset_commit_response_topic *to = &out.topics[t];
        to->name = ti->name;
        to->topic_id = ti->topic_id;
        to->partitions =
            api_alloc(rq, (size_t)ti->n_partitions, sizeof *to->partitions);
        to->n_partitions = ti->n_partitions;
        for (int p = 0; p < ti->n_partitions; p++, k++) {
            to->partitions[p].partition_index =
                ti->partitions[p].partition_index;
            enum kafka_error own = call->offsets[k].error;
            to->partitions[p].error_code = api_compatible_error(
                rq, commit->error != KAFKA_NONE && k >= call->pieces.first &&
                            (call->refused || own == KAFKA_NONE)
                        ? commit->error
                        : own);
        }
    }
    request_respond(rq, &txn_offset_commit_response_message, &out);
}

static void committed(struct coordinator_commit *commit)
{
    struct commit_call *call = commit->arg;
    shard_task_end(&call->step.task);
}

static void commit_start(struct group_step *step, struct coordinator *c)
{
    struct commit_call *call = (struct commit_call *)step;
    coordinator_commit(c, &call->commit);
}

static void fill_offsets(struct commit_call *call, struct request *rq)
{
    const struct txn_offset_commit_request *in = &call->in;
    size_t n = 0;
    for (int t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partitions;
    }
    struct coordinator_commit_offset *o = api_alloc(rq, n, sizeof *o);
    call->offsets = o;
    call->n_offsets = (int)n;
    for (int t = 0; t < in->n_topics; t++) {
        const struct txn_offset_commit_request_topic *ti = &in->topics[t];
        for (int p = 0; p < ti->n_partitions; p++, o++) {
            const struct txn_offset_commit_request_partition *pi =
                &ti->partitions[p];
            const struct image_topic *topic = NULL;
            o->error =
                access_partition(rq, ACCESS_READ, ti->name, &ti->topic_id,
                                 pi->partition_index, &topic);
            o->topic = api_text(ti->name);
            /* Copy the name, because the image may change during the
             * request. */
            if (topic != NULL) {
                o->topic = api_text(api_copy(rq, topic->name));
                o->topic_id = topic->id;
            }
            o->partition = pi->partition_index;
            o->offset.v = pi->committed_offset;
            o->leader_epoch = pi->committed_leader_epoch;
            o->metadata = api_text(pi->committed_metadata);
        }
    }
}

static void commit_piece(struct group_pieces *pieces)
{
    struct commit_call *call = pieces->rq->handler_data;
    call->commit.offsets = call->offsets + pieces->first;
    call->commit.n_offsets = pieces->n;
    group_api_run(pieces->rq, &call->step, ACCESS_READ, call->in.group_id,
                  &call->commit.index, &call->commit.error);
}

static void piece_ended(struct group_step *step)
{
    struct commit_call *call = (struct commit_call *)step;
    if (!group_pieces_next(&call->pieces, call->commit.error != KAFKA_NONE)) {
        respond(step);
    }
}

static void verified(struct transaction_query *ask)
{
    struct commit_call *call = ask->arg;
    if (ask->error != KAFKA_NONE) {
        call->commit.error = ask->error;
        respond(&call->step);
        return;
    }
    group_pieces_begin_commit(&call->pieces, call->step.rq, call->in.group_id,
                              call->n_offsets, commit_piece);
}

void api_txn_offset_commit(struct request *rq)
{
    struct commit_call *call = api_alloc(rq, 1, sizeof *call);
    struct broker_shard *owner = NULL;
    if (!request_decode(rq, &txn_offset_commit_request_message, &call->in)) {
        return;
    }
    const struct txn_offset_commit_request *in = &call->in;
    call->commit = (struct coordinator_commit){
        .api_version = rq->api_version,
        .group_id = api_text(in->group_id),
        .member_id = api_text(in->member_id),
        .instance_id = api_text(in->group_instance_id),
        .generation_id = in->generation_id_or_member_epoch,
        .retention_ms = -1,
        .transactional = true,
        .aborts = rq->api_version >= ABORTS_VERSION,
        .producer_id = in->producer_id,
        .producer_epoch = in->producer_epoch,
        .asked_ms =
            rq->api_version < ADDS_VERSION ? env_now_ms(rq->shard->env) : 0,
        .cb = committed,
        .arg = call,
    };
    fill_offsets(call, rq);
    call->step.rq = rq;
    call->step.start = commit_start;
    call->step.back = piece_ended;
    rq->handler_data = call;
    call->commit.error =
        access_transactional_id(rq, ACCESS_WRITE, in->transactional_id);
    if (call->commit.error == KAFKA_NONE) {
        call->commit.error = group_api_locate(rq, ACCESS_READ, in->group_id,
                                              &call->commit.index, &owner);
    }
    if (call->commit.error == KAFKA_NONE && in->group_id.n <= 0) {
        call->commit.error = KAFKA_INVALID_GROUP_ID;
    }
    if (call->commit.error != KAFKA_NONE) {
        call->refused = true;
        respond(&call->step);
        return;
    }
    call->ask = (struct transaction_query){
        .transactional_id = in->transactional_id,
        .producer = {in->producer_id, in->producer_epoch},
        .topic = WIRE_STR(OFFSETS_TOPIC),
        .partition = call->commit.index,
        .adds = rq->api_version >= ADDS_VERSION,
        .aborts = call->commit.aborts,
        .timeout_ms = ASK_MS,
        .cb = verified,
        .arg = call,
    };
    transaction_query(rq->shard, &call->ask);
}

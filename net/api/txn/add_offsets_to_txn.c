/* AddOffsetsToTxn adds the group's partition of __consumer_offsets to the
 * transaction. That topic may not exist yet. */
#include "net/route/transaction_api.h"
#include "schema/add_offsets_to_txn.h"

#define FENCED_VERSION 2

static void added(struct transaction_step *step)
{
    struct request *rq = step->rq;
    struct add_offsets_to_txn_response out;
    add_offsets_to_txn_response_init(&out);
    out.error_code = transaction_api_error(rq, step->req.error, FENCED_VERSION);
    request_respond(rq, &add_offsets_to_txn_response_message, &out);
}

static int32_t offsets_partitions(const struct request *rq)
{
    const struct image_topic *topic = access_offsets_topic(rq);
    return topic != NULL ? topic->n_partitions
                         : (int32_t)broker_config_int(
                               broker_static_config(rq->shard->broker),
                               "offsets.topic.num.partitions");
}

void api_add_offsets_to_txn(struct request *rq)
{
    struct add_offsets_to_txn_request in;
    if (!request_decode(rq, &add_offsets_to_txn_request_message, &in)) {
        return;
    }
    struct transaction_step *step = api_alloc(rq, 1, sizeof *step);
    struct transaction_partition *offsets = api_alloc(rq, 1, sizeof *offsets);
    offsets->topic = WIRE_STR(OFFSETS_TOPIC);
    offsets->partition =
        coordinator_partition_of(api_text(in.group_id), offsets_partitions(rq));
    step->rq = rq;
    step->back = added;
    step->req = (struct transaction_request){
        .kind = TRANSACTION_ADD,
        .transactional_id = in.transactional_id,
        .producer = {in.producer_id, in.producer_epoch},
        .n_partitions = 1,
        .partitions = offsets,
    };
    step->req.error =
        access_transactional_id(rq, ACCESS_WRITE, in.transactional_id);
    if (step->req.error == KAFKA_NONE) {
        step->req.error = access_group(rq, ACCESS_READ, in.group_id);
    }
    if (step->req.error != KAFKA_NONE) {
        added(step);
        return;
    }
    transaction_api_run(rq, step, ACCESS_WRITE);
}

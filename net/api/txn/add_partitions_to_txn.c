/* AddPartitionsToTxn. Clients send one transaction. From version 4, brokers
 * send several, and may only verify that the partitions were added. */
#include "metadata/registry/registry_topic.h"
#include "net/route/transaction_api.h"
#include "schema/add_partitions_to_txn.h"

#define FENCED_VERSION 2
#define BATCH_VERSION 4

struct add_call;

/* One transaction of the request. */
struct adding {
    struct transaction_step step;
    struct add_call *call;
    const struct add_partitions_to_txn_request_add_partitions_to_txn_topic
        *topics;
    int n_topics;
    enum kafka_error *errors; /* per partition, from the local checks */
    bool refused;
};

struct add_call {
    struct add_partitions_to_txn_request in;
    struct adding *all;
    int n, outstanding;
};

/* Returns the result for partition `i`. If a local check rejects any partition,
 * the remaining partitions get OPERATION_NOT_ATTEMPTED. */
static enum kafka_error outcome(const struct adding *a, int i)
{
    const struct transaction_request *req = &a->step.req;
    if (!a->refused && req->kind == TRANSACTION_VERIFY &&
        req->error == KAFKA_INVALID_TXN_STATE) {
        return req->missing[i] ? KAFKA_TRANSACTION_ABORTABLE : KAFKA_NONE;
    }
    return a->errors[i] != KAFKA_NONE ? a->errors[i]
           : a->refused               ? KAFKA_OPERATION_NOT_ATTEMPTED
                                      : req->error;
}

static struct
    add_partitions_to_txn_response_add_partitions_to_txn_topic_result *
    results(struct request *rq, const struct adding *a)
{
    struct add_partitions_to_txn_response_add_partitions_to_txn_topic_result
        *out = api_alloc(rq, (size_t)a->n_topics, sizeof *out);
    int i = 0;
    for (int t = 0; t < a->n_topics; t++) {
        int n = a->topics[t].n_partitions;
        out[t].name = a->topics[t].name;
        out[t].n_results_by_partition = n;
        out[t].results_by_partition =
            api_alloc(rq, (size_t)n, sizeof *out[t].results_by_partition);
        for (int p = 0; p < n; p++, i++) {
            out[t].results_by_partition[p].partition_index =
                a->topics[t].partitions[p];
            out[t].results_by_partition[p].partition_error_code =
                transaction_api_error(rq, outcome(a, i), FENCED_VERSION);
        }
    }
    return out;
}

static void respond(struct request *rq, struct add_call *call)
{
    struct add_partitions_to_txn_response out;
    add_partitions_to_txn_response_init(&out);
    if (rq->api_version < BATCH_VERSION) {
        out.results_by_topic_v3_and_below = results(rq, &call->all[0]);
        out.n_results_by_topic_v3_and_below = call->all[0].n_topics;
    } else {
        out.results_by_transaction =
            api_alloc(rq, (size_t)call->n, sizeof *out.results_by_transaction);
        out.n_results_by_transaction = call->n;
        for (int i = 0; i < call->n; i++) {
            out.results_by_transaction[i].transactional_id =
                call->all[i].step.req.transactional_id;
            out.results_by_transaction[i].topic_results =
                results(rq, &call->all[i]);
            out.results_by_transaction[i].n_topic_results =
                call->all[i].n_topics;
        }
    }
    request_respond(rq, &add_partitions_to_txn_response_message, &out);
}

static void added(struct transaction_step *step)
{
    struct adding *a = (struct adding *)step;
    if (--a->call->outstanding == 0) {
        respond(step->rq, a->call);
    }
}

/* The operation to authorize on the transactional id and the topics. A request
 * from a broker needs no such check, because that broker has authorized its
 * client. */
static enum access operation(const struct request *rq)
{
    return rq->api_version < BATCH_VERSION ? ACCESS_WRITE : ACCESS_GRANTED;
}

static void prepare(struct request *rq, struct adding *a)
{
    size_t n = 0;
    for (int t = 0; t < a->n_topics; t++) {
        n += (size_t)a->topics[t].n_partitions;
    }
    struct transaction_partition *to = api_alloc(rq, n, sizeof *to);
    a->errors = api_alloc(rq, n, sizeof *a->errors);
    a->step.req.partitions = to;
    a->step.req.n_partitions = (int)n;
    a->step.req.missing = api_alloc(rq, n, sizeof *a->step.req.missing);
    /* As in Kafka, a denied id takes precedence over the topics' errors. */
    enum kafka_error denied = access_transactional_id(
        rq, operation(rq), a->step.req.transactional_id);
    int i = 0;
    for (int t = 0; t < a->n_topics; t++) {
        for (int p = 0; p < a->topics[t].n_partitions; p++, i++) {
            const struct image_topic *topic = NULL;
            to[i] = (struct transaction_partition){a->topics[t].name,
                                                   a->topics[t].partitions[p]};
            a->errors[i] =
                denied != KAFKA_NONE
                    ? denied
                    : access_partition(rq, operation(rq), to[i].topic, NULL,
                                       to[i].partition, &topic);
            if (a->errors[i] == KAFKA_NONE && topic->internal &&
                rq->api_version < BATCH_VERSION) {
                a->errors[i] = KAFKA_TOPIC_AUTHORIZATION_FAILED;
            }
            if (a->errors[i] == KAFKA_NONE &&
                image_registry_owns(rq->shard->image, topic)) {
                a->errors[i] = KAFKA_TOPIC_AUTHORIZATION_FAILED;
            }
            a->refused = a->refused || a->errors[i] != KAFKA_NONE;
        }
    }
}

static void fill(struct add_call *call, struct request *rq)
{
    const struct add_partitions_to_txn_request *in = &call->in;
    bool one = rq->api_version < BATCH_VERSION;
    call->n = one ? 1 : in->n_transactions;
    call->all = api_alloc(rq, (size_t)call->n, sizeof *call->all);
    for (int i = 0; i < call->n; i++) {
        struct adding *a = &call->all[i];
        struct transaction_request *req = &a->step.req;
        a->call = call;
        a->step.rq = rq;
        a->step.back = added;
        req->kind = TRANSACTION_ADD;
        if (one) {
            req->transactional_id = in->v3_and_below_transactional_id;
            req->producer = (struct producer_identity){
                in->v3_and_below_producer_id, in->v3_and_below_producer_epoch};
            a->topics = in->v3_and_below_topics;
            a->n_topics = in->n_v3_and_below_topics;
        } else {
            const struct add_partitions_to_txn_request_transaction *t =
                &in->transactions[i];
            req->kind = t->verify_only ? TRANSACTION_VERIFY : TRANSACTION_ADD;
            req->transactional_id = t->transactional_id;
            req->producer =
                (struct producer_identity){t->producer_id, t->producer_epoch};
            a->topics = t->topics;
            a->n_topics = t->n_topics;
        }
        prepare(rq, a);
    }
}

void api_add_partitions_to_txn(struct request *rq)
{
    struct add_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &add_partitions_to_txn_request_message,
                        &call->in)) {
        return;
    }
    if (rq->api_version >= BATCH_VERSION &&
        access_cluster(rq, ACCESS_CLUSTER_ACTION) != KAFKA_NONE) {
        struct add_partitions_to_txn_response out;
        add_partitions_to_txn_response_init(&out);
        out.error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
        request_respond(rq, &add_partitions_to_txn_response_message, &out);
        return;
    }
    fill(call, rq);
    call->outstanding = call->n + 1;
    for (int i = 0; i < call->n; i++) {
        if (call->all[i].refused) {
            added(&call->all[i].step);
        } else {
            transaction_api_run(rq, &call->all[i].step, operation(rq));
        }
    }
    if (--call->outstanding == 0) {
        respond(rq, call);
    }
}

/* DescribeTransactions. */
#include "net/route/group_reads.h"
#include "net/route/transaction_api.h"
#include "schema/describe_transactions.h"

struct describe_call {
    struct group_reads reads;
    struct describe_transactions_request in;
    struct describe_transactions_response out;
};

/* Runs on the coordinator's shard. */
static void describe(void *arg, const struct transaction_view *v)
{
    struct describe_call *call = arg;
    struct group_step *step = &call->reads.step;
    struct describe_transactions_response_transaction_state *out =
        &call->out.transaction_states[call->reads.at];
    size_t n = (size_t)v->n_partitions;
    int32_t *numbers = group_api_alloc(step, n, sizeof *numbers);
    out->transaction_state =
        wire_str_of(transaction_phase_name(v->state->phase));
    out->transaction_timeout_ms = v->state->timeout_ms;
    out->transaction_start_time_ms = v->state->started_ms;
    out->producer_id = v->state->producer.id;
    out->producer_epoch = v->state->producer.epoch;
    out->topics = group_api_alloc(step, n, sizeof *out->topics);
    for (size_t i = 0; i < n; i++) {
        const struct transaction_partition *p = &v->partitions[i];
        numbers[i] = p->partition;
        if (i > 0 && p[-1].topic.n == p->topic.n &&
            memcmp(p[-1].topic.p, p->topic.p, (size_t)p->topic.n) == 0) {
            out->topics[out->n_topics - 1].n_partitions++;
            continue;
        }
        out->topics[out->n_topics++] =
            (struct describe_transactions_response_topic){
                .topic = group_api_keep(step, p->topic),
                .partitions = &numbers[i],
                .n_partitions = 1};
    }
}

static void read_state(struct group_reads *reads, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct describe_transactions_response_transaction_state *out =
        &call->out.transaction_states[reads->at];
    (void)c;
    out->n_topics = 0;
    out->error_code = (int16_t)transactions_describe(
        reads->step.task.to->transactions, reads->index, out->transactional_id,
        describe, call);
    group_reads_next(reads);
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct describe_call *call = (struct describe_call *)reads;
    struct request *rq = reads->step.rq;
    struct describe_transactions_response_transaction_state *out =
        &call->out.transaction_states[i];
    out->transactional_id = call->in.transactional_ids[i];
    out->transaction_state = WIRE_STR("");
    enum kafka_error e =
        access_transactional_id(rq, ACCESS_DESCRIBE, out->transactional_id);
    if (e == KAFKA_NONE) {
        e = transaction_api_locate(rq, out->transactional_id, index, owner);
    }
    out->error_code = (int16_t)e;
    return e == KAFKA_NONE;
}

/* Omits the topics that the client may not describe. */
static void back(struct group_reads *reads, int at)
{
    struct request *rq = reads->step.rq;
    struct describe_transactions_response_transaction_state *out =
        &((struct describe_call *)reads)->out.transaction_states[at];
    int n = 0;
    for (int i = 0; i < out->n_topics; i++) {
        if (access_topic_name(rq, ACCESS_DESCRIBE, out->topics[i].topic) ==
            KAFKA_NONE) {
            out->topics[n++] = out->topics[i];
        }
    }
    out->n_topics = n;
}

static void respond(struct group_reads *reads)
{
    request_respond(reads->step.rq, &describe_transactions_response_message,
                    &((struct describe_call *)reads)->out);
}

void api_describe_transactions(struct request *rq)
{
    static const struct group_reads_ops ops = {.locate = locate,
                                               .read = read_state,
                                               .back = back,
                                               .done = respond,
                                               .without_barrier = true};
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &describe_transactions_request_message,
                        &call->in)) {
        return;
    }
    describe_transactions_response_init(&call->out);
    call->out.n_transaction_states = call->in.n_transactional_ids;
    call->out.transaction_states =
        api_alloc(rq, (size_t)call->in.n_transactional_ids,
                  sizeof *call->out.transaction_states);
    group_reads_begin(&call->reads, rq, &ops, call->in.n_transactional_ids);
}

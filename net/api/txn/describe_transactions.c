/* DescribeTransactions: one id after the other, each at its coordinator. */
#include "net/route/group_api.h"
#include "net/route/transaction_api.h"
#include "schema/describe_transactions.h"

/* Ids per event loop iteration. An id of this shard completes within the call
 * that sends it, so this also bounds the stack depth. */
#define TURN_IDS 64

struct describe_call {
    struct group_step step;
    struct describe_transactions_request in;
    struct describe_transactions_response out;
    int32_t index;
    int at;
    int n_back; /* ids whose results have come back */
    struct env_timer next_turn;
};

/* Runs on the coordinator's shard. */
static void describe(void *arg, const struct transaction_view *v)
{
    struct describe_call *call = arg;
    struct group_step *step = &call->step;
    struct describe_transactions_response_transaction_state *out =
        &call->out.transaction_states[call->at];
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

static void start(struct group_step *step, struct coordinator *c)
{
    struct describe_call *call = (struct describe_call *)step;
    (void)c;
    call->out.transaction_states[call->at].n_topics = 0;
    call->out.transaction_states[call->at].error_code =
        (int16_t)transactions_describe(step->task.to->transactions, call->index,
                                       call->in.transactional_ids[call->at],
                                       describe, call);
    group_api_read_done(step);
}

static void resume(void *arg);

static void next(struct describe_call *call, struct request *rq)
{
    for (; call->at < call->in.n_transactional_ids && !request_is_outgrown(rq);
         call->at++) {
        if (!request_may_gather(rq, 0, resume, call)) {
            return;
        }
        struct describe_transactions_response_transaction_state *out =
            &call->out.transaction_states[call->at];
        struct broker_shard *owner = NULL;
        out->transactional_id = call->in.transactional_ids[call->at];
        out->transaction_state = WIRE_STR("");
        enum kafka_error e =
            access_transactional_id(rq, ACCESS_DESCRIBE, out->transactional_id);
        if (e == KAFKA_NONE) {
            e = transaction_api_locate(rq, out->transactional_id, &call->index,
                                       &owner);
        }
        if (e == KAFKA_NONE) {
            group_api_read(rq, &call->step, owner);
            return;
        }
        out->error_code = (int16_t)e;
    }
    if (api_ends_outgrown(rq)) {
        return;
    }
    request_respond(rq, &describe_transactions_response_message, &call->out);
}

/* Omits the topics that the client may not describe. */
static void conceal(
    struct request *rq,
    struct describe_transactions_response_transaction_state *out)
{
    int n = 0;
    for (int i = 0; i < out->n_topics; i++) {
        if (access_topic_name(rq, ACCESS_DESCRIBE, out->topics[i].topic) ==
            KAFKA_NONE) {
            out->topics[n++] = out->topics[i];
        }
    }
    out->n_topics = n;
}

static void resume(void *arg)
{
    struct describe_call *call = arg;
    next(call, call->step.rq);
}

static void back(struct group_step *step)
{
    struct describe_call *call = (struct describe_call *)step;
    conceal(step->rq, &call->out.transaction_states[call->at]);
    call->at++;
    if (++call->n_back % TURN_IDS == 0) {
        env_timer_start(&call->next_turn, 0);
    } else {
        next(call, step->rq);
    }
}

static void next_turn(struct env_timer *timer)
{
    struct describe_call *call = timer->arg;
    next(call, call->step.rq);
}

void api_describe_transactions(struct request *rq)
{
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
    call->step.rq = rq;
    call->step.start = start;
    call->step.back = back;
    env_timer_init(rq->shard->env, &call->next_turn, next_turn, call);
    next(call, rq);
}

/* ListTransactions: lists the transactions that this broker coordinates, shard
 * by shard. */
#include <stdlib.h>

#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"
#include "net/route/listing.h"
#include "schema/list_transactions.h"

/* Steps that a pattern may take for each byte of the ids, on top of
 * LIMIT_PATTERN_WORK: an ordinary pattern works on any number of ids. */
#define PATTERN_WORK_PER_BYTE 32

struct list_call {
    struct api_listing listing; /* must be first */
    struct list_transactions_request in;
    struct list_transactions_response out;
    struct topic_pattern *pattern; /* NULL: every id */
    /* `before` is as of the current piece's start, in case it is repeated. */
    struct matching {
        uint64_t work, work_max;
        bool failed;
    } matching, before;
};

static bool is_state(struct wire_str name)
{
    for (int i = 0; i < TRANSACTION_PHASES; i++) {
        if (wire_str_is(name,
                        transaction_phase_name((enum transaction_phase)i))) {
            return true;
        }
    }
    /* Also accept the names of Kafka's states that Flotilla never uses. */
    return wire_str_is(name, "Dead") || wire_str_is(name, "PrepareEpochFence");
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* As in Kafka, the filter also passes ids without an open transaction. A
 * completed one has no start time here, so it counts from its end. */
static bool is_older(const struct transaction_state *s, int64_t now_ms,
                     int64_t duration_ms)
{
    int64_t since_ms = s->started_ms >= 0 ? s->started_ms : s->updated_ms;
    return s->phase == TRANSACTION_EMPTY || now_ms - since_ms > duration_ms;
}

static bool wanted(const struct list_call *call,
                   const struct transaction_view *v)
{
    const struct list_transactions_request *in = &call->in;
    int64_t now_ms = env_wall_ms(call->listing.step.task.to->env);
    bool state = in->n_state_filters <= 0;
    bool id = in->n_producer_id_filters <= 0 ||
              bsearch(&v->state->producer.id, in->producer_id_filters,
                      (size_t)in->n_producer_id_filters, sizeof(int64_t),
                      by_value) != NULL;
    for (int i = 0; i < in->n_state_filters && !state; i++) {
        state = wire_str_is(in->state_filters[i],
                            transaction_phase_name(v->state->phase));
    }
    return state && id &&
           (in->duration_filter < 0 ||
            is_older(v->state, now_ms, in->duration_filter));
}

static bool id_matches(struct list_call *call, struct wire_str id)
{
    if (call->pattern == NULL) {
        return true;
    }
    struct matching *m = &call->matching;
    if (m->failed) {
        return false;
    }
    m->work_max += PATTERN_WORK_PER_BYTE * (uint64_t)id.n;
    enum pattern_verdict verdict = topic_pattern_test(
        call->pattern, id.p, (size_t)id.n, &m->work, m->work_max);
    m->failed =
        verdict == PATTERN_TOO_COSTLY || verdict == PATTERN_NEEDS_UNICODE;
    return verdict == PATTERN_MATCHES;
}

/* Runs on the shard whose transactions are being listed. */
static void list_one(void *arg, const struct transaction_view *v)
{
    struct list_call *call = arg;
    if (!wanted(call, v) || !id_matches(call, v->transactional_id)) {
        return;
    }
    struct list_transactions_response_transaction_state entry = {
        .transactional_id =
            group_api_keep(&call->listing.step, v->transactional_id),
        .producer_id = v->state->producer.id,
        .transaction_state =
            wire_str_of(transaction_phase_name(v->state->phase)),
    };
    api_listing_add(&call->listing, &entry);
}

static enum kafka_error read_piece(struct api_listing *l, struct coordinator *c,
                                   int32_t *cursor)
{
    struct list_call *call = (struct list_call *)l;
    (void)c;
    if (l->repeats) {
        call->matching = call->before;
    }
    call->before = call->matching;
    return transactions_each(l->step.task.to->transactions, cursor, list_one,
                             call);
}

static bool may_see(const struct api_listing *l, const void *entry)
{
    const struct list_transactions_response_transaction_state *t = entry;
    return access_transactional_id(l->step.rq, ACCESS_DESCRIBE,
                                   t->transactional_id) == KAFKA_NONE;
}

static void release(struct request *rq)
{
    struct list_call *call = rq->handler_data;
    topic_pattern_free(call->pattern);
    rq->release = NULL;
}

static void respond(struct api_listing *l)
{
    struct list_call *call = (struct list_call *)l;
    struct list_transactions_response *out = &call->out;
    if (call->matching.failed) {
        out->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
    } else {
        out->error_code = (int16_t)l->error;
        out->transaction_states = l->entries;
        out->n_transaction_states = l->n_entries;
    }
    release(l->step.rq);
    request_respond(l->step.rq, &list_transactions_response_message, out);
}

void api_list_transactions(struct request *rq)
{
    static const struct api_listing_ops ops = {
        .entry_size =
            sizeof(struct list_transactions_response_transaction_state),
        .read = read_piece,
        .may_see = may_see,
        .done = respond};
    struct list_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &list_transactions_request_message, &call->in)) {
        return;
    }
    struct list_transactions_response *out = &call->out;
    list_transactions_response_init(out);
    out->unknown_state_filters = api_alloc(
        rq,
        (size_t)(call->in.n_state_filters > 0 ? call->in.n_state_filters : 0),
        sizeof *out->unknown_state_filters);
    for (int i = 0; i < call->in.n_state_filters; i++) {
        if (!is_state(call->in.state_filters[i])) {
            out->unknown_state_filters[out->n_unknown_state_filters++] =
                call->in.state_filters[i];
        }
    }
    if (call->in.n_producer_id_filters > 0) {
        qsort(call->in.producer_id_filters,
              (size_t)call->in.n_producer_id_filters, sizeof(int64_t),
              by_value);
    }
    if (call->in.transactional_id_pattern.n > 0) {
        call->pattern = topic_pattern_new(call->in.transactional_id_pattern);
        call->matching.work_max = LIMIT_PATTERN_WORK;
        if (call->pattern == NULL) {
            out->error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
            request_respond(rq, &list_transactions_response_message, out);
            return;
        }
    }
    rq->handler_data = call;
    /* Free the call's resources even if a read closes the request. */
    rq->release = release;
    api_listing_begin(&call->listing, rq, &ops);
}

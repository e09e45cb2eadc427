#include "net/api/api.h"
#include "net/quota/throttle.h"
#include "schema/create_partitions.h"

struct more_call {
    struct request *rq;
    struct create_partitions_request in;
    struct api_metadata_step step;
    struct api_item *items;
    struct metadata_more_partitions *topics; /* those that are sent */
    int n_topics;
    int64_t n_partitions; /* new ones */
};

static void more_back(struct api_metadata_step *step)
{
    struct more_call *call = step->rq->handler_data;
    struct request *rq = call->rq;
    struct create_partitions_response out;
    create_partitions_response_init(&out);
    out.results = api_alloc(rq, (size_t)call->in.n_topics, sizeof *out.results);
    out.n_results = call->in.n_topics;
    for (int i = 0; i < call->in.n_topics; i++) {
        struct create_partitions_response_result *to = &out.results[i];
        to->name = call->in.topics[i].name;
        to->error_code =
            api_item_result(step, &call->items[i], &to->error_message);
    }
    request_respond(rq, &create_partitions_response_message, &out);
}

static void more_start(struct api_metadata_step *step, struct metadata *m)
{
    struct more_call *call = step->rq->handler_data;
    metadata_create_partitions(
        m, call->topics, call->n_topics, call->in.validate_only,
        api_timeout_ms(call->in.timeout_ms), &step->call);
}

static void more_from_wire(struct request *rq,
                           const struct create_partitions_request_topic *in,
                           struct metadata_more_partitions *to)
{
    to->name = api_cstr(rq, in->name);
    to->count = in->count;
    to->n_assignments = in->n_assignments < 0 ? 0 : in->n_assignments;
    struct metadata_assignment *a =
        api_alloc(rq, (size_t)to->n_assignments, sizeof *a);
    for (int k = 0; k < to->n_assignments; k++) {
        a[k].partition = k;
        a[k].nodes = in->assignments[k].broker_ids;
        a[k].n_nodes = in->assignments[k].n_broker_ids;
    }
    if (in->n_assignments == 0) {
        /* given, yet empty: as good as one that names nobody */
        a = api_alloc(rq, 1, sizeof *a);
        to->n_assignments = 1;
    }
    to->assignments = a;
}

static void item_begin(struct more_call *call, int i)
{
    const struct create_partitions_request_topic *in = &call->in.topics[i];
    struct api_item *item = &call->items[i];
    const struct image_topic *topic = NULL;
    enum kafka_error e =
        access_topic(call->rq, ACCESS_ALTER, in->name, NULL, &topic);
    item->sent = -1;
    if (e == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        item->error = e;
        return;
    }
    item->sent = call->n_topics++;
    more_from_wire(call->rq, in, &call->topics[item->sent]);
    if (topic != NULL && in->count > topic->n_partitions) {
        call->n_partitions += in->count - topic->n_partitions;
    }
}

void api_create_partitions(struct request *rq)
{
    struct more_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    rq->handler_data = call;
    if (!request_decode(rq, &create_partitions_request_message, &call->in)) {
        return;
    }
    size_t n = (size_t)call->in.n_topics;
    call->topics = api_alloc(rq, n, sizeof *call->topics);
    call->items = api_alloc(rq, n, sizeof *call->items);
    for (int i = 0; i < call->in.n_topics; i++) {
        item_begin(call, i);
    }
    call->step.then = more_start;
    call->step.back = more_back;
    if (call->in.validate_only) {
        api_metadata_begin(rq, &call->step);
    } else {
        throttle_mutation(rq, &call->step, call->n_partitions, 3);
    }
}

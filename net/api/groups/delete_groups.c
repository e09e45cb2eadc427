#include "net/api/audit_event.h"
#include "net/route/group_api.h"
#include "schema/delete_groups.h"

/* Groups that are deleted at once, so that they share commits. */
#define BATCH_GROUPS 128

struct delete_call;

struct delete_one {
    struct group_step step;
    struct delete_call *call;
    struct coordinator_delete delete;
    struct delete_groups_response_result *out;
};

struct delete_call {
    struct request *rq;
    struct delete_groups_request in;
    struct delete_groups_response out;
    struct request_audit audit;
    int next; /* group to be asked */
    int n_in_flight;
};

static void call_go_on(struct delete_call *call);

static void deleted(struct coordinator_delete *d)
{
    struct delete_one *one = d->arg;
    one->out->error_code = (int16_t)d->error;
    shard_task_end(&one->step.task);
}

static void delete_start(struct group_step *step, struct coordinator *c)
{
    struct delete_one *one = (struct delete_one *)step;
    coordinator_delete(c, &one->delete);
}

static void delete_back(struct group_step *step)
{
    struct delete_one *one = (struct delete_one *)step;
    if (one->delete.error == KAFKA_NONE) {
        audit_event_add(step->rq, &one->call->audit, AUDIT_DELETE_GROUP,
                        ACL_GROUP, one->out->group_id, "%s", "");
    }
    if (--one->call->n_in_flight == 0) {
        call_go_on(one->call);
    }
}

/* A repeated name waits for the next batch, and then finds no group. */
static bool joins_batch(const struct delete_call *call, int first)
{
    const struct wire_str *names = call->in.groups_names;
    for (int i = first; i < call->next; i++) {
        if (wire_str_equal(names[i], names[call->next])) {
            return false;
        }
    }
    return call->next - first < BATCH_GROUPS;
}

/* Starts the next batch, or responds. */
static void call_go_on(struct delete_call *call)
{
    struct request *rq = call->rq;
    int first = call->next;
    while (call->next < call->in.n_groups_names) {
        if (call->n_in_flight == 0) {
            first = call->next;
        } else if (!joins_batch(call, first)) {
            return;
        }
        struct wire_str group = call->in.groups_names[call->next];
        struct delete_one *one = api_alloc(rq, 1, sizeof *one);
        struct broker_shard *owner = NULL;
        one->call = call;
        one->out = &call->out.results[call->next++];
        one->out->group_id = group;
        one->out->error_message = WIRE_NULL_STR;
        one->delete.group_id = api_text(group);
        one->delete.cb = deleted;
        one->delete.arg = one;
        enum kafka_error e = group_api_locate(rq, ACCESS_DELETE, group,
                                              &one->delete.index, &owner);
        if (e != KAFKA_NONE) {
            one->out->error_code = (int16_t)e;
            continue;
        }
        one->step.start = delete_start;
        one->step.back = delete_back;
        call->n_in_flight++;
        group_api_begin(rq, &one->step, owner);
    }
    if (call->n_in_flight > 0) {
        return;
    }
    audit_event_respond(rq, &call->audit, &delete_groups_response_message,
                        &call->out);
}

void api_delete_groups(struct request *rq)
{
    struct delete_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &delete_groups_request_message, &call->in)) {
        return;
    }
    int n = call->in.n_groups_names;
    delete_groups_response_init(&call->out);
    call->out.results = api_alloc(rq, (size_t)n, sizeof *call->out.results);
    call->out.n_results = n;
    call_go_on(call);
}

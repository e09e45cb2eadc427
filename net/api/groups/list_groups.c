/* ListGroups: the groups coordinated by this broker, over all its shards. */
#include <strings.h>

#include "net/api/groups/list_lags.h"
#include "net/route/group_api.h"
#include "schema/list_groups.h"

struct list_call;

struct listed_group {
    struct list_groups_response_group entry;
    struct listed_group *next;
};

struct list_lane {
    struct group_step step;
    struct list_call *call;
    struct listed_group *groups, **end;
    int n;
    enum kafka_error error;
};

struct list_call {
    struct request *rq;
    struct list_groups_request in;
    struct list_lane *lanes;
    unsigned n_lanes;
    int outstanding;
};

static bool filtered(const struct wire_str *filter, int n, struct wire_str v)
{
    for (int i = 0; i < n; i++) {
        if (filter[i].n == v.n &&
            strncasecmp(filter[i].p, v.p, (size_t)v.n) == 0) {
            return false;
        }
    }
    return n > 0;
}

/* Runs on the lane's shard. */
static void list_one(void *arg, const struct coordinator_group_view *v)
{
    struct list_lane *lane = arg;
    struct list_call *call = lane->call;
    if (filtered(call->in.states_filter, call->in.n_states_filter,
                 api_wire(v->state)) ||
        filtered(call->in.types_filter, call->in.n_types_filter, v->type)) {
        return;
    }
    struct group_step *step = &lane->step;
    struct listed_group group = {
        .entry = {.group_id = group_api_keep(step, v->group_id),
                  .protocol_type = group_api_keep(step, v->protocol_type),
                  .group_state = v->state,
                  .group_type = v->type}};
    *lane->end = group_api_copy(step, &group, sizeof group);
    if (*lane->end != NULL) {
        lane->end = &(*lane->end)->next;
        lane->n++;
    }
}

static void list_start(struct group_step *step, struct coordinator *c)
{
    struct list_lane *lane = (struct list_lane *)step;
    lane->n = 0;
    lane->groups = NULL;
    lane->end = &lane->groups;
    lane->error = coordinator_list(c, list_one, lane);
    group_api_read_done(step);
}

static void respond(struct list_call *call)
{
    struct request *rq = call->rq;
    struct list_groups_response out;
    list_groups_response_init(&out);
    int n = 0;
    bool all = access_cluster(rq, ACCESS_DESCRIBE) == KAFKA_NONE;
    for (unsigned i = 0; i < call->n_lanes; i++) {
        n += call->lanes[i].n;
        if (call->lanes[i].error != KAFKA_NONE) {
            out.error_code = (int16_t)call->lanes[i].error;
        }
    }
    out.groups = api_alloc(rq, (size_t)n, sizeof *out.groups);
    for (unsigned i = 0; i < call->n_lanes; i++) {
        for (const struct listed_group *g = call->lanes[i].groups; g != NULL;
             g = g->next) {
            if (all || access_group(rq, ACCESS_DESCRIBE, g->entry.group_id) ==
                           KAFKA_NONE) {
                out.groups[out.n_groups++] = g->entry;
            }
        }
    }
    request_respond(rq, &list_groups_response_message, &out);
}

/* One shard after the other. */
static void list_back(struct group_step *step)
{
    struct list_lane *lane = (struct list_lane *)step;
    struct list_call *call = lane->call;
    unsigned next = (unsigned)(lane - call->lanes) + 1;
    if (next == call->n_lanes) {
        respond(call);
        return;
    }
    group_api_read(call->rq, &call->lanes[next].step,
                   broker_shard(call->rq->shard->broker, next));
}

void api_list_groups(struct request *rq)
{
    struct list_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &list_groups_request_message, &call->in)) {
        return;
    }
    if (call->in.lag_query != NULL) {
        list_lags_begin(rq, call->in.lag_query);
        return;
    }
    call->n_lanes = broker_n_shards(rq->shard->broker);
    call->lanes = api_alloc(rq, call->n_lanes, sizeof *call->lanes);
    for (unsigned i = 0; i < call->n_lanes; i++) {
        call->lanes[i].call = call;
        call->lanes[i].step.start = list_start;
        call->lanes[i].step.back = list_back;
    }
    group_api_read(rq, &call->lanes[0].step,
                   broker_shard(rq->shard->broker, 0));
}

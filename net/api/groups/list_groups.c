/* ListGroups: the groups coordinated by this broker, over all its shards. */
#include <strings.h>

#include "net/api/legacy/legacy.h"
#include "net/route/listing.h"
#include "schema/list_groups.h"

struct list_call {
    struct api_listing listing; /* must be first */
    struct list_groups_request in;
    bool sees_all;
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

/* Runs on the coordinator's shard. */
static void list_one(void *arg, const struct coordinator_group_view *v)
{
    struct list_call *call = arg;
    if (filtered(call->in.states_filter, call->in.n_states_filter,
                 api_wire(v->state)) ||
        filtered(call->in.types_filter, call->in.n_types_filter, v->type)) {
        return;
    }
    struct group_step *step = &call->listing.step;
    struct list_groups_response_group entry = {
        .group_id = group_api_keep(step, v->group_id),
        .protocol_type = group_api_keep(step, v->protocol_type),
        .group_state = v->state,
        .group_type = v->type};
    api_listing_add(&call->listing, &entry);
}

static enum kafka_error read_piece(struct api_listing *l, struct coordinator *c,
                                   int32_t *cursor)
{
    return coordinator_list(c, cursor, list_one, l);
}

static bool may_see(const struct api_listing *l, const void *entry)
{
    const struct list_groups_response_group *g = entry;
    return ((const struct list_call *)l)->sees_all ||
           access_group(l->step.rq, ACCESS_DESCRIBE, g->group_id) == KAFKA_NONE;
}

static void respond(struct api_listing *l)
{
    struct list_groups_response out;
    list_groups_response_init(&out);
    out.error_code = (int16_t)l->error;
    out.groups = l->entries;
    out.n_groups = l->n_entries;
    request_respond(l->step.rq, &list_groups_response_message, &out);
}

void api_list_groups(struct request *rq)
{
    static const struct api_listing_ops ops = {
        .entry_size = sizeof(struct list_groups_response_group),
        .read = read_piece,
        .may_see = may_see,
        .done = respond};
    struct list_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &list_groups_request_message, &call->in)) {
        return;
    }
    if (call->in.lag_query != NULL) {
        legacy_list_lags(rq, call->in.lag_query);
        return;
    }
    call->sees_all = access_cluster(rq, ACCESS_DESCRIBE) == KAFKA_NONE;
    api_listing_begin(&call->listing, rq, &ops);
}

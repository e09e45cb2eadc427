/* The old form of ListGroupLags. */
#include "net/api/api.h"
#include "net/api/groups/list_lags.h"
#include "net/api/legacy/legacy.h"

static void lags_done(struct request *rq,
                      const struct list_group_lags_response *from)
{
    struct list_groups_response_lags *to = api_alloc(rq, 1, sizeof *to);
    *to = (struct list_groups_response_lags){
        .complete = from->complete,
        .checked_groups = from->checked_groups,
        .matching_groups = from->matching_groups,
        .n_groups = from->n_groups,
        .n_topics = from->n_topics};
    to->groups = api_alloc(rq, (size_t)to->n_groups, sizeof *to->groups);
    for (int i = 0; i < to->n_groups; i++) {
        const struct list_group_lags_response_group_lag *g = &from->groups[i];
        to->groups[i] = (struct list_groups_response_group_lag){
            .group_id = g->group_id,
            .members = g->members,
            .topics = g->topics,
            .n_topics = g->n_topics,
            .topic_count = g->topic_count,
            .lag = g->lag,
            .partial = g->partial,
            .lag_ms = g->lag_ms,
            .states = g->states,
            .n_states = g->n_states,
            .waiting = g->waiting};
    }
    to->topics = api_alloc(rq, (size_t)to->n_topics, sizeof *to->topics);
    for (int i = 0; i < to->n_topics; i++) {
        const struct list_group_lags_response_topic_lag *t = &from->topics[i];
        to->topics[i] = (struct list_groups_response_topic_lag){
            .name = t->name, .lag = t->lag, .partial = t->partial};
    }
    request_respond(rq, &list_groups_response_message,
                    &(struct list_groups_response){.lags = to});
}

void legacy_list_lags(struct request *rq,
                      const struct list_groups_request_lag_query *in)
{
    struct list_group_lags_request *named = api_alloc(rq, 1, sizeof *named);
    *named =
        (struct list_group_lags_request){.max_groups = in->max_groups,
                                         .topic = in->topic,
                                         .include_topics = in->include_topics};
    list_lags_begin(rq, named, lags_done);
}

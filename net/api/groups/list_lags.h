/* ListGroups with Flotilla's lag_query: the lag of all groups that this broker
 * coordinates, in one request. */
#ifndef NET_API_GROUPS_LIST_LAGS_H
#define NET_API_GROUPS_LIST_LAGS_H

#include "net/wire/request.h"
#include "schema/list_groups.h"

/* Responds to the request. `query` must live as long as the request. */
void list_lags_begin(struct request *rq,
                     const struct list_groups_request_lag_query *query);

#endif

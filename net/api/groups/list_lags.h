/* ListGroupLags, for its handler and for the old form in net/api/legacy. */
#ifndef NET_API_GROUPS_LIST_LAGS_H
#define NET_API_GROUPS_LIST_LAGS_H

#include "net/wire/request.h"
#include "schema/list_group_lags.h"

typedef void list_lags_done(struct request *rq,
                            const struct list_group_lags_response *out);
/* Authorizes and runs the request. `done` must respond. `in` must live as long
 * as the request, and `out` does. */
void list_lags_begin(struct request *rq,
                     const struct list_group_lags_request *in,
                     list_lags_done *done);

#endif

/* SalvageReplicas, for its handler and for the old form in net/api/legacy. */
#ifndef NET_API_TOPICS_SALVAGE_REPLICAS_H
#define NET_API_TOPICS_SALVAGE_REPLICAS_H

#include "net/api/audit_event.h"
#include "net/wire/request.h"
#include "schema/salvage_replicas.h"

/* Must respond with audit_event_respond. */
typedef void salvage_replicas_done(struct request *rq,
                                   const struct salvage_replicas_response *out,
                                   struct request_audit *audit);
/* Authorizes and runs the request. `done` must respond. `in` must live as long
 * as the request, and `out` does. */
void salvage_replicas_begin(struct request *rq,
                            const struct salvage_replicas_request *in,
                            salvage_replicas_done *done);

#endif

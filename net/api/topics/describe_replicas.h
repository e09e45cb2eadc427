/* DescribeReplicas, for its handler and for the old form in net/api/legacy. */
#ifndef NET_API_TOPICS_DESCRIBE_REPLICAS_H
#define NET_API_TOPICS_DESCRIBE_REPLICAS_H

#include "net/wire/request.h"
#include "schema/describe_replicas.h"

typedef void describe_replicas_done(
    struct request *rq, const struct describe_replicas_response *out);
/* Authorizes and runs the request. `done` must respond. `in` must live as long
 * as the request, and `out` does. */
void describe_replicas_begin(struct request *rq,
                             const struct describe_replicas_request *in,
                             describe_replicas_done *done);

#endif

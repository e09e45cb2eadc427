/* DescribeBrokerImpact, for its handler and for the old form in net/api/legacy.
 */
#ifndef NET_API_CLUSTER_DESCRIBE_BROKER_IMPACT_H
#define NET_API_CLUSTER_DESCRIBE_BROKER_IMPACT_H

#include "net/wire/request.h"
#include "schema/describe_broker_impact.h"

typedef void describe_broker_impact_done(
    struct request *rq, const struct describe_broker_impact_response *out);
/* Authorizes and runs the request. `done` must respond. `in` must live as long
 * as the request, and `out` does. */
void describe_broker_impact_begin(
    struct request *rq, const struct describe_broker_impact_request *in,
    describe_broker_impact_done *done);

#endif

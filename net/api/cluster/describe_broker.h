/* DescribeBroker, for its handler and for the old form in net/api/legacy. */
#ifndef NET_API_CLUSTER_DESCRIBE_BROKER_H
#define NET_API_CLUSTER_DESCRIBE_BROKER_H

#include "net/wire/request.h"
#include "schema/describe_broker.h"

typedef void describe_broker_done(struct request *rq,
                                  const struct describe_broker_response *out);
/* Authorizes and runs the request. `done` must respond. */
void describe_broker_begin(struct request *rq, describe_broker_done *done);

#endif

/* DescribeTier, for its handler and for the old form in net/api/legacy. */
#ifndef NET_API_TIER_DESCRIBE_TIER_H
#define NET_API_TIER_DESCRIBE_TIER_H

#include "net/wire/request.h"
#include "schema/describe_tier.h"

typedef void describe_tier_done(struct request *rq,
                                const struct describe_tier_response *out);
/* Authorizes and runs the request. `done` must respond. */
void describe_tier_begin(struct request *rq, describe_tier_done *done);

#endif

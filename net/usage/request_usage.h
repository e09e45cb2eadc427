/* Finds the usage table and the client of a request, on the request's shard. */
#ifndef NET_USAGE_REQUEST_USAGE_H
#define NET_USAGE_REQUEST_USAGE_H

#include "net/front.h"
#include "net/usage/usage.h"
#include "net/wire/request.h"

static inline struct usage *request_usage(const struct request *rq)
{
    return rq->shard->clients->usage;
}

static inline struct usage_client request_usage_client(const struct request *rq)
{
    return (struct usage_client){rq->client->principal, rq->client_id,
                                 wire_str_of(rq->client->host)};
}

static inline void request_count_traffic(const struct request *rq,
                                         struct usage_traffic traffic)
{
    usage_add_request(request_usage(rq), request_usage_client(rq), traffic);
}

#endif

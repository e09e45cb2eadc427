/* Finds the usage table and the client of a request, on the request's shard. */
#ifndef NET_USAGE_REQUEST_USAGE_H
#define NET_USAGE_REQUEST_USAGE_H

#include "net/front.h"
#include "net/usage/topic_clients.h"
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

/* The shard's table, with the request's client selected. The selection lasts
 * until another request is handled. */
static inline struct topic_clients *request_topic_clients(
    const struct request *rq)
{
    struct topic_clients *table = rq->shard->clients->topic_clients;
    topic_clients_select(
        table, rq->client->connection, request_usage_client(rq),
        wire_str_of(rq->client->library), (int64_t)env_now_ms(rq->env));
    topic_clients_set_groups(table, rq->client->groups);
    return table;
}

/* Flotilla's own readers are known by their client ids. The console shares its
 * id, and so its quota, with the REST API. */
static inline enum client_role request_reader_role(const struct request *rq)
{
    return wire_str_is(rq->client_id, "flotilla-backup")          ? ROLE_BACKUP
           : wire_str_is(rq->client_id, "flotilla-link")          ? ROLE_LINK
           : strcmp(rq->client->library, "flotilla-console") == 0 ? ROLE_CONSOLE
                                                                  : ROLE_READS;
}

#endif

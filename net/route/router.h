/* Takes the requests of gateway listeners and in-process sessions to the
 * brokers that own them. README.md explains the design.
 *
 * Invariants: a request is forwarded at most one hop and executed at most once,
 * as its original client. Its owner authorizes it; this broker counts its
 * quotas.
 *
 * Thread: one router per shard, for that shard's connections. */
#ifndef NET_ROUTE_ROUTER_H
#define NET_ROUTE_ROUTER_H

#include "base/kafka_error.h"
#include "net/wire/request.h"

struct router *router_new(struct broker_shard *shard);
/* Call after the shard's connections have been closed. */
void router_free(struct router *router);
/* Whether fetches must wait, because responses from other brokers hold too much
 * memory. */
bool router_is_short(const struct router *router);
/* Reserves memory for other brokers' responses. A handler that requests records
 * from other brokers itself reserves an estimate for the duration of the
 * request, and must not send the request if the reservation fails. */
MUST_USE bool router_reserve(struct router *router, size_t bytes);
void router_unreserve(struct router *router, size_t bytes);
/* Accounts for the bytes that a handler has received from other brokers, until
 * the client has read them. */
void router_charge(struct router *router, size_t bytes);
void router_uncharge(struct router *router, size_t bytes);

/* Routes the request if its client is `routed`, and otherwise calls
 * request_dispatch. */
void router_dispatch(struct request *rq);
/* Implements SelectBroker. */
enum kafka_error router_select(struct request *rq, node_id broker);

/* Callbacks for connections_options. */
void route_client_ended(struct route_client *client);
void route_client_free(struct route_client *client);

#endif

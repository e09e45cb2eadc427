#include "net/route/router_impl.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "broker/peers/peer_status.h"
#include "net/api/api.h"
#include "net/front.h"
#include "net/quota/throttle.h"
#include "net/route/forwarded.h"
#include "net/wire/connection.h"
#include "schema/policies.h"

/* An isolated broker does not close connections younger than this, so that
 * clients do not reconnect in a loop while most of the cluster is down. */
#define ISOLATED_STAY_MS 1000

struct router *router_new(struct broker_shard *shard)
{
    struct router *router = mem_zalloc(sizeof *router);
    size_t memory = (size_t)broker_config_int(
        broker_static_config(shard->broker), "request.memory.bytes");
    router->forwarded = forwarded_new(shard, memory / 2);
    router->relayed_max = memory / 2;
    return router;
}

void router_free(struct router *router)
{
    ASSERT(router->relayed == 0 && router->n_blocked == 0);
    ASSERT(router->reserved == 0);
    forwarded_free(router->forwarded);
    mem_free(router);
}

bool router_is_short(const struct router *router)
{
    /* Half of the limit is reserved for fetches that are already in flight. */
    return router->relayed >= router->relayed_max / 2;
}

bool router_reserve(struct router *router, size_t bytes)
{
    if (router->relayed + router->reserved >= router->relayed_max / 2) {
        return false;
    }
    router->reserved += bytes;
    return true;
}

void router_unreserve(struct router *router, size_t bytes)
{
    ASSERT(router->reserved >= bytes);
    router->reserved -= bytes;
}

void router_charge(struct router *router, size_t bytes)
{
    router->relayed += bytes;
}

void router_uncharge(struct router *router, size_t bytes)
{
    ASSERT(router->relayed >= bytes);
    router->relayed -= bytes;
}

/* ---- connections --------------------------------------------------------- */
struct route_client *route_client_of(struct request *rq)
{
    struct request_client *client = connection_client(rq);
    if (client->route == NULL) {
        client->route = mem_zalloc(sizeof *client->route);
        client->route->router = rq->shard->clients->router;
        client->route->selected = -1;
    }
    return client->route;
}

struct route_channel *route_channel_to(struct request *rq, node_id node)
{
    struct route_client *client = route_client_of(rq);
    struct route_channel *channel = NULL;
    LL_SEARCH_SCALAR(client->channels, channel, node, node);
    if (channel == NULL) {
        channel = mem_alloc(sizeof *channel);
        channel_init(channel, rq->shard, rq->client, node);
        LL_PREPEND(client->channels, channel);
    }
    return channel;
}

void route_client_ended(struct route_client *client)
{
    for (struct route_channel *c = client->channels; c != NULL; c = c->next) {
        channel_end(c);
    }
}

void route_client_free(struct route_client *client)
{
    while (client->channels != NULL) {
        struct route_channel *channel = client->channels;
        client->channels = channel->next;
        ASSERT(channel->calls == NULL);
        channel_end(channel);
        mem_free(channel);
    }
    client->router->n_blocked -= client->n_blocked;
    produce_order_free(&client->order);
    mem_free(client);
}

enum kafka_error router_select(struct request *rq, node_id broker)
{
    const struct image_broker *known = NULL;
    if (rq->client->view != VIEW_GATEWAY || !rq->client->routed) {
        return KAFKA_INVALID_REQUEST;
    }
    if (broker != -1 && !(api_endpoint(rq->shard, broker, &known) &&
                          channel_reaches(rq->shard, broker))) {
        return KAFKA_BROKER_NOT_AVAILABLE;
    }
    struct route_client *client = route_client_of(rq);
    /* Close the client's channels to other brokers, because they carry the
     * client's old `view`, which changes below. */
    route_client_ended(client);
    client->selected = broker;
    connection_client(rq)->view = VIEW_TAGGED;
    return KAFKA_NONE;
}

/* ---- requests ------------------------------------------------------------ */
static node_id target_of(const struct request *rq)
{
    const struct route_client *client = rq->client->route;
    if (api_uses_connection(rq->api_key)) {
        return -1;
    }
    return rq->target < 0 && client != NULL ? client->selected : rq->target;
}

/* Whether this broker reaches fewer than half of the live brokers, itself
 * included. */
static bool is_isolated(const struct broker_shard *shard)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(shard->image, &brokers), live = 0, reached = 0;
    for (int i = 0; i < n; i++) {
        bool up = transport_peer_is_up(shard->transport, brokers[i]->node);
        live += up || brokers[i]->live;
        reached += up;
    }
    return 2 * reached < live;
}

/* Whether this broker is demoted because it cannot reach some leaders, or
 * cannot learn who they are. */
static bool is_unfit_to_route(const struct broker_shard *shard)
{
    struct fitness f =
        peer_status_fitness(shard->peer_status, broker_node(shard->broker));
    return f.demoted && (f.out_of_service || f.partly_connected);
}

/* Makes the client leave if this broker is isolated. A gateway's client knows
 * no other broker, so it would otherwise stay for as long as it gets
 * responses. */
static void leave_if_isolated(struct request *rq)
{
    if (rq->client->view == VIEW_GATEWAY &&
        env_now_ms(rq->env) - rq->client->opened_ms >= ISOLATED_STAY_MS &&
        (is_isolated(rq->shard) || is_unfit_to_route(rq->shard))) {
        rq->closes =
            "this broker cannot reach all of the cluster, so the gateway's "
            "client should reconnect to another one";
    }
}

void router_dispatch(struct request *rq)
{
    if (!rq->client->routed) {
        request_dispatch(rq);
        return;
    }
    const struct image_broker *const *brokers = NULL;
    const struct route_rule *rule =
        route_rule_find(rq->api_key, rq->api_version);
    node_id target = target_of(rq);
    bool alone = image_brokers(rq->shard->image, &brokers) == 1;
    bool local = target >= 0 ? target == broker_node(rq->shard->broker)
                             : rule == NULL ||
                                   (alone && rule->owner != OWNER_EVERY_BROKER);
    if (rule != NULL || rq->api_key == API_METADATA ||
        rq->api_key == API_FIND_COORDINATOR) {
        leave_if_isolated(rq);
    }
    if (local) {
        request_dispatch(rq);
        return;
    }
    throttle_begin(rq);
    relay_begin(rq, target >= 0 ? NULL : rule, target);
    throttle_end(rq);
}

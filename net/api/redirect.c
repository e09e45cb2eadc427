#include "net/api/redirect.h"

#include "broker/limits.h"
#include "broker/peers/fitness_monitor.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"

/* A new client knows only its bootstrap brokers. If that connection closed at
 * once, librdkafka could report that all brokers are down. */
#define BOOTSTRAP_MS 1000
/* Long enough to restart a broker, or its machine. */
#define RESTART_MS 600000
/* Kafka lists a silent broker for this long (broker.session.timeout.ms). */
#define PAUSE_MS 9000

node_id api_shown_controller(const struct request *rq)
{
    const struct broker_shard *s = rq->shard;
    const struct image_broker *const *brokers = NULL;
    node_id shown = api_controller_id(s);
    int n = image_brokers(s->image, &brokers);
    node_id self = broker_node(s->broker);
    bool avoided =
        shard_broker_is_out_of_service(s, shown < 0 ? self : shown) ||
        fitness_is_isolated(s, self);
    /* Start at a random broker. An isolated broker cannot tell which brokers
     * work, so a client that retries must get a different choice. */
    int first = avoided ? (int)(env_random(s->env) & 0xffff) : 0;
    for (int i = 0; i < n && avoided; i++) {
        const struct image_broker *b = brokers[(first + i) % n];
        node_id node = b->node;
        if (!is_dedicated_controller(b) && shard_broker_is_up(s, node) &&
            !shard_broker_is_out_of_service(s, node)) {
            return api_shown_id(rq, node);
        }
    }
    return api_shown_id(rq, shown);
}

void api_send_client_elsewhere(struct request *rq)
{
    const struct broker_shard *s = rq->shard;
    const struct request_client *c = rq->client;
    bool has_socket = !c->forwarded && (!c->routed || c->view == VIEW_GATEWAY);
    if (has_socket &&
        (shard_broker_is_out_of_service(s, broker_node(s->broker)) ||
         peer_status_is_stale(s->peer_status, broker_node(s->broker)))) {
        rq->closes = "this broker is unfit to serve clients";
    }
}

bool api_is_command_line(const struct request *rq)
{
    return wire_str_is(rq->client_id, "flotilla");
}

bool api_avoids_broker(const struct request *rq, node_id node)
{
    const struct broker_shard *s = rq->shard;
    struct fitness f = peer_status_fitness(s->peer_status, node);
    if (!f.out_of_service && !peer_status_is_stale(s->peer_status, node)) {
        return false;
    }
    bool may_be_survivor = node == broker_node(s->broker) &&
                           (f.cause == FITNESS_ISOLATED || !f.demoted);
    /* The flotilla command must reach a possible last survivor. This broker is
     * shown as the controller only if no other broker is in service. */
    if ((may_be_survivor && api_is_command_line(rq)) ||
        api_shown_controller(rq) == node) {
        return false;
    }
    return f.cause == FITNESS_DISK_STALLED ||
           !fitness_is_irreplaceable(s, node);
}

bool api_omits_broker(const struct request *rq, node_id node)
{
    return api_is_command_line(rq) && api_avoids_broker(rq, node);
}

static bool went_down_within(const struct broker_shard *s, node_id node,
                             uint64_t ms)
{
    return node == s->failover.node && s->failover.until_ms != 0 &&
           env_now_ms(s->env) + LIMIT_FAILOVER_MS < s->failover.until_ms + ms;
}

static bool is_librdkafka(const struct request *rq)
{
    return rq->client->librdkafka && !api_is_command_line(rq);
}

/* When one response removes a broker and names the new leaders of its
 * partitions, librdkafka forgets these until it asks again, a second later. */
bool api_awaits_broker(const struct request *rq, node_id node)
{
    uint64_t longer_ms = is_librdkafka(rq) ? RESTART_MS : 0;
    return went_down_within(rq->shard, node, LIMIT_FAILOVER_MS + longer_ms);
}

bool api_awaits_paused_broker(const struct request *rq, node_id node)
{
    return is_librdkafka(rq) && went_down_within(rq->shard, node, PAUSE_MS) &&
           !transport_peer_is_absent(rq->shard->transport, node);
}

bool api_reaches_demoted(const struct broker_shard *s, node_id node)
{
    return peer_status_is_stale(s->peer_status, node) &&
           (node == broker_node(s->broker) ||
            peer_status_is_reached(s->peer_status, node));
}

void api_end_stale_metadata(struct request *rq)
{
    const struct broker_shard *s = rq->shard;
    if (rq->client->view != VIEW_GATEWAY && !api_is_command_line(rq) &&
        env_now_ms(s->env) >= rq->client->opened_ms + BOOTSTRAP_MS &&
        api_avoids_broker(rq, broker_node(s->broker))) {
        api_send_client_elsewhere(rq);
    }
}

bool api_redirects(const struct request *rq)
{
    const struct broker_shard *s = rq->shard;
    struct fitness f =
        peer_status_fitness(s->peer_status, broker_node(s->broker));
    return f.demoted && f.out_of_service && !rq->client->routed &&
           !rq->client->forwarded && !api_is_command_line(rq);
}

node_id api_likely_leader(const struct broker_shard *s,
                          const struct image_partition *p)
{
    node_id likely = -1;
    for (int i = 0; i < p->n_replicas && p->n_replicas > 2; i++) {
        node_id node = p->replicas[i].node;
        if (shard_broker_is_out_of_service(s, node) ||
            !shard_broker_is_up(s, node)) {
            continue;
        }
        /* With three replicas, a majority without this broker needs both other
         * replicas, so assume that both are up. */
        bool runs =
            p->n_replicas == 3 || peer_status_is_reached(s->peer_status, node);
        if (runs && (likely < 0 || node == p->leader)) {
            likely = node;
        }
    }
    return likely;
}

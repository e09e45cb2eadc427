/* The first half of a routed request: finds the owner of each item, and sends
 * each owner its part of the request (a *leg*). relay_response.c is the second
 * half.
 *
 * An item without a reachable owner goes to this broker, whose handler knows
 * which error the client may see: denied, unknown, or not the leader. */
#include <utlist.h>

#include "metadata/controller/dedicated_controllers.h"
#include "net/api/api.h"
#include "net/front.h"
#include "net/quota/throttle.h"
#include "net/route/envelope.h"
#include "net/route/router_impl.h"
#include "schema/apis.h"
#include "schema/produce.h"

#define MEMORY_POLL_MS 5

/* ---- owners -------------------------------------------------------------- */
static node_id leader_or_self(const struct broker_shard *shard,
                              const struct image_topic *topic, int32_t index)
{
    node_id leader = -1;
    int32_t epoch = -1;
    if (topic != NULL && index >= 0 && index < topic->n_partitions) {
        shard_leader_of(shard, topic, index, &leader, &epoch);
    }
    return leader >= 0 && channel_reaches(shard, leader)
               ? leader
               : broker_node(shard->broker);
}

static node_id partition_owner(const struct relay *relay)
{
    const struct tree_shape *shape = &relay->request_shape;
    int depth = relay->rule->depth;
    const void *key = tree_key(shape, depth - 1, relay->path.nodes[depth - 1]);
    const int32_t *index = tree_key(shape, depth, relay->path.nodes[depth]);
    bool by_id = shape->levels[depth - 1].key_kind == CODEC_UUID;
    const struct image_topic *topic = NULL;
    (void)access_topic(relay->rq, ACCESS_GRANTED,
                       by_id ? WIRE_NULL_STR : *(const struct wire_str *)key,
                       by_id ? key : NULL, &topic);
    return leader_or_self(relay->rq->shard, topic, *index);
}

static node_id coordinator_of(const struct relay *relay)
{
    const struct tree_shape *shape = &relay->request_shape;
    int depth = relay->rule->depth;
    bool group = relay->rule->owner == OWNER_GROUP_COORDINATOR;
    const struct wire_str *id =
        group && depth == 0 ? tree_field(shape, relay->request, "group_id")
                            : tree_key(shape, depth, relay->path.nodes[depth]);
    const struct image_topic *topic =
        group ? access_offsets_topic(relay->rq)
              : access_transactions_topic(relay->rq);
    int32_t index = topic == NULL || id->n < 0
                        ? -1
                        : coordinator_partition_of(*id, topic->n_partitions);
    return leader_or_self(relay->rq->shard, topic, index);
}

/* ---- splitting ----------------------------------------------------------- */
struct leg *relay_leg(struct relay *relay, node_id node)
{
    struct leg *leg = NULL;
    DL_SEARCH_SCALAR(relay->legs, leg, node, node);
    if (leg == NULL) {
        leg = api_alloc(relay->rq, 1, sizeof *leg);
        leg->relay = relay;
        leg->node = node;
        leg->call = (struct channel_call){
            .done = relay_leg_done, .arg = leg, .lingers = relay->silent};
        DL_APPEND(relay->legs, leg);
        relay->n_legs++;
    }
    return leg;
}

static void add_every_broker(struct relay *relay)
{
    const struct broker_shard *shard = relay->rq->shard;
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(shard->image, &brokers);
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        if (!is_dedicated_controller(brokers[i]) &&
            (shard_broker_is_up(shard, node) || channel_reaches(shard, node))) {
            (void)relay_leg(relay, node);
        }
    }
}

static void add_item(struct relay *relay)
{
    node_id owner = relay->rule->owner == OWNER_LEADER ? partition_owner(relay)
                                                       : coordinator_of(relay);
    struct leg *leg = relay->api->key == API_PRODUCE
                          ? relay_produce_admit(relay, owner)
                          : relay_leg(relay, owner);
    tree_subset_add(&leg->items, &relay->request_shape, relay->rule->depth,
                    &relay->path, &relay->rq->arena);
}

static bool is_abandoned(const struct relay *relay)
{
    return !relay->silent && atomic_load(&relay->rq->client_gone);
}

static int split_step(struct api_walk *walk)
{
    struct relay *relay = walk->rq->handler_data;
    const struct route_rule *rule = relay->rule;
    int16_t key = relay->api->key;
    if (is_abandoned(relay)) {
        return 0;
    }
    if (key == API_FETCH && router_is_short(relay->router)) {
        return api_walk_pause(walk, MEMORY_POLL_MS);
    }
    /* Pause briefly, to notice whether the client closed the connection right
     * after the request (transaction_api.h). */
    if ((key == API_END_TXN || key == API_INIT_PRODUCER_ID) &&
        !relay->delayed) {
        relay->delayed = true;
        return api_walk_pause(walk, 1);
    }
    if (rule == NULL) {
        return 0;
    }
    if (rule->owner == OWNER_EVERY_BROKER) {
        add_every_broker(relay);
    } else if (rule->depth == 0) {
        (void)relay_leg(relay, coordinator_of(relay));
    } else if (tree_next(&relay->request_shape, rule->depth, &relay->path)) {
        add_item(relay);
        return 1;
    }
    return 0;
}

/* ---- sending ------------------------------------------------------------- */
/* Whether the local handler can serve the request directly: the router need not
 * see the response, and no earlier request is pending in the channel to this
 * broker. */
static bool is_local(const struct relay *relay)
{
    node_id self = broker_node(relay->rq->shard->broker);
    if (relay->legs == NULL) {
        return true;
    }
    return relay->n_legs == 1 && relay->legs->node == self &&
           relay->api->key != API_PRODUCE &&
           relay->api->key != API_DESCRIBE_LOG_DIRS &&
           route_channel_to(relay->rq, self)->calls == NULL;
}

static void send_leg(struct relay *relay, struct leg *leg)
{
    struct request *rq = relay->rq;
    struct wire_writer *frame = &leg->call.frame;
    if (leg->node == LEG_REJECTED || is_abandoned(relay) ||
        !channel_reaches(rq->shard, leg->node)) {
        relay_leg_done(&leg->call, ERR_REFUSED, NULL, 0);
        return;
    }
    envelope_begin_request(frame, relay->api, rq->api_version, rq->client_id);
    if (leg->items.nodes[0] != NULL) {
        codec_encode(relay->api->request, frame, leg->items.nodes[0],
                     rq->api_version);
    } else {
        wire_write_ref(frame, rq->body, rq->body_size);
    }
    struct route_channel *channel = route_channel_to(rq, leg->node);
    channel_submit(channel, &leg->call);
    if (atomic_load(&rq->client_gone)) {
        /* The client is gone, so limit how long the call lingers. */
        channel_end(channel);
    }
}

static void send_legs(struct api_walk *walk)
{
    struct request *rq = walk->rq;
    struct relay *relay = rq->handler_data;
    if (is_local(relay) && is_abandoned(relay)) {
        request_no_response(rq);
        return;
    }
    if (is_local(relay)) {
        /* Raise the arena's limit by what is already used, because the handler
         * decodes the request again. */
        rq->arena.limit += rq->arena.used;
        throttle_end(rq);
        request_dispatch(rq);
        return;
    }
    if (relay->api->key == API_FETCH) {
        relay_fetch_prepare(relay);
    }
    rq->release = relay_release;
    relay->n_pending = relay->n_legs;
    for (struct leg *leg = relay->legs; leg != NULL; leg = leg->next) {
        send_leg(relay, leg);
    }
}

void relay_begin(struct request *rq, const struct route_rule *rule,
                 node_id target)
{
    struct relay *relay = api_alloc(rq, 1, sizeof *relay);
    relay->api = codec_api_find(rq->api_key);
    relay->request = api_alloc(rq, 1, relay->api->request->body->size);
    if (!request_decode(rq, relay->api->request, relay->request)) {
        return;
    }
    relay->rq = rq;
    relay->router = rq->shard->clients->router;
    relay->client = route_client_of(rq);
    relay->rule = rule;
    relay->silent = rq->api_key == API_PRODUCE &&
                    ((const struct produce_request *)relay->request)->acks == 0;
    relay->path.nodes[0] = relay->request;
    tree_shape_of(relay->api->request, rq->api_version, &relay->request_shape);
    tree_shape_of(relay->api->response, rq->api_version,
                  &relay->response_shape);
    arena_init(&relay->responses, rq->response_max / 2);
    rq->handler_data = relay;
    /* Too much memory is held by requests that wait for other clients. Pass
     * this request to the local handler, which rejects it. */
    if (rq->must_not_wait) {
        request_dispatch(rq);
        return;
    }
    if (rule == NULL) {
        (void)relay_leg(relay, target);
    }
    api_walk_begin(&relay->walk, rq, split_step, send_legs);
}

/* Private to router.c and relay*.c. */
#ifndef NET_ROUTE_ROUTER_IMPL_H
#define NET_ROUTE_ROUTER_IMPL_H

#include "net/api/walk.h"
#include "net/route/channel.h"
#include "net/route/produce_order.h"
#include "net/route/router.h"
#include "net/route/rules.h"
#include "net/route/tree.h"

struct router {
    struct forwarded *forwarded;
    /* Bytes of brokers' responses that clients have not read yet. */
    size_t relayed, relayed_max;
    size_t reserved; /* bytes reserved by router_reserve */
    /* Blocked partitions of all the router's clients (produce_order.h). */
    size_t n_blocked;
};

/* The state of one routed connection. */
struct route_client {
    struct router *router;
    struct route_channel *channels;
    struct produce_order order;
    /* Blocked partitions of `order` that are counted in router.n_blocked. */
    unsigned n_blocked;
    node_id selected; /* the broker chosen by SelectBroker; -1: none */
};

/* The node id of a leg whose items the router itself rejects. */
#define LEG_REJECTED (-1)

/* The part of a request that goes to one broker. */
struct leg {
    struct leg *prev, *next;
    struct relay *relay;
    node_id node;
    struct tree_subset items;  /* empty: the leg is the whole request */
    struct leg_batch *batches; /* a Produce's batches, in request order */
    struct channel_call call;
    enum err status; /* as channel_call.done reports it */
    void *response;  /* NULL while pending, or if there is no response */
};

/* One request on its way through the router. Lives in the request's arena. */
struct relay {
    struct request *rq;
    struct router *router;
    struct route_client *client;
    const struct codec_api *api;
    /* NULL: the request goes to a broker that the caller named. */
    const struct route_rule *rule;
    struct tree_shape request_shape, response_shape;
    void *request;
    bool silent; /* a Produce with acks=0 */
    /* The request was already paused once, to detect a client that disconnected
     * right after sending it. */
    bool delayed;
    struct leg *legs;
    int n_legs, n_pending;
    struct api_walk walk;
    /* The current position in the request, and later in a leg's response. */
    struct tree_path path;
    struct leg *merging;
    struct tree_union merged;
    struct arena responses;
    size_t charged; /* bytes of `responses` counted in router.relayed */
};

/* router.c */
struct route_client *route_client_of(struct request *rq);
struct route_channel *route_channel_to(struct request *rq, node_id node);

/* relay.c: routes the request by its rule, or to `target` if `rule` is NULL. */
void relay_begin(struct request *rq, const struct route_rule *rule,
                 node_id target);
struct leg *relay_leg(struct relay *relay, node_id node);

/* relay_response.c */
void relay_leg_done(struct channel_call *call, enum err status,
                    const uint8_t *frame, size_t size);
/* The callback for request.release. */
void relay_release(struct request *rq);

/* relay_records.c */
/* Returns the leg to `node`, the leader for the batch at relay->path. Returns
 * the LEG_REJECTED leg instead if the batch could overtake an earlier batch. */
struct leg *relay_produce_admit(struct relay *relay, node_id node);
void relay_produce_done(const struct leg *leg);
void relay_produce_release(struct relay *relay);
/* Divides max_bytes among the legs. */
void relay_fetch_prepare(struct relay *relay);
/* Applies max_bytes and the quota to the merged response, and sends it. */
void relay_fetch_respond(struct relay *relay);

#endif

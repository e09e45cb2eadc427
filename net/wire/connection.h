/* Connections of clients on one shard: frames in, requests out to the
 * handlers, responses back in the order of the requests.
 *
 * Way of the data: bytes are read into one piece of memory shared by all
 * connections or, while a long frame is being read, straight to where the
 * frame will lie; whole frames become requests (net/frame), which are begun in
 * order; answers wait for their turn and leave in one gathered write per
 * connection and loop turn.
 *
 * What bounds memory: request.memory.bytes for the requests of all connections
 * and the answers to them, LIMIT_REQUESTS_IN_FLIGHT and LIMIT_CONNECTION_OUTPUT
 * for each; see memory.h for the whole.
 * A connection at a bound is not read, or its next request is not begun, until
 * there is room. A request that may be answered with much (Fetch) is begun
 * only when all before it are answered and taken. Any other read waits until
 * the earlier requests of other APIs are answered, and EndTxn until the earlier
 * writes are. */
#ifndef NET_WIRE_CONNECTION_H
#define NET_WIRE_CONNECTION_H

#include "base/env/env.h"
#include "net/wire/request.h"

struct connections;

/* The shards take turns at response.memory.bytes, by tickets. Starts zeroed. */
struct gathering_queue {
    atomic_uint next, serving;
};

struct connections_options {
    struct broker_shard *shard; /* for the requests */
    struct env *env;
    void (*dispatch)(struct request *rq); /* as request_dispatch */
    bool (*has_handler)(int16_t api_key); /* as request_has_handler */
    /* Is begun only when nothing before it on its connection is under way (as
     * throttle_concerns). NULL: none is. */
    bool (*is_costly)(const struct request *rq);
    uint64_t connection_first;     /* number of the first one */
    uint32_t request_max_bytes;    /* socket.request.max.bytes */
    uint32_t idle_max_ms;          /* connections.max.idle.ms; 0: for ever */
    uint32_t connections_max;      /* beyond it new ones are closed at once */
    size_t memory_max;             /* bytes of all requests and answers */
    size_t decoded_max;            /* bytes that one request decodes to; 0: as
                                    * LIMIT_REQUEST_DECODED */
    size_t response_max;           /* response.memory.bytes; 0: no limit */
    struct gathering_queue *queue; /* NULL: there are no other shards */
    /* A connection that carried a ShareFetch is being freed. May be NULL. */
    void (*share_ended)(struct broker_shard *shard, uint64_t connection);
    /* Does somebody wait for memory that answers hold beside that (fetched
     * data)? Asked once a second. NULL: never. */
    bool (*is_short)(struct broker_shard *shard);
    /* For a client that has a `route`: its connection has ended; is freed. */
    void (*route_ended)(struct route_client *route);
    void (*route_free)(struct route_client *route);
};
struct connections *connections_new_with(
    const struct connections_options *options);

/* Where a connection comes from. */
struct admission_place;
struct connection_origin {
    const char *listener;  /* its name, static */
    const char *principal; /* who the client has proved to be; NULL: nobody */
    struct admission_place *place; /* given up when it ends; NULL: none */
    const struct sasl_rules *sasl; /* who comes must log in; NULL: need not */
    bool gateway;                  /* the listener is in gateway.listeners */
};
/* A stream that was accepted (and moved to this shard). */
void connections_adopt(struct connections *c, struct env_stream *stream,
                       const struct connection_origin *origin);
/* The callbacks of struct env_tls_budget, for an adopted stream. */
bool connection_is_in_request(struct env_stream *stream);
void connection_tls_stalled(struct env_stream *stream);
/* One line about a client that never got a connection; bounded in rate, with
 * those of connections. */
void connections_complain(struct connections *c, const char *client,
                          const char *why);
/* Lines of the last second about clients are counted, those of others too that
 * ask here first; false: this one is left out. */
bool connections_may_complain(struct connections *c);
/* Stops reading requests, answers what is under way (at most `ms`), closes all,
 * then calls back: later, once, when every request is answered. */
void connections_close(struct connections *c, uint32_t ms,
                       void (*closed)(void *arg), void *arg);
void connections_free(struct connections *c);

/* The client of a request, for the router and the handlers to change. */
struct request_client *connection_client(struct request *rq);
/* Replaces the client's groups with a copy of `groups`. */
struct connection;
void connection_set_groups(struct connection *c, struct name_list groups);
/* Counts memory that requests hold outside their frames and arenas. */
void connections_take_memory(struct connections *all, size_t size);
void connections_return_memory(struct connections *all, size_t size);

/* What was counted up to now (net/wire/stats.h). */
struct net_stats;
const struct net_stats *connections_stats(struct connections *c);
void connections_count_failed_login(struct connections *c);

#endif

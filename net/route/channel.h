/* Carries one client connection's requests to one broker, which may be this
 * one, over the peer transport. forwarded.h is the other end.
 *
 * Invariants:
 * - The broker executes the requests at most once, and in order: it accepts
 * only the next sequence number.
 * - A request is sent again only if the broker has reported it as not executed.
 * - After an unknown outcome, every pending call fails. Later calls begin a new
 *   generation, which the broker treats as a new connection.
 *
 * Thread: the shard of the client's connection. */
#ifndef NET_ROUTE_CHANNEL_H
#define NET_ROUTE_CHANNEL_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"
#include "raft/peer/transport.h"

struct channel_call {
    struct wire_writer frame; /* the Kafka request without its size prefix */
    bool lingers; /* the call outlives its client (Produce with acks=0) */
    /* Called once, and never from channel_submit. Must not call channel_submit.
     * The status is:
     * - ERR_OK: `frame` is the response, valid during the callback.
     * - ERR_REFUSED: the request was not executed.
     * - ERR_CLOSED or ERR_TOO_LARGE: a retry would fail too.
     * - ERR_UNREACHABLE: the outcome is unknown. */
    void (*done)(struct channel_call *call, enum err status,
                 const uint8_t *frame, size_t size);
    void *arg;
    /* private */
    struct route_channel *channel; /* NULL unless the call is pending */
    struct channel_call *prev, *next;
    struct rpc_call rpc;
    uint64_t sequence, submitted_ms;
    bool sent, hurried;
};

struct route_channel {
    struct route_channel *next; /* list link for the channel's owner */
    node_id node;
    struct channel_call *calls; /* pending, oldest first */
    /* private */
    struct broker_shard *shard;
    const struct request_client *client;
    uint64_t generation, next_sequence;
    /* The version of the client's groups that was last sent, and with which
     * request. */
    uint64_t groups_version, groups_sequence;
    uint64_t linger_until_ms; /* 0 while the client is connected */
    bool backs_off;
    struct env_timer timer; /* runs while calls are pending */
};

/* Whether requests can be forwarded to `node` now. */
bool channel_reaches(const struct broker_shard *shard, node_id node);

void channel_init(struct route_channel *channel, struct broker_shard *shard,
                  const struct request_client *client, node_id node);
void channel_submit(struct route_channel *channel, struct channel_call *call);
/* Ends the wait of a Fetch, if it is still pending. */
void channel_hurry(struct channel_call *call);
/* Call when the client has disconnected. The pending calls fail now or, if a
 * call has `lingers` set, within LIMIT_ROUTE_LINGER_MS. An idle channel may be
 * freed afterwards. */
void channel_end(struct route_channel *channel);

#endif

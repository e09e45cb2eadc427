/* One request of a client on its way through the handlers. Made by a
 * connection, answered exactly once.
 * Everything happens on the shard of the connection. */
#ifndef NET_WIRE_REQUEST_H
#define NET_WIRE_REQUEST_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/codec/codec.h"
#include "base/codec/wire.h"
#include "base/name_list.h"

struct broker_shard;
struct role_cache;

/* How responses describe the brokers. Sent to peers: only append. */
enum client_view {
    VIEW_DIRECT,  /* each with its own id and address */
    VIEW_GATEWAY, /* as one broker, GATEWAY_NODE_ID */
    VIEW_TAGGED, /* each with its own id, and "ID@" before the gateway's host */
    VIEW_COUNT
};

#define CLIENT_LIBRARY_MAX 63

/* Who asks; lives as long as its connection. */
struct request_client {
    struct wire_str principal; /* of a user, without "User:" */
    /* The groups in its OAuth token. A reauthentication may replace and free
     * them, and then raises the version from 0. */
    struct name_list groups;
    uint64_t groups_version;
    struct role_cache *roles; /* of its connection; see access_roles */
    char host[64];            /* its IP address */
    const char *listener;     /* name of the listener it came by */
    struct sasl *sasl;   /* auth/sasl.h; NULL: the listener asks for none */
    uint64_t connection; /* no two of a broker have the same */
    uint64_t opened_ms;  /* of the connection, by env_now_ms */
    enum client_view view;
    /* Of a gateway listener or an in-process session: this broker serves every
     * partition and group (net/route/router.h). */
    bool routed;
    /* Its requests come from a router, which counts their quotas and metrics.
     */
    bool forwarded;
    bool internal; /* a broker's own session, which needs no ACLs */
    bool paged;    /* its fetched bytes are counted by throttle_page instead */
    bool librdkafka; /* by the software name in its ApiVersions request */
    node_id entry;   /* the broker of that router */
    struct route_client *route; /* the router's state, or NULL */
    uint64_t member_until_ms;   /* see group_api_note_member */
    /* "NAME VERSION" from its ApiVersions request, truncated; or empty. */
    char library[CLIENT_LIBRARY_MAX + 1];
    /* The share session's version when its topics were last counted, and the
     * time of that. */
    uint64_t share_version, share_counted_ms;
};
/* Who has not proved to be anybody. */
#define CLIENT_ANONYMOUS WIRE_STR("ANONYMOUS")

/* A request goes through these states in order, and may skip none except by
 * being dropped while QUEUED. */
enum request_state {
    REQUEST_QUEUED,     /* read, and waits for those before it */
    REQUEST_HANDLING,   /* its handler has not responded yet */
    REQUEST_RESPONDING, /* the response is being encoded or counted by quotas */
    REQUEST_DELIVERED,  /* its connection has it; freed after this iteration */
};

struct request {
    struct broker_shard *shard;
    struct env *env; /* of that shard */
    enum request_state state;
    unsigned n_tasks; /* shard tasks in flight, which live in the arena */
    const struct request_client *client;
    struct arena arena; /* decoded structs and the answer's parts; lives
                         * until the response is written */
    int16_t api_key;
    int16_t api_version;
    int32_t correlation_id;
    struct wire_str client_id; /* views into the frame, like the body */
    const uint8_t *body;       /* without header */
    size_t body_size;

    node_id target; /* the broker that an in-process session named, or -1 */

    bool raw; /* a message of SASL without header; so is its answer */
    /* It would wait for other clients, and such requests hold too much memory:
     * its handler refuses it. */
    bool must_not_wait;
    bool is_light;   /* a Produce of a client that sends little */
    uint64_t age_ms; /* of a Produce: its least wait in the sockets' buffers */
    /* Set before it answers: the connection is closed once that is taken,
     * because of this (static). */
    const char *closes;

    struct api_stats *numbers; /* of its API (net/wire/stats.h), or NULL */

    /* What quotas need (net/quota/throttle.h). */
    uint64_t begun_ns;    /* since its handler runs; 0: it has returned */
    uint64_t spent_ns;    /* what handlers and answering took */
    uint32_t throttle_ms; /* the client is to wait: its connection is not read
                           * for as long once it is answered; set before
                           * `deliver` */
    struct pipeline_quotas *pipeline; /* of its connection, or NULL */
    bool counted;                     /* quotas know of it */
    /* Records in the response to a ShareFetch. They are locked, so they are
     * sent even if the client is over its quota. */
    int64_t acquired_bytes;

    /* Set by the handler before it answers; called once when the bytes of the
     * response are written or dropped (pins of fetched data). May be NULL. */
    void (*release)(struct request *rq);
    void *handler_data; /* the handler's */
    /* If set, request_respond clears it and calls it instead. It must respond.
     */
    void (*intercept)(struct request *rq, const struct codec_message *message,
                      const void *response, void *arg);
    void *intercept_arg;
    /* Its handler is still at the beginning of it, in pieces: requests behind
     * it on its connection wait, and `begun` is called when they need not. */
    bool in_pieces;
    void (*begun)(struct request *rq); /* of the maker */
    /* Called when the connection is gone before the answer: the handler may
     * give up waiting, but must still answer (it is thrown away). May be
     * NULL. */
    void (*abandoned)(struct request *rq);
    atomic_bool client_gone; /* set at the same time, for other shards */

    /* Of the maker, for request_may_gather; NULL: there is no limit. */
    bool (*may_gather)(struct request *rq, size_t more,
                       void (*resume)(void *arg), void *arg);
    /* Of the maker: limit of the arena and the encoded response together. The
     * arena may take half of it. */
    size_t response_max;
    /* Set by a handler that changes something: a closed connection does not
     * make the request unwanted, unless it would have to wait for memory. */
    bool outlives_client;
    bool gathers;  /* request_may_gather was called */
    bool unwanted; /* it found the connection closed */
    bool outgrown; /* it was asked for more than the limit */

    /* Set by who made the request (a connection): takes the frame
     * (NULL: nothing is answered), or closes the connection because of `why`;
     * then calls `release` when the bytes are gone, and frees the request. */
    void (*deliver)(struct request *rq, struct wire_writer *frame,
                    const char *why);
    void *origin;         /* of the maker */
    struct request *next; /* of the maker */
};

/* Whether the caller may use the request: it is on the request's shard, and
 * the request has been dispatched and not delivered yet. For asserts. */
bool request_is_active(const struct request *rq);
/* shard_task_begin for a task of this request, from its shard. The request must
 * not be responded to until the task has finished. */
struct shard_task;
void request_task_begin(struct request *rq, struct shard_task *task,
                        struct broker_shard *to);

/* Reads the body into a struct of the generated codec (`fetch_request_message`
 * and so on). False when it is malformed: the request was then closed. */
bool request_decode(struct request *rq, const struct codec_message *message,
                    void *out);
/* Answers with a struct of the generated codec: frame, header, body. Nothing
 * of rq may be touched afterwards. A long answer is written in pieces, between
 * which the loop does other work: what `in` points to lives as long as the
 * request, and nothing of it is the metadata's. */
void request_respond(struct request *rq, const struct codec_message *message,
                     const void *in);
/* For a handler whose response can be much larger than its request, before each
 * part that it adds to the arena; `more` is the size of that part if it is
 * known, else 0. False: too much memory is in use for such responses, and the
 * handler must pause until `resume` is called. If true, the part must still not
 * be added if request_is_outgrown. */
bool request_may_gather(struct request *rq, size_t more,
                        void (*resume)(void *arg), void *arg);
/* Its arena is over the limit or would be, or no client will read its response.
 */
bool request_is_outgrown(const struct request *rq);
/* Closes the connection because of that. */
void request_close_outgrown(struct request *rq);
/* See `in_pieces`. */
void request_in_pieces(struct request *rq, bool in_pieces);
/* Responds with a frame that has no header, or NULL for none. Quotas do not
 * apply. */
void request_respond_raw(struct request *rq, struct wire_writer *frame);
/* Answers with nothing (acks=0). */
void request_no_response(struct request *rq);
/* The request cannot be understood or must not be answered: closes the
 * connection; `why` (static) is logged. */
void request_close(struct request *rq, const char *why);

/* Hands the request to the handler of its API (net/api/dispatch.c has the
 * table). Key and version were checked against what we offer and serve. */
void request_dispatch(struct request *rq);
/* Whether an API has a handler: only those are offered. */
bool request_has_handler(int16_t api_key);

#endif

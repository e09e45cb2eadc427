/* A Kafka client inside the broker, for front ends such as the HTTP API.
 *
 * A session is a client connection without a socket. Its requests pass the same
 * handlers, ACLs, quotas, audit and memory limits, and the router takes each to
 * the brokers that own its partitions, groups or transactions. Responses show
 * real broker ids. A session is cheap enough to open for one HTTP request.
 *
 * Invariants, as on a connection:
 * - Requests begin, and are called back, in the order of submission. A waiting
 *   Fetch or JoinGroup delays those behind it: use a second session.
 * - Nothing is retried. The caller sees Kafka's retriable errors, such as
 *   NOT_LEADER_OR_FOLLOWER, COORDINATOR_NOT_AVAILABLE and REQUEST_TIMED_OUT,
 *   and submits again after a pause. As in Kafka, the first attempt may still
 *   have taken effect.
 * - FindCoordinator creates the coordinators' topics, so send one after
 *   COORDINATOR_NOT_AVAILABLE.
 *
 * Thread: all calls and callbacks are on the session's shard. */
#ifndef NET_ROUTE_SESSION_H
#define NET_ROUTE_SESSION_H

#include "base/codec/codec.h"
#include "base/name_list.h"

struct broker_shard;
struct route_session;

/* The client that a session acts as. The strings are copied. */
struct route_identity {
    const char *principal;   /* without "User:"; NULL: ANONYMOUS */
    struct name_list groups; /* of its OAuth token */
    const char *host;        /* IP address, without port or brackets */
    /* The listener whose addresses Metadata responses show. NULL or an unknown
     * name selects each broker's first listener. */
    const char *listener;
    const char *client_id; /* may be NULL */
    const char *library;   /* for the topics' clients; may be NULL */
    /* The broker acts for itself, and needs no ACLs. From LEVEL_LINKS on. */
    bool internal;
    /* The caller returns only part of the fetched records to its client, and
     * charges that part to the quota itself, with throttle_page. */
    bool paged;
};

/* Never returns NULL. If the broker is stopping or has too many connections,
 * the session's calls fail instead. */
struct route_session *route_session_open(struct broker_shard *shard,
                                         const struct route_identity *identity);
/* Frees the session and cancels its calls, on other brokers too. No callback
 * follows. May be called from a callback, whose response stays valid until it
 * returns. Must be called before the shard is freed. */
void route_session_close(struct route_session *session);

struct route_response {
    /* ERR_OK, or why there is no body:
     * ERR_UNREACHABLE  the named broker did not respond; outcome unknown
     * ERR_BUSY         LIMIT_REQUESTS_IN_FLIGHT calls are pending; not sent
     * ERR_TOO_LARGE    over socket.request.max.bytes; not sent
     * ERR_CLOSED       a socket would have been closed; outcome unknown. The
     *                  session's other pending calls fail too, but it can be
     *                  used again. */
    enum err status;
    const char *why; /* the reason for a failure; NULL with ERR_OK */
    /* The API's response struct, such as struct fetch_response. NULL after an
     * error, and for a Produce with acks=0. */
    void *body;
    /* Holds the body and all that it points to, and is freed when the callback
     * returns. arena_move takes it over. */
    struct arena *arena;
    /* Nonzero if the client is over a quota. The session pauses this long; a
     * caller that opens a session per request must enforce the pause itself. */
    uint32_t throttle_ms;
};

/* Owned by the caller, and valid until `done`, cancellation or the session's
 * end. It may be freed or submitted again in `done`. */
struct route_call {
    int16_t api_key; /* API_* of schema/apis.h */
    int16_t version; /* any version that the broker serves */
    /* Called once, and never from within route_submit. */
    void (*done)(struct route_call *call, struct route_response *response);
    void *arg;
    struct route_pending *pending; /* private; NULL unless it is in flight */
};

/* Sends a request struct, such as struct fetch_request, to its owners and
 * merges their responses. The request is copied before this returns.
 * - Topics and partitions may return in another order. A Fetch has no session.
 * - ListGroups, ListTransactions and DescribeLogDirs go to every live broker;
 *   each log directory is prefixed with "ID:".
 * - A request without an owner is served by this broker. */
void route_submit(struct route_session *session, struct route_call *call,
                  const void *request);
/* Sends the request unchanged to one broker, which may be this one. */
void route_submit_to(struct route_session *session, node_id broker,
                     struct route_call *call, const void *request);
/* Cancels the callback `done`. The request may still take effect, and still
 * delays later requests: close the session to end a long poll. Does nothing if
 * the call is not in flight. */
void route_cancel(struct route_call *call);

#endif

/* A Kafka-protocol client for one cluster (Kafka 2.1 or later): the source of a
 * link, or the cluster that a command manages. request.h adds retries.
 *
 * It connects on demand, negotiates versions, logs in and re-authenticates.
 * Each source broker has one connection, on which calls run one at a time, in
 * order. A call is attempted once. After a failure, the next call waits for
 * the connection's backoff, so a caller may retry at once.
 *
 * A response is well-formed and bounded in size, but its values are the
 * source's: check indexes, counts and names before using them.
 *
 * Everything runs on the thread of one shard. */
#ifndef LINK_CLIENT_CLIENT_H
#define LINK_CLIENT_CLIENT_H

#include "base/codec/codec.h"
#include "base/env/env.h"
#include "link/client/settings.h"
#include "link/limits.h"

/* What the clients of one shard share. */
struct source_pool;
struct source_pool *source_pool_new(struct env *env);
/* Calls back, perhaps at once, when every client has been freed and its sockets
 * are closed. */
void source_pool_close(struct source_pool *pool, void (*closed)(void *arg),
                       void *arg);
/* Call it after source_pool_close has called back, or if the pool never had a
 * client. All calls must be released. */
void source_pool_free(struct source_pool *pool);

struct source_client;
/* Takes ownership of `settings`. */
struct source_client *source_client_new(struct source_pool *pool,
                                        struct source_settings *settings);
/* Pending calls are dropped without their callbacks, and may be released at
 * once. May be called from a callback. */
void source_client_free(struct source_client *client);
const struct source_settings *source_client_settings(
    const struct source_client *client);

/* A value for source_call.node: send to any broker, over a separate connection.
 * The call fails only after trying the bootstrap servers and the known brokers
 * in turn. */
#define SOURCE_ANY_BROKER (-1)
/* Moves the SOURCE_ANY_BROKER connection to the next broker, unless it is in
 * use. */
void source_client_rotate(struct source_client *client);

/* Starts zeroed. Owned by the caller, and lives until its callback. */
struct source_call {
    int16_t api; /* API_METADATA, ... */
    /* The highest version in this range that both sides support is used.
     * max_version 0 means the highest that Flotilla knows. */
    int8_t min_version, max_version;
    bool pinned; /* use exactly min_version */
    node_id node;
    /* If not NULL, the call goes to this address instead of `node`: HOST:PORT,
     * or ID@HOST:PORT behind a gateway. A Metadata response then updates the
     * known brokers only if `node` is SOURCE_ANY_BROKER. */
    const char *address;
    bool session; /* use a separate connection to `address` */
    /* The API's request struct, valid for every version in the range. It is
     * encoded later, so it must not point into the metadata image. */
    const void *request;
    uint32_t wait_ms; /* added to request.timeout.ms */
    /* Called once, never inside source_call_send. */
    void (*cb)(struct source_call *call);
    void *arg;
    /* Receives the decoded response. The caller may also build the request
     * here. */
    struct arena arena;

    /* ERR_OK; ERR_UNREACHABLE, ERR_TIMEOUT, ERR_CLOSED; ERR_REFUSED (TLS or
     * SASL failed); ERR_UNSUPPORTED (no common version); ERR_NOT_FOUND (unknown
     * node); ERR_INVALID or ERR_TOO_LARGE (the response). */
    enum err status;
    char why[LIMIT_LINK_REASON]; /* after a failure: a printable sentence */
    bool sent;                   /* the broker may have received the request */
    int version;
    const void *response; /* the API's response struct, or NULL */
    size_t response_size; /* the response's encoded size */
    /* The id of the connection that carried the call; unique in the pool, and
     * not 0. */
    uint64_t connection;

    /* private */
    struct source_call *next;
    uint8_t *frame;
    struct source_pool *pool;
};

void source_call_send(struct source_client *client, struct source_call *call);
/* Frees the arena and the response. The call may then be sent again. */
void source_call_release(struct source_call *call);

/* Closes the idle session connection to an address, if there is one. */
void source_session_close(struct source_client *client, const char *address);
/* Like source_session_close, but hands the open stream to the caller. Returns
 * NULL if there is no such connection. */
struct env_stream *source_session_detach(struct source_client *client,
                                         const char *address,
                                         const struct env_stream_ops *ops,
                                         void *arg);

#endif

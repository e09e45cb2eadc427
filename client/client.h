/* A Kafka-protocol client for one cluster (Kafka 2.1 or later): the source of a
 * link, or the cluster that a command manages. request.h adds retries.
 *
 * It connects on demand, negotiates versions, logs in and re-authenticates.
 * Each broker has one connection, on which calls run one at a time, in
 * order. A call is attempted once. After a failure, the next call waits for
 * the connection's backoff, so a caller may retry at once.
 *
 * A response is well-formed and bounded in size, but its values are the
 * broker's: check indexes, counts and names before using them.
 *
 * Everything runs on the thread of one shard. */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "base/codec/codec.h"
#include "base/env/env.h"
#include "client/limits.h"
#include "client/settings.h"

/* What the clients of one shard share. */
struct kafka_pool;
struct kafka_pool *kafka_pool_new(struct env *env);
/* Calls back, perhaps at once, when every client has been freed and its sockets
 * are closed. */
void kafka_pool_close(struct kafka_pool *pool, void (*closed)(void *arg),
                      void *arg);
/* Call it after kafka_pool_close has called back, or if the pool never had a
 * client. All calls must be released. */
void kafka_pool_free(struct kafka_pool *pool);

struct kafka_client;
/* Takes ownership of `settings`. */
struct kafka_client *kafka_client_new(struct kafka_pool *pool,
                                      struct kafka_settings *settings);
/* Pending calls are dropped without their callbacks, and may be released at
 * once. May be called from a callback. */
void kafka_client_free(struct kafka_client *client);
const struct kafka_settings *kafka_client_settings(
    const struct kafka_client *client);

/* A value for kafka_call.node: send to any broker, over a separate connection.
 * The call fails only after trying the bootstrap servers and the known brokers
 * in turn. */
#define KAFKA_ANY_BROKER (-1)
/* Moves the KAFKA_ANY_BROKER connection to the next broker, unless it is in
 * use. */
void kafka_client_rotate(struct kafka_client *client);

/* Starts zeroed. Owned by the caller, and lives until its callback. */
struct kafka_call {
    int16_t api; /* API_METADATA, ... */
    /* The highest version in this range that both sides support is used.
     * max_version 0 means the highest that Flotilla knows. */
    int8_t min_version, max_version;
    bool pinned; /* use exactly min_version */
    node_id node;
    /* If not NULL, the call goes to this address instead of `node`: HOST:PORT,
     * or ID@HOST:PORT behind a gateway. A Metadata response then updates the
     * known brokers only if `node` is KAFKA_ANY_BROKER. */
    const char *address;
    bool session; /* use a separate connection to `address` */
    /* The API's request struct, valid for every version in the range. It is
     * encoded later, so it must not point into the metadata image. */
    const void *request;
    uint32_t wait_ms; /* added to request.timeout.ms */
    /* Called once, never inside kafka_call_send. */
    void (*cb)(struct kafka_call *call);
    void *arg;
    /* Receives the decoded response. The caller may also build the request
     * here. */
    struct arena arena;

    /* ERR_OK; ERR_UNREACHABLE, ERR_TIMEOUT, ERR_CLOSED; ERR_REFUSED (TLS or
     * SASL failed); ERR_UNSUPPORTED (no common version); ERR_NOT_FOUND (unknown
     * node); ERR_INVALID or ERR_TOO_LARGE (the response). */
    enum err status;
    char why[LIMIT_FAILURE_REASON]; /* after a failure: a printable sentence */
    bool sent; /* the broker may have received the request */
    int version;
    const void *response; /* the API's response struct, or NULL */
    size_t response_size; /* the response's encoded size */
    /* The id of the connection that carried the call; unique in the pool, and
     * not 0. */
    uint64_t connection;

    /* private */
    struct kafka_call *next;
    uint8_t *frame;
    struct kafka_pool *pool;
};

void kafka_call_send(struct kafka_client *client, struct kafka_call *call);
/* Frees the arena and the response. The call may then be sent again. */
void kafka_call_release(struct kafka_call *call);

/* Closes the idle session connection to an address, if there is one. */
void kafka_session_close(struct kafka_client *client, const char *address);
/* Like kafka_session_close, but hands the open stream to the caller. Returns
 * NULL if there is no such connection. */
struct env_stream *kafka_session_detach(struct kafka_client *client,
                                        const char *address,
                                        const struct env_stream_ops *ops,
                                        void *arg);

#endif

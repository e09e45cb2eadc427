/* Private to client.
 *
 *   pool --< client --< broker (queue of calls, backoff) -- connection
 *
 * A connection is one socket. It outlives its broker until the socket is closed
 * and no worker uses it, and keeps its client's memory alive for as long. */
#ifndef CLIENT_CLIENT_IMPL_H
#define CLIENT_CLIENT_IMPL_H

#include "auth/kerberos/gssapi.h"
#include "auth/oauth/token_request.h"
#include "auth/scram_client.h"
#include "base/hash.h"
#include "base/tls/env_tls.h"
#include "client/client.h"

struct kafka_pool {
    struct env *env;
    struct env_tls *tls; /* NULL until a client needs it */
    unsigned n_clients;
    bool kerberos_busy; /* a worker may be waiting for a KDC */
    uint64_t n_opened;  /* connections opened so far */
    size_t frame_bytes; /* at most LIMIT_CLIENT_MEMORY, plus small frames */
    /* Connections that wait for frame_bytes to drop, oldest first. */
    struct kafka_connection *starved;
    void (*closed)(void *arg);
    void *closed_arg;
};

struct kafka_broker {
    node_id node; /* the hash key */
    struct kafka_client *client;
    char address[LIMIT_ADDRESS];
    struct kafka_connection *connection;
    struct kafka_call *calls; /* queued calls; the first may be in flight */
    struct env_timer timer;   /* schedules the next attempt */
    uint64_t retry_ms;
    unsigned n_failures; /* failures since the last response */
    bool listed;         /* the latest Metadata response listed this broker */
    bool session;
    struct kafka_broker *next; /* in client->addressed */
    UT_hash_handle hh;
};

struct kafka_client {
    struct kafka_pool *pool;
    struct kafka_settings *settings;
    unsigned references;
    bool freed;                   /* the owner has called kafka_client_free */
    struct kafka_broker *brokers; /* uthash */
    struct kafka_broker any;      /* queues the KAFKA_ANY_BROKER calls */
    struct kafka_broker unknown;  /* fails calls to nodes without an address */
    struct kafka_broker *addressed; /* for calls that name an address */
    unsigned any_position, any_attempts;
    /* The address to try first for a request that any broker can serve. */
    char preferred[LIMIT_ADDRESS];
    /* The ApiVersions timeout that was long enough for the latest request. */
    uint64_t greeting_ms;
    char *token; /* the latest OAuth token, or NULL */
    uint64_t token_until_ms;
    struct {
        struct env_work work;
        bool loading; /* while set, a worker thread owns the fields below */
        bool failed;
        struct tls_context *context, *token_context;
        char why[LIMIT_FAILURE_REASON];
    } tls;
};

struct kafka_login {
    struct kafka_call call;
    struct scram_client scram;
    struct buffer message; /* the next SASL message to send */
    struct env_work work;
    bool challenge_valid;
    struct token_request token;
    bool awaits_token;
    struct kafka_kerberos {
        struct gss *credentials;
        struct gssapi exchange;
        enum gss_result result;
        struct env_timer turn;
        char why[256];
    } kerberos;
    uint64_t sent_ms;
    uint64_t renew_ms; /* 0: the session does not expire */
    bool fresh;        /* no call has used the session yet */
};

struct kafka_connection {
    struct kafka_client *client;
    struct kafka_broker *broker; /* NULL: closing */
    uint64_t id;
    unsigned references;
    char address[LIMIT_ADDRESS];
    bool selected; /* SelectBroker was sent */
    uint64_t used_ms;
    struct env_stream *stream;
    struct env_timer deadline;
    bool ready; /* version negotiation and login are complete */
    /* The broker's API versions, indexed like codec_apis. */
    struct codec_range *versions;
    struct kafka_login login;

    struct kafka_call *call; /* the call in flight */
    int32_t correlation;
    unsigned n_writes;
    uint8_t prefix[4];
    uint8_t *frame;
    size_t frame_size; /* 0: the prefix is being read */
    size_t received;   /* bytes read of the size prefix or the frame */
    struct kafka_connection *prev, *next; /* in pool->starved */
};

/* client.c */
/* Returns the address at `position`, counting the bootstrap servers and then
 * the known brokers. Returns NULL past the end. */
const char *kafka_client_address(const struct kafka_client *client,
                                 unsigned position);
/* Finds or adds the broker with this address. Returns NULL if there are too
 * many addresses. */
struct kafka_broker *kafka_broker_at(struct kafka_client *client,
                                     const char *address, bool session);
struct kafka_broker *kafka_broker_find(const struct kafka_client *client,
                                       node_id node);
void kafka_broker_disconnect(struct kafka_broker *broker);
/* Withdraws a queued or sent call, without its callback. */
void kafka_broker_cancel(struct kafka_broker *broker, struct kafka_call *call);
/* Formats an address. Returns false if the host or the port is invalid. */
bool kafka_address_write(const struct kafka_client *client,
                         struct wire_str host, int32_t port,
                         char address[LIMIT_ADDRESS]);
/* Skips the "ID@" of an address behind a gateway. */
const char *kafka_address_dialed(const char *address);
void kafka_client_unref(struct kafka_client *client);
void kafka_broker_ready(struct kafka_broker *broker);
/* Called when the response to the broker's first queued call has arrived. */
void kafka_broker_responded(struct kafka_broker *broker);
void kafka_broker_failed(struct kafka_broker *broker, enum err status,
                         const char *why);

/* connection.c */
struct kafka_connection *kafka_connection_open(struct kafka_broker *broker);
void kafka_connection_close(struct kafka_connection *c);
void kafka_connection_unref(struct kafka_connection *c);
/* Reports a failure to the kafka_broker, which closes the connection. The text
 * is appended to "Source broker HOST:PORT ". */
void kafka_connection_fail(struct kafka_connection *c, enum err status,
                           const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns false if the two sides have no version of the API in common. */
MUST_USE bool kafka_connection_send(struct kafka_connection *c,
                                    struct kafka_call *call);

/* login.c: the steps end in kafka_broker_ready or kafka_connection_fail. */
void kafka_login_begin(struct kafka_connection *c);
void kafka_login_renew(struct kafka_connection *c);
bool kafka_login_is_due(const struct kafka_connection *c);
/* Sends SelectBroker, which makes a gateway report the real brokers, and
 * forward to the broker id in the address. */
void kafka_login_select(struct kafka_connection *c);
void kafka_login_stop(struct kafka_login *login);
void kafka_login_free(struct kafka_login *login);

#endif

/* Private to link/client.
 *
 *   pool --< client --< broker (queue of calls, backoff) -- connection
 *
 * A connection is one socket. It outlives its broker until the socket is closed
 * and no worker uses it, and keeps its client's memory alive for as long. */
#ifndef LINK_CLIENT_CLIENT_IMPL_H
#define LINK_CLIENT_CLIENT_IMPL_H

#include "auth/kerberos/gssapi.h"
#include "auth/oauth/token_request.h"
#include "auth/scram_client.h"
#include "base/hash.h"
#include "base/tls/env_tls.h"
#include "link/client/client.h"

struct source_pool {
    struct env *env;
    struct env_tls *tls; /* NULL until a client needs it */
    unsigned n_clients;
    bool kerberos_busy; /* a worker may be waiting for a KDC */
    uint64_t n_opened;  /* connections opened so far */
    size_t frame_bytes; /* at most LIMIT_SOURCE_MEMORY, plus small frames */
    /* Connections that wait for frame_bytes to drop, oldest first. */
    struct source_connection *starved;
    void (*closed)(void *arg);
    void *closed_arg;
};

struct source_broker {
    node_id node; /* the hash key */
    struct source_client *client;
    char address[LIMIT_ADDRESS];
    struct source_connection *connection;
    struct source_call *calls; /* queued calls; the first may be in flight */
    struct env_timer timer;    /* schedules the next attempt */
    uint64_t retry_ms;
    unsigned n_failures; /* failures since the last response */
    bool listed;         /* the latest Metadata response listed this broker */
    bool session;
    struct source_broker *next; /* in client->addressed */
    UT_hash_handle hh;
};

struct source_client {
    struct source_pool *pool;
    struct source_settings *settings;
    unsigned references;
    bool freed;                    /* the owner has called source_client_free */
    struct source_broker *brokers; /* uthash */
    struct source_broker any;      /* queues the SOURCE_ANY_BROKER calls */
    struct source_broker unknown;  /* fails calls to nodes without an address */
    struct source_broker *addressed; /* for calls that name an address */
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
        char why[LIMIT_LINK_REASON];
    } tls;
};

struct source_login {
    struct source_call call;
    struct scram_client scram;
    struct buffer message; /* the next SASL message to send */
    struct env_work work;
    bool challenge_valid;
    struct token_request token;
    bool awaits_token;
    struct source_kerberos {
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

struct source_connection {
    struct source_client *client;
    struct source_broker *broker; /* NULL: closing */
    uint64_t id;
    unsigned references;
    char address[LIMIT_ADDRESS];
    bool selected; /* SelectBroker was sent */
    uint64_t used_ms;
    struct env_stream *stream;
    struct env_timer deadline;
    bool ready; /* version negotiation and login are complete */
    /* The source's API versions, indexed like codec_apis. */
    struct codec_range *versions;
    struct source_login login;

    struct source_call *call; /* the call in flight */
    int32_t correlation;
    unsigned n_writes;
    uint8_t prefix[4];
    uint8_t *frame;
    size_t frame_size; /* 0: the prefix is being read */
    size_t received;   /* bytes read of the size prefix or the frame */
    struct source_connection *prev, *next; /* in pool->starved */
};

/* client.c */
/* Returns the address at `position`, counting the bootstrap servers and then
 * the known brokers. Returns NULL past the end. */
const char *source_client_address(const struct source_client *client,
                                  unsigned position);
/* Finds or adds the broker with this address. Returns NULL if there are too
 * many addresses. */
struct source_broker *source_broker_at(struct source_client *client,
                                       const char *address, bool session);
struct source_broker *source_broker_find(const struct source_client *client,
                                         node_id node);
void source_broker_disconnect(struct source_broker *broker);
/* Withdraws a queued or sent call, without its callback. */
void source_broker_cancel(struct source_broker *broker,
                          struct source_call *call);
/* Formats an address. Returns false if the host or the port is invalid. */
bool source_address_write(const struct source_client *client,
                          struct wire_str host, int32_t port,
                          char address[LIMIT_ADDRESS]);
/* Skips the "ID@" of an address behind a gateway. */
const char *source_address_dialled(const char *address);
void source_client_unref(struct source_client *client);
void source_broker_ready(struct source_broker *broker);
/* Called when the response to the broker's first queued call has arrived. */
void source_broker_responded(struct source_broker *broker);
void source_broker_failed(struct source_broker *broker, enum err status,
                          const char *why);

/* connection.c */
struct source_connection *source_connection_open(struct source_broker *broker);
void source_connection_close(struct source_connection *c);
void source_connection_unref(struct source_connection *c);
/* Reports a failure to the source_broker, which closes the connection. The text
 * is appended to "Source broker HOST:PORT ". */
void source_connection_fail(struct source_connection *c, enum err status,
                            const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Returns false if the two sides have no version of the API in common. */
MUST_USE bool source_connection_send(struct source_connection *c,
                                     struct source_call *call);

/* login.c: the steps end in source_broker_ready or source_connection_fail. */
void source_login_begin(struct source_connection *c);
void source_login_renew(struct source_connection *c);
bool source_login_is_due(const struct source_connection *c);
/* Sends SelectBroker, which makes a gateway report the real brokers, and
 * forward to the broker id in the address. */
void source_login_select(struct source_connection *c);
void source_login_stop(struct source_login *login);
void source_login_free(struct source_login *login);

#endif

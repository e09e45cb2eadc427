/* The parts of a call, and of a shard's REST state, that routes do not see. */
#ifndef HTTP_CALL_CALL_IMPL_H
#define HTTP_CALL_CALL_IMPL_H

#include "http/limits.h"
#include "http/call/call.h"
#include "http/call/settings.h"
#include "http/server/server.h"

/* One shard's REST state, stored in shard->clients->rest. */
struct rest_shard {
    struct broker_shard *shard;
    struct rest_settings settings;
    struct http_server *server;
    struct env_listener *listeners[REST_ENDPOINTS]; /* set only on shard 0 */
    struct rest_spread *spread; /* only on shard 0, from the first connection */
    unsigned next_shard, n_handshakes;
    unsigned n_calls;
    size_t body_bytes, fetched_bytes; /* see LIMIT_REST_MEMORY */
    struct call *awaiting_memory;     /* for their bodies, oldest first */
    /* Queues for worker threads. Only the first call of each is running, which
     * leaves the other threads to the disks. */
    struct call *work, *logins;
    unsigned n_schema_lookups;
    struct registry_cache *schemas; /* for the running call of `work` */
    struct rest_passwords *passwords;
    struct rest_producers *producers;
    struct decoding_caches *decoding_caches; /* NULL until a read decodes */
    bool closing;
    unsigned n_closing; /* parts that have not closed yet, besides the calls */
    void (*closed)(void *arg);
    void *closed_arg;
};
/* Whether too many response bytes are waiting to be sent. */
bool rest_shard_is_congested(const struct rest_shard *home);
/* Like rest_shard_is_congested, but also counts the Kafka responses that wait
 * to be formatted. */
bool rest_shard_is_short_of_memory(const struct rest_shard *home);
/* Calls home->closed if the shard is closing and has no calls or open parts
 * left. */
void rest_shard_check_closed(struct rest_shard *home);

#define REST_KEY_SIZE 32
enum rest_method {
    REST_BY_NONE,
    REST_BY_PASSWORD,
    REST_BY_TOKEN,
    REST_BY_CERTIFICATE,
    REST_BY_OIDC
};
struct rest_identity {
    const char *host; /* the client's IP address */
    /* The user that the TLS certificate names, or NULL. */
    const char *certificate_user;
    enum rest_method method;
    int64_t expires_ms; /* wall clock; 0: never */
    /* The MAC key derived from the user's credentials
     * (http/auth/password.h). */
    uint8_t key[REST_KEY_SIZE];
    /* Whether the credentials are still valid. NULL means always valid. */
    bool (*is_valid)(struct rest_call *call);
};

struct call {
    struct rest_call pub; /* must be first */
    struct rest_shard *home;
    struct http_exchange *exchange; /* NULL: the call has ended */
    const struct rest_api *api;     /* NULL: no route matches */
    const struct rest_route *route;
    struct rest_identity identity;
    struct role_cache *roles; /* NULL until rest_roles is called */
    struct cleanup *cleanups;
    unsigned holds;
    /* Cancels the operation that keeps the call allocated; or NULL. */
    rest_step cancel;
    struct env_deferred free_later;
    bool on_registry_listener;
    bool streaming, events, has_policy;
    /* The ignored JSON fields for the Warning header, or NULL. */
    const char *ignored_fields;
    const char *warnings[LIMIT_REST_WARNINGS]; /* of risks (warnings.h) */
    int n_warnings;
    bool synced; /* rest_metadata_sync has refreshed this broker's metadata */
    int16_t denied_api; /* of the latest denied Kafka request; -1: none */
    /* The bytes that this call has added to the counters of the same names in
     * struct rest_shard. */
    size_t body_bytes, fetched_bytes;

    /* links in home->awaiting_memory; memory_prev is NULL outside */
    struct call *memory_prev, *memory_next;
    bool body_reserved; /* body_bytes covers the whole body */

    struct env_timer timer;
    rest_step after_timer, after_body, after_send;

    struct call_work {
        struct env_work item;
        struct call **queue; /* set while the work is queued or running */
        struct call *behind;
        uint64_t turn;
        rest_step run, next;
        bool congested; /* rest_shard_is_congested, when `run` started */
        struct rest_error error; /* saved by rest_fail inside `run` */
    } work;

    /* Per-module state, NULL until the call uses the module. */
    struct local_request *requests;
    struct login_attempt *login;
    struct finding *finding;
    struct producing *producing;
    struct reading *reading;
    struct decoding *decoding;
    struct external_client *external;
};

static inline struct call *call_of(struct rest_call *call)
{
    return (struct call *)call;
}

/* call.c */
struct rest_call *rest_call_new(struct rest_shard *home,
                                struct http_exchange *exchange,
                                const struct http_request *request);
/* Call after the HTTP exchange has ended. Cancels the call's operations, and
 * frees the call later. */
void call_end(struct call *c);

/* work.c: as rest_work, but always on a worker thread. The queue serves client
 * addresses round-robin. */
void call_work(struct call *c, struct call **queue, rest_step run,
               rest_step next);
void call_work_cancel(struct call *c);

/* body.c */
void call_body_take(struct call *c);
/* Ends the call's wait for memory, if it waits. */
void call_body_cancel(struct call *c);
/* Call when home->body_bytes has fallen. */
void call_body_memory_freed(struct rest_shard *home);
/* Reads and parses the body as the route's flags say, then runs the route. */
void call_body_then_route(struct rest_call *call);

/* input.c: whether `path` matches a route's pattern. If `name` is not NULL,
 * `value` gets that parameter. */
bool call_path_matches(const char *pattern, struct http_text path,
                       const char *name, struct http_text *value);

/* respond.c */
void call_fail(struct call *c, struct rest_error error);
/* Ends the call and returns false if its credentials are no longer valid. */
bool call_check_identity(struct call *c);

/* kafka.c */
void call_kafka_cancel(struct call *c);

#endif

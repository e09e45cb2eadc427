/* The Kafka protocol layer as a broker's front (broker/front.h), with its
 * per-shard and shared state. */
#ifndef NET_FRONT_H
#define NET_FRONT_H

#include "broker/front.h"
#include "broker/shard/shard.h"

/* The Kafka protocol layer's callbacks, to be passed to broker_start. */
extern const struct broker_front net_front;

/* Per-shard state: s->clients. */
struct shard_clients {
    struct connections *connections;
    struct router *router;
    struct link_sync *link_sync; /* NULL except on shard 0 */
    struct env_tls *tls;         /* NULL: no listener uses TLS */
    struct fetch_sessions *fetch_sessions;
    struct share_sessions *share_sessions;
    struct usage *usage;  /* per-client traffic (net/usage/usage.h) */
    struct login *logins; /* the queue of slow logins */
    struct topic_clients *topic_clients; /* net/usage/topic_clients.h */
    struct last_use *last_use;           /* net/usage/last_use.h */
    /* HTTP state (http/front.h); NULL without an HTTP listener. */
    struct rest_shard *rest;
    /* The schema registry (registry/service/service.h); NULL except on shard 0.
     */
    struct registry *registry;
    /* NULL without a schema registry (net/api/schema_check.h). */
    struct schema_checker *schema_checker;
    /* Copies of REST Proxy consumer instances; empty except on shard 0. */
    struct instance_copies *instances;
    int n_previews; /* that are querying (net/api/preview/preview_call.h) */
    /* The block of producer ids that InitProducerId hands out. */
    int64_t producer_id_next, producer_id_end;
    struct producer_id_wait *producer_id_waits;
};

/* The statistics of the shard's connections. */
const struct net_stats *front_stats(const struct broker_shard *s);

/* The quota state that all shards share. */
struct throttle *front_throttle(const struct broker *b);
/* NULL if no authorizer is configured. */
const struct authorizer *front_authorizer(const struct broker *b);
struct admission *front_admission(const struct broker *b);
/* The listener's position in `listeners`, from 1, or 0 if it is unknown. */
int front_listener_number(const struct broker *b, const char *listener);
bool front_is_gateway(const struct broker *b, const char *listener);
struct certificates *front_certificates(const struct broker *b);
const struct jwks *front_jwks(const struct broker *b);
/* The listener's rules for mapping certificates to users
 * (auth/principal/principal.h), or NULL if certificates do not name its
 * users. */
const struct principal_rules *front_principals(const struct broker *b,
                                               const char *listener);
/* The console's identity provider (auth/oauth/oidc_provider.h), or NULL. */
struct oidc_provider *front_oidc(const struct broker *b);
/* Returns NULL if the listener's clients need not log in. */
const struct sasl_rules *front_sasl(const struct broker *b,
                                    const char *listener);

#endif

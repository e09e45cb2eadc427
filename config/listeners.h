/* The addresses of a broker, read from `listeners`, `advertised.listeners`,
 * `peer.listener`, `admin.listener` and `seeds`. */
#ifndef CONFIG_LISTENERS_H
#define CONFIG_LISTENERS_H

#include "base/limits.h"
#include "config/keys.h"

#define CONFIG_LISTENERS_MAX 8
#define CONFIG_LISTENER_NAME_MAX 64
/* The one broker that clients of a gateway listener see. */
#define GATEWAY_NODE_ID 1000000000

struct config_listener {
    /* "PLAINTEXT", as it was written; small letters and large ones are one */
    char name[CONFIG_LISTENER_NAME_MAX];
    char host[LIMIT_ADDRESS]; /* listen: "" is every interface */
    int32_t port;             /* listen: 0 is any free one */
    bool tls, sasl;           /* by its protocol: SASL_SSL is both */
    bool gateway;             /* listen: it is in gateway.listeners */
};

struct config_listeners {
    int n; /* 0: a dedicated controller */
    struct config_listener listen[CONFIG_LISTENERS_MAX];
    /* what clients of listen[i] are told; never an address that only means
     * "every interface". host "" : the machine's name (the caller knows it) */
    struct config_listener advertised[CONFIG_LISTENERS_MAX];
    char peer_listen[LIMIT_ADDRESS];     /* "host:port" */
    char peer_advertised[LIMIT_ADDRESS]; /* "host:port"; ":port" as above */
    /* controller.quorum.voters has this broker at another port than it listens
     * on, and nothing else says where it is */
    bool peer_is_elsewhere;
    char admin_listen[LIMIT_ADDRESS]; /* "host:port"; "": nowhere */
};

/* Reads and checks them. ERR_INVALID with a sentence: malformed, a protocol
 * that there is not, 0.0.0.0 that would be advertised, an advertised name
 * that is not listened on, a malformed seed or admin.listener. */
MUST_USE enum err config_listeners_read(const struct broker_config *c,
                                        struct config_listeners *out, char *why,
                                        size_t why_size);

/* Whether listeners of this name have this protocol. */
bool config_listener_speaks(const struct broker_config *c, const char *name,
                            const char *protocol);

/* The `i`th of `controller.listener.names`; false when there are fewer. */
bool config_controller_name(const struct broker_config *c, int i,
                            char out[CONFIG_LISTENER_NAME_MAX]);

/* Splits "host:port", "[v6]:port" (brackets are taken off); false when it is
 * malformed. An empty host is allowed. */
bool config_address_split(const char *address, char *host, size_t host_size,
                          int32_t *port);
/* One of max.connections.per.ip.overrides, "HOST:NUMBER,HOST:NUMBER"; an IPv6
 * address with brackets or without. */
struct config_override {
    char host[LIMIT_ADDRESS];
    int64_t most; /* connections */
};
/* Moves *list behind its first item. False: there is none; *list is at the end
 * then, or at what cannot be read. */
bool config_override_next(const char **list, struct config_override *out);
/* No name, but an address of one of the families. */
bool config_is_address(const char *host);
/* Only this machine reaches it. */
bool config_is_loopback(const char *host);
/* The same address, however it is written. */
bool config_same_address(const char *a, const char *b);
/* The `i`th of `seeds`, "host:port", in `out`; false when there are fewer. */
bool config_seed(const struct broker_config *c, int i, char out[LIMIT_ADDRESS]);
/* What `seeds` falls back to: `controller.quorum.voters`, or else
 * `controller.quorum.bootstrap.servers`; "" where neither is set. */
void config_quorum_seeds(const struct broker_config *c, char *out, size_t size);

#endif

#include "config/listeners.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/limits.h"
#include "config/networks.h"

#define PEER_PORT 9093

bool config_address_split(const char *address, char *host, size_t host_size,
                          int32_t *port)
{
    const char *colon = strrchr(address, ':');
    if (colon == NULL || colon[1] == '\0' || strlen(colon + 1) > 5 ||
        strspn(colon + 1, "0123456789") != strlen(colon + 1)) {
        return false;
    }
    size_t n = (size_t)(colon - address);
    if (n >= 2 && address[0] == '[' && address[n - 1] == ']') {
        address++;
        n -= 2;
    } else if (memchr(address, ':', n) != NULL) {
        return false; /* IPv6 needs its brackets */
    }
    long value = strtol(colon + 1, NULL, 10);
    if (n >= host_size || value > 65535) {
        return false;
    }
    memcpy(host, address, n);
    host[n] = '\0';
    *port = (int32_t)value;
    return strpbrk(host, " \t/,") == NULL;
}

/* Item `i` of a comma-separated list, without blanks; false: no such item. */
static bool list_item(const char *list, int i, char *out, size_t size)
{
    for (;;) {
        list += strspn(list, ", \t");
        size_t n = strcspn(list, ", \t");
        if (n == 0) {
            return false;
        }
        if (i-- == 0) {
            if (n >= size) {
                n = size - 1; /* will not parse as an address */
            }
            memcpy(out, list, n);
            out[n] = '\0';
            return true;
        }
        list += n;
    }
}

bool config_seed(const struct broker_config *c, int i, char out[LIMIT_ADDRESS])
{
    return list_item(broker_config_get(c, "seeds"), i, out, LIMIT_ADDRESS);
}

/* ---- Kafka's own lists of those that form a cluster ---------------------- */

/* The `i`th of them, and its id where the list tells one, else -1. */
static bool quorum_item(const struct broker_config *c, int i, int64_t *id,
                        char out[LIMIT_ADDRESS])
{
    char item[LIMIT_ADDRESS + 24];
    const char *list = broker_config_get(c, "controller.quorum.voters");
    if (list[0] == '\0') {
        list = broker_config_get(c, "controller.quorum.bootstrap.servers");
    }
    if (!list_item(list, i, item, sizeof item)) {
        return false;
    }
    const char *at = strchr(item, '@');
    *id = at != NULL ? strtoll(item, NULL, 10) : -1;
    snprintf(out, LIMIT_ADDRESS, "%.*s", LIMIT_ADDRESS - 1,
             at != NULL ? at + 1 : item);
    return true;
}

void config_quorum_seeds(const struct broker_config *c, char *out, size_t size)
{
    char address[LIMIT_ADDRESS];
    int64_t id;
    size_t used = 0;
    out[0] = '\0';
    for (int i = 0; quorum_item(c, i, &id, address); i++) {
        int n = snprintf(out + used, size - used, "%s%s", i > 0 ? "," : "",
                         address);
        if (n < 0 || used + (size_t)n >= size) {
            out[used] = '\0'; /* more than any cluster begins with */
            return;
        }
        used += (size_t)n;
    }
}

bool config_is_loopback(const char *host)
{
    return strcasecmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
           strncmp(host, "127.", 4) == 0;
}

/* This broker as they name it: by its id, or by its port on this machine. */
static void named_by_quorum(const struct broker_config *c,
                            struct config_listener *self)
{
    char address[LIMIT_ADDRESS];
    int64_t id;
    for (int i = 0; quorum_item(c, i, &id, address); i++) {
        struct config_listener l = {.port = 0};
        if (config_address_split(address, l.host, sizeof l.host, &l.port) &&
            (id >= 0 ? id == broker_config_int(c, "node.id")
                     : l.port == self->port && config_is_loopback(l.host))) {
            *self = l;
            return;
        }
    }
}

/* "NAME://HOST:PORT" */
static bool listener_parse(const char *text, struct config_listener *l)
{
    const char *sep = strstr(text, "://");
    if (sep == NULL || sep == text ||
        (size_t)(sep - text) >= CONFIG_LISTENER_NAME_MAX) {
        return false;
    }
    memcpy(l->name, text, (size_t)(sep - text));
    l->name[sep - text] = '\0';
    return config_address_split(sep + 3, l->host, sizeof l->host, &l->port);
}

static bool is_any_address(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

bool config_controller_name(const struct broker_config *c, int i,
                            char out[CONFIG_LISTENER_NAME_MAX])
{
    const char *names = broker_config_get(c, "controller.listener.names");
    return names != NULL && list_item(names, i, out, CONFIG_LISTENER_NAME_MAX);
}

/* Whether `name` is one of the listeners of Kafka's controllers. */
static bool is_controller(const struct broker_config *c, const char *name)
{
    char item[CONFIG_LISTENER_NAME_MAX];
    for (int i = 0; config_controller_name(c, i, item); i++) {
        if (strcasecmp(item, name) == 0) {
            return true;
        }
    }
    return false;
}

/* What stands first in `text`, without blanks before it: is it `word`? Where
 * what follows begins, blanks left out; NULL: it is another. */
static const char *behind_word(const char *text, const char *word)
{
    size_t n = strlen(word);
    text += strspn(text, " \t");
    return strncasecmp(text, word, n) != 0 ? NULL
                                           : text + n + strspn(text + n, " \t");
}

/* The protocol of a listener name, ended by a comma, a blank or NUL: by the
 * map, else the name itself. */
static const char *protocol_of(const struct broker_config *c, const char *name)
{
    const char *map = broker_config_get(c, "listener.security.protocol.map");
    while (map != NULL && *map != '\0') {
        const char *at = behind_word(map, name);
        if (at != NULL && *at == ':') {
            return at + 1 + strspn(at + 1, " \t");
        }
        map += strcspn(map, ",");
        map += *map == ',';
    }
    return name;
}

static bool is_protocol(const char *protocol, const char *word)
{
    const char *at = behind_word(protocol, word);
    return at != NULL && (*at == '\0' || *at == ',');
}

bool config_listener_speaks(const struct broker_config *c, const char *name,
                            const char *protocol)
{
    return is_protocol(protocol_of(c, name), protocol);
}

/* Reads a list of listeners; those of controllers go to *controller. */
static enum err listeners_parse(const struct broker_config *c, const char *key,
                                struct config_listener *out, int *n,
                                struct config_listener *controller, char *why,
                                size_t why_size)
{
    const char *list = broker_config_get(c, key);
    char item[LIMIT_ADDRESS + CONFIG_LISTENER_NAME_MAX];
    *n = 0;
    for (int i = 0; list_item(list, i, item, sizeof item); i++) {
        struct config_listener l = {.port = 0};
        if (!listener_parse(item, &l)) {
            snprintf(why, why_size,
                     "Cannot parse \"%.120s\" in %s: expected "
                     "NAME://HOST:PORT, such as PLAINTEXT://localhost:9092.",
                     item, key);
            return ERR_INVALID;
        }
        if (is_controller(c, l.name)) {
            *controller = controller->name[0] == '\0' ? l : *controller;
            continue;
        }
        const char *protocol = protocol_of(c, l.name);
        l.sasl = is_protocol(protocol, "SASL_PLAINTEXT") ||
                 is_protocol(protocol, "SASL_SSL");
        l.tls =
            is_protocol(protocol, "SSL") || is_protocol(protocol, "SASL_SSL");
        if (!l.tls && !l.sasl && !is_protocol(protocol, "PLAINTEXT")) {
            snprintf(why, why_size,
                     "Listener %s in %s has no valid security protocol: map "
                     "its name to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL "
                     "in listener.security.protocol.map.",
                     l.name, key);
            return ERR_INVALID;
        }
        if (*n == CONFIG_LISTENERS_MAX) {
            snprintf(why, why_size, "%s has more than %d listeners.", key,
                     CONFIG_LISTENERS_MAX);
            return ERR_INVALID;
        }
        out[(*n)++] = l;
    }
    return ERR_OK;
}

static void address_join(char out[LIMIT_ADDRESS], const char *host,
                         int32_t port)
{
    bool v6 = strchr(host, ':') != NULL;
    snprintf(out, LIMIT_ADDRESS, "%s%.250s%s:%d", v6 ? "[" : "", host,
             v6 ? "]" : "", (int)port);
}

static struct config_listener *listener_named(struct config_listener *list,
                                              int n, const char *name)
{
    for (int i = 0; i < n; i++) {
        if (strcasecmp(list[i].name, name) == 0) {
            return &list[i];
        }
    }
    return NULL;
}

static enum err advertised_read(const struct broker_config *c,
                                struct config_listeners *out,
                                struct config_listener *controller, char *why,
                                size_t why_size)
{
    struct config_listener said[CONFIG_LISTENERS_MAX];
    int n_said = 0;
    bool given = broker_config_get(c, "advertised.listeners") != NULL;
    if (given) {
        enum err e = listeners_parse(c, "advertised.listeners", said, &n_said,
                                     controller, why, why_size);
        if (e != ERR_OK) {
            return e;
        }
    }
    for (int i = 0; i < n_said; i++) {
        if (listener_named(out->listen, out->n, said[i].name) == NULL) {
            snprintf(why, why_size,
                     "advertised.listeners contains the listener %s, which is "
                     "not defined in listeners.",
                     said[i].name);
            return ERR_INVALID;
        }
    }
    for (int i = 0; i < out->n; i++) {
        const struct config_listener *l =
            listener_named(said, n_said, out->listen[i].name);
        out->advertised[i] = l != NULL ? *l : out->listen[i];
        if (is_any_address(out->advertised[i].host)) {
            char address[LIMIT_ADDRESS];
            address_join(address, out->advertised[i].host,
                         out->advertised[i].port);
            snprintf(why, why_size,
                     "%s://%s cannot be advertised, because clients cannot "
                     "connect to it: set advertised.listeners to an address "
                     "that they can reach.",
                     out->advertised[i].name, address);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

/* The first that no client's listener has. */
static int32_t peer_port(const struct config_listeners *l)
{
    int32_t port = PEER_PORT;
    for (int i = 0; i < l->n; i++) {
        if (l->listen[i].port == port) {
            port++;
            i = -1;
        }
    }
    return port;
}

/* Which listener's certificate this broker shows to its peers, if it has no
 * controller listener: peers must dial the host that the certificate names.
 * -1: none. */
static int certified_listener(const struct broker_config *c,
                              const struct config_listeners *l)
{
    const char *name = broker_config_get(c, "inter.broker.listener.name");
    if (name == NULL) {
        name = broker_config_get(c, "security.inter.broker.protocol");
    }
    if (broker_config_is_set(c, "peer.tls") ||
        broker_config_is_set(c, "peer.listener") ||
        strcasecmp(name, "PLAINTEXT") == 0) {
        return -1;
    }
    for (int i = 0; i < l->n; i++) {
        if (l->listen[i].tls && strcasecmp(l->listen[i].name, name) == 0) {
            return i;
        }
    }
    return -1;
}

/* `controller` is where Kafka's controller would listen, `told` what its
 * advertised.listeners say of that. */
static enum err peer_read(const struct broker_config *c,
                          struct config_listeners *out,
                          const struct config_listener *controller,
                          const struct config_listener *told, char *why,
                          size_t why_size)
{
    static const char *const keys[] = {"peer.listener",
                                       "advertised.peer.listener"};
    char *const places[] = {out->peer_listen, out->peer_advertised};
    struct config_listener peer = {.port = peer_port(out)};
    int certified =
        controller->name[0] != '\0' ? -1 : certified_listener(c, out);
    if (controller->name[0] != '\0') {
        peer = *controller;
    } else {
        snprintf(peer.host, sizeof peer.host, "%s",
                 out->listen[certified < 0 ? 0 : certified].host);
    }
    for (int i = 0; i < 2; i++) {
        const char *address = broker_config_is_set(c, keys[i])
                                  ? broker_config_get(c, keys[i])
                                  : NULL; /* get would ask us in turn */
        if (address != NULL &&
            !config_address_split(address, peer.host, sizeof peer.host,
                                  &peer.port)) {
            snprintf(why, why_size,
                     "Cannot parse %s=%.120s: expected HOST:PORT.", keys[i],
                     address);
            return ERR_INVALID;
        }
        if (i == 1 && address == NULL && certified >= 0) {
            memcpy(peer.host, out->advertised[certified].host,
                   sizeof peer.host);
        }
        if (i == 1 && address == NULL && told->name[0] != '\0') {
            peer = *told;
        } else if (i == 1 && address == NULL &&
                   !broker_config_is_set(c, "seeds") &&
                   !broker_config_is_set(c, "peer.listener")) {
            int32_t port = peer.port;
            named_by_quorum(c, &peer);
            out->peer_is_elsewhere = peer.port != port;
        }
        if (i == 1 && is_any_address(peer.host)) {
            /* other brokers find us where clients do */
            snprintf(peer.host, sizeof peer.host, "%s",
                     out->advertised[0].host);
        }
        address_join(places[i], peer.host, peer.port);
    }
    return ERR_OK;
}

/* Whether listening on host `a` takes the port on `b` as well. */
static bool covers(const char *a, const char *b)
{
    return strcmp(a, b) == 0 || a[0] == '\0' ||
           (strcmp(a, "0.0.0.0") == 0 && strchr(b, ':') == NULL);
}

static bool clash(const struct config_listener *a,
                  const struct config_listener *b)
{
    return a->port == b->port && a->port != 0 &&
           (covers(a->host, b->host) || covers(b->host, a->host));
}

static enum err ports_check(const struct config_listeners *l, char *why,
                            size_t why_size)
{
    struct config_listener peer = {.port = 0};
    (void)config_address_split(l->peer_listen, peer.host, sizeof peer.host,
                               &peer.port);
    for (int i = 0; i < l->n; i++) {
        for (int k = i + 1; k <= l->n; k++) {
            if (clash(&l->listen[i], k < l->n ? &l->listen[k] : &peer)) {
                snprintf(why, why_size,
                         "Listener %s and %s both use port %d: give each its "
                         "own port.",
                         l->listen[i].name,
                         k < l->n ? l->listen[k].name : "peer.listener",
                         (int)l->listen[i].port);
                return ERR_INVALID;
            }
        }
    }
    return ERR_OK;
}

static enum err admin_read(const struct broker_config *c,
                           struct config_listeners *out, char *why,
                           size_t why_size)
{
    const char *address = broker_config_get(c, "admin.listener");
    struct config_listener admin = {.port = 0};
    if (address == NULL || address[0] == '\0') {
        return ERR_OK;
    }
    if (!config_address_split(address, admin.host, sizeof admin.host,
                              &admin.port)) {
        snprintf(why, why_size,
                 "Cannot parse admin.listener=%.120s: expected HOST:PORT, or "
                 "an empty value to disable the admin port.",
                 address);
        return ERR_INVALID;
    }
    for (int i = 0; i < out->n; i++) {
        if (clash(&out->listen[i], &admin)) {
            snprintf(why, why_size,
                     "Listener %s and admin.listener both use port %d: give "
                     "each its own port.",
                     out->listen[i].name, (int)admin.port);
            return ERR_INVALID;
        }
    }
    address_join(out->admin_listen, admin.host, admin.port);
    return ERR_OK;
}

static enum err seeds_check(const struct broker_config *c, char *why,
                            size_t why_size)
{
    char seed[LIMIT_ADDRESS], host[LIMIT_ADDRESS];
    int32_t port;
    for (int i = 0; config_seed(c, i, seed); i++) {
        if (!config_address_split(seed, host, sizeof host, &port) ||
            host[0] == '\0' || port == 0) {
            snprintf(why, why_size,
                     "Cannot parse \"%.120s\" in seeds: expected the HOST:PORT "
                     "of a broker's peer listener.",
                     seed);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

static enum err gateways_read(const struct broker_config *c,
                              struct config_listeners *out, char *why,
                              size_t why_size)
{
    const char *names = broker_config_get(c, "gateway.listeners");
    char name[CONFIG_LISTENER_NAME_MAX];
    if (!config_networks_are_valid(
            broker_config_get(c, "gateway.proxy.sources"))) {
        snprintf(why, why_size,
                 "gateway.proxy.sources must list IP addresses or networks, "
                 "such as 10.0.0.0/8.");
        return ERR_INVALID;
    }
    /* A dedicated controller may share its brokers' configuration. */
    for (int i = 0; out->n > 0 && list_item(names, i, name, sizeof name); i++) {
        int at = 0;
        while (at < out->n && strcasecmp(out->listen[at].name, name) != 0) {
            at++;
        }
        if (at == out->n) {
            snprintf(why, why_size,
                     "gateway.listeners names %s, which is not a client "
                     "listener: add it to listeners.",
                     name);
            return ERR_INVALID;
        }
        if (broker_config_int(c, "node.id") == GATEWAY_NODE_ID) {
            snprintf(why, why_size,
                     "node.id %d is the id that gateway listeners show to "
                     "clients: choose another.",
                     GATEWAY_NODE_ID);
            return ERR_INVALID;
        }
        out->listen[at].gateway = true;
    }
    return ERR_OK;
}

enum err config_listeners_read(const struct broker_config *c,
                               struct config_listeners *out, char *why,
                               size_t why_size)
{
    struct config_listener controller = {.port = 0}, told = {.port = 0};
    memset(out, 0, sizeof *out);
    enum err e = listeners_parse(c, "listeners", out->listen, &out->n,
                                 &controller, why, why_size);
    bool dedicated =
        controller.name[0] != '\0' &&
        strcmp(broker_config_get(c, "process.roles"), "controller") == 0;
    if (e == ERR_OK && out->n == 0 && !dedicated) {
        snprintf(why, why_size,
                 "listeners contains no listener for clients: add one, such as "
                 "PLAINTEXT://:9092.");
        e = ERR_INVALID;
    }
    if (e == ERR_OK) {
        e = advertised_read(c, out, &told, why, why_size);
    }
    if (e == ERR_OK) {
        e = peer_read(c, out, &controller, &told, why, why_size);
    }
    if (e == ERR_OK) {
        e = ports_check(out, why, why_size);
    }
    if (e == ERR_OK) {
        e = gateways_read(c, out, why, why_size);
    }
    if (e == ERR_OK) {
        e = admin_read(c, out, why, why_size);
    }
    return e == ERR_OK ? seeds_check(c, why, why_size) : e;
}

/* ---- connections allowed to an address ----------------------------------- */

bool config_override_next(const char **list, struct config_override *out)
{
    const char *at = *list + strspn(*list, ", \t");
    size_t n = strcspn(at, ", \t");
    const char *colon = memrchr(at, ':', n);
    *list = at;
    if (colon == NULL || colon == at || (size_t)(colon - at) > LIMIT_ADDRESS) {
        return false;
    }
    size_t digits = strspn(colon + 1, "0123456789");
    if (digits == 0 || digits > 10 || colon + 1 + digits != at + n) {
        return false;
    }
    size_t host_n = (size_t)(colon - at);
    if (host_n > 2 && at[0] == '[' && colon[-1] == ']') {
        at++;
        host_n -= 2;
    }
    snprintf(out->host, sizeof out->host, "%.*s", (int)host_n, at);
    out->most = strtoll(colon + 1, NULL, 10);
    *list += n;
    return true;
}

/* As IPv6 has it, also of an IPv4 address; false: it is a name. */
static bool address_read(const char *host, struct in6_addr *out)
{
    char mapped[LIMIT_ADDRESS + 8];
    snprintf(mapped, sizeof mapped, "::ffff:%s", host);
    /* "cafe" would be taken for the end of an IPv6 address */
    return strpbrk(host, ".:") != NULL &&
           inet_pton(AF_INET6, strchr(host, ':') != NULL ? host : mapped,
                     out) == 1;
}

bool config_is_address(const char *host)
{
    struct in6_addr unused;
    return address_read(host, &unused);
}

bool config_same_address(const char *a, const char *b)
{
    struct in6_addr x, y;
    return strcmp(a, b) == 0 || (address_read(a, &x) && address_read(b, &y) &&
                                 memcmp(&x, &y, sizeof x) == 0);
}

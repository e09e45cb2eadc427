#include "broker/peers/peer_protection.h"

#include <string.h>

#include "auth/settings/peer_listeners.h"
#include "auth/settings/security.h"

static struct peer_secret secret_of(const char *credentials, size_t size)
{
    struct peer_secret secret = {.set = size > 0};
    if (secret.set) {
        digest_hash(DIGEST_SHA256, credentials, size, secret.bytes);
    }
    return secret;
}

static bool is_super_user(const void *config, const char *subject)
{
    return config_peer_is_super_user(config, subject);
}

/* Derives the secrets for controller and broker connections, and returns
 * whether they differ. A broker connection also carries metadata, so its secret
 * includes the credentials of both listeners. */
static bool read_secrets(const struct broker_config *c,
                         struct peer_secret secrets[PEER_CLASSES])
{
    struct peer_listener brokers = config_inter_broker_listener(c);
    struct peer_listener controllers = config_controller_listener(c);
    char both[4 * CONFIG_CREDENTIAL_MAX];
    size_t n = config_peer_credentials(c, &controllers, both);
    size_t more = config_peer_credentials(c, &brokers, both + n);
    if (more == n && memcmp(both, both + n, n) == 0) {
        more = 0;
    }
    secrets[PEER_CONTROLLERS] = secret_of(both, n);
    secrets[PEER_BROKERS] = secret_of(both, n + more);
    digest_wipe(both, sizeof both);
    return more > 0;
}

struct peer_security peer_protection_of(const struct broker_config *c)
{
    struct config_listeners l;
    char why[256];
    bool tls = config_peer_tls(c) != PEER_TLS_OFF;
    struct peer_security security = {
        .is_controller =
            config_listeners_read(c, &l, why, sizeof why) == ERR_OK && l.n == 0,
        .controllers_tls = tls && (broker_config_is_set(c, "peer.tls") ||
                                   config_controller_listener(c).tls),
        .any_host = config_peers_skip_host_check(c),
        .is_broker = config_peers_need_principal(c) ? is_super_user : NULL,
        .arg = c};
    bool differ =
        read_secrets(c, security.secrets) || tls != security.controllers_tls;
    security.has_controllers =
        differ && strcmp(broker_config_get(c, "process.roles"), "broker") == 0;
    if (!security.has_controllers) {
        security.secrets[PEER_CONTROLLERS] = (struct peer_secret){0};
    }
    return security;
}

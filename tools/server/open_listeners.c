#include "tools/server/open_listeners.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "broker/peers/peer_protection.h"
#include "config/listeners.h"
#include "auth/settings/peer_listeners.h"
#include "auth/settings/security.h"
#include "auth/oauth/https_get.h"
#include "http/call/settings.h"

static bool authenticates_clients(const struct broker_config *c,
                                  const struct config_listener *l)
{
    struct config_tls tls;
    config_tls_read(c, l, &tls);
    return l->sasl || (l->tls && strcmp(tls.client_auth, "required") == 0);
}

static bool fetches_keys_by_http(const struct broker_config *c,
                                 const struct config_listener *l)
{
    struct config_sasl sasl;
    struct config_tokens tokens;
    config_sasl_read(c, l->name, &sasl);
    config_tokens_read(c, l->name, &tokens);
    return l->sasl && config_sasl_enables(&sasl, "OAUTHBEARER") &&
           tokens.keys_url != NULL && https_url_is_plain(tokens.keys_url);
}

void open_listeners_warn(const struct broker_config *c,
                         void (*tell)(void *arg, const char *sentence),
                         void *arg)
{
    struct config_listeners all;
    char sentence[512], host[LIMIT_ADDRESS];
    int32_t port;
    if (config_listeners_read(c, &all, sentence, sizeof sentence) != ERR_OK) {
        return; /* the configuration check reports the error */
    }
    for (int i = 0; i < all.n; i++) {
        const struct config_listener *l = &all.listen[i];
        if (fetches_keys_by_http(c, l)) {
            snprintf(sentence, sizeof sentence,
                     "Listener %s fetches its OAuth keys without TLS, so an "
                     "attacker on "
                     "the network can forge tokens: use https:// in "
                     "sasl.oauthbearer.jwks.endpoint.url.",
                     l->name);
            tell(arg, sentence);
        }
        if (!config_is_loopback(l->host) && !authenticates_clients(c, l)) {
            snprintf(
                sentence, sizeof sentence,
                "Listener %s accepts any client on port %d without "
                "authentication: keep it in a closed network, or use SASL_SSL.",
                l->name, (int)l->port);
            tell(arg, sentence);
        }
    }
    if (rest_settings_warning(c, sentence, sizeof sentence)) {
        tell(arg, sentence);
    }
    if (config_peer_tls(c) != PEER_TLS_REQUIRED &&
        !config_inter_broker_listener(c).sasl &&
        !config_controller_listener(c).sasl &&
        config_address_split(all.peer_listen, host, sizeof host, &port) &&
        !config_is_loopback(host)) {
        snprintf(sentence, sizeof sentence,
                 "peer.listener accepts any connection on port %d as a broker, "
                 "without authentication: keep it in a closed network, or set "
                 "peer.tls to required.",
                 (int)port);
        tell(arg, sentence);
    }
    struct peer_security peers = peer_protection_of(c);
    if (peers.has_controllers && !peers.controllers_tls &&
        !peers.secrets[PEER_CONTROLLERS].set) {
        tell(arg,
             "The controller listener is PLAINTEXT, so anyone who reaches "
             "peer.listener "
             "can read and change the cluster's metadata as a controller: keep "
             "that port in a "
             "closed network, or give the controller listener TLS or SASL.");
    }
    if (broker_config_get(c, "authorizer.class.name")[0] != '\0' &&
        config_address_split(all.admin_listen, host, sizeof host, &port) &&
        !config_is_loopback(host)) {
        snprintf(
            sentence, sizeof sentence,
            "admin.listener exposes topic and group names on port %d without "
            "authentication, regardless of ACLs: keep it in a closed network.",
            (int)port);
        tell(arg, sentence);
    }
}

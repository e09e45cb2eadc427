#include "auth/settings/store_keys.h"

#include <string.h>
#include <strings.h>

#include "config/listener_keys.h"
#include "config/listeners.h"
#include "auth/settings/security.h"

const struct config_key *config_store_key(const char *name)
{
    static const char *const keys[] = {
        "ssl.key.password",        "ssl.keystore.location",
        "ssl.keystore.password",   "ssl.keystore.type",
        "ssl.truststore.location", "ssl.truststore.password",
        "ssl.truststore.type"};
    char listener[CONFIG_NAME_MAX];
    const struct config_key *key = listener_key_parse(name, listener);
    for (size_t i = 0; key != NULL && i < sizeof keys / sizeof *keys; i++) {
        if (strcmp(key->name, keys[i]) == 0) {
            return key;
        }
    }
    return NULL;
}

bool config_store_key_applies(const struct broker_config *c, const char *name)
{
    char listener[CONFIG_NAME_MAX], why[256];
    struct config_listeners l;
    if (listener_key_parse(name, listener) == NULL ||
        config_listeners_read(c, &l, why, sizeof why) != ERR_OK) {
        return false;
    }
    bool applies = config_peer_tls(c) != PEER_TLS_OFF &&
                   strcasecmp(listener, CONFIG_PEER_LISTENER) == 0;
    for (int i = 0; i < l.n; i++) {
        applies = applies || (l.listen[i].tls &&
                              strcasecmp(l.listen[i].name, listener) == 0);
    }
    return applies;
}

/* Per-listener keys, such as `listener.name.NAME.ssl.client.auth`. */
#ifndef CONFIG_LISTENER_KEYS_H
#define CONFIG_LISTENER_KEYS_H

#include "config/keys.h"

/* The name of the peer listener in keys: listener.name.peer.ssl... */
#define CONFIG_PEER_LISTENER "peer"

/* OAuth keys may also have a mechanism prefix, which takes precedence
 * (listener.name.NAME.oauthbearer.sasl.oauthbearer...). They are stored under
 * the listener's name with this suffix. */
#define LISTENER_TOKENS ".oauthbearer"

struct listener_setting {
    struct listener_setting *next;
    const struct config_key *key;
    char *value, *source;
    char name[CONFIG_NAME_MAX]; /* the listener's name, in lower case */
};

/* Splits a per-listener key into the key and the listener's name. NULL if
 * `text` is not such a key. */
const struct config_key *listener_key_parse(const char *text,
                                            char name[CONFIG_NAME_MAX]);
/* Returns NULL if the key is not set for the listener `name`. */
const struct listener_setting *listener_setting_find(
    const struct listener_setting *list, const char *name,
    const struct config_key *key);
/* Takes ownership of `value`. NULL removes the setting. */
void listener_setting_put(struct listener_setting **list, const char *name,
                          const struct config_key *key, char *value,
                          const char *source);
struct listener_setting *listener_settings_copy(
    const struct listener_setting *list);
void listener_settings_free(struct listener_setting *list);
/* Calls `each` for every setting that no listener uses
 * (broker_config_unheard). */
void listener_settings_unheard(const struct listener_setting *list,
                               const struct broker_config *c,
                               void (*each)(void *arg, const char *key),
                               void *arg);
/* Calls `differs` with the full key of each setting that differs. */
void listener_settings_differ(
    const struct listener_setting *a, const struct listener_setting *b,
    void (*differs)(void *arg, const char *key, bool taken), void *arg);

#endif

/* Keys that are set for one listener alone,
 * `listener.name.NAME.ssl.client.auth`. */
#ifndef CONFIG_LISTENER_KEYS_H
#define CONFIG_LISTENER_KEYS_H

#include "config/keys.h"

/* The name of the peer listener in keys: listener.name.peer.ssl... */
#define CONFIG_PEER_LISTENER "peer"

/* Keys of tokens may name their mechanism as well, and then come first
 * (listener.name.NAME.oauthbearer.sasl.oauthbearer...): they are kept as those
 * of a listener with this behind its name. */
#define LISTENER_TOKENS ".oauthbearer"

struct listener_setting {
    struct listener_setting *next;
    const struct config_key *key;
    char *value, *source;
    char name[CONFIG_NAME_MAX]; /* of the listener, in small letters */
};

/* The key that `text` names for a listener, and which one; NULL: it is no such
 * key. */
const struct config_key *listener_key_parse(const char *text,
                                            char name[CONFIG_NAME_MAX]);
/* NULL: not set. */
const struct listener_setting *listener_setting_find(
    const struct listener_setting *list, const char *name,
    const struct config_key *key);
/* Takes `value`; NULL: as if it were not set. */
void listener_setting_put(struct listener_setting **list, const char *name,
                          const struct config_key *key, char *value,
                          const char *source);
struct listener_setting *listener_settings_copy(
    const struct listener_setting *list);
void listener_settings_free(struct listener_setting *list);
/* broker_config_unheard. */
void listener_settings_unheard(const struct listener_setting *list,
                               const struct broker_config *c,
                               void (*each)(void *arg, const char *key),
                               void *arg);
/* Tells the whole key of each that differs. */
void listener_settings_differ(
    const struct listener_setting *a, const struct listener_setting *b,
    void (*differs)(void *arg, const char *key, bool taken), void *arg);

#endif

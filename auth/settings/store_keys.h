/* Keystore and truststore keys of one listener, which can be set while a broker
 * runs: `listener.name.NAME.ssl.keystore.location` and the like. */
#ifndef AUTH_SETTINGS_STORE_KEYS_H
#define AUTH_SETTINGS_STORE_KEYS_H

#include "config/keys.h"

/* The key table's row for a listener's store key, or NULL if the name is not
 * such a key. */
const struct config_key *config_store_key(const char *name);
/* Whether the listener in the store key `name` exists in `c` and uses TLS. */
bool config_store_key_applies(const struct broker_config *c, const char *name);

#endif

/* Keystore and truststore keys of one listener, which can be set while a broker
 * runs: `listener.name.NAME.ssl.keystore.location` and the like. */
#ifndef AUTH_SETTINGS_STORE_KEYS_H
#define AUTH_SETTINGS_STORE_KEYS_H

#include "config/keys.h"

/* The table's row for such a name; NULL: it is another key. */
const struct config_key *config_store_key(const char *name);
/* Whether such a key's listener exists in `c` and uses TLS. */
bool config_store_key_applies(const struct broker_config *c, const char *name);

#endif

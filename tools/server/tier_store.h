/* The object store that a broker's configuration names. */
#ifndef TOOLS_SERVER_TIER_STORE_H
#define TOOLS_SERVER_TIER_STORE_H

#include "base/env/store/object_store.h"
#include "config/keys.h"

/* Does not contact the store. *out is NULL if tier.url is not set. Returns
 * false, with a sentence in `why`, if the settings are invalid. */
bool tier_store_open(const struct broker_config *config,
                     struct object_store **out, char *why, size_t why_size);
/* The truststore that verifies the store. NULL if there is no S3 store, or it
 * uses the system's CAs. */
const char *tier_store_ca_file(const struct broker_config *config);

#endif

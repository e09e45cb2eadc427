/* Dynamic broker keys that Flotilla does not know. Kafka stores them for its
 * plug-ins, so they are accepted and have no effect.
 *
 * The metadata has such a key under a prefix, so that a later release which
 * knows the key does not apply it unchecked. It does not have the value, which
 * could be a secret and which no request returns. */
#ifndef METADATA_IMAGE_IGNORED_KEYS_H
#define METADATA_IMAGE_IGNORED_KEYS_H

#include "base/arena.h"
#include "base/feature_level.h"

#define LEVEL_IGNORED_KEYS LEVEL_ROLL_ENTRIES
/* For each broker, and for the cluster-wide default. */
#define CONFIG_IGNORED_KEYS_MAX 64

/* The name under which `key` is stored. NULL if the key is known or malformed,
 * or if it configures a listener, security or a feature of Kafka's own: those
 * must not fail silently. */
char *config_ignored_key_stored(const char *key, struct arena *arena);
/* The reverse. NULL if `stored` is the name of another setting. */
const char *config_ignored_key(const char *stored);

#endif

/* TLS key stores and trust stores that are configured while the broker runs
 * (auth/settings/store_keys.h). */
#ifndef NET_STORE_SETTINGS_H
#define NET_STORE_SETTINGS_H

#include "broker/broker.h"
#include "metadata/image/image.h"

/* Returns a copy of the static configuration, overridden by the dynamic store
 * settings and then by the store settings in `changes`. The caller frees the
 * copy. Returns NULL if there are no such settings. */
struct broker_config *store_settings_apply(const struct broker_shard *s,
                                           const struct image_config *changes,
                                           int n_changes);

/* Whether `changes` sets a store key. */
bool store_settings_are_among(const struct image_config *changes,
                              int n_changes);
/* Loads the stores that `changes` would lead to, on a worker. Calls back later,
 * once; `problem` is NULL if they are usable, and valid during the call. */
void store_settings_check(const struct broker_shard *s,
                          const struct image_config *changes, int n_changes,
                          void (*done)(void *arg, const char *problem),
                          void *arg);

#endif

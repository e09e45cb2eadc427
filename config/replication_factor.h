/* Warnings about default replication factors. */
#ifndef CONFIG_REPLICATION_FACTOR_H
#define CONFIG_REPLICATION_FACTOR_H

#include "config/keys.h"

#define TWO_REPLICAS_NO_FAILURE                                              \
    "Unlike in Kafka, a partition needs a majority of its replicas, so two " \
    "replicas tolerate no failure."

/* Calls `warn` for each default replication factor that is 2. */
void config_warn_two_replicas(const struct broker_config *config,
                              void (*warn)(void *arg, const char *sentence),
                              void *arg);

#endif

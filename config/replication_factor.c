#include "config/replication_factor.h"

#include <stdio.h>

void config_warn_two_replicas(const struct broker_config *config,
                              void (*warn)(void *arg, const char *sentence),
                              void *arg)
{
    static const char *const keys[] = {
        "default.replication.factor", "offsets.topic.replication.factor",
        "transaction.state.log.replication.factor"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        char sentence[256];
        if (broker_config_int(config, keys[i]) == 2) {
            snprintf(sentence, sizeof sentence,
                     "%s is 2. " TWO_REPLICAS_NO_FAILURE " Use 3.", keys[i]);
            warn(arg, sentence);
        }
    }
}

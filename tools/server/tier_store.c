#include "tools/server/tier_store.h"

#include <string.h>

#include "base/env/store/store_open.h"

static const char *get_setting(const void *config, const char *key)
{
    return broker_config_get(config, key);
}

bool tier_store_open(const struct broker_config *config,
                     struct object_store **out, char *why, size_t why_size)
{
    const struct store_settings settings = {
        broker_config_get(config, "tier.url"), get_setting, config};
    *out = settings.url == NULL ? NULL
                                : object_store_open(&settings, why, why_size);
    return settings.url == NULL || *out != NULL;
}

const char *tier_store_ca_file(const struct broker_config *config)
{
    const struct store_settings settings = {
        broker_config_get(config, "tier.url"), get_setting, config};
    return settings.url != NULL && strncmp(settings.url, "s3://", 5) == 0
               ? store_setting(&settings, "tier.s3.ca.file", "AWS_CA_BUNDLE",
                               NULL)
               : NULL;
}

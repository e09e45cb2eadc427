#include "config/sensitive_keys.h"

#include <string.h>

#include "config/keys.h"

bool config_is_secret_key(const char *name)
{
    static const char *const ends[] = {"delegation.token.secret.key",
                                       "sasl.jaas.config",
                                       "ssl.key.password",
                                       "ssl.keystore.key",
                                       "ssl.keystore.password",
                                       "tier.s3.secret.access.key"};
    size_t size = strlen(name);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t n = strlen(ends[i]);
        if (size >= n && strcmp(name + size - n, ends[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether `name` looks like a misspelt SASL key. sasl.mechanism.* is exempt,
 * because earlier releases started with any spelling of it, and a broker that
 * needs the key fails to start without it anyway. */
static bool is_misspelt_sasl_key(const char *name)
{
    return config_key_is_slip(name) &&
           strncmp(config_key_nearest(CONFIG_BROKER, name), "sasl.mechanism.",
                   15) != 0;
}

bool config_is_security_key(const char *name)
{
    /* Not every sasl.* key counts, because most are client settings that have
     * no effect on a broker. */
    const char *sasl = strstr(name, "sasl.");
    return strncmp(name, "ssl.", 4) == 0 ||
           (sasl != NULL && is_misspelt_sasl_key(sasl)) ||
           strstr(name, "sasl.server.callback.handler.class") != NULL ||
           strstr(name, ".max.reauth.ms") != NULL ||
           (strncmp(name, "listener.name.", 14) == 0 &&
            strstr(name + 14, ".ssl.") != NULL);
}

/* Reads the configuration of topics, groups and brokers. */
#ifndef TOOLS_QUERY_CONFIGS_H
#define TOOLS_QUERY_CONFIGS_H

#include "schema/describe_configs.h"
#include "tools/cli/cli.h"

/* Kafka's resource types. */
enum { RESOURCE_TOPIC = 2, RESOURCE_BROKER = 4, RESOURCE_GROUP = 32 };
/* The config_source of a key that is set on the topic itself. */
enum { CONFIG_SOURCE_TOPIC = 1 };

/* Reads many topics with one request. `key` selects one key, or is NULL for all
 * keys. Errors and memory are as in admin_call. */
bool configs_of_topics(const struct cli *cli, const char *const *names, int n,
                       const char *key, struct arena *arena,
                       struct describe_configs_response *out, int *status);
/* Reads one key, and returns an exit status. `failed` begins the error. *value
 * is null if the key is not set, and is valid until the next request. */
int configs_read_key(const struct cli *cli, int8_t type, const char *name,
                     const char *key, const char *failed,
                     struct wire_str *value);
/* Whether the key has this value. False, without a message, if it cannot be
 * read. */
bool configs_key_is(const struct cli *cli, int8_t type, const char *name,
                    const char *key, const char *value);
/* The key's value in the result; null if the key or the result is missing. */
struct wire_str configs_value(
    const struct describe_configs_response_result *result, const char *key);

#endif

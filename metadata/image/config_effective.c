#include "metadata/image/config_effective.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

const char *config_policy_without_compaction(const char *policy)
{
    return strstr(policy, "delete") != NULL ? "delete" : "";
}

const char *config_topic_effective(const struct image *image,
                                   const struct image_topic *topic,
                                   const struct broker_config *broker,
                                   node_id node, const struct config_key *key,
                                   int *source)
{
    const char *value =
        topic != NULL ? image_topic_config(topic, key->name) : NULL;
    *source = 1;
    const char *synonym = key->synonym;
    if (value == NULL && synonym != NULL && image != NULL) {
        *source = 2;
        value = image_broker_config(image, node, synonym);
        if (value == NULL) {
            *source = 3;
            value = image_broker_config(image, -1, synonym);
        }
    }
    const struct config_key *known =
        synonym != NULL ? config_key_find(CONFIG_BROKER, synonym) : NULL;
    if (value == NULL && known != NULL && broker != NULL &&
        strcmp(broker_config_source(broker, synonym), "default") != 0) {
        *source = 4;
        value = broker_config_get(broker, synonym);
    }
    if (value == NULL) {
        *source = 5;
        value = key->default_value;
    }
    /* The controller cannot reject a default in a broker's own file. */
    if (topic != NULL && topic->tiered &&
        strcmp(key->name, "cleanup.policy") == 0) {
        return config_policy_without_compaction(value);
    }
    return value;
}

const char *config_broker_effective(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name)
{
    const char *value =
        image == NULL ? NULL : image_broker_config(image, node, name);
    if (value == NULL && image != NULL) {
        value = image_broker_config(image, -1, name);
    }
    return value != NULL ? value : broker_config_get(broker, name);
}

int64_t config_broker_effective_int(const struct image *image,
                                    const struct broker_config *broker,
                                    node_id node, const char *name)
{
    const char *value = config_broker_effective(image, broker, node, name);
    ASSERT(value != NULL);
    return strtoll(value, NULL, 10);
}

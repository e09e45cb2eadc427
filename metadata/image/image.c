#include "metadata/image/image.h"

#include <stdlib.h>

#include "base/mem.h"
#include "metadata/image/image_impl.h"

struct image *image_new(void)
{
    struct image *image = mem_zalloc(sizeof *image);
    image->next_replica = 1;
    image->levels = LEVELS_OURS;
    return image;
}

void image_set_levels(struct image *image, struct levels levels)
{
    image->levels = levels;
}

void image_configs_free(struct image_config *configs, int n)
{
    for (int i = 0; i < n; i++) {
        mem_free(configs[i].name);
        mem_free(configs[i].value);
    }
    mem_free(configs);
}

void image_topic_free(struct topic_node *node)
{
    image_configs_free(node->topic.configs, node->topic.n_configs);
    mem_free(node->topic.partitions);
    mem_free(node->topic.name);
    mem_free(node->topic.history);
    mem_free(node);
}

void image_broker_free_texts(struct image_broker *broker)
{
    mem_free(broker->host);
    mem_free(broker->peer_address);
    mem_free(broker->rack);
    mem_free(broker->listeners);
    mem_free(broker->dirs);
}

static void requests_clear(struct image *image)
{
    struct image_answer *at, *next;
    HASH_ITER(hh, image->requests, at, next)
    {
        HASH_DEL(image->requests, at);
        mem_free(at->answer);
        mem_free(at);
    }
    image->request_bytes = 0;
}

static void node_configs_clear(struct image *image)
{
    for (int i = 0; i < image->n_configs; i++) {
        image_configs_free(image->configs[i].configs,
                           image->configs[i].n_configs);
    }
    mem_free(image->configs);
    image->configs = NULL;
    image->n_configs = 0;
}

static void resources_clear(struct image *image)
{
    for (int i = 0; i < image->n_resources; i++) {
        image_configs_free(image->resources[i].configs,
                           image->resources[i].n_configs);
        mem_free(image->resources[i].name);
    }
    mem_free(image->resources);
    image->resources = NULL;
    image->n_resources = 0;
}

static void joined_clear(struct image *image)
{
    for (int i = 0; i < image->n_joined; i++) {
        mem_free(image->joined[i].address);
    }
    mem_free(image->joined);
    image->joined = NULL;
    image->n_joined = 0;
}

static void features_clear(struct image *image)
{
    for (int i = 0; i < image->n_features; i++) {
        mem_free(image->features[i].name);
    }
    mem_free(image->features);
    image->features = NULL;
    image->n_features = 0;
}

void image_clear_lists(struct image *image)
{
    node_configs_clear(image);
    resources_clear(image);
    acls_clear(&image->acls);
    audit_clear(&image->audit);
    tokens_clear(&image->tokens);
    link_set_clear(&image->links);
    tier_state_clear(&image->tier);
    image->registry = (struct registry_ownership){0};
    image->uses = (struct topic_uses){0};
    image->eras = (struct replica_eras){0};
    features_clear(image);
    joined_clear(image);
    requests_clear(image);
}

void image_free(struct image *image)
{
    if (image == NULL) {
        return;
    }
    struct topic_node *topic, *topic_next;
    HASH_CLEAR(by_name, image->by_name);
    HASH_ITER(by_id, image->by_id, topic, topic_next)
    {
        HASH_DELETE(by_id, image->by_id, topic);
        image_topic_free(topic);
    }
    struct broker_node *broker, *broker_next;
    HASH_ITER(hh, image->brokers_by_node, broker, broker_next)
    {
        HASH_DEL(image->brokers_by_node, broker);
        image_broker_free_texts(&broker->broker);
        mem_free(broker);
    }
    image_clear_lists(image);
    reassignments_free(&image->moves);
    mem_free(image->topics);
    mem_free(image->holders);
    mem_free(image->brokers);
    mem_free(image);
}

/* ---- reading ------------------------------------------------------------- */
log_index image_content_version(const struct image *image)
{
    return image->content_version;
}

log_index image_version(const struct image *image)
{
    return image->version;
}

bool image_is_loading(const struct image *image)
{
    return image->loading;
}

struct registry_ownership image_registry(const struct image *image)
{
    return image->registry;
}

bool image_registry_owns(const struct image *image,
                         const struct image_topic *topic)
{
    return uuid_equal(&image->registry.topic, &topic->id) &&
           !uuid_is_zero(&topic->id);
}

unsigned image_level(const struct image *image)
{
    return image->level;
}

int image_features(const struct image *image, const struct image_feature **out)
{
    *out = image->features;
    return image->n_features;
}

const struct uuid *image_cluster_id(const struct image *image)
{
    return &image->cluster;
}

int image_brokers(const struct image *image,
                  const struct image_broker *const **out)
{
    *out = image->brokers;
    return image->n_brokers;
}

struct broker_node *image_find_broker(const struct image *image, node_id node)
{
    struct broker_node *found;
    HASH_FIND(hh, image->brokers_by_node, &node, sizeof node, found);
    return found;
}

const struct image_broker *image_broker(const struct image *image, node_id node)
{
    struct broker_node *found = image_find_broker(image, node);
    return found == NULL ? NULL : &found->broker;
}

int image_topics(const struct image *image,
                 const struct image_topic *const **out)
{
    *out = image->topics;
    return image->n_topics;
}

struct topic_node *image_find_topic(const struct image *image, const char *name,
                                    size_t n)
{
    struct topic_node *found;
    HASH_FIND(by_name, image->by_name, name, n, found);
    return found;
}

struct topic_node *image_find_topic_by_id(const struct image *image,
                                          const struct uuid *id)
{
    struct topic_node *found;
    HASH_FIND(by_id, image->by_id, id, sizeof *id, found);
    return found;
}

const struct image_topic *image_topic(const struct image *image,
                                      const char *name, size_t n)
{
    struct topic_node *found = image_find_topic(image, name, n);
    return found == NULL ? NULL : &found->topic;
}

const struct image_topic *image_topic_by_id(const struct image *image,
                                            const struct uuid *id)
{
    const struct image_topic *found = image_stored_topic(image, id);
    return found == NULL || topic_is_deleted(found) ? NULL : found;
}

int image_moves(const struct image *image, const struct image_move *const **out)
{
    *out = image->moves.list;
    return image->moves.n;
}

const struct image_move *image_move(const struct image *image,
                                    const struct partition_id *id)
{
    const struct reassignment_node *found =
        reassignments_find(&image->moves, id);
    return found == NULL ? NULL : &found->move;
}

int image_all_joined(const struct image *image, const struct image_joined **out)
{
    *out = image->joined;
    return image->n_joined;
}

const struct image_joined *image_joined(const struct image *image, node_id node)
{
    for (int i = 0; i < image->n_joined; i++) {
        if (image->joined[i].node == node) {
            return &image->joined[i];
        }
    }
    return NULL;
}

/* ---- looking in what is sorted ------------------------------------------- */
/* Place of `key` among n, or where it belongs; *found tells. `order` compares
 * the one at `at` with it. */
static int place_of(int n, int (*order)(const void *key, int at),
                    const void *key, bool *found)
{
    int low = 0;
    int high = n;
    while (low < high) {
        int mid = low + (high - low) / 2;
        int o = order(key, mid);
        if (o == 0) {
            *found = true;
            return mid;
        }
        if (o < 0) {
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    *found = false;
    return low;
}

static int text_order(const char *s, struct text name)
{
    size_t n = strlen(s);
    int o = memcmp(s, name.s, n < name.size ? n : name.size);
    return o != 0 ? o : (n > name.size) - (n < name.size);
}

struct config_sought {
    const struct image_config *configs;
    struct text name;
};
static int config_at(const void *key, int at)
{
    const struct config_sought *k = key;
    return text_order(k->configs[at].name, k->name);
}

int image_config_place(const struct image_config *configs, int n,
                       struct text name, bool *found)
{
    const struct config_sought key = {configs, name};
    return place_of(n, config_at, &key, found);
}

struct resource_sought {
    const struct image *image;
    enum config_scope scope;
    struct text name; /* NULL: in front of all of the scope */
};
static int resource_at(const void *key, int at)
{
    const struct resource_sought *k = key;
    const struct image_resource *r = &k->image->resources[at];
    if (r->scope != k->scope) {
        return r->scope > k->scope ? 1 : -1;
    }
    return k->name.s == NULL ? 1 : text_order(r->name, k->name);
}

int image_resource_place(const struct image *image, enum config_scope scope,
                         struct text name, bool *found)
{
    const struct resource_sought key = {image, scope, name};
    return place_of(image->n_resources, resource_at, &key, found);
}

struct feature_sought {
    const struct image *image;
    struct text name;
};
static int feature_at(const void *key, int at)
{
    const struct feature_sought *k = key;
    return text_order(k->image->features[at].name, k->name);
}

int image_feature_place(const struct image *image, struct text name,
                        bool *found)
{
    const struct feature_sought key = {image, name};
    return place_of(image->n_features, feature_at, &key, found);
}

struct topic_sought {
    const struct image *image;
    struct text name;
};
static int topic_at(const void *key, int at)
{
    const struct topic_sought *k = key;
    return text_order(k->image->topics[at]->name, k->name);
}

int image_topics_place(const struct image *image, const char *name)
{
    const struct topic_sought key = {image, {name, (uint32_t)strlen(name)}};
    bool found;
    return place_of(image->n_topics, topic_at, &key, &found);
}

static const char *config_value(const struct image_config *configs, int n,
                                const char *name)
{
    const struct text text = {name, (uint32_t)strlen(name)};
    bool found;
    int at = image_config_place(configs, n, text, &found);
    return found ? configs[at].value : NULL;
}

const char *image_topic_config(const struct image_topic *topic,
                               const char *name)
{
    return config_value(topic->configs, topic->n_configs, name);
}

struct node_configs *image_find_configs(const struct image *image, node_id node)
{
    for (int i = 0; i < image->n_configs; i++) {
        if (image->configs[i].node == node) {
            return &image->configs[i];
        }
    }
    return NULL;
}

const char *image_broker_config(const struct image *image, node_id node,
                                const char *name)
{
    const struct node_configs *of = image_find_configs(image, node);
    return of == NULL ? NULL : config_value(of->configs, of->n_configs, name);
}

int image_broker_configs(const struct image *image, node_id node,
                         const struct image_config **out)
{
    const struct node_configs *of = image_find_configs(image, node);
    *out = of == NULL ? NULL : of->configs;
    return of == NULL ? 0 : of->n_configs;
}

int image_resources(const struct image *image, enum config_scope scope,
                    const struct image_resource **out)
{
    const struct text none = {NULL, 0};
    bool found;
    int first = image_resource_place(image, scope, none, &found);
    int n = first == image->n_resources
                ? 0
                : image_resource_place(image, (enum config_scope)(scope + 1),
                                       none, &found) -
                      first;
    *out = n == 0 ? NULL : &image->resources[first];
    return n;
}

const struct image_resource *image_resource(const struct image *image,
                                            enum config_scope scope,
                                            const char *name)
{
    const struct text text = {name, (uint32_t)strlen(name)};
    bool found;
    int at = image_resource_place(image, scope, text, &found);
    return found ? &image->resources[at] : NULL;
}

const char *image_resource_config(const struct image *image,
                                  enum config_scope scope, const char *name,
                                  const char *key)
{
    const struct image_resource *r = image_resource(image, scope, name);
    return r == NULL ? NULL : config_value(r->configs, r->n_configs, key);
}

const struct tokens *image_tokens(const struct image *image)
{
    return &image->tokens;
}

const struct audit *image_audit(const struct image *image)
{
    return &image->audit;
}

const struct acls *image_acls(const struct image *image)
{
    return &image->acls;
}

replica_id image_next_replica(const struct image *image)
{
    return image->next_replica;
}

int64_t image_next_producer_id(const struct image *image)
{
    return (int64_t)image->next_producer;
}

log_index image_request(const struct image *image, const struct uuid *request,
                        const uint8_t **answer, uint32_t *size)
{
    struct image_answer *found;
    HASH_FIND(hh, image->requests, request, sizeof *request, found);
    if (found == NULL) {
        return (log_index){0};
    }
    *answer = found->answer;
    *size = found->size;
    return found->index;
}

/* ---- addresses ----------------------------------------------------------- */
/* "host:port" or "[host]:port" up to `end`. */
static void address_split(const char *at, const char *end, const char **host,
                          int32_t *host_size, int32_t *port)
{
    const char *colon = end;
    while (colon > at && colon[-1] != ':') {
        colon--;
    }
    *port = (int32_t)strtol(colon, NULL, 10);
    const char *host_end = colon > at ? colon - 1 : at;
    if (host_end - at >= 2 && at[0] == '[' && host_end[-1] == ']') {
        at++;
        host_end--;
    }
    *host = at;
    *host_size = (int32_t)(host_end - at);
}

void image_broker_address(const struct image_broker *broker,
                          const char *listener, const char **host,
                          int32_t *host_size, int32_t *port)
{
    size_t n = listener == NULL ? 0 : strlen(listener);
    const char *at = broker->listeners == NULL ? "" : broker->listeners;
    while (n > 0 && *at != '\0') {
        const char *end = at + strcspn(at, ",");
        if ((size_t)(end - at) > n + 3 && strncasecmp(at, listener, n) == 0 &&
            memcmp(at + n, "://", 3) == 0) {
            address_split(at + n + 3, end, host, host_size, port);
            return;
        }
        at = *end == ',' ? end + 1 : end;
    }
    *host = broker->host;
    *host_size = (int32_t)strlen(broker->host);
    *port = broker->port;
}

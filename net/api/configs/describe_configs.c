/* DescribeConfigs for topics, groups and brokers: effective values with their
 * source and synonyms. A broker's configuration is asked of that broker. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/settings/security.h"
#include "auth/settings/store_keys.h"
#include "metadata/image/ignored_keys.h"
#include "config/listener_keys.h"
#include "config/listeners.h"
#include "config/sensitive_keys.h"
#include "metadata/image/config_effective.h"
#include "metadata/placement/drain.h"
#include "broker/peers/peer_status.h"
#include "net/api/api.h"
#include "net/api/walk.h"
#include "schema/describe_configs.h"

enum {
    SOURCE_TOPIC = 1,
    SOURCE_DYNAMIC_BROKER = 2,
    SOURCE_DYNAMIC_DEFAULT = 3,
    SOURCE_STATIC = 4,
    SOURCE_DEFAULT = 5,
    SOURCE_GROUP = 8
};

struct describe {
    struct request *rq;
    const struct describe_configs_request *in;
    const struct describe_configs_request_resource *resource;
    struct describe_configs_response_result *out;
};

static bool asked_for(const struct describe_configs_request_resource *r,
                      const char *name)
{
    if (r->n_configuration_keys <= 0) {
        return true;
    }
    for (int i = 0; i < r->n_configuration_keys; i++) {
        if (wire_str_is(r->configuration_keys[i], name)) {
            return true;
        }
    }
    return false;
}

static void add_synonym(struct describe_configs_response_config *c,
                        struct request *rq, const char *name, const char *value,
                        int source)
{
    c->synonyms[c->n_synonyms++] = (struct describe_configs_response_synonym){
        .name = wire_str_of(name),
        .value = api_copy(rq, value),
        .source = (int8_t)source,
    };
}

/* Where the broker's value of `key` comes from, best first; the first one is
 * effective. */
static void broker_synonyms(struct describe *d, const char *key,
                            struct describe_configs_response_config *c)
{
    struct request *rq = d->rq;
    const struct broker *b = rq->shard->broker;
    const struct broker_config *config = broker_current_config(b);
    const char *v = access_broker_config(rq, broker_node(b), key);
    if (v != NULL) {
        add_synonym(c, rq, key, v, SOURCE_DYNAMIC_BROKER);
    }
    v = access_broker_config(rq, -1, key);
    if (v != NULL) {
        add_synonym(c, rq, key, v, SOURCE_DYNAMIC_DEFAULT);
    }
    /* also set by another name, as broker.id by node.id */
    if (strcmp(broker_config_source(config, key), "default") != 0) {
        add_synonym(c, rq, key, broker_config_get(config, key), SOURCE_STATIC);
    }
    const struct config_key *k = config_key_find(CONFIG_BROKER, key);
    if (k != NULL && k->default_value != NULL) {
        add_synonym(c, rq, key, k->default_value, SOURCE_DEFAULT);
    }
}

/* The group's own value, and the broker's or the key's default. */
static void group_synonyms(struct describe *d, const struct config_key *key,
                           struct describe_configs_response_config *c)
{
    struct request *rq = d->rq;
    const char *group = api_cstr(rq, d->resource->resource_name);
    const char *v = access_resource_config(rq, CONFIG_GROUP, group, key->name);
    if (v != NULL) {
        add_synonym(c, rq, key->name, v, SOURCE_GROUP);
    }
    if (key->synonym != NULL &&
        config_key_find(CONFIG_BROKER, key->synonym) != NULL) {
        broker_synonyms(d, key->synonym, c);
        return;
    }
    add_synonym(c, rq, key->synonym == NULL ? key->name : key->synonym,
                key->default_value, SOURCE_DEFAULT);
}

static bool is_throttle(const struct config_key *key)
{
    return strcmp(key->name, "leader.replication.throttled.rate") == 0 ||
           strcmp(key->name, "follower.replication.throttled.rate") == 0 ||
           strcmp(key->name,
                  "replica.alter.log.dirs.io.max.bytes.per.second") == 0;
}

/* `text` ends with a NUL. */
static void hide_url_passwords(struct request *rq, struct wire_str *text)
{
    if (text->n > 0) {
        *text = wire_str_of(config_hide_url_passwords(text->p, &rq->arena));
    }
}

static void describe_key(struct describe *d, const struct config_key *key,
                         const struct image_topic *topic)
{
    struct request *rq = d->rq;
    struct describe_configs_response_config *c =
        &d->out->configs[d->out->n_configs++];
    *c = (struct describe_configs_response_config){
        .name = wire_str_of(key->name),
        .value = WIRE_NULL_STR,
        .read_only = topic == NULL && key->read_only,
        .config_source = SOURCE_DEFAULT,
        .is_sensitive = key->type == CONFIG_PASSWORD,
        .synonyms = api_alloc(rq, 6, sizeof *c->synonyms),
        .config_type = (int8_t)key->type,
        .documentation = d->in->include_documentation ? wire_str_of(key->doc)
                                                      : WIRE_NULL_STR,
    };
    const char *value = NULL;
    int source = SOURCE_DEFAULT;
    if (topic != NULL) {
        const char *override = image_topic_config(topic, key->name);
        if (override != NULL) {
            add_synonym(c, rq, key->name, override, SOURCE_TOPIC);
        }
        if (key->synonym != NULL) {
            broker_synonyms(d, key->synonym, c);
        }
        value = config_topic_effective(
            rq->shard->image, topic, broker_current_config(rq->shard->broker),
            broker_node(rq->shard->broker), key, &source);
        c->value = api_copy(rq, value);
        c->config_source = (int8_t)source;
    } else {
        if (key->scope == CONFIG_GROUP) {
            group_synonyms(d, key, c);
        } else {
            broker_synonyms(d, key->name, c);
        }
        if (c->n_synonyms > 0) {
            c->value = c->synonyms[0].value;
            c->config_source = c->synonyms[0].source;
        }
    }
    /* Tools delete these after a move, and wait until they are not listed. */
    if (c->config_source == SOURCE_DEFAULT && is_throttle(key) &&
        d->resource->n_configuration_keys <= 0) {
        d->out->n_configs--;
        return;
    }
    if (c->is_sensitive) {
        c->value = WIRE_NULL_STR;
        for (int i = 0; i < c->n_synonyms; i++) {
            c->synonyms[i].value = WIRE_NULL_STR;
        }
    }
    if (c->read_only) { /* so a client cannot write "[hidden]" back */
        hide_url_passwords(rq, &c->value);
        for (int i = 0; i < c->n_synonyms; i++) {
            hide_url_passwords(rq, &c->synonyms[i].value);
        }
    }
    if (!d->in->include_synonyms) {
        c->n_synonyms = 0;
    }
}

static void describe_all(struct describe *d, enum config_scope scope,
                         const struct image_topic *topic)
{
    const struct config_key *keys = NULL;
    int n = config_keys(scope, &keys);
    d->out->configs = api_alloc(d->rq, (size_t)n, sizeof *d->out->configs);
    for (int i = 0; i < n; i++) {
        bool hidden = topic != NULL && config_key_is_gone(&keys[i]) &&
                      image_topic_config(topic, keys[i].name) == NULL;
        if (!hidden && asked_for(d->resource, keys[i].name)) {
            describe_key(d, &keys[i], topic);
        }
    }
}

static void describe_error(struct describe *d, enum kafka_error error,
                           struct wire_str message)
{
    d->out->error_code = (int16_t)error;
    d->out->error_message = message;
}

/* Only what was set dynamically: of "" (the cluster-wide default, -1), and of a
 * broker that cannot be asked itself. */
static void describe_dynamic(struct describe *d, node_id node)
{
    const struct config_key *keys = NULL;
    int n = config_keys(CONFIG_BROKER, &keys);
    d->out->configs = api_alloc(d->rq, (size_t)n, sizeof *d->out->configs);
    for (int i = 0; i < n; i++) {
        const char *v = access_broker_config(d->rq, node, keys[i].name);
        if (v == NULL || !asked_for(d->resource, keys[i].name)) {
            continue;
        }
        d->out->configs[d->out->n_configs++] =
            (struct describe_configs_response_config){
                .name = wire_str_of(keys[i].name),
                .value = api_copy(d->rq, v),
                .config_source = (int8_t)(node < 0 ? SOURCE_DYNAMIC_DEFAULT
                                                   : SOURCE_DYNAMIC_BROKER),
                .config_type = (int8_t)keys[i].type,
                .documentation = WIRE_NULL_STR,
            };
    }
}

/* Makes space for `n` more keys, and returns the new list. */
static struct describe_configs_response_config *grow(struct describe *d, int n)
{
    struct describe_configs_response_config *all =
        api_alloc(d->rq, (size_t)(d->out->n_configs + n), sizeof *all);
    for (int i = 0; i < d->out->n_configs; i++) {
        all[i] = d->out->configs[i];
    }
    d->out->configs = all;
    return all;
}

/* Appends the effective groups claim of each listener that accepts tokens.
 * Commands need it to know whether a role's groups have any effect. */
static void describe_groups_claims(struct describe *d)
{
    const struct broker_config *c = broker_static_config(d->rq->shard->broker);
    struct config_listeners all;
    char why[256];
    if (config_listeners_read(c, &all, why, sizeof why) != ERR_OK) {
        return;
    }
    for (const struct config_listener *l = all.listen; l < all.listen + all.n;
         l++) {
        struct config_sasl sasl;
        struct config_tokens tokens;
        config_sasl_read(c, l->name, &sasl);
        if (!l->sasl || !config_sasl_enables(&sasl, "OAUTHBEARER")) {
            continue;
        }
        char *name = arena_printf(
            &d->rq->arena,
            "listener.name.%s.sasl.oauthbearer.groups.claim.name", l->name);
        for (char *at = name; *at != '\0'; at++) {
            *at = (char)tolower((unsigned char)*at);
        }
        if (!asked_for(d->resource, name)) {
            continue;
        }
        config_tokens_read(c, l->name, &tokens);
        struct describe_configs_response_config *list = grow(d, 1);
        list[d->out->n_configs++] = (struct describe_configs_response_config){
            .name = wire_str_of(name),
            .value = api_copy(d->rq, tokens.groups_claim),
            .read_only = true,
            .config_source =
                tokens.groups_claim != NULL ? SOURCE_STATIC : SOURCE_DEFAULT,
            .config_type = CONFIG_STRING,
            .documentation = WIRE_NULL_STR};
    }
}

/* The value set at run time, then the listener's in the broker's file, then
 * the key for all listeners. Only `node` itself knows the last two. */
static void store_synonyms(struct describe *d, node_id node,
                           const struct image_config *set,
                           struct describe_configs_response_config *c)
{
    struct request *rq = d->rq;
    const struct broker *b = rq->shard->broker;
    const char *name = arena_strdup(&rq->arena, set->name);
    c->synonyms = api_alloc(rq, 6, sizeof *c->synonyms);
    add_synonym(c, rq, name, set->value, SOURCE_DYNAMIC_BROKER);
    if (node == broker_node(b)) {
        char listener[CONFIG_NAME_MAX];
        const char *key = listener_key_parse(name, listener)->name;
        const char *in_file = broker_config_of_listener_alone(
            broker_static_config(b), listener, key);
        if (in_file != NULL) {
            add_synonym(c, rq, name, in_file, SOURCE_STATIC);
        }
        broker_synonyms(d, key, c);
    }
    for (int i = 0; c->is_sensitive && i < c->n_synonyms; i++) {
        c->synonyms[i].value = WIRE_NULL_STR;
    }
}

/* Appends the stores that were set for a broker's listeners at run time. */
static void describe_stores(struct describe *d, node_id node)
{
    const struct image_config *set;
    int n = access_broker_configs(d->rq, node, &set);
    if (n == 0) {
        return;
    }
    struct describe_configs_response_config *all = grow(d, n);
    for (int i = 0; i < n; i++) {
        const struct config_key *key = config_store_key(set[i].name);
        if (key != NULL && asked_for(d->resource, set[i].name)) {
            bool secret = key->type == CONFIG_PASSWORD;
            all[d->out->n_configs++] =
                (struct describe_configs_response_config){
                    .name = api_copy(d->rq, set[i].name),
                    .value = api_copy(d->rq, secret ? NULL : set[i].value),
                    .config_source = SOURCE_DYNAMIC_BROKER,
                    .is_sensitive = secret,
                    .config_type = (int8_t)key->type,
                    .documentation = WIRE_NULL_STR};
            if (d->in->include_synonyms) {
                store_synonyms(d, node, &set[i], &all[d->out->n_configs - 1]);
            }
        }
    }
}

/* Appends the unknown keys that are set for `owner`, a broker or -1, as a part
 * of the configuration of `node`. Like Kafka, treats them as secrets. */
static void describe_ignored(struct describe *d, node_id owner, node_id node)
{
    const struct image_config *set;
    int n = access_broker_configs(d->rq, owner, &set);
    if (n == 0) {
        return;
    }
    struct describe_configs_response_config *all = grow(d, n);
    for (int i = 0; i < n; i++) {
        const char *key = config_ignored_key(set[i].name);
        if (key == NULL || !asked_for(d->resource, key) ||
            (owner != node &&
             access_broker_config(d->rq, node, set[i].name) != NULL)) {
            continue;
        }
        all[d->out->n_configs++] = (struct describe_configs_response_config){
            .name = api_copy(d->rq, key),
            .value = WIRE_NULL_STR,
            .config_source = (int8_t)(owner < 0 ? SOURCE_DYNAMIC_DEFAULT
                                                : SOURCE_DYNAMIC_BROKER),
            .is_sensitive = true,
            .documentation = WIRE_NULL_STR};
    }
}

/* It is known, but down, or was taken out of the cluster. */
static bool is_away(const struct broker_shard *s, node_id node)
{
    return image_broker(s->image, node) != NULL
               ? !shard_broker_is_up(s, node)
               : image_is_removed(s->image, node);
}

/* An unfit broker may not know its own latest settings. */
static bool is_unfit(const struct broker_shard *s, node_id node)
{
    return peer_status_fitness(s->peer_status, node).cause != FITNESS_OK;
}

static void describe_broker(struct describe *d)
{
    struct wire_str name = d->resource->resource_name;
    enum kafka_error e = access_cluster(d->rq, ACCESS_DESCRIBE_CONFIGS);
    if (e != KAFKA_NONE) {
        describe_error(d, e, WIRE_NULL_STR);
        return;
    }
    if (name.n <= 0) {
        describe_dynamic(d, -1);
        describe_ignored(d, -1, -1);
        return;
    }
    char *text = api_cstr(d->rq, name);
    char *end = NULL;
    long id = strtol(text, &end, 10);
    if (*end != '\0' || id < 0) {
        describe_error(
            d, KAFKA_INVALID_REQUEST,
            WIRE_STR("The name of a broker resource must be a broker id, or "
                     "empty for the cluster default."));
        return;
    }
    if (id == api_shown_id(d->rq, broker_node(d->rq->shard->broker))) {
        id = broker_node(d->rq->shard->broker);
    }
    if (id != broker_node(d->rq->shard->broker) && id <= INT32_MAX &&
        (is_away(d->rq->shard, (node_id)id) ||
         is_unfit(d->rq->shard, (node_id)id))) {
        describe_dynamic(d, (node_id)id);
        describe_stores(d, (node_id)id);
        describe_ignored(d, (node_id)id, (node_id)id);
        return;
    }
    if (id != broker_node(d->rq->shard->broker)) {
        char why[160];
        snprintf(why, sizeof why,
                 "Unexpected broker id, expected %d or empty string, but "
                 "received %ld",
                 (int)broker_node(d->rq->shard->broker), id);
        describe_error(d, KAFKA_INVALID_REQUEST, api_copy(d->rq, why));
        return;
    }
    describe_all(d, CONFIG_BROKER, NULL);
    describe_groups_claims(d);
    describe_stores(d, (node_id)id);
    describe_ignored(d, (node_id)id, (node_id)id);
    describe_ignored(d, -1, (node_id)id);
}

static void describe_topic(struct describe *d)
{
    struct wire_str name = d->resource->resource_name;
    const struct image_topic *topic = NULL;
    enum kafka_error e =
        api_topic_resource(d->rq, ACCESS_DESCRIBE_CONFIGS, name, &topic);
    if (e != KAFKA_NONE) {
        describe_error(d, e, WIRE_NULL_STR);
        return;
    }
    describe_all(d, CONFIG_TOPIC, topic);
}

/* Groups and client metrics: any name will do. Of the latter there are none. */
static void describe_named(struct describe *d)
{
    struct wire_str name = d->resource->resource_name;
    enum kafka_error e =
        d->resource->resource_type == API_RESOURCE_GROUP
            ? access_group(d->rq, ACCESS_DESCRIBE_CONFIGS, name)
            : access_cluster(d->rq, ACCESS_DESCRIBE_CONFIGS);
    if (e != KAFKA_NONE) {
        describe_error(d, e, WIRE_NULL_STR);
        return;
    }
    if (name.n <= 0) {
        describe_error(d, KAFKA_INVALID_REQUEST,
                       WIRE_STR("The config resource name must not be empty."));
        return;
    }
    if (d->resource->resource_type == API_RESOURCE_GROUP) {
        describe_all(d, CONFIG_GROUP, NULL);
    }
}

struct describe_call {
    struct describe_configs_request in;
    struct describe_configs_response out;
    struct api_walk walk;
    int next; /* resource to be described */
};

static void describe_resource(struct describe *d)
{
    d->out->resource_type = d->resource->resource_type;
    d->out->resource_name = d->resource->resource_name;
    d->out->error_message = WIRE_NULL_STR;
    switch (d->resource->resource_type) {
        case API_RESOURCE_TOPIC:
            describe_topic(d);
            break;
        case API_RESOURCE_BROKER:
            describe_broker(d);
            break;
        case API_RESOURCE_GROUP:
        case API_RESOURCE_CLIENT_METRICS:
            describe_named(d);
            break;
        case API_RESOURCE_BROKER_LOGGER:
            if (access_cluster(d->rq, ACCESS_DESCRIBE_CONFIGS) != KAFKA_NONE) {
                describe_error(d, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                               WIRE_NULL_STR);
                break;
            }
            /* fall through */
        default:
            describe_error(d, KAFKA_INVALID_REQUEST,
                           WIRE_STR("Unsupported resource type: resources of "
                                    "this type have no configs."));
    }
}

static int describe_next(struct api_walk *walk)
{
    struct describe_call *call = walk->rq->handler_data;
    if (call->next == call->in.n_resources || request_is_outgrown(walk->rq)) {
        return 0;
    }
    if (!api_walk_may_gather(walk, 0)) {
        return API_WALK_PAUSED;
    }
    int i = call->next++;
    struct describe d = {.rq = walk->rq,
                         .in = &call->in,
                         .resource = &call->in.resources[i],
                         .out = &call->out.results[i]};
    describe_resource(&d);
    return 1 + d.out->n_configs / 4;
}

static void respond(struct api_walk *walk)
{
    struct describe_call *call = walk->rq->handler_data;
    if (api_ends_outgrown(walk->rq)) {
        return;
    }
    request_respond(walk->rq, &describe_configs_response_message, &call->out);
}

void api_describe_configs(struct request *rq)
{
    struct describe_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    if (!request_decode(rq, &describe_configs_request_message, &call->in)) {
        return;
    }
    size_t n = (size_t)call->in.n_resources;
    describe_configs_response_init(&call->out);
    call->out.results = api_alloc(rq, n, sizeof *call->out.results);
    call->out.n_results = call->in.n_resources;
    api_walk_begin(&call->walk, rq, describe_next, respond);
}

#include "tools/commands/link/inventory.h"

#include <stdlib.h>

#include "base/mem.h"
#include "config/keys.h"
#include "metadata/image/features.h"
#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"
#include "schema/api_versions.h"
#include "schema/describe_client_quotas.h"
#include "schema/describe_delegation_token.h"
#include "schema/describe_transactions.h"
#include "schema/describe_user_scram_credentials.h"
#include "schema/list_transactions.h"
#include "tools/cli/row.h"
#include "tools/client/address.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"

#define BATCH_TOPICS 100
/* Values of config_source in DescribeConfigs. */
enum { FROM_TOPIC = 1, FROM_CLUSTER = 3, FROM_DEFAULT = 5 };

#define TEXT(...) arena_printf(v->arena, __VA_ARGS__)

const struct inventory_item *inventory_find(const struct inventory *v,
                                            const char *name)
{
    struct inventory_item *found;
    HASH_FIND(hh, v->items, name, strlen(name), found);
    return found;
}

static void add(struct inventory *v, struct inventory_item item)
{
    if (inventory_find(v, item.name) == NULL) {
        struct inventory_item *copy = arena_copy(v->arena, &item, sizeof item);
        HASH_ADD_KEYPTR(hh, v->items, copy->name, strlen(copy->name), copy);
    }
}

void inventory_clear(struct inventory *v)
{
    HASH_CLEAR(hh, v->items);
    v->why = NULL;
}

/* The text as one word of a shell command. */
static const char *word(struct inventory *v, const char *text)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
        "_-.,:/=@";
    if (text[0] != '\0' && text[strspn(text, plain)] == '\0') {
        return text;
    }
    char *quoted = arena_alloc(v->arena, 4 * strlen(text) + 3), *to = quoted;
    *to++ = '\'';
    for (; *text != '\0'; text++) {
        to = *text == '\'' ? mempcpy(to, "'\\''", 4) : mempcpy(to, text, 1);
    }
    memcpy(to, "'", 2);
    return quoted;
}

/* ---- requests ------------------------------------------------------------ */
static bool request_at(struct inventory *v, int broker, int16_t api,
                       int version, const void *request, void *response)
{
    char address[ADDRESS_TEXT_SIZE];
    if (broker >= 0) {
        const struct metadata_response_broker *b = &v->metadata.brokers[broker];
        address_write(client_text(v->arena, b->host), b->port, address);
    }
    const struct client_request call = {.cli = v->cli,
                                        .address = broker >= 0 ? address : NULL,
                                        .timeout_ms = client_attempt_ms(v->cli),
                                        .api = api,
                                        .version = version,
                                        .or_older = true};
    if (!client_request(&call, request, v->arena, response)) {
        v->why = arena_strdup(v->arena, client_why());
        return false;
    }
    return true;
}

static bool request(struct inventory *v, int16_t api, int version,
                    const void *in, void *out)
{
    return request_at(v, -1, api, version, in, out);
}

static bool accepted(struct inventory *v, int16_t error)
{
    if (error != KAFKA_NONE) {
        v->why = kafka_error_name(error);
    }
    return error == KAFKA_NONE;
}

bool inventory_open(struct inventory *v)
{
    const struct metadata_request all = {.n_topics = -1};
    return request(v, API_METADATA, 4, &all, &v->metadata) &&
           accepted(v, v->metadata.n_brokers > 0 ? KAFKA_NONE
                                                 : KAFKA_BROKER_NOT_AVAILABLE);
}

/* ---- topics and settings ------------------------------------------------- */
bool inventory_read_topics(struct inventory *v)
{
    const char *widen =
        TEXT("flotilla link update %s --topics '.*' --unset topics.exclude",
             word(v, row_text(v->link, "link")));
    for (int i = 0; i < v->metadata.n_topics; i++) {
        const struct metadata_response_topic *t = &v->metadata.topics[i];
        if (!t->is_internal) {
            add(v, (struct inventory_item){client_text(v->arena, t->name),
                                           "present", .add = widen});
        }
    }
    return true;
}

/* Whether a broker key changes what clients can do, or what topics keep. The
 * others describe one broker, or the cluster's deployment. */
static bool affects_clients(const char *name)
{
    static const char *const prefixes[] = {
        "allow.everyone.",  "auto.create.",     "compression.",
        "connections.max.", "delete.topic.",    "errors.",
        "fetch.max.",       "group.",           "log.cleaner.",
        "log.cleanup.",     "log.message.",     "log.retention.bytes",
        "log.retention.ms", "log.roll.ms",      "log.segment.bytes",
        "max.connection",   "message.max.",     "min.insync.",
        "num.partitions",   "offset.metadata.", "offsets.retention.minutes",
        "producer.id.",     "socket.request.",  "transaction.max.",
        "transactional.id."};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        if (strncmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

/* The value as Flotilla spells it, or NULL if the setting has no effect here.
 */
static const char *setting_value(
    struct inventory *v, const struct config_key *key,
    const struct describe_configs_response_config *c)
{
    if (key == NULL || key->no_op || c->value.n < 0) {
        return NULL;
    }
    char *spelled = config_value_spell(key, client_text(v->arena, c->value));
    const char *value = arena_strdup(v->arena, spelled);
    mem_free(spelled);
    return value;
}

static void add_broker_setting(struct inventory *v,
                               const struct describe_configs_response_config *c)
{
    const char *name = client_text(v->arena, c->name);
    const struct config_key *key = config_key_find(CONFIG_BROKER, name);
    const char *value = setting_value(v, key, c);
    if (value != NULL &&
        (affects_clients(name) || c->config_source == FROM_CLUSTER)) {
        const char *pair = word(v, TEXT("%s=%s", name, value));
        add(v, (struct inventory_item){
                   name, value,
                   .add = key->read_only
                              ? TEXT("# Set %s on each broker, and restart it.",
                                     pair)
                              : TEXT("flotilla config set %s", pair),
                   .is_default = c->config_source == FROM_DEFAULT});
    }
}

/* Kafka reports a time that was set in hours or minutes only under that key.
 * Adds it as PREFIX.ms, unless a finer key has come first. */
static void add_coarse_time(struct inventory *v,
                            const struct describe_configs_response_result *r,
                            const char *prefix, const char *unit, int64_t ms)
{
    const char *name = TEXT("%s.%s", prefix, unit);
    for (int i = 0; i < r->n_configs; i++) {
        struct describe_configs_response_config c = r->configs[i];
        if (wire_str_is(c.name, name) && c.value.n > 0 && c.value.n <= 10) {
            long long n = strtoll(client_text(v->arena, c.value), NULL, 10);
            c.name = wire_str_of(TEXT("%s.ms", prefix));
            c.value = wire_str_of(TEXT("%lld", n < 0 ? -1 : n * ms));
            add_broker_setting(v, &c);
        }
    }
}

bool inventory_read_broker_settings(struct inventory *v)
{
    struct describe_configs_request_resource broker = {
        RESOURCE_BROKER, wire_str_of(TEXT("%d", v->metadata.brokers->node_id)),
        NULL, -1};
    const struct describe_configs_request in = {.resources = &broker,
                                                .n_resources = 1};
    struct describe_configs_response out;
    if (!request_at(v, 0, API_DESCRIBE_CONFIGS, 1, &in, &out) ||
        !accepted(v, out.n_results == 1 ? out.results->error_code
                                        : KAFKA_UNKNOWN_SERVER_ERROR)) {
        return false;
    }
    for (int i = 0; i < out.results->n_configs; i++) {
        add_broker_setting(v, &out.results->configs[i]);
    }
    add_coarse_time(v, out.results, "log.retention", "minutes", 60000);
    add_coarse_time(v, out.results, "log.retention", "hours", 3600000);
    add_coarse_time(v, out.results, "log.roll", "hours", 3600000);
    return true;
}

static void add_topic_settings(struct inventory *v,
                               const struct describe_configs_response_result *r)
{
    const char *topic = client_text(v->arena, r->resource_name);
    for (int i = 0; i < r->n_configs; i++) {
        const struct describe_configs_response_config *c = &r->configs[i];
        if (c->config_source != FROM_TOPIC) {
            continue;
        }
        const char *name = client_text(v->arena, c->name);
        const char *value =
            setting_value(v, config_key_find(CONFIG_TOPIC, name), c);
        /* Throttles name the source's brokers. */
        if (value != NULL && strstr(name, ".throttled.") == NULL) {
            add(v, (struct inventory_item){
                       TEXT("%s %s", topic, name), value,
                       .add = TEXT("flotilla config set --topic %s %s",
                                   word(v, topic),
                                   word(v, TEXT("%s=%s", name, value)))});
        }
    }
}

bool inventory_read_topic_settings(struct inventory *v)
{
    const json_t *topics = json_object_get(v->link, "topics");
    struct describe_configs_request_resource batch[BATCH_TOPICS];
    for (size_t at = 0; at < json_array_size(topics);) {
        struct describe_configs_request in = {.resources = batch};
        struct describe_configs_response out;
        while (at < json_array_size(topics) && in.n_resources < BATCH_TOPICS) {
            const char *name = row_text(json_array_get(topics, at++), "topic");
            batch[in.n_resources++] =
                (struct describe_configs_request_resource){
                    RESOURCE_TOPIC, wire_str_of(name), NULL, -1};
        }
        if (!request(v, API_DESCRIBE_CONFIGS, 1, &in, &out)) {
            return false;
        }
        for (int i = 0; i < out.n_results; i++) {
            int16_t error = out.results[i].error_code;
            if (error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
                !accepted(v, error)) {
                return false;
            }
            add_topic_settings(v, &out.results[i]);
        }
    }
    return true;
}

/* ---- users, quotas and ACLs ---------------------------------------------- */
bool inventory_read_users(struct inventory *v)
{
    const struct describe_user_scram_credentials_request all = {.n_users = -1};
    struct describe_user_scram_credentials_response out;
    if (!request(v, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &all, &out) ||
        !accepted(v, out.error_code)) {
        return false;
    }
    for (int i = 0; i < out.n_results; i++) {
        const char *name = client_text(v->arena, out.results[i].user);
        add(v, (struct inventory_item){
                   name, "present",
                   .add = TEXT("flotilla user create %s", word(v, name))});
    }
    return true;
}

bool inventory_read_tokens(struct inventory *v)
{
    const struct describe_delegation_token_request all = {.n_owners = -1};
    struct describe_delegation_token_response out;
    if (!request(v, API_DESCRIBE_DELEGATION_TOKEN, 2, &all, &out)) {
        return false;
    }
    if (out.error_code == KAFKA_DELEGATION_TOKEN_AUTH_DISABLED ||
        out.error_code == KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED) {
        return true;
    }
    for (int i = 0; i < out.n_tokens; i++) {
        add(v,
            (struct inventory_item){
                client_text(v->arena, out.tokens[i].principal_name), "present",
                .add = "# Create a new token for this owner with "
                       "kafka-delegation-tokens.sh."});
    }
    return accepted(v, out.error_code);
}

/* The options of `quota set` that name the entity, in a fixed order. */
static const char *quota_options(
    struct inventory *v, const struct describe_client_quotas_response_entry *e)
{
    static const char *const types[] = {"user", "client-id", "ip"};
    const char *options = "";
    for (size_t t = 0; t < sizeof types / sizeof *types; t++) {
        for (int i = 0; i < e->n_entity; i++) {
            struct wire_str name = e->entity[i].entity_name;
            if (wire_str_is(e->entity[i].entity_type, types[t])) {
                options =
                    TEXT("%s --%s %s", options, types[t],
                         word(v, name.n < 0 ? "<default>"
                                            : client_text(v->arena, name)));
            }
        }
    }
    return options;
}

bool inventory_read_quotas(struct inventory *v)
{
    const struct describe_client_quotas_request all = {0};
    struct describe_client_quotas_response out;
    if (!request(v, API_DESCRIBE_CLIENT_QUOTAS, 1, &all, &out) ||
        !accepted(v, out.error_code)) {
        return false;
    }
    for (int i = 0; i < out.n_entries; i++) {
        const struct describe_client_quotas_response_entry *e = &out.entries[i];
        const char *options = quota_options(v, e);
        for (int k = 0; k < e->n_values; k++) {
            const char *key = word(v, client_text(v->arena, e->values[k].key));
            const char *value = TEXT("%.15g", e->values[k].value);
            add(v, (struct inventory_item){
                       TEXT("%s%s", key, options), value,
                       .add = TEXT("flotilla quota set %s=%s%s", key, value,
                                   options),
                       .remove = TEXT("flotilla quota set --unset %s%s", key,
                                      options)});
        }
    }
    return true;
}

static void add_acl(void *inventory, const struct acl *acl)
{
    struct inventory *v = inventory;
    if (acl_is_membership(acl)) {
        return;
    }
    bool prefixed = acl->pattern == ACL_PREFIXED;
    bool denies = acl->permission == ACL_DENY;
    size_t n = strlen(acl->name);
    /* The command would read these as a prefix, or as a user's name. */
    bool ambiguous = (!prefixed && n > 1 && acl->name[n - 1] == '*') ||
                     (principal_name(acl->principal, PRINCIPAL_USER) == NULL &&
                      principal_name(acl->principal, PRINCIPAL_ROLE) == NULL);
    const char *resource =
        acl->resource == ACL_CLUSTER
            ? "cluster"
            : TEXT("%s:%s%s", acl_word(acl_resources, acl->resource), acl->name,
                   prefixed ? "*" : "");
    const char *arguments = TEXT(
        "%s %s %s%s", word(v, acl->principal),
        acl_word(acl_operations, acl->operation), word(v, resource),
        strcmp(acl->host, "*") != 0 ? TEXT(" --from %s", word(v, acl->host))
                                    : "");
    const char *verb = denies ? "deny" : "allow";
    add(v, (struct inventory_item){
               TEXT("%s %s%s", verb, arguments, ambiguous ? " (literal)" : ""),
               "present",
               .add = ambiguous ? "# Create it with kafka-acls.sh."
                                : TEXT("flotilla acl %s %s", verb, arguments),
               .remove = denies ? "# If it is not wanted, use `flotilla acl "
                                  "remove`."
                                : NULL});
}

static bool describe_acls(struct inventory *v,
                          struct describe_acls_response *out)
{
    const struct describe_acls_request all = acl_describe_request(NULL);
    return request(v, API_DESCRIBE_ACLS, 3, &all, out);
}

bool inventory_read_acls(struct inventory *v)
{
    struct describe_acls_response out;
    if (!describe_acls(v, &out)) {
        return false;
    }
    if (out.error_code == KAFKA_SECURITY_DISABLED) {
        return true;
    }
    add(v, (struct inventory_item){
               "authorizer", "enabled",
               .add = "# Set authorizer.class.name on each broker, and restart "
                      "it.",
               .remove = "# Allow each client with `flotilla acl allow`."});
    acl_each_described(&out, v->arena, add_acl, v);
    return accepted(v, out.error_code);
}

static void add_member(void *inventory, const struct acl *acl)
{
    struct inventory *v = inventory;
    if (acl_is_membership(acl)) {
        const char *arguments = TEXT("%s %s", word(v, membership_role(acl)),
                                     word(v, acl->principal));
        add(v, (struct inventory_item){
                   arguments, "present",
                   .add = TEXT("flotilla role add %s", arguments),
                   .remove = "# If it is not wanted, use `flotilla role "
                             "remove`."});
    }
}

bool inventory_read_role_members(struct inventory *v)
{
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("link")};
    struct api_versions_response versions;
    struct describe_acls_response out;
    bool has_roles = false;
    if (!request(v, API_API_VERSIONS, 3, &in, &versions)) {
        return false;
    }
    for (int i = 0; i < versions.n_finalized_features; i++) {
        has_roles |=
            wire_str_is(versions.finalized_features[i].name, FEATURE_LEVEL) &&
            versions.finalized_features[i].max_version_level >= LEVEL_ACL_ROLES;
    }
    if (!has_roles) {
        return accepted(v, versions.error_code);
    }
    if (!describe_acls(v, &out)) {
        return false;
    }
    add(v, (struct inventory_item){"roles", "available",
                                   .add = "flotilla cluster finalize"});
    acl_each_described(&out, v->arena, add_member, v);
    /* The other cluster needs roles only if there are members. */
    v->items->is_default = HASH_COUNT(v->items) == 1;
    return out.error_code == KAFKA_SECURITY_DISABLED ||
           accepted(v, out.error_code);
}

/* ---- transactional ids --------------------------------------------------- */
bool inventory_read_transactions(struct inventory *v, bool committed)
{
    struct wire_str state = WIRE_STR("CompleteCommit");
    struct list_transactions_request in;
    list_transactions_request_init(&in);
    in.state_filters = &state;
    in.n_state_filters = committed;
    for (int b = 0; b < v->metadata.n_brokers; b++) {
        struct list_transactions_response out;
        if (!request_at(v, b, API_LIST_TRANSACTIONS, 0, &in, &out) ||
            !accepted(v, out.error_code)) {
            return false;
        }
        for (int i = 0; i < out.n_transaction_states; i++) {
            const struct list_transactions_response_transaction_state *t =
                &out.transaction_states[i];
            add(v,
                (struct inventory_item){
                    .name = client_text(v->arena, t->transactional_id),
                    .value = TEXT("producer %lld", (long long)t->producer_id)});
        }
    }
    return true;
}

bool inventory_hides_transactions(struct inventory *v)
{
    struct wire_str any = WIRE_STR("flotilla-link-check");
    const struct describe_transactions_request in = {&any, 1};
    struct describe_transactions_response out;
    return request(v, API_DESCRIBE_TRANSACTIONS, 0, &in, &out) &&
           out.n_transaction_states == 1 &&
           out.transaction_states->error_code ==
               KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

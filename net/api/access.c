#include "net/api/access.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "net/api/api.h"
#include "net/api/authorizer.h"
#include "net/wire/connection.h"
#include "net/front.h"
#include "metadata/image/topic_history.h"
#include "net/usage/request_usage.h"
#include "schema/apis.h"

/* Bit masks of the ACL operations that apply to each resource type. */
#define TOPIC_OPERATIONS 3576
#define GROUP_OPERATIONS 3400
#define CLUSTER_OPERATIONS 8096

struct name_list access_roles(const struct request *rq)
{
    const struct request_client *client = rq->client;
    return authorizer_roles(rq->shard->image, client->roles, client->principal,
                            client->groups);
}

static struct acl_question question_of(const struct request *rq, enum access op,
                                       enum acl_resource type)
{
    return (struct acl_question){.user = rq->client->principal,
                                 .roles = access_roles(rq),
                                 .host = rq->client->host,
                                 .operation = (enum acl_operation)op,
                                 .resource = type};
}

bool access_allows(const struct request *rq, enum access op,
                   enum acl_resource type, struct wire_str name)
{
    /* The image may be read only on the request's shard. */
    ASSERT(request_is_active(rq));
    const struct authorizer *authorizer = front_authorizer(rq->shard->broker);
    if (authorizer == NULL || op == ACCESS_GRANTED || rq->client->internal) {
        return true;
    }
    struct acl_question q = question_of(rq, op, type);
    q.name = name;
    return authorizer_allows(authorizer, image_acls(rq->shard->image), &q);
}

struct name_list access_named_groups(const struct broker_shard *s,
                                     struct name_list groups,
                                     struct arena *arena)
{
    return roles_named_groups(image_acls(s->image), groups, arena);
}

bool access_is_super_user(const struct broker_shard *s, struct wire_str user)
{
    const struct authorizer *authorizer = front_authorizer(s->broker);
    struct role_cache cache = {0};
    struct name_list roles =
        authorizer_roles(s->image, &cache, user, (struct name_list){0});
    bool is =
        authorizer != NULL && authorizer_has_super(authorizer, user, roles);
    role_cache_clear(&cache);
    return is;
}

/* Logs a denied attempt to change something. */
static void log_denied(const struct request *rq, enum access op,
                       enum acl_resource type, struct wire_str name)
{
    char user[AUDIT_QUOTED], what[AUDIT_QUOTED];
    struct wire_str by = rq->client->principal;
    bool changes = op == ACCESS_CREATE || op == ACCESS_DELETE ||
                   op == ACCESS_ALTER || op == ACCESS_ALTER_CONFIGS;
    if (!changes ||
        !connections_may_complain(rq->shard->clients->connections)) {
        return;
    }
    audit_quote(by.p, by.n < 0 ? 0 : (size_t)by.n, user);
    audit_quote(name.p, name.n < 0 ? 0 : (size_t)name.n, what);
    log_warn("audit", "denied: %s %s=%s user=%s from=%s",
             acl_word(acl_operations, (int)op),
             type == ACL_TOPIC   ? "topic"
             : type == ACL_GROUP ? "group"
                                 : "cluster",
             what, user, rq->client->host);
}

/* Authorizes an operation that the request names. Logs a denial, and returns
 * `error`. */
static enum kafka_error authorize(const struct request *rq, enum access op,
                                  enum acl_resource type, struct wire_str name,
                                  enum kafka_error error)
{
    if (access_allows(rq, op, type, name)) {
        return KAFKA_NONE;
    }
    log_denied(rq, op, type, name);
    return error;
}

/* ---- topics -------------------------------------------------------------- */
enum kafka_error access_topic_name(const struct request *rq, enum access op,
                                   struct wire_str name)
{
    return authorize(rq, op, ACL_TOPIC, name, KAFKA_TOPIC_AUTHORIZATION_FAILED);
}

/* A client without any permission gets no further than Metadata. */
static void count_denied(const struct request *rq, enum access op,
                         const struct image_topic *topic)
{
    int flag = op == ACCESS_WRITE            ? CLIENT_DENIED_WRITE
               : op == ACCESS_READ           ? CLIENT_DENIED_READ
               : rq->api_key == API_METADATA ? CLIENT_DENIED_DESCRIBE
                                             : 0;
    if (topic != NULL && flag != 0) {
        topic_clients_add(request_topic_clients(rq), &topic->id, ROLE_DENIED,
                          (struct client_use){.flags = flag});
    }
}

/* Whether this version of the request identifies topics only by id. */
static bool has_no_topic_names(const struct request *rq)
{
    switch (rq->api_key) {
        case API_PRODUCE:
        case API_FETCH:
            return rq->api_version >= 13;
        case API_OFFSET_COMMIT:
        case API_OFFSET_FETCH:
            return rq->api_version >= 10;
        case API_TXN_OFFSET_COMMIT:
            return rq->api_version >= 6;
        default:
            return false;
    }
}

enum kafka_error access_topic(const struct request *rq, enum access op,
                              struct wire_str name, const struct uuid *id,
                              const struct image_topic **topic)
{
    const struct image *image = rq->shard->image;
    bool by_id = id != NULL && (!uuid_is_zero(id) || has_no_topic_names(rq));
    *topic = by_id         ? image_topic_by_id(image, id)
             : name.n <= 0 ? NULL
                           : image_topic(image, name.p, (size_t)name.n);
    if (by_id && *topic == NULL) {
        return KAFKA_UNKNOWN_TOPIC_ID;
    }
    enum kafka_error e =
        access_topic_name(rq, op, by_id ? wire_str_of((*topic)->name) : name);
    if (e != KAFKA_NONE) {
        count_denied(rq, op, *topic);
        *topic = NULL;
        return e;
    }
    return *topic == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NONE;
}

enum kafka_error access_partition(const struct request *rq, enum access op,
                                  struct wire_str name, const struct uuid *id,
                                  int32_t partition,
                                  const struct image_topic **topic)
{
    enum kafka_error e = access_topic(rq, op, name, id, topic);
    bool beyond = e == KAFKA_NONE &&
                  (partition < 0 || partition >= (*topic)->n_partitions);
    return beyond ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : e;
}

enum kafka_error access_write_offsets(const struct request *rq,
                                      const struct image_topic *topic)
{
    return rq->client->internal && !mirror_follows_link(topic->mirror.state)
               ? KAFKA_POLICY_VIOLATION
               : KAFKA_NONE;
}

static bool find_denied(const struct request *rq, enum access op,
                        enum acl_resource type, char name[ACL_TEXT_MAX + 2])
{
    ASSERT(request_is_active(rq));
    const struct authorizer *authorizer = front_authorizer(rq->shard->broker);
    if (authorizer == NULL || op == ACCESS_GRANTED || rq->client->internal) {
        return false;
    }
    return authorizer_find_denied(authorizer, image_acls(rq->shard->image),
                                  question_of(rq, op, type), name);
}

enum kafka_error access_every_topic(const struct request *rq, enum access op)
{
    char name[ACL_TEXT_MAX + 2];
    return find_denied(rq, op, ACL_TOPIC, name)
               ? access_topic_name(rq, op, wire_str_of(name))
               : KAFKA_NONE;
}

bool access_describes_every(const struct request *rq, enum acl_resource type)
{
    char name[ACL_TEXT_MAX + 2];
    return !find_denied(rq, ACCESS_DESCRIBE, type, name);
}

enum kafka_error access_create_topic(const struct request *rq,
                                     struct wire_str name)
{
    struct wire_str cluster = WIRE_STR(ACL_CLUSTER_NAME);
    return access_allows(rq, ACCESS_CREATE, ACL_CLUSTER, cluster)
               ? KAFKA_NONE
               : access_topic_name(rq, ACCESS_CREATE, name);
}

bool access_deletes_any_topic(const struct request *rq)
{
    return access_allows(rq, ACCESS_DELETE, ACL_CLUSTER,
                         WIRE_STR(ACL_CLUSTER_NAME));
}

static int keep_allowed(struct request *rq, enum access op,
                        const struct image_topic *const **topics, int n)
{
    int n_allowed = 0;
    if (op == ACCESS_GRANTED || front_authorizer(rq->shard->broker) == NULL) {
        return n;
    }
    const struct image_topic **allowed =
        api_alloc(rq, (size_t)n, sizeof *allowed);
    for (int i = 0; i < n; i++) {
        if (access_topic_name(rq, op, wire_str_of((*topics)[i]->name)) ==
            KAFKA_NONE) {
            allowed[n_allowed++] = (*topics)[i];
        }
    }
    *topics = allowed;
    return n_allowed;
}

int access_topics(struct request *rq, enum access op,
                  const struct image_topic *const **topics)
{
    return keep_allowed(rq, op, topics, image_topics(rq->shard->image, topics));
}

int access_deleted_topics(struct request *rq,
                          const struct image_topic *const **topics)
{
    return keep_allowed(rq, ACCESS_DESCRIBE, topics,
                        image_deleted_topics(rq->shard->image, topics));
}

enum kafka_error access_stored_topic(const struct request *rq, enum access op,
                                     const struct uuid *id,
                                     const struct image_topic **topic)
{
    const struct image_topic *found = image_stored_topic(rq->shard->image, id);
    enum kafka_error e =
        found == NULL ? KAFKA_UNKNOWN_TOPIC_ID
                      : access_topic_name(rq, op, wire_str_of(found->name));
    *topic = e == KAFKA_NONE ? found : NULL;
    return e;
}

bool access_is_deleted(const struct broker_shard *s, const struct uuid *topic)
{
    const struct image_topic *found = image_has_former_names(s->image)
                                          ? image_stored_topic(s->image, topic)
                                          : NULL;
    return found != NULL && topic_is_deleted(found);
}

bool access_sees_topic(const void *authorizer, const struct image *image,
                       struct wire_str user, struct name_list roles,
                       struct wire_str host, struct wire_str topic)
{
    char at[LIMIT_ADDRESS];
    snprintf(at, sizeof at, "%.*s", (int)host.n, host.n > 0 ? host.p : "");
    struct acl_question q = {.user = user,
                             .roles = roles,
                             .host = at,
                             .operation = ACL_DESCRIBE,
                             .resource = ACL_TOPIC,
                             .name = topic};
    return authorizer_allows(authorizer, image_acls(image), &q);
}

/* ---- groups -------------------------------------------------------------- */
enum kafka_error access_group(const struct request *rq, enum access op,
                              struct wire_str group)
{
    return authorize(rq, op, ACL_GROUP, group,
                     KAFKA_GROUP_AUTHORIZATION_FAILED);
}

const struct image_topic *access_offsets_topic(const struct request *rq)
{
    return image_topic(rq->shard->image, OFFSETS_TOPIC, strlen(OFFSETS_TOPIC));
}

/* ---- transactions -------------------------------------------------------- */
enum kafka_error access_transactional_id(const struct request *rq,
                                         enum access op, struct wire_str id)
{
    return access_allows(rq, op, ACL_TRANSACTIONAL_ID, id)
               ? KAFKA_NONE
               : KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

const struct image_topic *access_transactions_topic(const struct request *rq)
{
    return image_topic(rq->shard->image, TRANSACTIONS_TOPIC,
                       strlen(TRANSACTIONS_TOPIC));
}

/* ---- the cluster --------------------------------------------------------- */
enum kafka_error access_cluster(const struct request *rq, enum access op)
{
    struct wire_str name = WIRE_STR(ACL_CLUSTER_NAME);
    return authorize(rq, op, ACL_CLUSTER, name,
                     KAFKA_CLUSTER_AUTHORIZATION_FAILED);
}

enum kafka_error access_producer(const struct request *rq)
{
    const struct authorizer *authorizer = front_authorizer(rq->shard->broker);
    struct acl_question q = {.user = rq->client->principal,
                             .roles = access_roles(rq),
                             .host = rq->client->host,
                             .operation = ACL_WRITE,
                             .resource = ACL_TOPIC};
    enum kafka_error e = access_cluster(rq, ACCESS_IDEMPOTENT_WRITE);
    bool writes =
        e != KAFKA_NONE &&
        authorizer_allows_any(authorizer, image_acls(rq->shard->image), &q);
    return writes ? KAFKA_NONE : e;
}

/* ---- ACLs ---------------------------------------------------------------- */
const struct acls *access_acls(const struct request *rq)
{
    return front_authorizer(rq->shard->broker) == NULL
               ? NULL
               : image_acls(rq->shard->image);
}

/* ---- delegation tokens --------------------------------------------------- */
const struct tokens *access_tokens(const struct request *rq)
{
    return image_tokens(rq->shard->image);
}

enum kafka_error access_tokens_of(struct request *rq, enum access op,
                                  struct wire_str user)
{
    const char *name = arena_printf(&rq->arena, "User:%.*s", (int)user.n,
                                    user.n > 0 ? user.p : "");
    return access_allows(rq, op, ACL_USER, wire_str_of(name))
               ? KAFKA_NONE
               : KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
}

bool access_is_limited_by_groups(struct request *rq)
{
    const struct acls *acls = access_acls(rq);
    struct name_list all = access_roles(rq);
    if (acls == NULL || all.size == 0) {
        return false;
    }
    struct name_list own = roles_resolve(acls, rq->client->principal,
                                         (struct name_list){0}, &rq->arena);
    for (int i = 0; i < acls->n; i++) {
        const struct acl *acl = &acls->list[i];
        const char *role = principal_name(acl->principal, PRINCIPAL_ROLE);
        if (acl->permission == ACL_DENY && role != NULL &&
            name_list_has(all, role) && !name_list_has(own, role)) {
            return true;
        }
    }
    return false;
}

enum kafka_error access_token(const struct request *rq, struct wire_str id)
{
    return access_allows(rq, ACCESS_DESCRIBE, ACL_DELEGATION_TOKEN, id)
               ? KAFKA_NONE
               : KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
}

const struct audit *access_audit(const struct request *rq)
{
    return image_audit(rq->shard->image);
}

/* ---- configuration ------------------------------------------------------- */
const char *access_broker_config(const struct request *rq, node_id node,
                                 const char *key)
{
    return image_broker_config(rq->shard->image, node, key);
}

int access_broker_configs(const struct request *rq, node_id node,
                          const struct image_config **out)
{
    return image_broker_configs(rq->shard->image, node, out);
}

const char *access_resource_config(const struct request *rq,
                                   enum config_scope scope, const char *name,
                                   const char *key)
{
    return image_resource_config(rq->shard->image, scope, name, key);
}

int access_resources(const struct request *rq, enum config_scope scope,
                     const struct image_resource **all)
{
    int n = image_resources(rq->shard->image, scope, all);
    if (scope == CONFIG_USER && n > 0 && (*all)[0].name[0] == '\0') {
        ++*all; /* skip the CONFIG_SECRET entry, which is not a user */
        n--;
    }
    return n;
}

const char *access_credential(const struct request *rq, const char *user,
                              const char *mechanism)
{
    return image_resource_config(rq->shard->image, CONFIG_USER, user,
                                 mechanism);
}

static const char *config_of(const struct image_resource *of, const char *name)
{
    int i = 0;
    while (i < of->n_configs && strcmp(of->configs[i].name, name) != 0) {
        i++;
    }
    return i == of->n_configs ? NULL : of->configs[i].value;
}

/* A name's rendezvous hash score for a seed: FNV-1a with extra mixing. */
static uint64_t rendezvous_score(uint64_t seed, const char *name)
{
    uint64_t h = seed;
    for (const char *at = name; *at != '\0'; at++) {
        h = (h ^ (uint8_t)*at) * UINT64_C(1099511628211);
    }
    h = (h ^ h >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return h ^ h >> 32;
}

const char *access_credential_like(const struct request *rq,
                                   const char *mechanism, uint64_t seed)
{
    const struct image_resource *all;
    const char *nearest = NULL;
    uint64_t most = 0;
    int n = image_resources(rq->shard->image, CONFIG_USER, &all);
    for (int i = 0; i < n; i++) {
        const char *text = config_of(&all[i], mechanism);
        uint64_t near = text == NULL ? 0 : rendezvous_score(seed, all[i].name);
        if (text != NULL && (nearest == NULL || near > most)) {
            nearest = text;
            most = near;
        }
    }
    return nearest;
}

struct wire_str access_secret(const struct request *rq)
{
    const struct image *image = rq->shard->image;
    const char *secret =
        image_resource_config(image, CONFIG_USER, "", CONFIG_SECRET);
    if (secret != NULL) {
        return wire_str_of(secret);
    }
    /* Fall back to the cluster id. Without a secret no user has a credential
     * yet, so predictable fake salts reveal nothing. */
    const struct uuid *id = image_cluster_id(image);
    return (struct wire_str){(const char *)id->b, sizeof id->b};
}

/* ---- authorized operations ----------------------------------------------- */
/* The allowed subset of the operations in the bit field `known`. */
static int32_t operations(const struct request *rq, enum acl_resource type,
                          struct wire_str name, int32_t known)
{
    int32_t allowed = 0;
    for (int op = ACCESS_READ; op <= ACCESS_IDEMPOTENT_WRITE; op++) {
        int32_t bit = 1 << op;
        if ((known & bit) != 0 &&
            access_allows(rq, (enum access)op, type, name)) {
            allowed |= bit;
        }
    }
    return allowed;
}

int32_t access_topic_operations(const struct request *rq, struct wire_str topic)
{
    return operations(rq, ACL_TOPIC, topic, TOPIC_OPERATIONS);
}

int32_t access_group_operations(const struct request *rq, struct wire_str group)
{
    return operations(rq, ACL_GROUP, group, GROUP_OPERATIONS);
}

int32_t access_cluster_operations(const struct request *rq)
{
    if (access_cluster(rq, ACCESS_DESCRIBE) != KAFKA_NONE) {
        return 0;
    }
    return operations(rq, ACL_CLUSTER, WIRE_STR(ACL_CLUSTER_NAME),
                      CLUSTER_OPERATIONS);
}

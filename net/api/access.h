/* Authorization, in one place. Handlers reach topics, groups and cluster state
 * only through these functions (tests/lint/access.sh). They take the request,
 * which identifies the client, and the operation. Each API checks the same
 * operation on the same resource as in Kafka. Without an authorizer
 * (net/api/authorizer.h) everything is allowed. */
#ifndef NET_API_ACCESS_H
#define NET_API_ACCESS_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

/* The values are Kafka's ACL operation codes. */
enum access {
    ACCESS_GRANTED = 0, /* no check: the request is already authorized */
    ACCESS_READ = 3,
    ACCESS_WRITE = 4,
    ACCESS_CREATE = 5,
    ACCESS_DELETE = 6,
    ACCESS_ALTER = 7,
    ACCESS_DESCRIBE = 8,
    ACCESS_CLUSTER_ACTION = 9,
    ACCESS_DESCRIBE_CONFIGS = 10,
    ACCESS_ALTER_CONFIGS = 11,
    ACCESS_IDEMPOTENT_WRITE = 12,
    ACCESS_CREATE_TOKENS = 13,
    ACCESS_DESCRIBE_TOKENS = 14
};

/* Whether the client has a permission. It logs no denial. */
bool access_allows(const struct request *rq, enum access op,
                   enum acl_resource type, struct wire_str name);
/* The client's roles now. Copy them to keep them beyond this event. */
struct name_list access_roles(const struct request *rq);
/* Whether super.users lists the user, or a role that names that user. */
bool access_is_super_user(const struct broker_shard *s, struct wire_str user);
/* Those of a client's groups that a role names. */
struct name_list access_named_groups(const struct broker_shard *s,
                                     struct name_list groups,
                                     struct arena *arena);
/* Whether it may describe every name of this type, whether or not that exists.
 */
bool access_describes_every(const struct request *rq, enum acl_resource type);

/* ---- topics -------------------------------------------------------------- */
/* Authorizes `op` and finds the topic, by id if the id is not zero or the
 * request has no names, and otherwise by name. On failure, *topic is NULL and
 * the error is UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID or
 * TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_topic(const struct request *rq, enum access op,
                              struct wire_str name, const struct uuid *id,
                              const struct image_topic **topic);
/* Like access_topic, but also returns UNKNOWN_TOPIC_OR_PARTITION if the
 * partition does not exist. */
enum kafka_error access_partition(const struct request *rq, enum access op,
                                  struct wire_str name, const struct uuid *id,
                                  int32_t partition,
                                  const struct image_topic **topic);
/* Whether the client may write a group's offsets of this topic. Brokers do that
 * only for a link, so they get POLICY_VIOLATION once the mirror has ended. */
enum kafka_error access_write_offsets(const struct request *rq,
                                      const struct image_topic *topic);
/* Checks only the name, for requests in which the controller looks up the
 * topic. Returns NONE or TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_topic_name(const struct request *rq, enum access op,
                                   struct wire_str name);
/* Authorizes `op` on every topic name, whether or not the topic exists. Returns
 * NONE or TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_every_topic(const struct request *rq, enum access op);
/* Creating a topic needs CREATE on the cluster or on the topic. Returns NONE or
 * TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_create_topic(const struct request *rq,
                                     struct wire_str name);
/* DELETE on the cluster lets the client delete any topic. */
bool access_deletes_any_topic(const struct request *rq);
/* Lists the topics on which `op` is allowed, sorted by name, and returns their
 * number. The list lives as long as the request, but the topics only for this
 * event loop iteration. */
int access_topics(struct request *rq, enum access op,
                  const struct image_topic *const **topics);
/* Like access_topic by id, but also finds a deleted topic in its grace
 * period. */
enum kafka_error access_stored_topic(const struct request *rq, enum access op,
                                     const struct uuid *id,
                                     const struct image_topic **topic);
/* Whether the topic is deleted but still has open partitions. May be called on
 * any shard. */
bool access_is_deleted(const struct broker_shard *s, const struct uuid *topic);
/* The deleted topics that the client may describe, oldest deletion first. */
int access_deleted_topics(struct request *rq,
                          const struct image_topic *const **topics);

/* Whether a user may describe a topic, for decisions outside that user's
 * requests. Runs on any thread. `authorizer` comes from front_authorizer, and
 * is not NULL. */
bool access_sees_topic(const void *authorizer, const struct image *image,
                       struct wire_str user, struct name_list roles,
                       struct wire_str host, struct wire_str topic);

/* ---- groups -------------------------------------------------------------- */
/* Returns NONE or GROUP_AUTHORIZATION_FAILED. */
enum kafka_error access_group(const struct request *rq, enum access op,
                              struct wire_str group);
/* __consumer_offsets, or NULL if it does not exist yet. */
const struct image_topic *access_offsets_topic(const struct request *rq);

/* ---- transactions -------------------------------------------------------- */
/* Returns NONE or TRANSACTIONAL_ID_AUTHORIZATION_FAILED. */
enum kafka_error access_transactional_id(const struct request *rq,
                                         enum access op, struct wire_str id);
/* __transaction_state, or NULL if it does not exist yet. */
const struct image_topic *access_transactions_topic(const struct request *rq);

/* ---- the cluster --------------------------------------------------------- */
/* Returns NONE or CLUSTER_AUTHORIZATION_FAILED. After this check, a handler
 * looks up topics with ACCESS_GRANTED. */
enum kafka_error access_cluster(const struct request *rq, enum access op);

/* Getting a producer id needs IDEMPOTENT_WRITE on the cluster, or WRITE on any
 * topic. Returns NONE or CLUSTER_AUTHORIZATION_FAILED. */
enum kafka_error access_producer(const struct request *rq);

/* ---- ACLs ---------------------------------------------------------------- */
/* NULL if there is no authorizer. The caller must have authorized the
 * client. */
const struct acls *access_acls(const struct request *rq);

/* ---- delegation tokens --------------------------------------------------- */
const struct tokens *access_tokens(const struct request *rq);
/* access_tokens_of authorizes `op` on the tokens of `user`, and access_token
 * authorizes describing one token. Both return NONE or
 * DELEGATION_TOKEN_AUTHORIZATION_FAILED. */
enum kafka_error access_tokens_of(struct request *rq, enum access op,
                                  struct wire_str user);
enum kafka_error access_token(const struct request *rq, struct wire_str id);
/* Whether a role that the client has only through its groups has a deny ACL. A
 * delegation token has no groups, and so would escape that ACL. */
bool access_is_limited_by_groups(struct request *rq);

/* The audit log. The caller must have checked that the client may describe the
 * cluster and its configuration. */
const struct audit *access_audit(const struct request *rq);

/* ---- configuration ------------------------------------------------------- */
/* The dynamic settings of a broker (-1: all brokers), a group or a client; NULL
 * if unset. The caller must have authorized the client for that resource, or
 * for one that inherits the value. */
const char *access_broker_config(const struct request *rq, node_id node,
                                 const char *key);
int access_broker_configs(const struct request *rq, node_id node,
                          const struct image_config **out);
const char *access_resource_config(const struct request *rq,
                                   enum config_scope scope, const char *name,
                                   const char *key);
/* Lists the groups or clients that have settings, sorted by name. Returns their
 * number. */
int access_resources(const struct request *rq, enum config_scope scope,
                     const struct image_resource **all);

/* A user's stored credential for a mechanism, or NULL. Used during
 * authentication, so it checks no permission. */
const char *access_credential(const struct request *rq, const char *user,
                              const char *mechanism);
/* Returns some real user's credential, as a model for a fake credential, or
 * NULL if there is none. `seed` selects the user by rendezvous hashing, so the
 * choice rarely changes when users are added or deleted. */
const char *access_credential_like(const struct request *rq,
                                   const char *mechanism, uint64_t seed);
/* A secret that all brokers share and never reveal. It does not change once any
 * user has a credential. */
struct wire_str access_secret(const struct request *rq);

/* ---- authorized operations ----------------------------------------------- */
/* The client's allowed operations as a bit field. Cluster operations are
 * reported only if the client may describe the cluster. */
int32_t access_topic_operations(const struct request *rq,
                                struct wire_str topic);
int32_t access_group_operations(const struct request *rq,
                                struct wire_str group);
int32_t access_cluster_operations(const struct request *rq);

#endif

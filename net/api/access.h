/* What a client may do, asked in one place: a handler finds topics, groups and
 * what belongs to the cluster by these functions alone (tests/lint/access.sh),
 * which take the request, and with it the client, and the operation, by Kafka's
 * names: an API asks here for the operation on the resource that it asks for
 * there. Without an authorizer (net/api/authorizer.h) everything is allowed. */
#ifndef NET_API_ACCESS_H
#define NET_API_ACCESS_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

/* Kafka's numbers. */
enum access {
    ACCESS_GRANTED = 0, /* was asked for before, or what was covers it */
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

/* ---- topics -------------------------------------------------------------- */
/* The topic by name, or by id where the id is not zero. Gives NONE and the
 * topic; else NULL and UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID or
 * TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_topic(const struct request *rq, enum access op,
                              struct wire_str name, const struct uuid *id,
                              const struct image_topic **topic);
/* The same with one of its partitions: also UNKNOWN_TOPIC_OR_PARTITION when it
 * has no such. */
enum kafka_error access_partition(const struct request *rq, enum access op,
                                  struct wire_str name, const struct uuid *id,
                                  int32_t partition,
                                  const struct image_topic **topic);
/* Where the controller decides whether there is such a topic: NONE or
 * TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_topic_name(const struct request *rq, enum access op,
                                   struct wire_str name);
/* May a topic of this name be made? It takes CREATE on the cluster or on the
 * topic. NONE or TOPIC_AUTHORIZATION_FAILED. */
enum kafka_error access_create_topic(const struct request *rq,
                                     struct wire_str name);
/* DELETE on the cluster lets it delete any topic. */
bool access_deletes_any_topic(const struct request *rq);
/* All topics that the client may do this to, sorted by name; how many. The list
 * lives as long as the request, its topics for this turn. */
int access_topics(struct request *rq, enum access op,
                  const struct image_topic *const **topics);
/* As access_topic by id, but also finds a deleted topic that is kept. */
enum kafka_error access_stored_topic(const struct request *rq, enum access op,
                                     const struct uuid *id,
                                     const struct image_topic **topic);
/* The topic is deleted, though its partitions are open. On any shard. */
bool access_is_deleted(const struct broker_shard *s, const struct uuid *topic);
/* The deleted topics that the client may describe, oldest deletion first. */
int access_deleted_topics(struct request *rq,
                          const struct image_topic *const **topics);

/* The same of any user and image, on any thread: for whoever decides for
 * clients that do not ask at the moment. `authorizer`: front_authorizer's, not
 * NULL. */
bool access_sees_topic(const void *authorizer, const struct image *image,
                       struct wire_str user, struct wire_str host,
                       struct wire_str topic);

/* ---- groups -------------------------------------------------------------- */
/* NONE or GROUP_AUTHORIZATION_FAILED. */
enum kafka_error access_group(const struct request *rq, enum access op,
                              struct wire_str group);
/* The topic that groups are coordinated by; NULL: it is not made yet. */
const struct image_topic *access_offsets_topic(const struct request *rq);

/* ---- transactions -------------------------------------------------------- */
/* NONE or TRANSACTIONAL_ID_AUTHORIZATION_FAILED. */
enum kafka_error access_transactional_id(const struct request *rq,
                                         enum access op, struct wire_str id);
/* The topic that transactions are coordinated by; NULL: it is not made yet. */
const struct image_topic *access_transactions_topic(const struct request *rq);

/* ---- the cluster --------------------------------------------------------- */
/* NONE or CLUSTER_AUTHORIZATION_FAILED. Who may do this to the cluster finds
 * its topics by ACCESS_GRANTED. */
enum kafka_error access_cluster(const struct request *rq, enum access op);

/* A producer id: IDEMPOTENT_WRITE on the cluster, or WRITE on any topic. The
 * same errors. */
enum kafka_error access_producer(const struct request *rq);

/* ---- ACLs ---------------------------------------------------------------- */
/* NULL: there is no authorizer. Who asks has been allowed to see them. */
const struct acls *access_acls(const struct request *rq);

/* ---- delegation tokens --------------------------------------------------- */
const struct tokens *access_tokens(const struct request *rq);
/* May the client do this to tokens of that user, or see this one? NONE or
 * DELEGATION_TOKEN_AUTHORIZATION_FAILED. */
enum kafka_error access_tokens_of(struct request *rq, enum access op,
                                  struct wire_str user);
enum kafka_error access_token(const struct request *rq, struct wire_str id);

/* Who changed the cluster. Who asks has been allowed to see the cluster and its
 * configuration. */
const struct audit *access_audit(const struct request *rq);

/* ---- configuration ------------------------------------------------------- */
/* What is set for a broker (-1: for all of them), a group, clients; NULL:
 * nothing. Who asks has been allowed to see the resource, or one that has this
 * for its default. */
const char *access_broker_config(const struct request *rq, node_id node,
                                 const char *key);
int access_broker_configs(const struct request *rq, node_id node,
                          const struct image_config **out);
const char *access_resource_config(const struct request *rq,
                                   enum config_scope scope, const char *name,
                                   const char *key);
/* All groups or clients that something is set for, sorted by name; how many. */
int access_resources(const struct request *rq, enum config_scope scope,
                     const struct image_resource **all);

/* What is kept of a user's password for a mechanism; NULL: nothing. Who asks is
 * about to log in, and nobody yet. */
const char *access_credential(const struct request *rq, const char *user,
                              const char *mechanism);
/* The credential of some other user; NULL: nobody has one. For the same `seed`
 * the same, until that user goes or one comes who is nearer to it. */
const char *access_credential_like(const struct request *rq,
                                   const char *mechanism, uint64_t seed);
/* Bytes that are the same on all brokers, never change once any user has a
 * credential, and are told to nobody. */
struct wire_str access_secret(const struct request *rq);

/* ---- told to clients ----------------------------------------------------- */
/* What the client may do to it: a bit for each operation. Of the cluster only
 * to who may know of it. */
int32_t access_topic_operations(const struct request *rq,
                                struct wire_str topic);
int32_t access_group_operations(const struct request *rq,
                                struct wire_str group);
int32_t access_cluster_operations(const struct request *rq);

#endif

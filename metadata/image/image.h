/* The cluster's metadata as every broker holds it: brokers, topics,
 * configuration, leadership; versioned by the index of the metadata log entry
 * last applied. A pure state machine: image_apply of the same records gives
 * the same image everywhere; each shard has a copy of its own, const to
 * readers. */
#ifndef METADATA_IMAGE_IMAGE_H
#define METADATA_IMAGE_IMAGE_H

#include "base/kafka_error.h"
#include "base/feature_level.h"
#include "config/keys.h"
#include "metadata/links/links.h"
#include "metadata/security/acl.h"
#include "metadata/security/audit.h"
#include "metadata/security/token.h"
#include "metadata/tier/tier_sources.h"
#include "raft/group.h"

#define TOPIC_NAME_MAX 249
/* Kafka's rule: [a-zA-Z0-9._-]{1,249}, neither "." nor "..". */
bool topic_name_is_valid(const char *name, size_t size);

struct image_broker {
    node_id node;
    struct uuid directory;
    char *host; /* advertised to clients */
    int32_t port;
    char *peer_address; /* "host:port" of the peer listener */
    char *rack;         /* NULL: none */
    char *listeners;    /* of every listener "NAME://host:port", with commas;
                         * NULL: host and port are for all */
    char *dirs;         /* its data directories, with commas; NULL: one */
    bool live;          /* false: fenced (no heartbeat) */
    uint64_t epoch;     /* index of its newest registration */
};

struct image_partition {
    int n_replicas;
    struct group_replica
        replicas[GROUP_REPLICAS_MAX]; /* first: preferred leader */
    node_id leader;                   /* as recorded; -1 none */
    int32_t leader_epoch;             /* never goes back */
    /* The newest configuration that its group has told of: who has a replica.
     * Index 0: none, it has those that it was made with. */
    int32_t members_term;
    uint64_t members_index;
};

/* A partition whose replicas are to be others than those it has. It stays until
 * its group tells that it has them, also when it goes back. */
struct image_move {
    struct partition_id id;
    uint64_t since; /* index of the entry that began it */
    int n_target, n_origin, n_given;
    struct group_replica target[GROUP_REPLICAS_MAX]; /* as wanted, in order */
    struct group_replica origin[GROUP_REPLICAS_MAX]; /* what it goes back to */
    /* Wanted before, but not now. The group may have taken them in, so they
     * stay where they are until it is done, and are the same if they are wanted
     * again. */
    struct group_replica given[GROUP_REPLICAS_MAX];
    /* The group has lost its majority: this replica goes on alone first, in
     * that term (group_force_recover). 0: no. */
    replica_id alone;
    int32_t alone_term;
};

/* Whether the move, which may be NULL, adds the replica on this broker. */
static inline bool image_move_adds(const struct image_move *move, node_id node)
{
    for (int i = 0; move != NULL && i < move->n_origin; i++) {
        if (move->origin[i].node == node) {
            return false;
        }
    }
    return move != NULL;
}

/* A broker that came when the cluster had formed already, or came back with
 * another disk: its replica of the metadata's group. */
struct image_joined {
    node_id node;
    bool replaced; /* metadata/placement/replace_disk.h: what it had before is
                      lost */
    struct uuid directory;
    replica_id replica;
    char *address; /* of its peer listener, then */
};

struct image_config {
    char *name;
    char *value;
};

/* A group, or clients (metadata/image/quota.h says how they are named), that
 * something is set for. */
struct image_resource {
    enum config_scope scope; /* CONFIG_GROUP, CONFIG_CLIENT, CONFIG_USER */
    char *name;
    int n_configs;
    struct image_config *configs; /* at least one, sorted by name */
};

struct image_topic {
    struct uuid id;
    char *name;
    bool internal;
    int32_t n_partitions;
    struct image_partition *partitions;
    int n_configs;
    struct image_config *configs;  /* overrides only, sorted by name */
    struct image_mirror mirror;    /* a change is an IMAGE_TOPIC_CONFIG */
    struct topic_history *history; /* NULL: never renamed or deleted */
    bool tiered;                   /* a change is an IMAGE_TOPIC_CONFIG */
    /* The index of the entry that last set `tiered`; 0: it was never tiered. */
    uint64_t tier_version;
    struct tier_sources tier_sources;
    int64_t used_until_ms; /* see topic_uses.h; 0: not recorded yet */
};

/* A feature of the cluster at a version other than the one that its level
 * gives it (metadata/image/features.h). */
struct image_feature {
    char *name;
    uint16_t version;
    uint64_t epoch; /* index of the entry that set it */
};

struct image;
struct image *image_new(void);
void image_free(struct image *image);
/* As a release that supports these levels would apply what comes. */
void image_set_levels(struct image *image, struct levels levels);

/* What one record changed; pointers into the image, valid during the call. */
enum image_change_kind {
    IMAGE_CLUSTER,
    IMAGE_BROKER,
    IMAGE_TOPIC_CREATED,
    IMAGE_TOPIC_DELETED, /* its data goes */
    IMAGE_TOPIC_RENAMED, /* also deleted with a grace period, or undeleted */
    IMAGE_PARTITIONS_ADDED,
    IMAGE_TOPIC_CONFIG,
    IMAGE_BROKER_CONFIG,
    IMAGE_LEADER,
    IMAGE_MEMBERS, /* who has a replica of a partition, or shall have one */
    IMAGE_JOINED,  /* node: a broker that joined */
    IMAGE_FEATURE  /* perhaps the level */
};
struct image_change {
    enum image_change_kind kind;
    const struct image_broker *broker; /* BROKER: NULL of one that is gone */
    node_id node;                      /* BROKER: whose */
    const struct image_topic *topic;   /* deleted: still readable in the call */
    int32_t partition; /* LEADER, MEMBERS; PARTITIONS_ADDED: first new one */
};
typedef void (*image_change_fn)(void *arg, const struct image_change *change);
/* Applies one committed entry of the metadata log (a batch of records). Never
 * fails on what the leader proposed; ERR_CORRUPT on malformed bytes,
 * ERR_UNSUPPORTED on records of a level that this release does not know. */
MUST_USE enum err image_apply(struct image *image, log_index index,
                              const uint8_t *record, size_t size,
                              image_change_fn changed, void *arg);
/* The whole image as records that rebuild it (snapshot). */
void image_dump(const struct image *image,
                void (*each)(void *arg, const uint8_t *record, size_t size),
                void *arg);

log_index image_version(const struct image *image);
/* The same without the entries that only record uses of topics. Compare it to
 * tell whether a result that was derived from the image is still valid. */
log_index image_content_version(const struct image *image);
/* Whether a dump is partly applied. The image then lacks settings and ACLs. */
bool image_is_loading(const struct image *image);
/* The cluster's level. What came with a level (base/feature_level.h) is written
 * to a replicated log when this is as high, and never before. */
unsigned image_level(const struct image *image);
/* Those that were set, the level among them, sorted by name; how many. */
int image_features(const struct image *image, const struct image_feature **out);
const struct uuid *image_cluster_id(const struct image *image);
/* Brokers sorted by node id; topics sorted by name. */
int image_brokers(const struct image *image,
                  const struct image_broker *const **out);
const struct image_broker *image_broker(const struct image *image,
                                        node_id node);
/* Where clients that came by this listener reach the broker; the first address
 * if it advertises none for it. `host` points into the broker's text, without
 * brackets, and is `host_size` long. */
void image_broker_address(const struct image_broker *broker,
                          const char *listener, const char **host,
                          int32_t *host_size, int32_t *port);
int image_topics(const struct image *image,
                 const struct image_topic *const **out);
/* They are sorted by name: the place of this one, or where it would be. */
int image_topics_place(const struct image *image, const char *name);
const struct image_topic *image_topic(const struct image *image,
                                      const char *name, size_t n);
const struct image_topic *image_topic_by_id(const struct image *image,
                                            const struct uuid *id);
const char *image_topic_config(const struct image_topic *topic,
                               const char *name);
/* Cluster-wide (node -1) and per-broker dynamic configuration overrides. */
const char *image_broker_config(const struct image *image, node_id node,
                                const char *name);

/* Next in the list of cluster-wide (node -1) or a broker's overrides; names
 * sorted. How many there are. */
int image_broker_configs(const struct image *image, node_id node,
                         const struct image_config **out);
/* All of one scope (as image_resource has them), sorted by name; how many. */
int image_resources(const struct image *image, enum config_scope scope,
                    const struct image_resource **out);
/* One of them; NULL: nothing is set for it. */
const struct image_resource *image_resource(const struct image *image,
                                            enum config_scope scope,
                                            const char *name);
/* What is set for it; NULL: nothing. */
const char *image_resource_config(const struct image *image,
                                  enum config_scope scope, const char *name,
                                  const char *key);
const struct acls *image_acls(const struct image *image);
const struct audit *image_audit(const struct image *image);
const struct tokens *image_tokens(const struct image *image);
/* Partitions whose replicas change, in no order; how many. */
int image_moves(const struct image *image,
                const struct image_move *const **out);
/* One of them; NULL: nothing is to change there. */
const struct image_move *image_move(const struct image *image,
                                    const struct partition_id *id);
/* Those that joined, in the order of their replicas; how many. */
int image_all_joined(const struct image *image,
                     const struct image_joined **out);
/* One of them; NULL: it formed the cluster, or is not known. */
const struct image_joined *image_joined(const struct image *image,
                                        node_id node);
/* The next replica id to give out; ids below were given, even if their topic
 * is gone. */
replica_id image_next_replica(const struct image *image);
int64_t image_next_producer_id(const struct image *image);
/* What a change with this request id was answered, when it is remembered:
 * the index of its entry (0: not known) and the answer's bytes. */
log_index image_request(const struct image *image, const struct uuid *request,
                        const uint8_t **answer, uint32_t *size);

#endif

/* Internals of the image, shared by image.c (structure and queries),
 * image_apply.c, image_dump.c and image_invariants.c. */
#ifndef METADATA_IMAGE_IMAGE_IMPL_H
#define METADATA_IMAGE_IMAGE_IMPL_H

#include "base/hash.h"
#include "metadata/image/image.h"
#include "metadata/image/pending_reassignments.h"
#include "metadata/image/record.h"
#include "metadata/image/replica_eras.h"
#include "metadata/tier/tier_state.h"

/* A topic with its hash handles. `topic` is first, so the pointers are
 * convertible. */
struct topic_node {
    struct image_topic topic;
    bool stale; /* the dump being loaded has not listed this topic yet */
    UT_hash_handle by_name;
    UT_hash_handle by_id;
};

struct broker_node {
    struct image_broker broker;
    bool stale;
    UT_hash_handle hh;
};

/* The dynamic settings of one broker, or of all brokers (node -1). */
struct node_configs {
    node_id node;
    int n_configs;
    struct image_config *configs;
};

struct image_answer {
    struct uuid id;
    log_index index;
    uint8_t *answer;
    uint32_t size;
    UT_hash_handle hh; /* uthash iterates in insertion order */
};

struct image {
    log_index version, content_version;
    /* The last entry with a record that must reach a snapshot soon. */
    log_index urgent_version;
    struct uuid cluster;
    struct topic_node *by_name;
    struct topic_node *by_id;
    /* The live topics, followed by the deleted topics. */
    const struct image_topic **topics;
    int n_topics, n_deleted, topics_capacity;
    struct former_holder *holders; /* sorted by former name and topic id */
    int n_holders;
    struct broker_node *brokers_by_node;
    const struct image_broker **brokers; /* sorted by node */
    int n_brokers, brokers_capacity;
    struct node_configs *configs; /* sorted by node */
    int n_configs;
    struct image_resource *resources; /* sorted by scope and name */
    int n_resources;
    struct acls acls;
    struct audit audit;
    struct tokens tokens;
    struct link_set links;
    struct tier_state tier;
    struct registry_ownership registry;
    struct topic_uses uses;
    struct reassignments moves;
    bool loading;                /* a dump is being loaded */
    struct image_joined *joined; /* sorted by replica id */
    int n_joined;
    struct image_feature *features; /* sorted by name */
    int n_features;
    unsigned level;       /* the version of FEATURE_LEVEL */
    struct levels levels; /* the feature levels that this broker supports */
    uint64_t next_replica;
    struct replica_eras eras;
    uint64_t next_producer;
    struct image_answer *requests;
    size_t request_bytes;
};

/* ---- lookups, which return NULL if not found ----------------------------- */
struct broker_node *image_find_broker(const struct image *image, node_id node);
struct topic_node *image_find_topic(const struct image *image, const char *name,
                                    size_t n);
struct topic_node *image_find_topic_by_id(const struct image *image,
                                          const struct uuid *id);
struct node_configs *image_find_configs(const struct image *image,
                                        node_id node);
/* These functions return the index in a sorted array, or the insertion point if
 * *found is false. */
int image_config_place(const struct image_config *configs, int n,
                       struct text name, bool *found);
int image_resource_place(const struct image *image, enum config_scope scope,
                         struct text name, bool *found);
int image_feature_place(const struct image *image, struct text name,
                        bool *found);

/* topic_index.c. Unless the topic is deleted, its name must be free. */
void image_index_topic(struct image *image, struct topic_node *node);
void image_unindex_topic(struct image *image, struct topic_node *node);
void image_rename_topic(struct image *image, struct topic_node *node,
                        struct text name, const struct topic_history *history);

/* Clears everything except topics, brokers and moves. Loading a dump (a
 * serialized image) replaces the cleared parts as a whole. */
void image_clear_lists(struct image *image);
void image_configs_free(struct image_config *configs, int n);
void image_topic_free(struct topic_node *node);
void image_broker_free_texts(struct image_broker *broker);

/* image_invariants.c */
void image_check(const struct image *image);

#endif

/* A temporary table of a share group's topics, and which of their partitions
 * have delivery state. Built from the group's record and the metadata, without
 * topics that no longer exist. Runs on the group's shard. */
#ifndef COORDINATOR_SHARE_SHARE_TOPICS_H
#define COORDINATOR_SHARE_SHARE_TOPICS_H

#include "coordinator/roster/roster.h"

enum share_topic_phase {
    SHARE_TOPIC_NEW, /* not in the group's stored topic list */
    SHARE_TOPIC_KNOWN,
    SHARE_TOPIC_DELETING,
};

enum share_readiness {
    /* The partition was created after its topic became known. All its records
     * are new to the group, so it starts at offset 0 whatever
     * share.auto.offset.reset is. */
    SHARE_ADDED,
    SHARE_INITIALIZING,
    SHARE_INITIALIZED,
};

struct share_topic {
    const struct image_topic *topic;
    enum share_topic_phase phase;
    uint8_t *readiness; /* by partition; NULL unless SHARE_TOPIC_KNOWN */
    bool subscribed;
    /* Scratch fields for the caller's use. */
    int index;
    int *numbers; /* by partition */
    UT_hash_handle hh;
};

struct share_topics {
    const struct image *image;
    struct arena *arena;
    struct share_topic *table; /* uthash, by topic id */
    /* Total over the topics that are not SHARE_TOPIC_NEW. */
    int64_t n_partitions;
};

/* `r` may be NULL. */
void share_topics_load(struct share_topics *ts, struct arena *arena,
                       const struct image *image, const struct roster *r);
void share_topics_free(struct share_topics *ts);
/* Finds a topic, or adds it as new. Returns NULL if the topic is not in the
 * metadata. */
struct share_topic *share_topics_get(struct share_topics *ts,
                                     const struct uuid *id);
/* Like share_topics_get, but by name. Also marks the topic as subscribed. */
struct share_topic *share_topics_subscribe(struct share_topics *ts,
                                           struct wire_str name);
void share_topics_sort(struct share_topics *ts);
/* Moves a topic from SHARE_TOPIC_NEW to SHARE_TOPIC_KNOWN. Returns false if the
 * group would have too many partitions. */
bool share_topics_adopt(struct share_topics *ts, struct share_topic *t);
bool share_topic_is_ready(const struct share_topic *t, int32_t partition);
/* Writes the group's topic list record, even if it is unchanged. Topics that
 * can still be undeleted stay in it. */
void share_topics_put(const struct share_topics *ts, struct roster_draft *d);

#endif

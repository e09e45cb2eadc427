/* Topics that were renamed, or deleted with a grace period.
 *
 * Such a deleted topic is *stored*: it keeps its id and its replicas, but only
 * the functions below find it. Code that serves clients uses image_topic*, and
 * code that maintains replicas uses image_stored_topic*.
 *
 * Transactions and committed offsets refer to topics by name, so a topic
 * remembers its former names. Pure; any shard, on its own image. */
#ifndef METADATA_IMAGE_TOPIC_HISTORY_H
#define METADATA_IMAGE_TOPIC_HISTORY_H

#include "base/codec/fields.h"
#include "metadata/image/image.h"

/* Former names remembered per topic. A name is needed only until the
 * transactions that used it have ended. */
#define TOPIC_FORMER_NAMES_MAX 4

/* Times are the controller's wall clock. */
struct topic_history {
    char first_name[TOPIC_NAME_MAX + 1];
    int64_t changed_ms; /* time of the latest deletion, undeletion or rename */
    int64_t purge_ms; /* end of the grace period; 0: the topic is not deleted */
    int n_former;
    struct former_name {
        char name[TOPIC_NAME_MAX + 1];
        int64_t until_ms;
    } former[TOPIC_FORMER_NAMES_MAX]; /* newest first */
};

static inline bool topic_is_deleted(const struct image_topic *topic)
{
    return topic->history != NULL && topic->history->purge_ms != 0;
}

/* The topic's original name, which its partition directories keep after a
 * rename. */
static inline const char *topic_directory_name(const struct image_topic *topic)
{
    return topic->history != NULL ? topic->history->first_name : topic->name;
}

/* The history after a deletion (purge_ms > 0), an undeletion or a rename. */
struct topic_history topic_history_next(const struct image_topic *topic,
                                        int64_t now_ms, int64_t purge_ms);
void topic_history_put(struct buffer *b, const struct topic_history *history);
/* The caller frees the result, also if the reader has failed. */
struct topic_history *topic_history_get(struct reader *r);

const struct image_topic *image_stored_topic(const struct image *image,
                                             const struct uuid *id);
/* Lists the deleted topics, oldest deletion first, and returns their number. */
int image_deleted_topics(const struct image *image,
                         const struct image_topic *const **out);
/* Lists the live topics followed by the deleted topics, and returns their
 * number. */
int image_stored_topics(const struct image *image,
                        const struct image_topic *const **out);

struct former_holder {
    const struct image_topic *topic;
    const struct former_name *held;
};
/* Lists the stored topics that formerly had this name, sorted by id, and
 * returns their number. A listed topic may since have regained the name. */
int image_former_holders(const struct image *image, const char *name,
                         const struct former_holder **out);
/* Whether any stored topic has a former name. False in most clusters. */
bool image_has_former_names(const struct image *image);

#endif

/* Looks up one topic for a REST call, as the call's user. Runs on the call's
 * shard, one lookup per call at a time.
 *
 * A topic that was just created through another broker may not be known here
 * yet, so an unknown topic is looked up again with current metadata. */
#ifndef HTTP_RECORDS_TOPIC_H
#define HTTP_RECORDS_TOPIC_H

#include "http/call/call.h"
#include "schema/metadata.h"

struct rest_topic_lookup {
    struct wire_str name; /* null: look up by `id` */
    struct uuid id; /* with a name: the expected topic id, or zero for any */
    bool auto_create;
    /* A partition that the caller expects. If the topic lacks it, the lookup is
     * repeated with current metadata. */
    int32_t partition;
    /* The callback must check topic->error_code. The topic is valid until the
     * next lookup. */
    void (*done)(struct rest_call *call,
                 const struct metadata_response_topic *topic);
};
void rest_topic_find(struct rest_call *call,
                     const struct rest_topic_lookup *lookup);

/* Whether a partition's error is retriable, or comes from a leader that does
 * not know this existing topic yet. */
bool rest_topic_may_recover(const struct rest_call *call, const struct uuid *id,
                            int16_t code);
/* Maps an error for which rest_topic_may_recover returned true to one that does
 * not give HTTP status 404. */
int16_t rest_as_retriable(int16_t code);
/* For qsort and bsearch of structs that start with an int32_t partition. */
int rest_partition_order(const void *a, const void *b);

#endif

/* OffsetFetch, OffsetCommit and ListOffsets for a loaded consumer instance.
 * Lists are sorted by topic. Runs on the call's shard. */
#ifndef HTTP_CONFLUENT_GROUP_OFFSETS_H
#define HTTP_CONFLUENT_GROUP_OFFSETS_H

#include "http/call/kafka.h"
#include "http/confluent/instance_store.h"
#include "schema/list_offsets.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"

struct partition_selection {
    struct named_partition *list;
    int32_t n;
};
/* The assigned partitions that `wanted` accepts, with their positions. */
struct partition_selection consumer_select(
    struct consumer *c, bool (*wanted)(const struct instance_partition *p));

/* Sends a Kafka request for the consumer instance. The response is valid until
 * the instance is loaded again. */
void consumer_request(struct rest_call *call,
                      struct rest_kafka_options options);
void consumer_fetch_offsets(struct rest_call *call,
                            struct partition_selection partitions,
                            rest_kafka_done done);
void consumer_commit_offsets(struct rest_call *call,
                             struct partition_selection partitions,
                             rest_kafka_done done);
/* Sends ListOffsets for the partitions. Each partition's `offset` must be
 * REST_LATEST or REST_EARLIEST. */
void consumer_list_offsets(struct rest_call *call,
                           struct partition_selection partitions, bool retries,
                           rest_kafka_done done);

/* The first error of a response, or KAFKA_NONE. */
int16_t offset_fetch_error(const struct offset_fetch_response *response);
int16_t offset_commit_error(const struct offset_commit_response *response);

#endif

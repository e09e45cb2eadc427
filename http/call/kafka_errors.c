/* What each Kafka error means for an HTTP client. */
#include "http/call/kafka.h"

static const char denied[] =
    "The user is not authorized. Ask an administrator for an ACL.";
static const char no_leader[] =
    "A partition has no reachable leader. Try again.";
static const char no_coordinator[] =
    "The coordinator is not available. Try again.";
static const char few_replicas[] = "Too few replicas are in sync. Try again.";
static const char has_members[] =
    "The group has active members. Stop them first.";
static const char too_large[] =
    "A record is larger than the topic allows. Raise its max.message.bytes.";
static const char no_resource[] = "It does not exist. Check the name.";
static const char lost_producer[] =
    "The partition rejected the broker's producer id. Try again.";

static const struct meaning {
    enum kafka_error code;
    enum http_status status;
    const char *reason;
} meanings[] = {
    {KAFKA_NONE, HTTP_OK, "There is no error."},
    {KAFKA_TOPIC_AUTHORIZATION_FAILED, HTTP_FORBIDDEN, denied},
    {KAFKA_GROUP_AUTHORIZATION_FAILED, HTTP_FORBIDDEN, denied},
    {KAFKA_CLUSTER_AUTHORIZATION_FAILED, HTTP_FORBIDDEN, denied},
    {KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, HTTP_FORBIDDEN, denied},
    {KAFKA_TOPIC_DELETION_DISABLED, HTTP_FORBIDDEN,
     "Topic deletion is disabled. Set delete.topic.enable=true on the "
     "brokers."},
    {KAFKA_INVALID_TOPIC_EXCEPTION, HTTP_BAD_REQUEST,
     "The topic is internal, or its name is not valid. A name has 1 to 249 "
     "ASCII letters, digits, dots, underscores or hyphens."},
    {KAFKA_UNKNOWN_TOPIC_OR_PARTITION, HTTP_NOT_FOUND,
     "The topic or partition does not exist. Check the name and the partition "
     "count, or create the topic."},
    {KAFKA_UNKNOWN_TOPIC_ID, HTTP_NOT_FOUND,
     "The topic was deleted. If it was created again, start over without a "
     "cursor."},
    {KAFKA_GROUP_ID_NOT_FOUND, HTTP_NOT_FOUND, no_resource},
    {KAFKA_RESOURCE_NOT_FOUND, HTTP_NOT_FOUND, no_resource},
    {KAFKA_TRANSACTIONAL_ID_NOT_FOUND, HTTP_NOT_FOUND, no_resource},
    {KAFKA_INCONSISTENT_TOPIC_ID, HTTP_GONE,
     "The cursor belongs to another topic, or to a deleted topic of this name. "
     "Start without it."},
    {KAFKA_OFFSET_OUT_OF_RANGE, HTTP_CONFLICT,
     "The offset is beyond the end of the partition. Use a lower offset."},
    {KAFKA_TOPIC_ALREADY_EXISTS, HTTP_CONFLICT,
     "It already exists. Choose another name."},
    {KAFKA_REASSIGNMENT_IN_PROGRESS, HTTP_CONFLICT,
     "Replicas are being moved. Try again afterwards."},
    {KAFKA_NON_EMPTY_GROUP, HTTP_CONFLICT, has_members},
    {KAFKA_UNKNOWN_MEMBER_ID, HTTP_CONFLICT, has_members},
    {KAFKA_ILLEGAL_GENERATION, HTTP_CONFLICT, has_members},
    {KAFKA_STALE_MEMBER_EPOCH, HTTP_CONFLICT, has_members},
    {KAFKA_REBALANCE_IN_PROGRESS, HTTP_CONFLICT, has_members},
    {KAFKA_GROUP_SUBSCRIBED_TO_TOPIC, HTTP_CONFLICT, has_members},
    {KAFKA_MESSAGE_TOO_LARGE, HTTP_CONTENT_TOO_LARGE, too_large},
    {KAFKA_RECORD_LIST_TOO_LARGE, HTTP_CONTENT_TOO_LARGE, too_large},
    {KAFKA_OFFSET_METADATA_TOO_LARGE, HTTP_CONTENT_TOO_LARGE,
     "The metadata exceeds offset.metadata.max.bytes. Shorten it."},
    {KAFKA_THROTTLING_QUOTA_EXCEEDED, HTTP_TOO_MANY_REQUESTS,
     "The user is over a quota. Try again later."},
    {KAFKA_UNKNOWN_SERVER_ERROR, HTTP_INTERNAL_ERROR,
     "The broker failed unexpectedly. See its log."},
    {KAFKA_OPERATION_NOT_ATTEMPTED, HTTP_UNAVAILABLE,
     "It was not attempted, because an earlier part failed. Send it again "
     "after that part."},
    {KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER, HTTP_UNAVAILABLE, lost_producer},
    {KAFKA_INVALID_PRODUCER_EPOCH, HTTP_UNAVAILABLE, lost_producer},
    {KAFKA_UNKNOWN_PRODUCER_ID, HTTP_UNAVAILABLE, lost_producer},
    {KAFKA_LEADER_NOT_AVAILABLE, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_NOT_LEADER_OR_FOLLOWER, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_REPLICA_NOT_AVAILABLE, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_FENCED_LEADER_EPOCH, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_UNKNOWN_LEADER_EPOCH, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_OFFSET_NOT_AVAILABLE, HTTP_UNAVAILABLE, no_leader},
    {KAFKA_NOT_ENOUGH_REPLICAS, HTTP_UNAVAILABLE, few_replicas},
    {KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND, HTTP_UNAVAILABLE, few_replicas},
    {KAFKA_COORDINATOR_LOAD_IN_PROGRESS, HTTP_UNAVAILABLE, no_coordinator},
    {KAFKA_COORDINATOR_NOT_AVAILABLE, HTTP_UNAVAILABLE, no_coordinator},
    {KAFKA_NOT_COORDINATOR, HTTP_UNAVAILABLE, no_coordinator},
    {KAFKA_NOT_CONTROLLER, HTTP_UNAVAILABLE,
     "The cluster has no controller. Try again."},
    {KAFKA_BROKER_NOT_AVAILABLE, HTTP_UNAVAILABLE,
     "A broker is not available. Try again."},
    {KAFKA_NETWORK_EXCEPTION, HTTP_UNAVAILABLE,
     "A broker did not respond, so the outcome is unknown. Check it before you "
     "repeat a change."},
    {KAFKA_KAFKA_STORAGE_ERROR, HTTP_UNAVAILABLE,
     "A disk is full or has failed. Run `flotilla cluster health`."},
    {KAFKA_REQUEST_TIMED_OUT, HTTP_UNAVAILABLE,
     "The request timed out, so its outcome is unknown. Check it before you "
     "repeat a change."},
};

static struct meaning meaning_of(int16_t code)
{
    for (size_t i = 0; i < sizeof meanings / sizeof *meanings; i++) {
        if (meanings[i].code == code) {
            return meanings[i];
        }
    }
    return (struct meaning){.status = HTTP_BAD_REQUEST,
                            .reason = "The broker rejected the request."};
}

enum http_status rest_status_of(int16_t code)
{
    return meaning_of(code).status;
}

const char *rest_reason_of(int16_t code)
{
    return meaning_of(code).reason;
}

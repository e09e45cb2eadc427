#include "client/retry.h"

#include <sys/param.h>

#include "base/kafka_error.h"

bool error_is_retriable(int16_t error)
{
    switch (error) {
        case KAFKA_BROKER_NOT_AVAILABLE:
        case KAFKA_FENCED_LEADER_EPOCH:
        case KAFKA_KAFKA_STORAGE_ERROR:
        case KAFKA_LEADER_NOT_AVAILABLE:
        case KAFKA_NETWORK_EXCEPTION:
        case KAFKA_NOT_CONTROLLER:
        case KAFKA_NOT_ENOUGH_REPLICAS:
        case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
        case KAFKA_NOT_LEADER_OR_FOLLOWER:
        case KAFKA_OFFSET_NOT_AVAILABLE:
        case KAFKA_REPLICA_NOT_AVAILABLE:
        case KAFKA_REQUEST_TIMED_OUT:
        case KAFKA_UNKNOWN_LEADER_EPOCH:
            return true;
        default:
            return coordinator_error_passes(error);
    }
}

bool partition_error_is_retriable(int16_t error)
{
    return error_is_retriable(error) || error == KAFKA_UNKNOWN_TOPIC_ID ||
           error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

bool coordinator_error_passes(int16_t error)
{
    return error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE ||
           error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_CONCURRENT_TRANSACTIONS;
}

uint64_t retry_backoff_ms(uint32_t first_ms, uint32_t max_ms, unsigned attempt)
{
    uint64_t ms = (uint64_t)first_ms << MIN(attempt, 32);
    return MAX(first_ms, MIN(ms, max_ms));
}

#include "net/api/compatible_error.h"

#include "schema/apis.h"

static const struct {
    int16_t api_key;
    int16_t since; /* the first version whose clients all handle `error` */
    enum kafka_error error, instead;
} replacements[] = {
    {API_PRODUCE, 4, KAFKA_KAFKA_STORAGE_ERROR, KAFKA_NOT_LEADER_OR_FOLLOWER},
    {API_FETCH, 6, KAFKA_KAFKA_STORAGE_ERROR, KAFKA_NOT_LEADER_OR_FOLLOWER},
    {API_DELETE_TOPICS, 3, KAFKA_TOPIC_DELETION_DISABLED,
     KAFKA_INVALID_REQUEST},
    {API_TXN_OFFSET_COMMIT, 2, KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
     KAFKA_COORDINATOR_NOT_AVAILABLE},
    {API_TXN_OFFSET_COMMIT, 5, KAFKA_CONCURRENT_TRANSACTIONS,
     KAFKA_COORDINATOR_NOT_AVAILABLE},
};

int16_t api_compatible_error(const struct request *rq, enum kafka_error error)
{
    size_t n = sizeof replacements / sizeof *replacements;
    for (size_t i = 0; i < n && error != KAFKA_NONE; i++) {
        if (replacements[i].error == error &&
            replacements[i].api_key == rq->api_key &&
            rq->api_version < replacements[i].since) {
            return (int16_t)replacements[i].instead;
        }
    }
    return (int16_t)error;
}

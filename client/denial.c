#include "client/denial.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/kafka_error.h"
#include "schema/apis.h"

static const char *resource_of(int16_t code)
{
    switch (code) {
        case KAFKA_TOPIC_AUTHORIZATION_FAILED:
            return "topic";
        case KAFKA_GROUP_AUTHORIZATION_FAILED:
            return "group";
        case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
            return "cluster";
        case KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED:
            return "transactional id";
        default:
            return NULL;
    }
}

bool error_is_denial(int16_t code)
{
    return resource_of(code) != NULL;
}

static void keep_first(void *arg, int16_t code)
{
    int16_t *first = arg;
    if (*first == KAFKA_NONE && error_is_denial(code)) {
        *first = code;
    }
}

int16_t denial_find(int16_t api, int version, const void *response)
{
    int16_t first = KAFKA_NONE;
    codec_errors(codec_api_find(api)->response, response, version, keep_first,
                 &first);
    return first;
}

/* The operations that an API's handler checks, as `flotilla acl` names them. */
static const char *operations_of(int16_t api, int16_t code)
{
    bool of_topic = code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    switch (api) {
        case API_PRODUCE:
        case API_ADD_PARTITIONS_TO_TXN:
        case API_END_TXN:
        case API_INIT_PRODUCER_ID:
            return "`write`";
        case API_FETCH:
        case API_SHARE_FETCH:
        case API_SHARE_ACKNOWLEDGE:
        case API_SHARE_GROUP_HEARTBEAT:
        case API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE:
        case API_OFFSET_COMMIT:
        case API_LEAVE_GROUP:
        case API_ALTER_SHARE_GROUP_OFFSETS:
        case API_REDRIVE_SHARE_GROUP:
        case API_DESCRIBE_PRODUCERS:
        case API_REST_INSTANCE:
            return "`read`";
        case API_OFFSET_DELETE:
        case API_DELETE_SHARE_GROUP_OFFSETS:
            return of_topic ? "`read`" : "`delete`";
        case API_CREATE_TOPICS:
            return "`create`";
        case API_UNDELETE_TOPIC:
            return "`read` and `create`";
        case API_DELETE_TOPICS:
        case API_PURGE_TOPIC:
        case API_DELETE_RECORDS:
        case API_DELETE_GROUPS:
            return "`delete`";
        case API_CREATE_PARTITIONS:
        case API_CREATE_ACLS:
        case API_DELETE_ACLS:
        case API_ALTER_USER_SCRAM_CREDENTIALS:
        case API_ALTER_PARTITION_REASSIGNMENTS:
        case API_ALTER_REPLICA_LOG_DIRS:
        case API_ELECT_LEADERS:
        case API_SALVAGE_REPLICAS:
        case API_UPDATE_FEATURES:
        case API_UNREGISTER_BROKER:
        case API_UNREGISTER_CONTROLLER:
        case API_ADD_RAFT_VOTER:
        case API_REMOVE_RAFT_VOTER:
        case API_WRITE_TXN_MARKERS:
        case API_FREE_TIER:
        case API_ALTER_REGISTRY:
        case API_RESTORE_TOPICS:
        case API_RESTORE_RECORDS:
            return "`alter`";
        case API_DESCRIBE_CONFIGS:
        case API_DESCRIBE_BROKER_IMPACT:
        case API_DESCRIBE_CLIENT_QUOTAS:
        case API_LIST_CONFIG_RESOURCES:
            return "`describe-configs`";
        case API_ALTER_CONFIGS:
        case API_INCREMENTAL_ALTER_CONFIGS:
        case API_ALTER_CLIENT_QUOTAS:
        case API_ADOPT_TIER:
        case API_BALANCE_CLUSTER:
        case API_DRAIN_BROKER:
        case API_REPLACE_DISK:
            return "`alter-configs`";
        case API_DESCRIBE_AUDIT:
        case API_DESCRIBE_LINKS:
        case API_DESCRIBE_STATISTICS:
        case API_DESCRIBE_TOPIC_USAGE:
            return "`describe` and `describe-configs`";
        case API_ALTER_LINK:
        case API_RESTORE_SETTINGS:
            return "`alter` and `alter-configs`";
        case API_BACKUP_CATALOG:
        case API_BACKUP_OFFSETS:
        case API_HOLD_COMMITS:
        case API_VERIFY_TIER:
            return "`cluster-action`";
        default:
            return "`describe`";
    }
}

const char *denial_text(int16_t api, int16_t code, char out[DENIAL_TEXT_SIZE])
{
    ASSERT(error_is_denial(code));
    /* A producer id is denied on the cluster to a user who may write nowhere,
     * and usage to one who owns no topic. */
    bool any_topic = code == KAFKA_CLUSTER_AUTHORIZATION_FAILED &&
                     (api == API_INIT_PRODUCER_ID || api == API_PRODUCE ||
                      api == API_DESCRIBE_TOPIC_USAGE);
    snprintf(out, DENIAL_TEXT_SIZE, "%s on the %s", operations_of(api, code),
             any_topic ? "topic" : resource_of(code));
    return out;
}

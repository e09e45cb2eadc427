/* Which handler serves which API. What has no handler is not offered. */
#include "net/api/api.h"
#include "net/api/preview/audit_warnings.h"
#include "net/wire/request.h"
#include "net/quota/throttle.h"
#include "schema/apis.h"

static const struct {
    int16_t key;
    void (*handle)(struct request *rq);
} handlers[] = {
    {API_PRODUCE, api_produce},
    {API_FETCH, api_fetch},
    {API_LIST_OFFSETS, api_list_offsets},
    {API_METADATA, api_metadata},
    {API_OFFSET_COMMIT, api_offset_commit},
    {API_OFFSET_FETCH, api_offset_fetch},
    {API_FIND_COORDINATOR, api_find_coordinator},
    {API_JOIN_GROUP, api_join_group},
    {API_HEARTBEAT, api_heartbeat},
    {API_LEAVE_GROUP, api_leave_group},
    {API_SYNC_GROUP, api_sync_group},
    {API_DESCRIBE_GROUPS, api_describe_groups},
    {API_LIST_GROUPS, api_list_groups},
    {API_API_VERSIONS, api_api_versions},
    {API_CREATE_TOPICS, api_create_topics},
    {API_DELETE_TOPICS, api_delete_topics},
    {API_LIST_DELETED_TOPICS, api_list_deleted_topics},
    {API_UNDELETE_TOPIC, api_undelete_topic},
    {API_PURGE_TOPIC, api_purge_topic},
    {API_ALTER_REGISTRY, api_alter_registry},
    {API_INIT_PRODUCER_ID, api_init_producer_id},
    {API_OFFSET_FOR_LEADER_EPOCH, api_offset_for_leader_epoch},
    {API_DESCRIBE_CONFIGS, api_describe_configs},
    {API_ALTER_CONFIGS, api_alter_configs},
    {API_CREATE_PARTITIONS, api_create_partitions},
    {API_DELETE_GROUPS, api_delete_groups},
    {API_INCREMENTAL_ALTER_CONFIGS, api_incremental_alter_configs},
    {API_DESCRIBE_CLUSTER, api_describe_cluster},
    {API_SELECT_BROKER, api_select_broker},
    {API_DELETE_RECORDS, api_delete_records},
    {API_DESCRIBE_PRODUCERS, api_describe_producers},
    {API_DESCRIBE_STATISTICS, api_describe_statistics},
    {API_DESCRIBE_TOPIC_USAGE, api_describe_topic_usage},
    {API_BACKUP_CATALOG, api_backup_catalog},
    {API_HOLD_COMMITS, api_hold_commits},
    {API_BACKUP_OFFSETS, api_backup_offsets},
    {API_RESTORE_TOPICS, api_restore_topics},
    {API_RESTORE_RECORDS, api_restore_records},
    {API_RESTORE_SETTINGS, api_restore_settings},
    {API_REST_INSTANCE, api_rest_instance},
    {API_DESCRIBE_LOG_DIRS, api_describe_log_dirs},
    {API_ALTER_REPLICA_LOG_DIRS, api_alter_replica_log_dirs},
    {API_DESCRIBE_TOPIC_PARTITIONS, api_describe_topic_partitions},
    {API_LIST_CONFIG_RESOURCES, api_list_config_resources},
    {API_DESCRIBE_ACLS, api_describe_acls},
    {API_CREATE_ACLS, api_create_acls},
    {API_DELETE_ACLS, api_delete_acls},
    {API_DESCRIBE_QUORUM, api_describe_quorum},
    {API_ELECT_LEADERS, api_elect_leaders},
    {API_ALTER_PARTITION_REASSIGNMENTS, api_alter_partition_reassignments},
    {API_LIST_PARTITION_REASSIGNMENTS, api_list_partition_reassignments},
    {API_DESCRIBE_CLIENT_QUOTAS, api_describe_client_quotas},
    {API_ALTER_CLIENT_QUOTAS, api_alter_client_quotas},
    {API_OFFSET_DELETE, api_offset_delete},
    {API_SHARE_FETCH, api_share_fetch},
    {API_SHARE_ACKNOWLEDGE, api_share_acknowledge},
    {API_DESCRIBE_SHARE_STATE, api_describe_share_state},
    {API_REDRIVE_SHARE_GROUP, api_redrive_share_group},
    {API_DESCRIBE_USER_SCRAM_CREDENTIALS, api_describe_user_scram_credentials},
    {API_ALTER_USER_SCRAM_CREDENTIALS, api_alter_user_scram_credentials},
    {API_SASL_HANDSHAKE, api_sasl_handshake},
    {API_SASL_AUTHENTICATE, api_sasl_authenticate},
    {API_UNREGISTER_BROKER, api_unregister_broker},
    {API_UNREGISTER_CONTROLLER, api_unregister_controller},
    {API_ADD_RAFT_VOTER, api_add_raft_voter},
    {API_REMOVE_RAFT_VOTER, api_remove_raft_voter},
    {API_UPDATE_FEATURES, api_update_features},
    {API_ADD_PARTITIONS_TO_TXN, api_add_partitions_to_txn},
    {API_ADD_OFFSETS_TO_TXN, api_add_offsets_to_txn},
    {API_TXN_OFFSET_COMMIT, api_txn_offset_commit},
    {API_END_TXN, api_end_txn},
    {API_WRITE_TXN_MARKERS, api_write_txn_markers},
    {API_DESCRIBE_TRANSACTIONS, api_describe_transactions},
    {API_LIST_TRANSACTIONS, api_list_transactions},
    {API_CONSUMER_GROUP_HEARTBEAT, api_consumer_group_heartbeat},
    {API_CONSUMER_GROUP_DESCRIBE, api_consumer_group_describe},
    {API_SHARE_GROUP_HEARTBEAT, api_share_group_heartbeat},
    {API_SHARE_GROUP_DESCRIBE, api_share_group_describe},
    {API_DESCRIBE_SHARE_GROUP_OFFSETS, api_describe_share_group_offsets},
    {API_ALTER_SHARE_GROUP_OFFSETS, api_alter_share_group_offsets},
    {API_DELETE_SHARE_GROUP_OFFSETS, api_delete_share_group_offsets},
    {API_STREAMS_GROUP_HEARTBEAT, api_streams_group_heartbeat},
    {API_STREAMS_GROUP_DESCRIBE, api_streams_group_describe},
    {API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE,
     api_streams_group_topology_description_update},
    {API_EXPLAIN_GROUP, api_explain_group},
    {API_DESCRIBE_BROKER, api_describe_broker},
    {API_DESCRIBE_REPLICAS, api_describe_replicas},
    {API_SALVAGE_REPLICAS, api_salvage_replicas},
    {API_DESCRIBE_TIER, api_describe_tier},
    {API_LIST_GROUP_LAGS, api_list_group_lags},
    {API_DESCRIBE_BROKER_IMPACT, api_describe_broker_impact},
    {API_DRAIN_BROKER, api_drain_broker},
    {API_REPLACE_DISK, api_replace_disk},
    {API_BALANCE_CLUSTER, api_balance_cluster},
    {API_ADOPT_TIER, api_adopt_tier},
    {API_ALTER_LINK, api_alter_link},
    {API_DESCRIBE_LINKS, api_describe_links},
    {API_DESCRIBE_MIRRORS, api_describe_mirrors},
    {API_VERIFY_TIER, api_verify_tier},
    {API_FREE_TIER, api_free_tier},
    {API_CREATE_DELEGATION_TOKEN, api_create_delegation_token},
    {API_RENEW_DELEGATION_TOKEN, api_renew_delegation_token},
    {API_EXPIRE_DELEGATION_TOKEN, api_expire_delegation_token},
    {API_DESCRIBE_DELEGATION_TOKEN, api_describe_delegation_token},
    {API_DESCRIBE_AUDIT, api_describe_audit},
    {API_PREVIEW_CHANGES, api_preview_changes},
};

#define N_HANDLERS (sizeof handlers / sizeof handlers[0])

bool request_has_handler(int16_t api_key)
{
    for (size_t i = 0; i < N_HANDLERS; i++) {
        if (handlers[i].key == api_key) {
            return true;
        }
    }
    return false;
}

void request_dispatch(struct request *rq)
{
    for (size_t i = 0; i < N_HANDLERS; i++) {
        if (handlers[i].key == rq->api_key) {
            throttle_begin(rq);
            audit_warnings_handle(rq, handlers[i].handle);
            throttle_end(rq);
            return;
        }
    }
    request_close(rq, "unsupported API");
}

#include "net/preview/operations.h"

#include "base/assert.h"

static const struct preview_operation_info operations[PREVIEW_UNKNOWN] = {
    [PREVIEW_ALTER_TOPIC_CONFIG] = {"alter-topic-config", ACL_TOPIC,
                                    ACL_ALTER_CONFIGS, true},
    [PREVIEW_ALTER_GROUP_CONFIG] = {"alter-group-config", ACL_GROUP,
                                    ACL_ALTER_CONFIGS, false},
    [PREVIEW_ALTER_BROKER_CONFIG] = {"alter-broker-config", ACL_CLUSTER,
                                     ACL_ALTER_CONFIGS, false},
    [PREVIEW_ADD_PARTITIONS] = {"add-partitions", ACL_TOPIC, ACL_ALTER, true},
    [PREVIEW_SET_REPLICATION_FACTOR] = {"set-replication-factor", ACL_CLUSTER,
                                        ACL_ALTER, true},
    [PREVIEW_TRIM_TOPIC] = {"trim-topic", ACL_TOPIC, ACL_DELETE, true},
    [PREVIEW_DELETE_TOPIC] = {"delete-topic", ACL_TOPIC, ACL_DELETE, true},
    [PREVIEW_UNDELETE_TOPIC] = {"undelete-topic", ACL_TOPIC, ACL_READ, false},
    [PREVIEW_RESTORE_TOPIC] = {"restore-topic", ACL_CLUSTER, ACL_ALTER, false},
    [PREVIEW_DELETE_GROUP] = {"delete-group", ACL_GROUP, ACL_DELETE, false},
    [PREVIEW_RESET_OFFSETS] = {"reset-offsets", ACL_GROUP, ACL_READ, false},
    [PREVIEW_DELETE_OFFSETS] = {"delete-offsets", ACL_GROUP, ACL_DELETE, false},
    [PREVIEW_REDRIVE] = {"redrive", ACL_GROUP, ACL_READ, false},
    [PREVIEW_ADD_ACL] = {"add-acl", ACL_CLUSTER, ACL_ALTER, false},
    [PREVIEW_REMOVE_ACL] = {"remove-acl", ACL_CLUSTER, ACL_ALTER, false},
    [PREVIEW_DELETE_USER] = {"delete-user", ACL_CLUSTER, ACL_ALTER, false},
    [PREVIEW_DELETE_SCHEMA] = {"delete-schema", 0, 0, false},
    [PREVIEW_DRAIN_BROKER] = {"drain-broker", ACL_CLUSTER, ACL_ALTER_CONFIGS,
                              false},
    [PREVIEW_REPLACE_DISK] = {"replace-disk", ACL_CLUSTER, ACL_ALTER_CONFIGS,
                              false},
};

const struct preview_operation_info *preview_operation_info(
    enum preview_operation operation)
{
    ASSERT(operation < PREVIEW_UNKNOWN && operations[operation].name != NULL);
    return &operations[operation];
}

enum preview_operation preview_operation_find(struct wire_str name)
{
    enum preview_operation operation = 0;
    while (operation < PREVIEW_UNKNOWN &&
           !wire_str_is(name, operations[operation].name)) {
        operation++;
    }
    return operation;
}

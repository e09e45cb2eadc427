/* The operations that a preview knows. Constant. */
#ifndef NET_PREVIEW_OPERATIONS_H
#define NET_PREVIEW_OPERATIONS_H

#include "metadata/security/acl.h"

enum preview_operation {
    PREVIEW_ALTER_TOPIC_CONFIG,
    PREVIEW_ALTER_GROUP_CONFIG,
    PREVIEW_ALTER_BROKER_CONFIG,
    PREVIEW_ADD_PARTITIONS,
    PREVIEW_SET_REPLICATION_FACTOR,
    PREVIEW_TRIM_TOPIC,
    PREVIEW_DELETE_TOPIC,
    PREVIEW_UNDELETE_TOPIC,
    PREVIEW_RESTORE_TOPIC,
    PREVIEW_DELETE_GROUP,
    PREVIEW_RESET_OFFSETS,
    PREVIEW_DELETE_OFFSETS,
    PREVIEW_REDRIVE,
    PREVIEW_ADD_ACL,
    PREVIEW_REMOVE_ACL,
    PREVIEW_DELETE_USER,
    PREVIEW_DELETE_SCHEMA,
    PREVIEW_DRAIN_BROKER,
    PREVIEW_REPLACE_DISK,
    PREVIEW_UNKNOWN
};

struct preview_operation_info {
    const char *name; /* on the wire */
    /* The permission that it needs. A topic or group is the one that the change
     * names. Both are 0 if the schema registry decides. */
    enum acl_resource resource;
    enum acl_operation permission;
    bool needs_topic; /* the change names a topic that must exist */
};

const struct preview_operation_info *preview_operation_info(
    enum preview_operation operation);
enum preview_operation preview_operation_find(struct wire_str name);

#endif

/* How an audit event names an ACL. A failback looks for these texts in the
 * audit log of another cluster, so they must not change. */
#ifndef METADATA_SECURITY_AUDIT_ACL_H
#define METADATA_SECURITY_AUDIT_ACL_H

#define AUDIT_ACL_ADDED "add-acl"
#define AUDIT_ACL_REMOVED "remove-acl"
/* The format of an ACL event's resource. Arguments: the resource type, ":", the
 * name, and "*" for a prefix. The cluster has only the type. */
#define AUDIT_ACL_RESOURCE "%s%s%.*s%s"
/* The format of an ACL event's detail. Arguments: the permission, the
 * principal, the operation and the host. */
#define AUDIT_ACL_DETAIL "%s %.*s %s from %.*s"

#endif

/* The operations that a preview knows: the `preview` lines in net/schema.
 * Constant. */
#ifndef NET_PREVIEW_OPERATIONS_H
#define NET_PREVIEW_OPERATIONS_H

#include "metadata/security/acl.h"
#include "schema/previews.h"

#define PREVIEW_CONSTANT(constant, ...) constant,
enum preview_operation { PREVIEW_OPERATIONS(PREVIEW_CONSTANT) PREVIEW_UNKNOWN };
#undef PREVIEW_CONSTANT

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

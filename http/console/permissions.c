/* GET /v1/permission: whether the user may do something. Kafka's "authorized
 * operations" are not enough for the console's controls: they leave out
 * transactional ids, new topics, and whatever the user may not describe.
 * With every=1, it asks about all names of the resource type. */
#include "broker/shard/shard.h"
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "net/api/authorizer.h"
#include "net/front.h"

bool console_is_allowed(struct rest_call *call, struct acl_question q)
{
    const struct authorizer *authorizer = front_authorizer(call->shard->broker);
    const struct acls *acls = image_acls(call->shard->image);
    q.roles = rest_roles(call);
    if (q.resource == ACL_CLUSTER) {
        q.name = WIRE_STR(ACL_CLUSTER_NAME);
    }
    return authorizer == NULL ||
           (q.name.n < 0 ? authorizer_allows_any(authorizer, acls, &q)
                         : authorizer_allows(authorizer, acls, &q));
}

static bool is_allowed_on_all(struct rest_call *call, struct acl_question q)
{
    const struct authorizer *authorizer = front_authorizer(call->shard->broker);
    char name[ACL_TEXT_MAX + 2];
    q.roles = rest_roles(call);
    return authorizer == NULL ||
           !authorizer_find_denied(authorizer, image_acls(call->shard->image),
                                   q, name);
}

void console_get_permission(struct rest_call *call)
{
    int64_t operation = ACL_DESCRIBE, resource = ACL_CLUSTER, every = 0;
    if (!rest_query_is(call, "operation|resource_type|resource_name|every") ||
        !rest_query_int(call, "every", 0, 1, &every) ||
        !rest_query_int(call, "operation", ACL_READ, ACL_TWO_PHASE_COMMIT,
                        &operation) ||
        !rest_query_int(call, "resource_type", ACL_TOPIC, ACL_USER,
                        &resource)) {
        return;
    }
    struct acl_question q = {.user = wire_str_of(call->user),
                             .host = rest_identity_of(call).host,
                             .operation = (enum acl_operation)operation,
                             .resource = (enum acl_resource)resource,
                             .name = rest_query(call, "resource_name")};
    json_out_object(&call->out, NULL);
    json_out_bool(
        &call->out, "allowed",
        every ? is_allowed_on_all(call, q) : console_is_allowed(call, q));
    rest_respond_ok(call);
}

/* The controller's decisions on creating and deleting ACLs, with Kafka's
 * messages. */
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/security/roles.h"

/* Returns false if the ACL is rejected. */
static bool check_texts(const struct acl *acl,
                        struct metadata_topic_result *result)
{
    if (acl->name[0] == '\0' || acl->host[0] == '\0') {
        decide_refuse(result, KAFKA_INVALID_REQUEST, "%s should not be empty",
                      acl->name[0] == '\0' ? "Resource name" : "Host");
    } else if (acl->resource == ACL_CLUSTER &&
               strcmp(acl->name, ACL_CLUSTER_NAME) != 0) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "The only valid name for the CLUSTER resource "
                      "is " ACL_CLUSTER_NAME);
    } else if (strchr(acl->principal, ':') == NULL) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "Could not parse principal from `%.100s` (no colon is "
                      "present separating the principal type from the "
                      "principal name)",
                      acl->principal);
    } else if (strlen(acl->name) > ACL_TEXT_MAX ||
               strlen(acl->principal) > ACL_TEXT_MAX ||
               strlen(acl->host) > ACL_TEXT_MAX) {
        decide_refuse(result, KAFKA_INVALID_REQUEST,
                      "The resource name, principal and host of an ACL must "
                      "each be at most %d bytes.",
                      ACL_TEXT_MAX);
    }
    return result->error == KAFKA_NONE;
}

/* Returns false if the ACL is rejected. */
static bool check_membership(const struct decide *d, const struct acl *acl,
                             struct metadata_topic_result *result)
{
    const char *problem = membership_problem(acl);
    if (problem != NULL) {
        decide_refuse(result, KAFKA_INVALID_REQUEST, "%s", problem);
    } else if (acl_is_membership(acl) &&
               image_level(d->image) < LEVEL_ACL_ROLES) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                      "Roles are not available until the cluster upgrade is "
                      "finalized (flotilla cluster finalize).");
    }
    return result->error == KAFKA_NONE;
}

void decide_acls(struct decide *d, const struct change *change)
{
    const struct acls *acls = image_acls(d->image);
    for (int i = 0; i < change->n; i++) {
        const struct metadata_acl_change *c = &change->u.acls[i];
        struct metadata_topic_result *result = &d->answer.results[i];
        if (image_level(d->image) < LEVEL_ACLS) {
            decide_refuse(result, KAFKA_UNSUPPORTED_VERSION,
                          "ACLs are not available until the cluster upgrade is "
                          "finalized (flotilla cluster finalize).");
        } else if (!c->there && acls_have(acls, &c->acl)) {
            record_put_acl(decide_records(d), &c->acl, false);
        } else if (c->there && check_texts(&c->acl, result) &&
                   check_membership(d, &c->acl, result) &&
                   !acls_have(acls, &c->acl)) {
            if (acls->n + d->n_new_acls++ >= LIMIT_ACLS) {
                decide_refuse(result, KAFKA_POLICY_VIOLATION,
                              "Cannot create the ACL: the cluster has reached "
                              "its limit of %d ACLs. Delete unused ACLs.",
                              LIMIT_ACLS);
                continue;
            }
            record_put_acl(decide_records(d), &c->acl, true);
        }
    }
}

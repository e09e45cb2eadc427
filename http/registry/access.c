/* Authorizes the registry's requests with the ACLs of topics.
 *
 * A subject that names a topic has that topic's permissions. Any other subject
 * is shared: it counts as a topic resource with its own name. Serializers
 * register imports and record names there with only a topic's permissions, so
 * unless an ACL denies it, every user of a topic may read a shared subject, and
 * every producer may create one and add versions to those that it created. */
#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/call/kafka.h"
#include "http/registry/request.h"
#include "metadata/security/acl_names.h"
#include "net/api/authorizer.h"
#include "net/front.h"
#include "registry/store/schema.h"

static const struct authorizer *authorizer_of(const struct rest_call *call)
{
    return front_authorizer(call->shard->broker);
}

static struct acl_question topic_question(struct rest_call *call,
                                          enum acl_operation operation,
                                          struct wire_str name)
{
    return (struct acl_question){.user = wire_str_of(call->user),
                                 .roles = rest_roles(call),
                                 .host = call_of(call)->identity.host,
                                 .operation = operation,
                                 .resource = ACL_TOPIC,
                                 .name = name};
}

static bool is_allowed(const struct rest_call *call, struct acl_question q)
{
    return authorizer_of(call) == NULL ||
           authorizer_allows(authorizer_of(call),
                             image_acls(call->shard->image), &q);
}

static bool is_allowed_on_some_topic(struct rest_call *call,
                                     enum acl_operation operation)
{
    struct acl_question q = topic_question(call, operation, WIRE_NULL_STR);
    return authorizer_allows_any(authorizer_of(call),
                                 image_acls(call->shard->image), &q);
}

static bool uses_some_topic(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    if (!r->knows_topic_access) {
        r->knows_topic_access = true;
        r->has_topic_access = is_allowed_on_some_topic(call, ACL_READ) ||
                              is_allowed_on_some_topic(call, ACL_WRITE) ||
                              is_allowed_on_some_topic(call, ACL_DESCRIBE);
    }
    return r->has_topic_access;
}

struct wire_str registry_topic_of(struct rest_call *call,
                                  struct wire_str subject)
{
    const struct image *image = call->shard->image;
    struct wire_str certain = subject_topic(subject);
    struct wire_str topics[SUBJECT_TOPICS_MAX];
    int n = certain.n > 0 ? 0 : subject_possible_topics(subject, topics);
    for (int i = 0; i < n; i++) {
        if (image_topic(image, topics[i].p, (size_t)topics[i].n) != NULL) {
            return topics[i];
        }
    }
    /* Subjects are registered before their topic exists, and outlive it. */
    for (int i = 0; i < n; i++) {
        struct acl_question q = topic_question(call, ACL_DESCRIBE, topics[i]);
        if (acls_name_resource(image_acls(image), &q)) {
            return topics[i];
        }
    }
    return certain;
}

static bool is_denied(const struct rest_call *call,
                      const struct acl_question *q)
{
    const struct acl *by = acls_decide(image_acls(call->shard->image), q).by;
    return by != NULL && by->permission == ACL_DENY;
}

/* A subject that only possibly names a topic keeps the denials of its own name.
 */
static struct acl_question subject_question(struct rest_call *call,
                                            enum acl_operation operation,
                                            struct wire_str subject)
{
    struct wire_str topic = registry_topic_of(call, subject);
    struct acl_question own =
        topic_question(call, operation, subject_name(subject));
    return topic.n <= 0 ||
                   (subject_topic(subject).n <= 0 && is_denied(call, &own))
               ? own
               : topic_question(call, operation, topic);
}

/* Whether the subject is shared, and no ACL denies the operation on it. */
static bool is_open(const struct rest_call *call, struct wire_str subject,
                    const struct acl_question *q)
{
    return wire_str_equal(q->name, subject_name(subject)) &&
           !is_denied(call, q);
}

static bool deny(struct rest_call *call, struct acl_question q)
{
    return REGISTRY_FAIL(call, REGISTRY_DENIED,
                         "User %s is not authorized: this request needs the "
                         "permission `%s` on %s:%.*s.",
                         call->user, acl_word(acl_operations, (int)q.operation),
                         acl_word(acl_resources, (int)q.resource),
                         REGISTRY_STR(q.name));
}

/* ---- reads --------------------------------------------------------------- */
static bool may_read(struct rest_call *call, struct wire_str subject,
                     bool has_read_a_topic)
{
    if (authorizer_of(call) == NULL) {
        return true;
    }
    struct acl_question q = subject_question(call, ACL_DESCRIBE, subject);
    return is_allowed(call, q) || (is_open(call, subject, &q) &&
                                   (has_read_a_topic || uses_some_topic(call)));
}

bool registry_may_read(struct rest_call *call, struct wire_str subject)
{
    return may_read(call, subject, false);
}

bool registry_consumer_may_read(struct rest_call *call, struct wire_str subject)
{
    return may_read(call, subject, true);
}

bool registry_check_read(struct rest_call *call, struct wire_str subject)
{
    return registry_may_read(call, subject) ||
           deny(call, subject_question(call, ACL_DESCRIBE, subject));
}

/* Reads the references exactly as the store does, which rejects a bad list. */
static void read_references(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    struct version_fields fields;
    struct registry_schema schema = {0};
    version_fields_read(call->json, &fields, NULL);
    if (json_in_count(fields.references) <= LIMIT_SCHEMA_REFERENCES &&
        registry_references_read(fields.references, &call->arena, &schema)) {
        r->references = schema.references;
        r->n_references = schema.n_references;
    }
}

static void check_references(struct rest_call *call)
{
    const struct registry_request *r = request_of(call);
    for (int32_t i = 0; i < r->n_references; i++) {
        if (!registry_check_read(call, r->references[i].subject)) {
            return;
        }
    }
    r->after_references(call);
}

void registry_check_references(struct rest_call *call, rest_step next)
{
    request_of(call)->after_references = next;
    if (authorizer_of(call) == NULL) {
        next(call);
    } else {
        rest_work(call, call->body.size, read_references, check_references);
    }
}

/* ---- writes -------------------------------------------------------------- */
static struct acl_question cluster_question(struct rest_call *call,
                                            enum acl_operation operation)
{
    struct acl_question q =
        topic_question(call, operation, WIRE_STR(ACL_CLUSTER_NAME));
    q.resource = ACL_CLUSTER;
    return q;
}

bool registry_check_cluster(struct rest_call *call,
                            enum acl_operation operation)
{
    struct acl_question q = cluster_question(call, operation);
    return is_allowed(call, q) || deny(call, q);
}

bool registry_check(struct rest_call *call, enum acl_operation operation)
{
    struct wire_str subject = request_of(call)->subject;
    struct acl_question q = subject_name(subject).n > 0
                                ? subject_question(call, operation, subject)
                                : cluster_question(call, operation);
    return is_allowed(call, q) || deny(call, q);
}

bool registry_check_register(struct rest_call *call,
                             struct registry_write *write)
{
    struct acl_question q = subject_question(call, ACL_WRITE, write->subject);
    /* An import can use up the ids of all tenants. */
    write->deny_import = !is_allowed(call, cluster_question(call, ACL_ALTER));
    if (is_allowed(call, q)) {
        return true;
    }
    write->creator = call->user;
    return (is_open(call, write->subject, &q) &&
            is_allowed_on_some_topic(call, ACL_WRITE) &&
            registry_may_read(call, write->subject)) ||
           deny(call, q);
}

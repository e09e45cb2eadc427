/* POST /v1/risks and /v1/risks/acl judge facts that the client has collected.
 * They remain for programs written against release 0.5.0. The console uses
 * /v1/admin/preview_changes. */
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "http/console/message_json.h"
#include "metadata/risk/risk.h"
#include "net/api/security/acl_wire.h"

#define ACL_VERSION 3
/* The limit of each list. The rule's work grows faster than the list. */
#define ITEMS_MAX 10000

static bool read_list(struct rest_call *call, const char *name,
                      struct json_in *out)
{
    call->item.list = NULL;
    if (!rest_field(call, call->json, name, REST_OPTIONAL, JSON_IN_ARRAY,
                    out)) {
        return false;
    }
    if (json_in_count(*out) > ITEMS_MAX) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The list %s is too long: the limit is %d entries.", name,
                  ITEMS_MAX);
        return false;
    }
    call->item.list = name;
    call->item.index = 0;
    return true;
}

static bool read_settings(struct rest_call *call, const char *name,
                          struct risk_settings *s)
{
    struct json_in list = {0}, item = {0};
    if (!read_list(call, name, &list)) {
        return false;
    }
    for (; json_in_next(list, NULL, &item); call->item.index++) {
        struct wire_str key, value = WIRE_NULL_STR;
        int64_t source;
        if (!rest_fields_are(call, item, "name|value|source") ||
            !rest_field_str(call, item, "name", REST_REQUIRED, &key) ||
            !rest_field_str(call, item, "value", REST_OPTIONAL, &value) ||
            !rest_field_int(call, item, "source", REST_REQUIRED, 0, INT8_MAX,
                            &source)) {
            return false;
        }
        if (risk_source_of((int)source) != RISK_SOURCES) {
            risk_settings_set(s, risk_source_of((int)source), key.p, value.p,
                              &call->arena);
        }
    }
    return true;
}

static bool read_jobs(struct rest_call *call, struct risk_jobs **jobs,
                      size_t *n)
{
    struct json_in list = {0}, item = {0};
    if (!read_list(call, "jobs", &list)) {
        return false;
    }
    *jobs = REST_NEW(call, struct risk_jobs, json_in_count(list));
    for (*n = 0; json_in_next(list, NULL, &item); call->item.index++) {
        struct risk_jobs *j = &(*jobs)[(*n)++];
        struct wire_str group, topic;
        j->cut = INT64_MAX;
        if (!rest_fields_are(call, item,
                             "group|topic|start_offset|waiting|cut") ||
            !rest_field_str(call, item, "group", REST_REQUIRED, &group) ||
            !rest_field_str(call, item, "topic", REST_REQUIRED, &topic) ||
            !rest_field_int(call, item, "start_offset", REST_REQUIRED, 0,
                            INT64_MAX, &j->start_offset) ||
            !rest_field_int(call, item, "waiting", REST_REQUIRED, 0, INT64_MAX,
                            &j->pending) ||
            !rest_field_int(call, item, "cut", REST_OPTIONAL, 0, INT64_MAX,
                            &j->cut)) {
            return false;
        }
        j->group = group.p;
        j->topic = topic.p;
    }
    return true;
}

/* The list names the ordered share groups of a topic that gets more
 * partitions. */
static bool assess_new_partitions(struct rest_call *call, struct risks *risks)
{
    struct json_in list = {0}, item = {0};
    if (!read_list(call, "moved_keys", &list)) {
        return false;
    }
    for (; json_in_next(list, NULL, &item); call->item.index++) {
        struct wire_str group;
        if (!rest_fields_are(call, item, "group") ||
            !rest_field_str(call, item, "group", REST_REQUIRED, &group)) {
            return false;
        }
        risk_of_new_partitions(risks, group.p);
    }
    return true;
}

void console_write_risks(struct json_out *o, const struct risks *risks)
{
    json_out_array(o, "risks");
    for (const struct risk *r = risks->first; r != NULL; r = r->next) {
        json_out_object(o, NULL);
        json_out_text(o, "kind", risk_kind_name(r->kind));
        json_out_text(o, "key", r->key);
        json_out_text(o, "message", r->message);
        json_out_end(o);
    }
}

static void write_risks(struct rest_call *call, const struct risks *risks)
{
    json_out_object(&call->out, NULL);
    console_write_risks(&call->out, risks);
}

static void assess(struct rest_call *call)
{
    struct risks risks = {.arena = &call->arena};
    struct risk_settings before = {0};
    struct risk_jobs *jobs;
    size_t n_jobs;
    if (!rest_fields_are(call, call->json,
                         "settings|changes|any_topic|jobs|moved_keys") ||
        !rest_field_bool(call, call->json, "any_topic", &before.any_topic) ||
        !read_settings(call, "settings", &before)) {
        return;
    }
    struct risk_settings after = before;
    if (!read_settings(call, "changes", &after) ||
        !read_jobs(call, &jobs, &n_jobs) ||
        !assess_new_partitions(call, &risks)) {
        return;
    }
    risk_of_settings(&risks, &before, &after);
    if (risks.jobs_key != NULL ||
        !json_in_is_set(json_in_get(call->json, "changes"))) {
        risk_of_jobs(&risks, jobs, n_jobs);
    }
    write_risks(call, &risks);
}

void console_post_risks(struct rest_call *call)
{
    rest_work(call, call->body.size, assess, rest_respond_ok);
}

/* ---- POST /v1/risks/acl: the removal of one ACL -------------------------- */
static bool is_same(const struct acl *a, const struct acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern &&
           a->operation == b->operation && a->permission == b->permission &&
           strcmp(a->name, b->name) == 0 &&
           strcmp(a->principal, b->principal) == 0 &&
           strcmp(a->host, b->host) == 0;
}

static void assess_removal(const struct rest_call *call, const struct acl *acl,
                           struct risks *risks)
{
    const struct acls *all = image_acls(call->shard->image);
    bool open = broker_config_bool(broker_static_config(call->shard->broker),
                                   "allow.everyone.if.no.acl.found");
    /* It borrows the strings of the image. */
    struct acls remaining = {.capacity = open ? all->n : 0};
    remaining.list = mem_alloc((size_t)remaining.capacity * sizeof *acl + 1);
    for (int i = 0; i < remaining.capacity; i++) {
        if (!is_same(&all->list[i], acl)) {
            remaining.list[remaining.n++] = all->list[i];
        }
    }
    const char *named = image_level(call->shard->image) >= LEVEL_ACL_ROLES
                            ? risk_role_named_by(acl)
                            : NULL;
    const struct risk_role role =
        named != NULL ? risk_role_of(all, named) : (struct risk_role){0};
    risk_of_acl_removal(risks, acl, named != NULL ? &role : NULL,
                        open ? &remaining : NULL);
    mem_free(remaining.list);
}

static void assess_acl(struct rest_call *call)
{
    struct risks risks = {.arena = &call->arena};
    if (!console_is_allowed(
            call, (struct acl_question){.user = wire_str_of(call->user),
                                        .host = rest_identity_of(call).host,
                                        .operation = ACL_DESCRIBE,
                                        .resource = ACL_CLUSTER})) {
        (void)rest_failed(call, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                          WIRE_NULL_STR, "list the ACLs");
        return;
    }
    if (call->state != NULL) {
        assess_removal(call, call->state, &risks);
    }
    write_risks(call, &risks);
    rest_respond_ok(call);
}

static void read_acl(struct rest_call *call)
{
    const char *why = NULL;
    const struct create_acls_request *in =
        message_from_json(&create_acls_request_message, ACL_VERSION, call->json,
                          &call->arena, &why);
    if (in != NULL && in->n_creations > 0) {
        why = in->n_creations == 1 ? acl_wire_error(in->creations)
                                   : "expected at most one entry in creations";
    }
    if (in == NULL || why != NULL) {
        rest_fail(call, HTTP_BAD_REQUEST, "Invalid ACL: %s", why);
        return;
    }
    if (in->n_creations > 0) {
        const struct acl acl = acl_from_wire(in->creations, &call->arena);
        call->state = arena_copy(&call->arena, &acl, sizeof acl);
    }
}

void console_post_acl_risks(struct rest_call *call)
{
    rest_work(call, call->body.size, read_acl, assess_acl);
}

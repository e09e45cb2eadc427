/* /v1/acls and /v1/roles: ACLs and the members of roles, with the command
 * line's input rules and warnings. */
#include "broker/shard/shard.h"
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "http/console/message_json.h"
#include "metadata/security/acl_input.h"
#include "metadata/security/roles.h"
#include "net/api/security/acl_wire.h"

#define VERSION 3
#define NO_ROLES                                                      \
    "Roles are not available until the cluster upgrade is finalized " \
    "(flotilla cluster finalize)."

struct acls_call {
    bool has_roles; /* a worker cannot read the image */
    struct describe_acls_response listed;
    struct create_acls_request *creations;
};

static struct acls_call *begin(struct rest_call *call)
{
    struct acls_call *c = call->state = REST_NEW(call, struct acls_call, 1);
    c->has_roles = image_level(call->shard->image) >= LEVEL_ACL_ROLES;
    return c;
}

static void write_member(struct rest_call *call, const struct acl *acl)
{
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_text(o, "role", membership_role(acl));
    json_out_text(o, "member", acl->principal);
    json_out_text(o, "warning", acl_warning(acl, &call->arena));
}

static void write_acl(struct rest_call *call, const struct acl *acl)
{
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_text(o, "principal", acl->principal);
    json_out_text(o, "host", acl->host);
    json_out_int(o, "permission_type", acl->permission);
    json_out_int(o, "operation", acl->operation);
    json_out_int(o, "resource_type", acl->resource);
    json_out_text(o, "resource_name", acl->name);
    json_out_int(o, "resource_pattern_type", acl->pattern);
    json_out_text(o, "warning", acl_warning(acl, &call->arena));
    json_out_end(o);
}

/* ---- listing ------------------------------------------------------------- */
/* Without roles, an ACL that looks like a membership is listed as an ACL. It
 * must be deleted before the upgrade can be finalized. */
static bool is_member(const struct rest_call *call, const struct acl *acl)
{
    const struct acls_call *c = call->state;
    return c->has_roles && acl_is_membership(acl);
}

static void list_acl(void *call, const struct acl *acl)
{
    if (!is_member(call, acl)) {
        write_acl(call, acl);
    }
}

static void list_member(void *arg, const struct acl *acl)
{
    struct rest_call *call = arg;
    if (is_member(call, acl)) {
        write_member(call, acl);
        json_out_end(&call->out);
    }
}

static void write_described(struct rest_call *call)
{
    const struct acls_call *c = call->state;
    json_out_object(&call->out, NULL);
    json_out_bool(&call->out, "has_roles", c->has_roles);
    json_out_array(&call->out, "acls");
    acl_each_described(&c->listed, &call->arena, list_acl, call);
    json_out_end(&call->out);
    json_out_array(&call->out, "members");
    acl_each_described(&c->listed, &call->arena, list_member, call);
}

static void on_described(struct rest_call *call, const void *response)
{
    const struct describe_acls_response *r = response;
    if (!rest_failed(call, r->error_code, r->error_message, "list the ACLs")) {
        begin(call)->listed = *r;
        rest_work(call, call->arena.used * CONSOLE_JSON_EXPANSION,
                  write_described, rest_respond_ok);
    }
}

void console_get_acls(struct rest_call *call)
{
    const struct describe_acls_request in = acl_describe_request(NULL);
    rest_kafka(call, API_DESCRIBE_ACLS, VERSION, &in, on_described);
}

/* ---- creating ------------------------------------------------------------ */
static void on_created(struct rest_call *call, const void *response)
{
    const struct create_acls_response *r = response;
    for (int32_t i = 0; i < r->n_results; i++) {
        if (rest_failed(call, r->results[i].error_code,
                        r->results[i].error_message, "create ACL %d of %d",
                        i + 1, r->n_results)) {
            return;
        }
    }
    rest_respond_ok(call);
}

static void create(struct rest_call *call)
{
    const struct acls_call *c = call->state;
    rest_kafka(call, API_CREATE_ACLS, VERSION, c->creations, on_created);
}

static void read_creations(struct rest_call *call)
{
    const char *why = NULL;
    struct acls_call *c = call->state;
    struct create_acls_request *in = c->creations = message_from_json(
        &create_acls_request_message, VERSION, call->json, &call->arena, &why);
    if (in == NULL) {
        rest_fail(call, HTTP_BAD_REQUEST, "Invalid ACLs: %s.", why);
        return;
    }
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "acls");
    for (int32_t i = 0; i < in->n_creations; i++) {
        struct acl acl = acl_from_wire(&in->creations[i], &call->arena);
        why = acl_wire_error(&in->creations[i]);
        why = why != NULL ? why : acl_input_read(&acl, &call->arena);
        if (why == NULL && !c->has_roles &&
            principal_name(acl.principal, PRINCIPAL_ROLE) != NULL) {
            why = NO_ROLES;
        }
        if (why != NULL) {
            rest_fail(call, HTTP_BAD_REQUEST, "%s", why);
            return;
        }
        in->creations[i] = acl_to_wire(&acl);
        write_acl(call, &acl);
    }
}

static void on_added(struct rest_call *call, const void *response)
{
    const struct create_acls_response *r = response;
    if (r->n_results == 0 ||
        !rest_failed(call, r->results->error_code, r->results->error_message,
                     "add the member")) {
        rest_respond_ok(call);
    }
}

static void add_member(struct rest_call *call)
{
    const struct acls_call *c = call->state;
    rest_kafka(call, API_CREATE_ACLS, VERSION, c->creations, on_added);
}

static void read_member(struct rest_call *call)
{
    struct acls_call *c = call->state;
    struct wire_str role, member;
    struct acl acl;
    if (!rest_fields_are(call, call->json, "role|member") ||
        !rest_field_str(call, call->json, "role", REST_REQUIRED, &role) ||
        !rest_field_str(call, call->json, "member", REST_REQUIRED, &member)) {
        return;
    }
    const char *why =
        c->has_roles ? acl_input_member(role.p, member.p, &acl, &call->arena)
                     : NO_ROLES;
    if (why != NULL) {
        rest_fail(call, HTTP_BAD_REQUEST, "%s", why);
        return;
    }
    const struct create_acls_request_creation creation = acl_to_wire(&acl);
    c->creations = REST_NEW(call, struct create_acls_request, 1);
    c->creations->creations =
        arena_copy(&call->arena, &creation, sizeof creation);
    c->creations->n_creations = 1;
    write_member(call, &acl);
}

static void post(struct rest_call *call, void (*read)(struct rest_call *call),
                 void (*send)(struct rest_call *call))
{
    int validate_only = 0;
    if (rest_query_is(call, "validate_only") &&
        rest_query_choice(call, "validate_only", "false|true",
                          &validate_only)) {
        (void)begin(call);
        rest_work(call, call->body.size, read,
                  validate_only ? rest_respond_ok : send);
    }
}

void console_post_acls(struct rest_call *call)
{
    post(call, read_creations, create);
}

void console_post_roles(struct rest_call *call)
{
    post(call, read_member, add_member);
}

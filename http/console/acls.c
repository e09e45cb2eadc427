/* /v1/acls: ACLs with the command line's input rules and warnings. */
#include "http/call/kafka.h"
#include "http/console/console_impl.h"
#include "http/console/message_json.h"
#include "metadata/security/acl_input.h"
#include "net/api/security/acl_wire.h"

#define VERSION 3

static void write_acl(void *arg, const struct acl *acl)
{
    struct rest_call *call = arg;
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

static void write_described(struct rest_call *call)
{
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "acls");
    acl_each_described(call->state, &call->arena, write_acl, call);
}

static void on_described(struct rest_call *call, const void *response)
{
    const struct describe_acls_response *r = response;
    if (!rest_failed(call, r->error_code, r->error_message, "list the ACLs")) {
        call->state = arena_copy(&call->arena, r, sizeof *r);
        rest_work(call, call->arena.used * CONSOLE_JSON_EXPANSION,
                  write_described, rest_respond_ok);
    }
}

void console_get_acls(struct rest_call *call)
{
    const struct describe_acls_request in = acl_describe_request(NULL);
    rest_kafka(call, API_DESCRIBE_ACLS, VERSION, &in, on_described);
}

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
    rest_kafka(call, API_CREATE_ACLS, VERSION, call->state, on_created);
}

static void read_creations(struct rest_call *call)
{
    const char *why = NULL;
    struct create_acls_request *in = call->state = message_from_json(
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
        if (why != NULL) {
            rest_fail(call, HTTP_BAD_REQUEST, "%s", why);
            return;
        }
        in->creations[i] = acl_to_wire(&acl);
        write_acl(call, &acl);
    }
}

void console_post_acls(struct rest_call *call)
{
    int validate_only = 0;
    if (rest_query_is(call, "validate_only") &&
        rest_query_choice(call, "validate_only", "false|true",
                          &validate_only)) {
        rest_work(call, call->body.size, read_creations,
                  validate_only ? rest_respond_ok : create);
    }
}

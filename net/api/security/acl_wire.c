#include "net/api/security/acl_wire.h"

static bool has_nul(struct wire_str s)
{
    return s.n > 0 && memchr(s.p, '\0', (size_t)s.n) != NULL;
}

static struct acl codes_of(const struct create_acls_request_creation *in)
{
    return (struct acl){.resource = (uint8_t)in->resource_type,
                        .pattern = (uint8_t)in->resource_pattern_type,
                        .operation = (uint8_t)in->operation,
                        .permission = (uint8_t)in->permission_type};
}

const char *acl_wire_error(const struct create_acls_request_creation *in)
{
    const struct acl acl = codes_of(in);
    if (!acl_is_whole(&acl) || has_nul(in->resource_name) ||
        has_nul(in->principal) || has_nul(in->host)) {
        return "Invalid ACL: it has a value that is valid only in a filter, "
               "such as ANY or MATCH, or a string with a NUL character.";
    }
    return NULL;
}

static char *copy(struct wire_str s, struct arena *a)
{
    return arena_printf(a, "%.*s", s.n, s.n > 0 ? s.p : "");
}

struct acl acl_from_wire(const struct create_acls_request_creation *in,
                         struct arena *a)
{
    struct acl acl = codes_of(in);
    acl.name = copy(in->resource_name, a);
    acl.principal = copy(in->principal, a);
    acl.host = copy(in->host, a);
    return acl;
}

struct create_acls_request_creation acl_to_wire(const struct acl *acl)
{
    return (struct create_acls_request_creation){
        .resource_type = (int8_t)acl->resource,
        .resource_name = wire_str_of(acl->name),
        .resource_pattern_type = (int8_t)acl->pattern,
        .principal = wire_str_of(acl->principal),
        .host = wire_str_of(acl->host),
        .operation = (int8_t)acl->operation,
        .permission_type = (int8_t)acl->permission};
}

struct delete_acls_request_filter acl_exact_filter(const struct acl *acl)
{
    return (struct delete_acls_request_filter){
        .resource_type_filter = (int8_t)acl->resource,
        .resource_name_filter = wire_str_of(acl->name),
        .pattern_type_filter = (int8_t)acl->pattern,
        .principal_filter = wire_str_of(acl->principal),
        .host_filter = wire_str_of(acl->host),
        .operation = (int8_t)acl->operation,
        .permission_type = (int8_t)acl->permission};
}

struct describe_acls_request acl_describe_request(const char *principal)
{
    return (struct describe_acls_request){
        .resource_type_filter = ACL_RESOURCE_ANY,
        .resource_name_filter = WIRE_NULL_STR,
        .pattern_type_filter = ACL_PATTERN_ANY,
        .principal_filter = wire_str_of(principal),
        .host_filter = WIRE_NULL_STR,
        .operation = ACL_OPERATION_ANY,
        .permission_type = ACL_PERMISSION_ANY};
}

void acl_each_described(const struct describe_acls_response *r, struct arena *a,
                        void (*visit)(void *arg, const struct acl *acl),
                        void *arg)
{
    for (int i = 0; i < r->n_resources; i++) {
        const struct describe_acls_response_resource *of = &r->resources[i];
        for (int k = 0; k < of->n_acls; k++) {
            const struct create_acls_request_creation in = {
                .resource_type = of->resource_type,
                .resource_name = of->resource_name,
                .resource_pattern_type = of->pattern_type,
                .principal = of->acls[k].principal,
                .host = of->acls[k].host,
                .operation = of->acls[k].operation,
                .permission_type = of->acls[k].permission_type};
            const struct acl acl = acl_from_wire(&in, a);
            visit(arg, &acl);
        }
    }
}

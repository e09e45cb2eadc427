#include "http/console/console_impl.h"
#include "http/decode/external.h"

static void get_settings(struct rest_call *call)
{
    json_out_object(&call->out, NULL);
    json_out_text(&call->out, "cluster_name",
                  rest_setting(call, "console.cluster.name"));
    json_out_bool(&call->out, "schema_registry",
                  external_registry_is_configured(call));
    rest_respond(call, HTTP_OK);
}

static const struct rest_route routes[] = {
    {"GET", "/", console_get_index, REST_PUBLIC},
    {"GET", "/assets/{name}", console_get_asset, REST_PUBLIC},
    {"GET", "/v1/console", get_settings, 0},
    {"GET", "/v1/console/openapi.json", console_get_openapi, REST_PUBLIC},
    {"POST", "/v1/admin/{api}", console_post_admin, 0},
    {"GET", "/v1/acls", console_get_acls, REST_NO_QUERY},
    {"POST", "/v1/acls", console_post_acls, 0},
    {"POST", "/v1/roles", console_post_roles, 0},
    {"POST", "/v1/risks", console_post_risks, REST_NO_QUERY},
    {"POST", "/v1/risks/acl", console_post_acl_risks, REST_NO_QUERY},
    {"POST", "/v1/groups/{group}/redrive", console_post_redrive, REST_NO_QUERY},
    {"GET", "/v1/permission", console_get_permission, 0},
    {"GET", "/v1/schemas/ids/{id}", console_get_schema, 0},
    {"GET", "/v1/schemas/subjects/{subject}/versions/{version}",
     console_get_subject_version, 0},
    {0},
};

const struct rest_api console_api = {.routes = routes};

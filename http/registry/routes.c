/* The table of routes, the shape of errors, and the smallest routes. */
#include "http/registry/routes.h"

#include "base/release.h"
#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/registry/request.h"
#include "registry/store/settings.h"

/* ---- prefixes ------------------------------------------------------------ */
static size_t prefix_size(struct http_text path, const char *prefix)
{
    size_t n = strlen(prefix);
    bool has = path.n >= n && memcmp(path.p, prefix, n) == 0 &&
               (path.n == n || path.p[n] == '/');
    return has ? n : 0;
}

/* The size of "/contexts/NAME" if more segments follow it, or else 0. */
static size_t context_size(struct http_text path)
{
    size_t n = prefix_size(path, "/contexts") + 1;
    const char *end =
        n > 1 && n < path.n ? memchr(path.p + n, '/', path.n - n) : NULL;
    return end != NULL ? (size_t)(end - path.p) : 0;
}

bool registry_api_claims(struct rest_call *call)
{
    struct http_text *path = &call->request.path;
    size_t n = prefix_size(*path, REGISTRY_PREFIX);
    if (n == 0 && !call_of(call)->on_registry_listener) {
        return false;
    }
    n += context_size((struct http_text){path->p + n, path->n - n});
    if (n > 0) {
        call->path_prefix = arena_printf(&call->arena, "%.*s", (int)n, path->p);
        *path = (struct http_text){path->p + n, path->n - n};
    }
    return true;
}

/* ---- small routes -------------------------------------------------------- */
static void get_root(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        json_out_object(&call->out, NULL);
        rest_respond_ok(call);
    }
}

static void get_types(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        json_out_array(&call->out, NULL);
        for (int i = 0; schema_formats[i] != NULL; i++) {
            json_out_text(&call->out, NULL, schema_formats[i]->name);
        }
        rest_respond_ok(call);
    }
}

static void get_cluster_id(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        struct json_out *out = &call->out;
        json_out_object(out, NULL);
        json_out_text(out, "id", "");
        json_out_object(out, "scope");
        json_out_array(out, "path");
        json_out_end(out);
        json_out_object(out, "clusters");
        json_out_uuid(out, "kafka-cluster",
                      image_cluster_id(call->shard->image));
        json_out_text(out, "schema-registry-cluster", "schema-registry");
        rest_respond_ok(call);
    }
}

static void get_release(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        json_out_object(&call->out, NULL);
        json_out_text(&call->out, "version", FLOTILLA_RELEASE);
        json_out_text(&call->out, "commitId", "unknown");
        rest_respond_ok(call);
    }
}

/* Serializers ask for a topic's associations first, and there are none. A 404
 * would make the JavaScript client try all its URLs, and fail if the last one
 * is down. */
static void get_associations(struct rest_call *call)
{
    json_out_array(&call->out, NULL);
    rest_respond_ok(call);
}

static void respond_if(struct rest_call *call, bool found)
{
    if (found) {
        rest_respond_ok(call);
    } else {
        registry_request_fail(call);
    }
}

static void write_config(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    respond_if(call,
               registry_config_write(r->state, r->subject, r->inherit,
                                     &call->out, &call->arena, &r->error));
}

static void write_mode(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    respond_if(call, registry_mode_write(r->state, r->subject, r->inherit,
                                         &call->out, &call->arena, &r->error));
}

/* Every user may read the settings of a context or the whole registry. */
static void get_setting(struct rest_call *call, rest_step write)
{
    if (registry_request_begin(call) &&
        (subject_name(request_of(call)->subject).n == 0 ||
         registry_check_read(call, request_of(call)->subject))) {
        registry_request_read(call, REGISTRY_CURRENT, write);
    }
}

static void get_config(struct rest_call *call)
{
    get_setting(call, write_config);
}

static void get_mode(struct rest_call *call)
{
    get_setting(call, write_mode);
}

/* ---- the API ------------------------------------------------------------- */
/* The commonest requests come first. */
static const struct rest_route routes[] = {
    {"GET", "/schemas/ids/{id}", registry_get_id, 0},
    {"GET", "/schemas/guids/{guid}", registry_get_id, 0},
    {"POST", "/subjects/{subject}", registry_post_lookup, REST_LARGE_BODY},
    {"POST", "/subjects/{subject}/versions", registry_post_version,
     REST_LARGE_BODY},
    {"GET", "/subjects/{subject}/versions/{version}", registry_get_version, 0},
    {"GET", "/subjects/{subject}/versions/{version}/schema",
     registry_get_version_text, 0},
    {"GET", "/subjects/{subject}/versions/{version}/referencedby",
     registry_get_referrers, 0},
    {"GET", "/subjects/{subject}/versions", registry_get_versions, 0},
    {"GET", "/subjects/{subject}/metadata", registry_get_by_metadata, 0},
    {"GET", "/subjects", registry_get_subjects, 0},
    {"DELETE", "/subjects/{subject}", registry_delete_subject, 0},
    {"DELETE", "/subjects/{subject}/versions/{version}",
     registry_delete_subject, 0},
    {"GET", "/schemas", registry_get_schemas, 0},
    {"GET", "/schemas/types", get_types, 0},
    {"GET", "/schemas/ids/{id}/schema", registry_get_id_text, 0},
    {"GET", "/schemas/ids/{id}/subjects", registry_get_id_subjects, 0},
    {"GET", "/schemas/ids/{id}/versions", registry_get_id_versions, 0},
    {"GET", "/schemas/guids/{guid}/ids", registry_get_guid_ids, 0},
    {"POST", "/compatibility/subjects/{subject}/versions",
     registry_post_compatibility, REST_LARGE_BODY},
    {"POST", "/compatibility/subjects/{subject}/versions/{version}",
     registry_post_compatibility, REST_LARGE_BODY},
    {"GET", "/config", get_config, 0},
    {"PUT", "/config", registry_put_config, 0},
    {"DELETE", "/config", registry_delete_config, 0},
    {"GET", "/config/{subject}", get_config, 0},
    {"PUT", "/config/{subject}", registry_put_config, 0},
    {"DELETE", "/config/{subject}", registry_delete_config, 0},
    {"GET", "/mode", get_mode, 0},
    {"PUT", "/mode", registry_put_mode, 0},
    {"DELETE", "/mode", registry_delete_mode, 0},
    {"GET", "/mode/{subject}", get_mode, 0},
    {"PUT", "/mode/{subject}", registry_put_mode, 0},
    {"DELETE", "/mode/{subject}", registry_delete_mode, 0},
    {"GET", "/associations/resources/{namespace}/{topic}", get_associations, 0},
    {"GET", "/contexts", registry_get_contexts, 0},
    {"DELETE", "/contexts/{context}", registry_delete_context, REST_NO_QUERY},
    {"GET", "/v1/metadata/id", get_cluster_id, 0},
    {"GET", "/v1/metadata/version", get_release, 0},
    {"GET", "/summaries", registry_get_summaries, 0},
    {"POST", "/unreadable/skip", registry_post_skip, REST_NO_QUERY},
    {"GET", "/", get_root, 0},
    {0},
};

/* An error that is not the registry's own has its status as its code. */
static void write_error(struct rest_call *call, struct rest_error *error)
{
    const struct registry_request *r = request_of(call);
    bool own = r != NULL && r->error.message == error->message;
    json_out_object(&call->out, NULL);
    json_out_int(&call->out, "error_code",
                 own ? (int)r->error.code : (int)error->status);
    json_out_text(&call->out, "message", error->message);
}

const struct rest_api registry_api = {
    .routes = routes,
    .content_type = "application/vnd.schemaregistry.v1+json",
    .accepts_untyped_body = true,
    .write_error = write_error};

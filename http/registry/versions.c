/* The routes that find one version of a subject, or compare a schema with it.
 * Whatever parses a schema runs on the shard's queue of worker jobs, which is
 * the one user of the shard's cache. */
#include "http/call/call_impl.h"
#include "http/registry/request.h"
#include "registry/format/json_tree.h"
#include "registry/store/annotations.h"
#include "registry/store/proposal.h"
#include "registry/store/schema.h"

#define ON_WORKER SIZE_MAX

struct response {
    const struct registry_version *version;
    enum registry_shape shape;
};

static struct registry_cache *cache_of(struct rest_call *call)
{
    return call_of(call)->home->schemas;
}

bool registry_open_subject(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    struct wire_str named =
        subject_qualify(r->context, rest_path(call, "subject"), &call->arena);
    r->subject = registry_resolve_alias(r->state, named, &call->arena);
    return registry_check_read(call, r->subject);
}

/* ---- responses ----------------------------------------------------------- */
static bool has_rejected_entries(const struct registry_request *r,
                                 const struct registry_schema *schema)
{
    static const char option[] = "map_entry";
    return r->rejects_entries && r->format != SCHEMA_STYLE_SERIALIZED &&
           wire_str_is(schema->type, "PROTOBUF") &&
           memmem(schema->text.p, (size_t)schema->text.n, option,
                  sizeof option - 1) != NULL;
}

/* Whether the request's format changes the stored text. Clients ask for
 * `serialized` whatever the type is, and stored text need not be parsable. */
static bool needs_printing(const struct registry_request *r,
                           const struct registry_schema *schema)
{
    if (has_rejected_entries(r, schema)) {
        return true;
    }
    return r->format == SCHEMA_STYLE_SERIALIZED ||
                   r->format == SCHEMA_STYLE_NO_EXTENSIONS
               ? wire_str_is(schema->type, "PROTOBUF")
               : r->format == SCHEMA_STYLE_RESOLVED &&
                     wire_str_is(schema->type, "AVRO") &&
                     schema->n_references > 0;
}

static bool print(struct rest_call *call, const struct registry_version *v,
                  struct registry_schema *out)
{
    const struct registry_request *r = request_of(call);
    const char *why = NULL;
    const struct parsed_schema *parsed =
        registry_cache_parse(cache_of(call), r->state, v, &call->arena, &why);
    if (parsed != NULL) {
        out->text =
            registry_print_with(parsed, r->format,
                                r->rejects_entries ? SCHEMA_ENTRIES_AS_FIELDS
                                                   : SCHEMA_ENTRIES_AS_SENT,
                                &call->arena);
    }
    registry_cache_unpin(cache_of(call));
    return parsed != NULL || has_rejected_entries(r, v->schema) ||
           REGISTRY_FAIL(call, REGISTRY_INVALID_SCHEMA,
                         "Cannot convert the schema to that format. %s", why);
}

static void write_response(struct rest_call *call)
{
    const struct registry_request *r = request_of(call);
    const struct response *response = r->route;
    const struct registry_version *v = response->version;
    struct registry_schema schema = *v->schema;
    if (needs_printing(r, &schema) && !print(call, v, &schema)) {
        return;
    }
    if (response->shape == REGISTRY_AS_TEXT) {
        buffer_append(&call->out.text, schema.text.p, (size_t)schema.text.n);
        return;
    }
    json_out_object(&call->out, NULL);
    if (response->shape == REGISTRY_AS_VERSION) {
        registry_version_write(&call->out, v, &schema);
        return;
    }
    /* Clients take the context of the schema's references from this. */
    if (subject_context(v->subject).n > 0 &&
        rest_query(call, "subject").n > 0) {
        json_out_str(&call->out, "subject", v->subject);
        json_out_int(&call->out, "version", v->version);
    }
    registry_guid_write(&call->out, &schema.guid);
    registry_schema_write(&call->out, &schema);
    if (r->fetch_max_id) {
        json_out_int(
            &call->out, "maxId",
            registry_highest_id(r->state, subject_context(v->subject)));
    }
}

void registry_respond_with(struct rest_call *call,
                           const struct registry_version *version,
                           enum registry_shape shape)
{
    struct registry_request *r = request_of(call);
    struct response *response = r->route = REST_NEW(call, struct response, 1);
    *response = (struct response){version, shape};
    rest_work(call,
              needs_printing(r, version->schema)
                  ? ON_WORKER
                  : (size_t)version->schema->text.n,
              write_response, rest_respond_ok);
}

/* ---- other contexts ------------------------------------------------------ */
/* What a subject of the default context lacks is searched in the subjects of
 * its name in the other contexts, in their order. These run on a worker. */
static bool has_namesakes(const struct registry_request *r)
{
    return subject_context(r->subject).n == 0 &&
           registry_next_namesake(r->state, r->subject, NULL) != NULL;
}

typedef const struct registry_version *(*subject_search)(
    struct rest_call *call, struct wire_str subject);

static const struct registry_version *search_namesakes(struct rest_call *call,
                                                       subject_search search)
{
    const struct registry_request *r = request_of(call);
    const struct registry_version *best = NULL, *v = NULL;
    if (!has_namesakes(r)) {
        return NULL;
    }
    while ((v = registry_next_namesake(r->state, r->subject, v)) != NULL) {
        bool is_candidate =
            v == registry_next_in_subject(r->state, v->subject, 0, true) &&
            (best == NULL ||
             json_name_compare(subject_context(v->subject),
                               subject_context(best->subject)) < 0);
        const struct registry_version *found =
            is_candidate ? search(call, v->subject) : NULL;
        best = found != NULL ? found : best;
    }
    return best;
}

/* ---- GET /subjects/S/versions/V ------------------------------------------ */
static const struct registry_version *version_in(struct rest_call *call,
                                                 struct wire_str subject)
{
    const struct registry_request *r = request_of(call);
    return registry_find(r->state, subject, r->version, r->deleted);
}

static void search_version(struct rest_call *call)
{
    struct response *response = request_of(call)->route;
    response->version = search_namesakes(call, version_in);
    if (response->version == NULL) {
        registry_request_fail(call);
    }
}

static void respond_with_found(struct rest_call *call)
{
    const struct response *response = request_of(call)->route;
    registry_respond_with(call, response->version, response->shape);
}

static void find_version(struct rest_call *call, enum registry_shape shape)
{
    struct registry_request *r = request_of(call);
    if (!registry_open_subject(call)) {
        return;
    }
    const struct registry_version *v = registry_require(
        r->state, r->subject, r->version, r->deleted, &call->arena, &r->error);
    if (v != NULL) {
        registry_respond_with(call, v, shape);
    } else if (!registry_request_reread(call)) {
        struct response *response = r->route =
            REST_NEW(call, struct response, 1);
        response->shape = shape;
        rest_work(call, has_namesakes(r) ? ON_WORKER : 0, search_version,
                  respond_with_found);
    }
}

/* Deserializers resolve a reference by its number, with deleted=true. Like a
 * lookup by id, that works without a leader. */
static void get_version(struct rest_call *call, rest_step next)
{
    if (registry_request_begin(call)) {
        const struct registry_request *r = request_of(call);
        bool fixed = r->deleted && r->version != REGISTRY_LATEST;
        registry_request_read(call, fixed ? REGISTRY_LOCAL : REGISTRY_CURRENT,
                              next);
    }
}

static void find_whole_version(struct rest_call *call)
{
    find_version(call, REGISTRY_AS_VERSION);
}

void registry_get_version(struct rest_call *call)
{
    get_version(call, find_whole_version);
}

static void find_version_text(struct rest_call *call)
{
    find_version(call, REGISTRY_AS_TEXT);
}

void registry_get_version_text(struct rest_call *call)
{
    get_version(call, find_version_text);
}

/* ---- searches on a worker ------------------------------------------------ */
/* A search leaves its result in the request's `route`, or fails the call. */
static void set_found(struct rest_call *call, const struct registry_version *v)
{
    struct registry_request *r = request_of(call);
    struct response *response = r->route = REST_NEW(call, struct response, 1);
    *response = (struct response){v, REGISTRY_AS_VERSION};
    if (v == NULL) {
        (void)REGISTRY_FAIL(call, REGISTRY_NO_SCHEMA,
                            "Schema not found in subject '%.*s'.",
                            REGISTRY_STR(r->subject));
    }
}

static void search_subject(struct rest_call *call, rest_step search,
                           bool in_all_contexts)
{
    struct registry_request *r = request_of(call);
    if (!registry_open_subject(call)) {
        return;
    }
    if (!(in_all_contexts && has_namesakes(r)) &&
        registry_require(r->state, r->subject, REGISTRY_LATEST, r->deleted,
                         &call->arena, &r->error) == NULL) {
        registry_request_fail(call);
    } else {
        rest_work(call, ON_WORKER, search, respond_with_found);
    }
}

/* ---- GET /subjects/S/metadata -------------------------------------------- */
/* Takes the next value of a repeated parameter from `*query`, or returns null.
 */
static struct wire_str next_parameter(struct http_text *query, const char *name,
                                      struct arena *arena)
{
    while (query->n > 0) {
        struct http_text value = http_text_take(query, '&');
        if (http_text_is(http_text_take(&value, '='), name)) {
            char *text = arena_zalloc(arena, value.n + 1);
            (void)http_text_decode(value, true, text);
            return wire_str_of(text);
        }
    }
    return WIRE_NULL_STR;
}

static bool has_properties(const struct registry_version *v,
                           struct http_text query)
{
    struct http_text keys = query, values = query;
    struct arena scratch = {0};
    struct wire_str key;
    bool has = v->schema->metadata.p != NULL;
    while (has && (key = next_parameter(&keys, "key", &scratch)).n >= 0) {
        struct wire_str value = next_parameter(&values, "value", &scratch);
        has = value.n >= 0 &&
              wire_str_equal(
                  value, metadata_property(v->schema->metadata, key, &scratch));
    }
    arena_free(&scratch);
    return has;
}

static void search_metadata(struct rest_call *call)
{
    const struct registry_request *r = request_of(call);
    const struct registry_version *found = NULL;
    for (const struct registry_version *v =
             registry_next_in_subject(r->state, r->subject, 0, r->deleted);
         v != NULL; v = registry_next_in_subject(r->state, r->subject,
                                                 v->version, r->deleted)) {
        found = has_properties(v, call->request.query) ? v : found;
    }
    set_found(call, found);
}

static void find_by_metadata(struct rest_call *call)
{
    search_subject(call, search_metadata, false);
}

void registry_get_by_metadata(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, find_by_metadata);
    }
}

/* ---- POST /subjects/S ---------------------------------------------------- */
static struct registry_proposal proposal_of(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    return (struct registry_proposal){.state = r->state,
                                      .cache = cache_of(call),
                                      .arena = &call->arena,
                                      .error = &r->error,
                                      .subject = r->subject,
                                      .normalize = r->normalize,
                                      .skips_entries = r->skips_entries};
}

/* A similar version counts, because a serializer that may not register has no
 * other id to use. Sets the proposal's error if the schema is invalid. */
static const struct registry_version *find_content(struct rest_call *call,
                                                   struct registry_proposal p)
{
    const struct registry_version *found = NULL;
    if (proposal_read(&p, call->json) &&
        proposal_find(&p, request_of(call)->deleted, &found) &&
        p.similar != NULL) {
        found = p.similar;
    }
    registry_cache_unpin(p.cache);
    return found;
}

static const struct registry_version *content_in(struct rest_call *call,
                                                 struct wire_str subject)
{
    struct registry_proposal p = proposal_of(call);
    struct registry_error ignored = {0};
    struct arena scratch = {0};
    p.subject = subject;
    p.error = &ignored;
    p.arena = &scratch;
    const struct registry_version *found = find_content(call, p);
    arena_free(&scratch);
    return found;
}

static void search_content(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    const struct registry_version *found = NULL;
    if (registry_require(r->state, r->subject, REGISTRY_LATEST, r->deleted,
                         &call->arena, &r->error) != NULL) {
        found = find_content(call, proposal_of(call));
    }
    found = found != NULL ? found : search_namesakes(call, content_in);
    if (found == NULL && r->error.code != REGISTRY_OK) {
        registry_request_fail(call);
    } else {
        set_found(call, found);
    }
}

static void find_by_content(struct rest_call *call)
{
    search_subject(call, search_content, true);
}

static void read_for_lookup(struct rest_call *call)
{
    registry_request_read(call, REGISTRY_CURRENT, find_by_content);
}

void registry_post_lookup(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_check_references(call, read_for_lookup);
    }
}

/* ---- POST /compatibility/subjects/S/versions ----------------------------- */
static void write_verdict(struct rest_call *call,
                          const struct registry_verdict *verdict)
{
    json_out_object(&call->out, NULL);
    json_out_bool(&call->out, "is_compatible", verdict->compatible);
    if (request_of(call)->verbose) {
        json_out_array(&call->out, "messages");
        for (int i = 0; i < verdict->n_messages; i++) {
            json_out_text(&call->out, NULL, verdict->messages[i]);
        }
    }
}

/* Any schema is compatible with the latest version of a new subject. */
static void compare(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    struct registry_proposal p = proposal_of(call);
    const struct registry_version *v =
        registry_find(r->state, r->subject, r->version, false);
    if (v == NULL && r->version > 0) {
        (void)REGISTRY_FAIL(call, REGISTRY_NO_VERSION,
                            "Version %d of subject '%.*s' not found.",
                            (int)r->version, REGISTRY_STR(r->subject));
    } else if (proposal_read(&p, call->json) && proposal_prepare(&p)) {
        struct registry_verdict verdict;
        proposal_check(&p, v, &verdict);
        write_verdict(call, &verdict);
    } else {
        registry_request_fail(call);
    }
    registry_cache_unpin(p.cache);
}

static void check_compatibility(struct rest_call *call)
{
    if (registry_open_subject(call)) {
        rest_work(call, ON_WORKER, compare, rest_respond_ok);
    }
}

static void read_for_check(struct rest_call *call)
{
    registry_request_read(call, REGISTRY_CURRENT, check_compatibility);
}

void registry_post_compatibility(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_check_references(call, read_for_check);
    }
}

/* The routes that list subjects, versions, schemas and contexts. A list leaves
 * out what the user may not read. */
#include <strings.h>

#include "http/registry/request.h"
#include "registry/store/schema.h"

static struct registry_list *list_of(const struct rest_call *call)
{
    return request_of(call)->route;
}

static bool add_item(struct rest_call *call, const struct registry_version *v)
{
    struct registry_list *list = list_of(call);
    if (!list->wants(call, v) || !registry_may_read(call, v->subject)) {
        return true;
    }
    list->previous = v;
    if (list->offset > 0) {
        list->offset--;
        return true;
    }
    list->write(call, v);
    return --list->limit > 0;
}

static bool read_page(struct rest_call *call, struct registry_list *list)
{
    bool valid = rest_query_int(call, "offset", 0, INT32_MAX, &list->offset) &&
                 rest_query_int(call, "limit", -1, INT32_MAX, &list->limit);
    list->limit = list->limit > 0 ? list->limit : INT64_MAX;
    return valid;
}

void registry_list_run(struct rest_call *call, struct registry_list list)
{
    if (!read_page(call, &list)) {
        return;
    }
    list.scan.visit = add_item;
    json_out_array(&call->out, NULL);
    registry_scan_run(call, arena_copy(&call->arena, &list, sizeof list));
}

/* ---- subjectPrefix ------------------------------------------------------- */
static bool starts_with(struct wire_str text, struct wire_str prefix)
{
    return text.n >= prefix.n &&
           memcmp(text.p, prefix.p, (size_t)prefix.n) == 0;
}

#define ALL_CONTEXTS WIRE_STR(":*:")

/* A prefix selects within one context, unless it starts with ALL_CONTEXTS. */
static struct wire_str read_prefix(struct rest_call *call, const char *absent)
{
    struct wire_str context = request_of(call)->context;
    struct wire_str prefix = rest_query(call, "subjectPrefix");
    prefix = prefix.n < 0 ? wire_str_of(absent) : prefix;
    if (context.n > 0 && starts_with(prefix, ALL_CONTEXTS)) {
        prefix = (struct wire_str){prefix.p + 3, prefix.n - 3};
    }
    return subject_qualify(context, prefix, &call->arena);
}

static bool is_selected(struct wire_str subject, struct wire_str prefix)
{
    if (starts_with(prefix, ALL_CONTEXTS)) {
        return starts_with(subject_name(subject),
                           (struct wire_str){prefix.p + 3, prefix.n - 3});
    }
    return wire_str_equal(subject_context(subject), subject_context(prefix));
}

/* The next version that may have the prefix. */
static const struct registry_version *next_with_prefix(
    struct rest_call *call, const struct registry_version *at,
    bool skip_subject)
{
    const struct registry_request *r = request_of(call);
    struct wire_str prefix = list_of(call)->prefix;
    prefix = starts_with(prefix, ALL_CONTEXTS) ? WIRE_STR("") : prefix;
    const struct registry_version *v =
        at == NULL
            ? registry_next(r->state, prefix, 0, r->deleted)
            : registry_next(r->state, at->subject,
                            skip_subject ? INT32_MAX : at->version, r->deleted);
    return v != NULL && starts_with(v->subject, prefix) ? v : NULL;
}

/* ---- GET /subjects ------------------------------------------------------- */
static const struct registry_version *next_subject(
    struct rest_call *call, const struct registry_version *at)
{
    return next_with_prefix(call, at, true);
}

static bool wants_subject(struct rest_call *call,
                          const struct registry_version *v)
{
    const struct registry_request *r = request_of(call);
    return is_selected(v->subject, list_of(call)->prefix) &&
           (!r->deleted_only || registry_find(r->state, v->subject,
                                              REGISTRY_LATEST, false) == NULL);
}

void registry_list_write_subject(struct rest_call *call,
                                 const struct registry_version *v)
{
    json_out_str(&call->out, NULL, v->subject);
}

static void list_subjects(struct rest_call *call)
{
    registry_list_run(
        call, (struct registry_list){.scan.next = next_subject,
                                     .wants = wants_subject,
                                     .write = registry_list_write_subject,
                                     .prefix = read_prefix(call, ":*:")});
}

void registry_get_subjects(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, list_subjects);
    }
}

/* ---- GET /schemas -------------------------------------------------------- */
static const struct registry_version *next_schema(
    struct rest_call *call, const struct registry_version *at)
{
    const struct registry_request *r = request_of(call);
    const struct registry_version *v =
        next_with_prefix(call, at, r->latest_only);
    return v != NULL && r->latest_only
               ? registry_find(r->state, v->subject, REGISTRY_LATEST,
                               r->deleted)
               : v;
}

static bool wants_version(struct rest_call *call,
                          const struct registry_version *v)
{
    return v->deleted || !request_of(call)->deleted_only;
}

static bool wants_schema(struct rest_call *call,
                         const struct registry_version *v)
{
    return is_selected(v->subject, list_of(call)->prefix) &&
           wants_version(call, v);
}

static void write_schema(struct rest_call *call,
                         const struct registry_version *v)
{
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    registry_version_write(out, v, v->schema);
    json_out_end(out);
}

static void list_schemas(struct rest_call *call)
{
    registry_list_run(call,
                      (struct registry_list){.scan.next = next_schema,
                                             .wants = wants_schema,
                                             .write = write_schema,
                                             .prefix = read_prefix(call, "")});
}

void registry_get_schemas(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, list_schemas);
    }
}

/* ---- GET /summaries ------------------------------------------------------ */
static bool contains_ignoring_case(struct wire_str text, struct wire_str part)
{
    for (int32_t at = 0; at + part.n <= text.n; at++) {
        if (strncasecmp(text.p + at, part.p, (size_t)part.n) == 0) {
            return true;
        }
    }
    return false;
}

static bool wants_summary(struct rest_call *call,
                          const struct registry_version *v)
{
    const struct registry_list *list = list_of(call);
    return (list->topic.n <= 0 ||
            wire_str_equal(registry_topic_of(call, v->subject), list->topic)) &&
           (list->search.n <= 0 ||
            contains_ignoring_case(v->subject, list->search));
}

static void write_summary(struct rest_call *call,
                          const struct registry_version *v)
{
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_str(out, "subject", v->subject);
    json_out_int(out, "version", v->version);
    json_out_int(out, "id", v->id);
    json_out_str(out, "schemaType", v->schema->type);
    struct wire_str topic = registry_topic_of(call, v->subject);
    if (topic.n > 0) {
        json_out_str(out, "topic", topic);
    }
    json_out_end(out);
}

static void list_summaries(struct rest_call *call)
{
    request_of(call)->latest_only = true;
    registry_list_run(
        call, (struct registry_list){.scan.next = next_schema,
                                     .wants = wants_summary,
                                     .write = write_summary,
                                     .prefix = ALL_CONTEXTS,
                                     .topic = rest_query(call, "topic"),
                                     .search = rest_query(call, "search")});
}

/* Our own route: the latest version of each subject, without its text. */
void registry_get_summaries(struct rest_call *call)
{
    if (registry_request_begin(call) &&
        rest_query_is(call, "topic|search|offset|limit")) {
        registry_request_read(call, REGISTRY_CURRENT, list_summaries);
    }
}

/* ---- GET /subjects/S/versions -------------------------------------------- */
static const struct registry_version *next_version(
    struct rest_call *call, const struct registry_version *at)
{
    const struct registry_request *r = request_of(call);
    return registry_next_in_subject(r->state, r->subject,
                                    at != NULL ? at->version : 0, r->deleted);
}

static void write_number(struct rest_call *call,
                         const struct registry_version *v)
{
    json_out_int(&call->out, NULL, v->version);
}

/* Runs a list about a version of the request's subject, which must exist. */
static void list_about(struct rest_call *call, int32_t version, bool deleted,
                       struct registry_list list)
{
    struct registry_request *r = request_of(call);
    if (!registry_open_subject(call)) {
        return;
    }
    list.target = registry_require(r->state, r->subject, version, deleted,
                                   &call->arena, &r->error);
    if (list.target == NULL) {
        registry_request_fail(call);
    } else {
        registry_list_run(call, list);
    }
}

static void list_versions(struct rest_call *call)
{
    list_about(call, REGISTRY_LATEST, request_of(call)->deleted,
               (struct registry_list){.scan.next = next_version,
                                      .wants = wants_version,
                                      .write = write_number});
}

void registry_get_versions(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, list_versions);
    }
}

/* ---- GET /subjects/S/versions/V/referencedby ----------------------------- */
static const struct registry_version *next_referrer(
    struct rest_call *call, const struct registry_version *at)
{
    return registry_next_referrer(request_of(call)->state,
                                  list_of(call)->target, at);
}

/* Versions with one id in one context share their schema. */
static bool wants_referrer(struct rest_call *call,
                           const struct registry_version *v)
{
    struct registry_list *list = list_of(call);
    const struct wire_str key = {(const char *)&v->schema, sizeof(void *)};
    return !v->deleted && registry_may_read(call, v->subject) &&
           name_table_add(&list->seen, key, list, &call->arena) == NULL;
}

static void write_id(struct rest_call *call, const struct registry_version *v)
{
    json_out_int(&call->out, NULL, v->id);
}

static void list_referrers(struct rest_call *call)
{
    int32_t version = request_of(call)->version;
    list_about(call, version, version != REGISTRY_LATEST,
               (struct registry_list){.scan.next = next_referrer,
                                      .wants = wants_referrer,
                                      .write = write_id});
}

void registry_get_referrers(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, list_referrers);
    }
}

/* ---- GET /contexts ------------------------------------------------------- */
/* A context's subjects are adjacent, and all of them start with ":.". */
static const struct registry_version *next_in_contexts(
    struct rest_call *call, const struct registry_version *at)
{
    const struct registry_version *v = registry_next(
        request_of(call)->state, at != NULL ? at->subject : WIRE_STR(":."),
        INT32_MAX, true);
    return v != NULL && starts_with(v->subject, WIRE_STR(":.")) ? v : NULL;
}

/* Returns false once the list is full. */
static bool add_context(struct rest_call *call, struct wire_str context)
{
    struct registry_list *list = list_of(call);
    if (list->search.n > 0 && !starts_with(context, list->search)) {
        return true;
    }
    if (list->offset > 0) {
        list->offset--;
        return true;
    }
    json_out_str(&call->out, NULL, context);
    return --list->limit > 0;
}

static bool visit_context(struct rest_call *call,
                          const struct registry_version *v)
{
    struct registry_list *list = list_of(call);
    struct wire_str context = subject_context(v->subject);
    if (context.n == 0 || wire_str_equal(context, list->prefix) ||
        !registry_may_read(call, v->subject)) {
        return true;
    }
    list->prefix = context;
    return add_context(call, context);
}

static void list_contexts(struct rest_call *call)
{
    struct registry_list *list = request_of(call)->route =
        REST_NEW(call, struct registry_list, 1);
    list->scan = (struct registry_scan){.next = next_in_contexts,
                                        .visit = visit_context};
    list->search = rest_query(call, "contextPrefix");
    if (!read_page(call, list)) {
        return;
    }
    json_out_array(&call->out, NULL);
    if (add_context(call, WIRE_STR("."))) {
        registry_scan_run(call, &list->scan);
    } else {
        rest_respond_ok(call);
    }
}

void registry_get_contexts(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_request_read(call, REGISTRY_CURRENT, list_contexts);
    }
}

/* ---- DELETE /contexts/C -------------------------------------------------- */
/* A context exists only through its subjects, so an empty one needs no write.
 */
static void delete_context(struct rest_call *call)
{
    struct wire_str context =
        registry_context_named(rest_path(call, "context").p, &call->arena);
    struct wire_str scope =
        subject_qualify(context, WIRE_STR(""), &call->arena);
    if (registry_scope_has_versions(request_of(call)->state, scope, true)) {
        (void)REGISTRY_FAIL(call, REGISTRY_CONTEXT_NOT_EMPTY,
                            "The context is not empty. Delete its subjects "
                            "permanently first.");
    } else {
        rest_respond(call, HTTP_NO_CONTENT);
    }
}

void registry_delete_context(struct rest_call *call)
{
    if (registry_request_begin(call) &&
        registry_check_cluster(call, ACL_ALTER_CONFIGS)) {
        registry_request_read(call, REGISTRY_CURRENT, delete_context);
    }
}

/* The routes that start from a schema's id or GUID. The user needs to be able
 * to read one subject that has the schema. */
#include "http/registry/request.h"
#include "registry/store/schema.h"
#include "registry/store/settings.h"

/* The search for a version of the schema that the user may read. */
struct search {
    struct registry_scan scan;
    bool by_guid, exists;
    struct uuid guid;
    struct wire_str subject; /* of the parameter; may be only a context */
    struct wire_str context; /* in which the id is searched */
    int64_t id;
    void (*found)(struct rest_call *call, const struct registry_version *v);
};

static struct search *search_of(const struct rest_call *call)
{
    return request_of(call)->route;
}

static const struct registry_version *next_candidate(
    struct rest_call *call, const struct registry_version *at)
{
    const struct registry_state *state = request_of(call)->state;
    const struct search *s = search_of(call);
    return s->by_guid
               ? registry_next_of_guid(state, &s->guid, at)
               : registry_next_of_id(state, s->context, (int32_t)s->id, at);
}

static bool is_hidden(struct rest_call *call, const struct registry_version *v)
{
    search_of(call)->exists = true;
    return !registry_may_read(call, v->subject);
}

static void end_search(struct rest_call *call)
{
    const struct search *s = search_of(call);
    if (s->scan.at != NULL) {
        s->found(call, s->scan.at);
    } else if (!registry_request_reread(call)) {
        const char *name = rest_path(call, s->by_guid ? "guid" : "id").p;
        (void)(s->exists
                   ? REGISTRY_FAIL(call, REGISTRY_DENIED,
                                   "User %s may not read a subject that has "
                                   "schema %s. That needs the permission "
                                   "`describe` on the subject's topic.",
                                   call->user, name)
                   : REGISTRY_FAIL(call, REGISTRY_NO_SCHEMA,
                                   "Schema %s not found.", name));
    }
}

static void start_search(struct rest_call *call)
{
    struct search *s = search_of(call);
    const struct registry_state *state = request_of(call)->state;
    s->context = subject_context(s->subject);
    if (!s->by_guid && subject_name(s->subject).n > 0) {
        struct wire_str subject =
            registry_resolve_alias(state, s->subject, &call->arena);
        const struct registry_version *own =
            registry_find_id(state, subject, (int32_t)s->id);
        /* Another context may just have got the id. */
        if (own == NULL && registry_uses_contexts(state) &&
            registry_request_reread(call)) {
            return;
        }
        if (own != NULL && registry_may_read(call, own->subject)) {
            s->found(call, own);
            return;
        }
        s->context = subject_context(own != NULL ? own->subject : subject);
    }
    s->exists = false;
    s->scan = (struct registry_scan){
        .next = next_candidate, .visit = is_hidden, .end = end_search};
    registry_scan_run(call, &s->scan);
}

static void search(struct rest_call *call, enum registry_freshness freshness,
                   void (*found)(struct rest_call *call,
                                 const struct registry_version *v))
{
    if (!registry_request_begin(call)) {
        return;
    }
    struct search *s = REST_NEW(call, struct search, 1);
    struct wire_str id = rest_path(call, "id");
    struct wire_str subject = rest_query(call, "subject");
    s->by_guid = id.n < 0;
    s->found = found;
    s->subject =
        subject_qualify(request_of(call)->context,
                        subject.n > 0 ? subject : WIRE_STR(""), &call->arena);
    if (s->by_guid ? !registry_guid_read(rest_path(call, "guid"), &s->guid)
                   : !decimal_read(id.p, (size_t)id.n, 0, INT32_MAX, &s->id)) {
        (void)REGISTRY_FAIL(call, REGISTRY_NO_SCHEMA,
                            "Schema not found, because that is not a valid %s.",
                            s->by_guid ? "GUID" : "id");
        return;
    }
    request_of(call)->route = s;
    registry_request_read(call, freshness, start_search);
}

/* ---- the schema ---------------------------------------------------------- */
static void respond_with_schema(struct rest_call *call,
                                const struct registry_version *v)
{
    /* The highest id changes, unlike a schema. */
    if (!request_of(call)->fetch_max_id || !registry_request_reread(call)) {
        registry_respond_with(call, v, REGISTRY_AS_SCHEMA);
    }
}

void registry_get_id(struct rest_call *call)
{
    search(call, REGISTRY_LOCAL, respond_with_schema);
}

static void respond_with_text(struct rest_call *call,
                              const struct registry_version *v)
{
    registry_respond_with(call, v, REGISTRY_AS_TEXT);
}

void registry_get_id_text(struct rest_call *call)
{
    search(call, REGISTRY_LOCAL, respond_with_text);
}

/* ---- its subjects and versions ------------------------------------------- */
static const struct registry_list *list_of(const struct rest_call *call)
{
    return request_of(call)->route;
}

static const struct registry_version *next_of_id(
    struct rest_call *call, const struct registry_version *at)
{
    const struct registry_version *v = list_of(call)->target;
    return registry_next_of_id(request_of(call)->state,
                               subject_context(v->subject), v->id, at);
}

static bool wants_version(struct rest_call *call,
                          const struct registry_version *v)
{
    return !v->deleted || request_of(call)->deleted;
}

static bool wants_subject(struct rest_call *call,
                          const struct registry_version *v)
{
    const struct registry_version *previous = list_of(call)->previous;
    return wants_version(call, v) &&
           (previous == NULL || !wire_str_equal(previous->subject, v->subject));
}

static void list_subjects(struct rest_call *call,
                          const struct registry_version *v)
{
    registry_list_run(
        call, (struct registry_list){.scan.next = next_of_id,
                                     .wants = wants_subject,
                                     .write = registry_list_write_subject,
                                     .target = v});
}

void registry_get_id_subjects(struct rest_call *call)
{
    search(call, REGISTRY_CURRENT, list_subjects);
}

static void write_version(struct rest_call *call,
                          const struct registry_version *v)
{
    struct json_out *out = &call->out;
    json_out_object(out, NULL);
    json_out_str(out, "subject", v->subject);
    json_out_int(out, "version", v->version);
    json_out_end(out);
}

static void list_versions(struct rest_call *call,
                          const struct registry_version *v)
{
    registry_list_run(call, (struct registry_list){.scan.next = next_of_id,
                                                   .wants = wants_version,
                                                   .write = write_version,
                                                   .target = v});
}

void registry_get_id_versions(struct rest_call *call)
{
    search(call, REGISTRY_CURRENT, list_versions);
}

/* ---- the ids of a GUID --------------------------------------------------- */
static const struct registry_version *next_of_guid(
    struct rest_call *call, const struct registry_version *at)
{
    return registry_next_of_guid(request_of(call)->state,
                                 &list_of(call)->target->schema->guid, at);
}

/* Versions with one id in one context share their schema. */
static bool wants_id(struct rest_call *call, const struct registry_version *v)
{
    const struct registry_version *previous = list_of(call)->previous;
    return previous == NULL || previous->schema != v->schema;
}

static void write_id(struct rest_call *call, const struct registry_version *v)
{
    struct json_out *out = &call->out;
    struct wire_str context = subject_context(v->subject);
    json_out_object(out, NULL);
    json_out_str(out, "context", context.n > 0 ? context : WIRE_STR("."));
    json_out_int(out, "id", v->id);
    json_out_end(out);
}

static void list_ids(struct rest_call *call, const struct registry_version *v)
{
    registry_list_run(call, (struct registry_list){.scan.next = next_of_guid,
                                                   .wants = wants_id,
                                                   .write = write_id,
                                                   .target = v});
}

void registry_get_guid_ids(struct rest_call *call)
{
    search(call, REGISTRY_CURRENT, list_ids);
}

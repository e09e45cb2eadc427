#include "net/api/preview/audit_warnings.h"

#include "metadata/risk/risk.h"
#include "net/api/audit_event.h"
#include "net/api/preview/preview_call.h"
#include "net/preview/from_request.h"
#include "schema/apis.h"

/* The longest delay of a change, such as while a broker hangs. */
#define TIMEOUT_MS 1000
/* Larger requests would take too long to decode a second time. */
#define REQUEST_BYTES_MAX ((size_t)1 << 20)
/* Warnings share the audit log's space with other events. */
#define RISKS_PER_KIND 20 /* in one change */
#define CHANGES_MAX 200

struct warning_call {
    struct preview_call preview;
    void (*handle)(struct request *rq);
    const struct preview_changes_response *found; /* NULL without a preview */
    bool too_large; /* some or all of its changes are not previewed */
    struct request_audit audit;
};

static void add_warning(struct request *rq, struct warning_call *call,
                        const struct preview_changes_response_risk *r,
                        bool timed_out)
{
    const char *prefix =
        timed_out ? "If the change that timed out takes effect: " : "";
    if (wire_str_is(r->resource, "role")) {
        audit_event_add_to(
            rq, &call->audit, AUDIT_WARNING,
            arena_printf(&rq->arena, AUDIT_ROLE_PREFIX "%s",
                         api_cstr(rq, r->name)),
            arena_printf(&rq->arena, "%s%s", prefix, api_cstr(rq, r->message)));
        return;
    }
    bool of_topic = wire_str_is(r->resource, "topic") ||
                    wire_str_is(r->resource, "deleted topic");
    enum acl_resource type = of_topic                            ? ACL_TOPIC
                             : wire_str_is(r->resource, "group") ? ACL_GROUP
                                                                 : ACL_CLUSTER;
    /* The detail names an ACL or a broker. */
    const char *subject =
        type != ACL_CLUSTER || r->name.n == 0
            ? ""
            : arena_printf(&rq->arena, "%s %s: ", api_cstr(rq, r->resource),
                           api_cstr(rq, r->name));
    audit_event_add(rq, &call->audit, AUDIT_WARNING, type,
                    type == ACL_CLUSTER ? WIRE_STR(ACL_CLUSTER_NAME) : r->name,
                    "%s%s%.*s", prefix, subject, (int)r->message.n,
                    r->message.p);
}

/* Returns the number of warnings that it leaves out. With `call` NULL, it only
 * counts them. */
static int add_warnings(struct request *rq, struct warning_call *call,
                        const struct preview_changes_response_result *r,
                        bool timed_out)
{
    int of_kind[RISK_ORDER + 1] = {0}, n_omitted = 0;
    for (int i = 0; i < r->n_risks; i++) {
        if (++of_kind[risk_kind_find(r->risks[i].kind)] > RISKS_PER_KIND) {
            n_omitted++;
        } else if (call != NULL) {
            add_warning(rq, call, &r->risks[i], timed_out);
        }
    }
    return n_omitted;
}

static void add_note(struct request *rq, struct warning_call *call,
                     const char *text)
{
    audit_event_add(rq, &call->audit, AUDIT_WARNING, ACL_CLUSTER,
                    WIRE_STR(ACL_CLUSTER_NAME), "%s", text);
}

static bool is_notable(const struct preview_changes_response_result *r)
{
    return r->n_risks > 0 || r->incomplete;
}

/* What the audit log gets for the changes of one request. */
struct selection {
    struct {
        const struct preview_changes_response_result *result;
        bool timed_out;
    } listed[CHANGES_MAX];
    int n_listed;
    int n_unlisted; /* changes with risks; they may have been rejected */
    int n_omitted;  /* warnings of the listed changes */
    bool incomplete;
};

/* Finding a change's effect searches the response, so it is done for at most
 * CHANGES_MAX changes. */
static void select_changes(struct request *rq, const struct warning_call *call,
                           const void *response, struct selection *out)
{
    for (int i = 0, n = 0; i < call->found->n_results; i++) {
        const struct preview_changes_response_result *r =
            &call->found->results[i];
        if (!is_notable(r)) {
            continue;
        }
        if (++n > CHANGES_MAX) {
            out->n_unlisted += r->n_risks > 0;
            out->incomplete |= r->incomplete;
            continue;
        }
        enum preview_effect effect =
            preview_effect_of(rq->api_key, response, &call->preview.in, i);
        if (effect != EFFECT_NONE) {
            out->listed[out->n_listed].result = r;
            out->listed[out->n_listed++].timed_out = effect == EFFECT_UNKNOWN;
            out->n_omitted += add_warnings(rq, NULL, r, false);
            out->incomplete |= r->incomplete;
        }
    }
}

/* What is missing comes first, because the end of a long event is cut off. */
static void add_events(struct request *rq, struct warning_call *call,
                       const void *response)
{
    struct selection s = {0};
    if (call->found != NULL) {
        select_changes(rq, call, response, &s);
    }
    if (call->too_large) {
        add_note(rq, call,
                 "Warnings may be missing, because the request is too large "
                 "to be checked completely.");
    } else if (s.incomplete) {
        add_note(rq, call,
                 "Warnings may be missing, because the change could not be "
                 "checked completely.");
    }
    if (s.n_unlisted > 0) {
        add_note(rq, call,
                 arena_printf(&rq->arena,
                              "The request has %d more changes with warnings.",
                              s.n_unlisted));
    }
    if (s.n_omitted > 0) {
        add_note(rq, call,
                 arena_printf(&rq->arena, "The change has %d more warnings.",
                              s.n_omitted));
    }
    for (int i = 0; i < s.n_listed; i++) {
        (void)add_warnings(rq, call, s.listed[i].result, s.listed[i].timed_out);
    }
}

/* The copy does not count against the limit for decoded requests. */
static void *copy_of(struct request *rq, const struct codec_message *message,
                     const void *response)
{
    struct arena arena = {0};
    void *copy = codec_copy(message, response, rq->api_version, &arena);
    arena_move(&rq->arena, &arena);
    return copy;
}

static void report(struct request *rq, const struct codec_message *message,
                   const void *response, void *arg)
{
    struct warning_call *call = arg;
    if (preview_effect_of(rq->api_key, response, &call->preview.in,
                          PREVIEW_ANY_CHANGE) != EFFECT_NONE) {
        add_events(rq, call, response);
    }
    void *copy = call->audit.n > 0 ? copy_of(rq, message, response) : NULL;
    if (copy == NULL) {
        request_respond(rq, message, response);
    } else {
        audit_event_respond(rq, &call->audit, message, copy);
    }
}

static void run_handler(struct request *rq, struct warning_call *call)
{
    bool reports = call->too_large;
    for (int i = 0; call->found != NULL && i < call->found->n_results; i++) {
        reports |= is_notable(&call->found->results[i]);
    }
    if (reports) {
        rq->intercept = report;
        rq->intercept_arg = call;
    }
    call->handle(rq);
}

static void previewed(struct preview_call *preview,
                      struct preview_changes_response *response)
{
    struct warning_call *call = (struct warning_call *)preview;
    call->found = response;
    run_handler(preview->walk.rq, call);
}

/* Kafka Streams trims its repartition topics all the time. */
static bool is_routine(const struct preview_changes_request *in)
{
    static const char suffix[] = "-repartition";
    const int32_t n = sizeof suffix - 1;
    for (int i = 0; i < in->n_changes; i++) {
        struct wire_str name = in->changes[i].name;
        if (name.n < n || memcmp(name.p + name.n - n, suffix, (size_t)n) != 0) {
            return false;
        }
    }
    return true;
}

/* A malformed request is left to its handler. */
static bool read_changes(struct request *rq, struct preview_changes_request *in)
{
    const struct codec_message *message = codec_api_find(rq->api_key)->request;
    struct arena arena;
    struct wire_reader r;
    arena_init(&arena, rq->arena.limit);
    void *request = arena_alloc(&arena, message->body->size);
    wire_reader_init(&r, rq->body, rq->body_size);
    codec_decode(message, &r, rq->api_version, &arena, request);
    /* The changes point into the frame, not into the decoded request. */
    bool changes = r.err == ERR_OK &&
                   preview_from_request(rq->api_key, request, &rq->arena, in) &&
                   in->n_changes > 0;
    arena_free(&arena);
    return changes && !(rq->api_key == API_DELETE_RECORDS && is_routine(in));
}

void audit_warnings_handle(struct request *rq,
                           void (*handle)(struct request *rq))
{
    if (rq->client->internal || !preview_covers_api(rq->api_key) ||
        image_level(rq->shard->image) < LEVEL_AUDIT_WARNINGS) {
        handle(rq);
        return;
    }
    struct warning_call *call = api_alloc(rq, 1, sizeof *call);
    const struct preview_changes_request *in = &call->preview.in;
    bool readable = rq->body_size <= REQUEST_BYTES_MAX;
    if (readable && !read_changes(rq, &call->preview.in)) {
        handle(rq);
        return;
    }
    bool bounded = readable && preview_is_bounded(in);
    call->handle = handle;
    call->too_large = !bounded || in->n_changes == PREVIEW_CHANGES_MAX;
    if (!bounded) {
        run_handler(rq, call);
        return;
    }
    call->preview.in.timeout_ms = TIMEOUT_MS;
    call->preview.internal = true;
    call->preview.done = previewed;
    preview_call_begin(rq, &call->preview);
}

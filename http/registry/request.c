#include "http/registry/request.h"

#include <strings.h>

#include "http/call/call_impl.h"

/* ---- errors -------------------------------------------------------------- */
void registry_request_fail(struct rest_call *call)
{
    const struct registry_error *error = &request_of(call)->error;
    int status = (int)error->code / (error->code > 999 ? 100 : 1);
    call_fail(call_of(call), (struct rest_error){(enum http_status)status,
                                                 KAFKA_NONE, error->message});
}

/* ---- parameters ---------------------------------------------------------- */
/* Confluent's Python client writes True and False. */
static bool is_word(struct wire_str text, const char *word)
{
    return text.n > 0 && strcasecmp(text.p, word) == 0;
}

static bool read_flags(struct rest_call *call, struct registry_request *r)
{
    const struct {
        const char *name;
        bool *value;
    } flags[] = {
        {"deleted", &r->deleted},         {"deletedOnly", &r->deleted_only},
        {"latestOnly", &r->latest_only},  {"normalize", &r->normalize},
        {"permanent", &r->permanent},     {"force", &r->force},
        {"verbose", &r->verbose},         {"defaultToGlobal", &r->inherit},
        {"fetchMaxId", &r->fetch_max_id},
    };
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        struct wire_str text = rest_query(call, flags[i].name);
        *flags[i].value = is_word(text, "true");
        if (text.n > 0 && !*flags[i].value && !is_word(text, "false")) {
            rest_fail(call, HTTP_BAD_REQUEST,
                      "The parameter `%s` must be true or false.",
                      flags[i].name);
            return false;
        }
    }
    r->deleted |= r->deleted_only;
    return true;
}

static bool reject_unsupported(struct rest_call *call)
{
    static const char *const names[] = {
        "aliases",  "findTags",     "recursive", "referenceFormat",
        "ruleType", "resourceType", NULL};
    for (const char *const *name = names; *name != NULL; name++) {
        struct wire_str text = rest_query(call, *name);
        if (text.n > 0 && !is_word(text, "false")) {
            rest_fail(call, HTTP_BAD_REQUEST,
                      "The parameter `%s` is not supported.", *name);
            return false;
        }
    }
    /* A guess such as ?dry_run must not delete anything. */
    return !http_text_is(call->request.method, "DELETE") ||
           rest_query_is(call, "permanent|recursive");
}

static bool read_format(struct rest_call *call, struct registry_request *r)
{
    struct wire_str text = rest_query(call, "format");
    if (is_word(text, "resolved")) {
        r->format = SCHEMA_STYLE_RESOLVED;
    } else if (is_word(text, "serialized")) {
        r->format = SCHEMA_STYLE_SERIALIZED;
    } else if (is_word(text, "ignore_extensions")) {
        r->format = SCHEMA_STYLE_NO_EXTENSIONS;
    } else if (text.n > 0 && !is_word(text, "default")) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The parameter `format` must be resolved, serialized or "
                  "ignore_extensions.");
        return false;
    }
    return true;
}

static bool read_version(struct rest_call *call, struct registry_request *r)
{
    struct wire_str text = rest_path(call, "version");
    int64_t version = REGISTRY_LATEST;
    if (text.n < 0) {
        return true;
    }
    if (!is_word(text, "latest") &&
        (!decimal_read(text.p, (size_t)text.n, -1, INT32_MAX, &version) ||
         version == 0)) {
        return REGISTRY_FAIL(call, REGISTRY_INVALID_VERSION,
                             "The version must be `latest`, or a number from 1 "
                             "to 2147483647.");
    }
    r->version = (int32_t)version;
    return true;
}

struct wire_str registry_context_named(const char *name, struct arena *arena)
{
    name += *name == ':';
    name += *name == '.';
    return subject_context(wire_str_of(arena_printf(arena, ":.%s:", name)));
}

/* The context of a prefix "/contexts/NAME". */
static struct wire_str read_context(struct rest_call *call)
{
    static const char marker[] = "/contexts/";
    const char *at = strstr(call->path_prefix, marker);
    if (at == NULL) {
        return WIRE_STR("");
    }
    at += sizeof marker - 1;
    char *name = arena_zalloc(&call->arena, strlen(at) + 1);
    (void)http_text_decode((struct http_text){at, strlen(at)}, false, name);
    return registry_context_named(name, &call->arena);
}

static bool header_starts_with(const struct rest_call *call, const char *name,
                               const char *prefix)
{
    struct http_text value = http_request_field(&call->request, name);
    return value.n >= strlen(prefix) &&
           memcmp(value.p, prefix, strlen(prefix)) == 0;
}

/* registry/protobuf/paths.h says how each client counts. Go's parsers, like
 * protoc, reject an entry that is written as a message. */
static void read_client(const struct rest_call *call,
                        struct registry_request *r)
{
    const char *version = "Confluent-Client-Version";
    r->skips_entries =
        header_starts_with(call, version, "javascript/") ||
        (r->normalize && !header_starts_with(call, version, "python/"));
    r->rejects_entries =
        header_starts_with(call, "User-Agent", "Go-http-client/");
}

static void release_state(void *arg)
{
    const struct registry_request *r = arg;
    registry_state_release(r->state);
}

bool registry_request_begin(struct rest_call *call)
{
    if (!rest_settings_has_registry(&call_of(call)->home->settings)) {
        rest_fail(call, HTTP_NOT_FOUND,
                  "The schema registry is off on this broker. To turn it on, "
                  "set schema.registry.listener.");
        return false;
    }
    struct registry_request *r = REST_NEW(call, struct registry_request, 1);
    struct wire_str subject = rest_path(call, "subject");
    call->state = r;
    rest_on_free(call, release_state, r);
    r->context = read_context(call);
    r->subject = subject_qualify(
        r->context, subject.n < 0 ? WIRE_STR("") : subject, &call->arena);
    r->format = SCHEMA_STYLE_STORED;
    bool valid = read_version(call, r) &&
                 (call->request.query.n == 0 ||
                  (reject_unsupported(call) && read_flags(call, r) &&
                   read_format(call, r)));
    read_client(call, r);
    return valid;
}

/* ---- the state ----------------------------------------------------------- */
static void continue_with(struct rest_call *call,
                          const struct registry_state *state)
{
    struct registry_request *r = request_of(call);
    registry_state_release(r->state);
    r->state = registry_state_retain(state);
    r->with_state(call);
}

static void on_synced(struct registry_call *service)
{
    struct rest_call *call = service->arg;
    struct registry_request *r = request_of(call);
    if (!rest_release(call)) {
        return;
    }
    r->error = service->error;
    r->current = true;
    if (r->error.code != REGISTRY_OK) {
        registry_request_fail(call);
    } else {
        continue_with(call, service->state);
    }
}

bool registry_request_reread(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    if (r->current) {
        return false;
    }
    r->service = (struct registry_call){
        .done = on_synced, .arg = call, .arena = &call->arena};
    rest_hold(call);
    registry_sync(call->shard, &r->service);
    return true;
}

void registry_request_read(struct rest_call *call,
                           enum registry_freshness freshness, rest_step next)
{
    const struct registry_state *local =
        freshness == REGISTRY_LOCAL ? registry_current(call->shard) : NULL;
    request_of(call)->with_state = next;
    if (local != NULL) {
        continue_with(call, local);
    } else {
        (void)registry_request_reread(call);
    }
}

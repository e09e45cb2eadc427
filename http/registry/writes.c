/* The routes that change the registry. They authorize a write, and the service
 * decides and commits it. */
#include "base/log/log.h"
#include "http/registry/request.h"
#include "registry/store/settings.h"

struct writing {
    struct registry_write write;
    struct wire_str response; /* of the write's first batch */
};

static void submit(struct rest_call *call);

static void on_written(struct registry_call *service)
{
    struct rest_call *call = service->arg;
    struct registry_request *r = request_of(call);
    struct writing *w = r->route;
    const struct registry_decision *decision = &service->decision;
    bool first = w->response.n == 0;
    r->error = service->error;
    if (first &&
        (decision->n_records > 0 || r->error.code == REGISTRY_TIMEOUT)) {
        registry_audit(call, &w->write);
    }
    if (decision->n_records > 0 && decision->warning != NULL) {
        log_warn("registry",
                 "registered a schema with a risky change subject=%s "
                 "reason=%s",
                 LOG_VALUE(arena_printf(&call->arena, "%.*s",
                                        REGISTRY_STR(r->subject))),
                 LOG_VALUE(decision->warning));
    }
    if (r->error.code == REGISTRY_OK && decision->ambiguous) {
        log_warn("registry",
                 "a client got a version whose nested Protobuf messages it may "
                 "number differently; see `flotilla schema audit` subject=%s "
                 "version=%d",
                 LOG_VALUE(arena_printf(&call->arena, "%.*s",
                                        REGISTRY_STR(r->subject))),
                 (int)decision->version);
    }
    if (!rest_release(call)) {
        return;
    }
    w->response = first ? decision->response : w->response;
    if (r->error.code != REGISTRY_OK) {
        registry_request_fail(call);
    } else if (decision->partial) {
        submit(call);
    } else {
        buffer_append(&call->out.text, w->response.p, (size_t)w->response.n);
        rest_respond_ok(call);
    }
}

static void submit(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    const struct writing *w = r->route;
    r->service = (struct registry_call){
        .done = on_written, .arg = call, .arena = &call->arena};
    rest_hold(call);
    registry_submit(call->shard, &w->write, &r->service);
}

static struct registry_write *prepare(struct rest_call *call,
                                      enum registry_operation operation)
{
    struct registry_request *r = request_of(call);
    struct writing *w = r->route = REST_NEW(call, struct writing, 1);
    w->write = (struct registry_write){.operation = operation,
                                       .subject = r->subject,
                                       .body = call->json,
                                       .version = r->version,
                                       .normalize = r->normalize,
                                       .skips_entries = r->skips_entries,
                                       .permanent = r->permanent,
                                       .force = r->force};
    return &w->write;
}

static void write_now(struct rest_call *call, enum registry_operation operation)
{
    (void)prepare(call, operation);
    submit(call);
}

/* ---- versions ------------------------------------------------------------ */
static void register_version(struct rest_call *call)
{
    struct registry_request *r = request_of(call);
    r->subject = registry_resolve_alias(r->state, r->subject, &call->arena);
    if (registry_check_register(call, prepare(call, REGISTRY_REGISTER))) {
        submit(call);
    }
}

static void read_alias(struct rest_call *call)
{
    registry_request_read(call, REGISTRY_CURRENT, register_version);
}

void registry_post_version(struct rest_call *call)
{
    if (registry_request_begin(call)) {
        registry_check_references(call, read_alias);
    }
}

/* Deletes one version if the path names one. It does not follow an alias. */
void registry_delete_subject(struct rest_call *call)
{
    if (registry_request_begin(call) && registry_check(call, ACL_DELETE)) {
        write_now(call, request_of(call)->version != 0
                            ? REGISTRY_DELETE_VERSION
                            : REGISTRY_DELETE_SUBJECT);
    }
}

/* ---- settings ------------------------------------------------------------ */
static void configure(struct rest_call *call, enum registry_operation operation)
{
    if (registry_request_begin(call) &&
        registry_check(call, ACL_ALTER_CONFIGS)) {
        write_now(call, operation);
    }
}

void registry_put_config(struct rest_call *call)
{
    configure(call, REGISTRY_SET_CONFIG);
}

void registry_delete_config(struct rest_call *call)
{
    configure(call, REGISTRY_DELETE_CONFIG);
}

static void administer(struct rest_call *call,
                       enum registry_operation operation)
{
    if (registry_request_begin(call) &&
        registry_check_cluster(call, ACL_ALTER)) {
        write_now(call, operation);
    }
}

void registry_put_mode(struct rest_call *call)
{
    administer(call, REGISTRY_SET_MODE);
}

void registry_delete_mode(struct rest_call *call)
{
    administer(call, REGISTRY_DELETE_MODE);
}

void registry_post_skip(struct rest_call *call)
{
    administer(call, REGISTRY_SKIP_UNREADABLE);
}

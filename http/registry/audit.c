/* Reports the registry's writes to the audit log, which shard 0 sends to the
 * controller. */
#include "metadata/security/audit.h"

#include "broker/shard/shard.h"
#include "http/call/call_impl.h"
#include "http/call/warnings.h"
#include "http/registry/request.h"
#include "metadata/limits.h"
#include "metadata/metadata.h"
#include "metadata/risk/risk.h"
#include "net/front.h"
#include "net/wire/connection.h"

struct report {
    struct shard_task task;
    struct rest_call *call;
    struct metadata_audit_event event;
};

static const char *const actions[] = {
    [REGISTRY_REGISTER] = "register-schema",
    [REGISTRY_DELETE_VERSION] = "delete-schema",
    [REGISTRY_DELETE_SUBJECT] = "delete-subject",
    [REGISTRY_SET_CONFIG] = "set-schema-config",
    [REGISTRY_DELETE_CONFIG] = "delete-schema-config",
    [REGISTRY_SET_MODE] = "set-schema-mode",
    [REGISTRY_DELETE_MODE] = "delete-schema-mode",
    [REGISTRY_SKIP_UNREADABLE] = "skip-unreadable",
};

static const char *shortened(struct rest_call *call, const char *prefix,
                             struct wire_str text)
{
    int n = text.n < LIMIT_AUDIT_TEXT ? text.n : LIMIT_AUDIT_TEXT;
    char *whole = arena_printf(&call->arena, "%s%.*s", prefix, n, text.p);
    char *cut = arena_printf(&call->arena, "%.*s", LIMIT_AUDIT_TEXT, whole);
    audit_trim_partial_character(cut);
    return cut;
}

/* The response names the deleted versions, or the new or removed settings. */
static const char *detail_of(struct rest_call *call,
                             const struct registry_write *write)
{
    const struct registry_call *service = &request_of(call)->service;
    const struct registry_decision *decision = &service->decision;
    if (service->error.code != REGISTRY_OK) {
        return "timed out, and may have taken effect";
    }
    if (write->operation == REGISTRY_REGISTER) {
        return arena_printf(&call->arena, "version=%d id=%d",
                            (int)decision->version, (int)decision->id);
    }
    bool deletes = write->operation == REGISTRY_DELETE_VERSION ||
                   write->operation == REGISTRY_DELETE_SUBJECT;
    const char *kind = write->permanent ? "permanent " : "soft ";
    return shortened(call, deletes ? kind : "", decision->response);
}

static void send_event(struct shard_task *task)
{
    const struct report *report = task->arg;
    struct metadata *metadata = broker_metadata(task->to->broker);
    if (metadata != NULL) {
        metadata_report_audit_event(metadata, &report->event);
    }
    shard_task_end(task);
}

static void on_sent(struct shard_task *task)
{
    const struct report *report = task->arg;
    (void)rest_release(report->call);
}

static void report_event(struct rest_call *call,
                         const struct registry_write *write, const char *action,
                         const char *detail)
{
    struct report *report = REST_NEW(call, struct report, 1);
    report->call = call;
    report->task = (struct shard_task){
        .start = send_event, .finish = on_sent, .arg = report};
    report->event = (struct metadata_audit_event){
        .at_ms = env_wall_ms(call->shard->env),
        .texts = {.user = call->user,
                  .address = call_of(call)->identity.host,
                  .action = action,
                  .resource = shortened(
                      call, write->subject.n > 0 ? "subject:" : "subject:*",
                      write->subject),
                  .detail = detail}};
    /* In case this broker stops before the metadata has the event. */
    bool closing = call_of(call)->home->closing;
    if (closing ||
        connections_may_complain(call->shard->clients->connections)) {
        audit_log_one("applied on this broker: ", &report->event.texts);
    }
    if (!closing) {
        rest_hold(call);
        shard_task_begin(&report->task, call->shard,
                         broker_shard(call->shard->broker, 0));
    }
}

void registry_audit(struct rest_call *call, const struct registry_write *write)
{
    struct risks risks = {.arena = &call->arena};
    report_event(call, write, actions[write->operation],
                 detail_of(call, write));
    if (write->operation == REGISTRY_DELETE_VERSION ||
        write->operation == REGISTRY_DELETE_SUBJECT) {
        risk_of_schema_deletion(&risks, write->permanent);
    }
    for (const struct risk *r = risks.first; r != NULL; r = r->next) {
        rest_warn(call, wire_str_of(r->message));
        if (image_level(call->shard->image) >= LEVEL_AUDIT_WARNINGS) {
            report_event(call, write, audit_action_names[AUDIT_WARNING],
                         r->message);
        }
    }
}

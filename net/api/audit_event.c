#include "net/api/audit_event.h"

#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "metadata/limits.h"
#include "net/wire/connection.h"
#include "net/front.h"

/* How many recent events are searched for the same action and resource. Shards
 * return partitions in any order, so the match may not be the last event. */
#define LOOK_BACK 32
/* Marks a truncated detail. */
#define MORE " ..."

struct request_audit_event {
    struct request_audit_event *prev, *next;
    enum audit_action action;
    bool full;
    char resource[LIMIT_AUDIT_TEXT + 1], detail[LIMIT_AUDIT_TEXT + 1];
};

/* Returns NULL once the request has LIMIT_AUDIT_REPORTED events. */
static struct request_audit_event *find_or_add(struct request *rq,
                                               struct request_audit *audit,
                                               enum audit_action action,
                                               const char *resource)
{
    struct request_audit_event *d = audit->list;
    for (int i = 0; i < audit->n && i < LOOK_BACK; i++) {
        d = d->prev;
        if (d->action == action && strcmp(d->resource, resource) == 0) {
            return d;
        }
    }
    if (audit->n == LIMIT_AUDIT_REPORTED) {
        return NULL;
    }
    d = api_alloc(rq, 1, sizeof *d);
    d->action = action;
    snprintf(d->resource, sizeof d->resource, "%s", resource);
    DL_APPEND(audit->list, d);
    audit->n++;
    return d;
}

void audit_event_add_to(struct request *rq, struct request_audit *audit,
                        enum audit_action action, const char *resource,
                        const char *detail)
{
    char name[LIMIT_AUDIT_TEXT + 1];
    snprintf(name, sizeof name, "%s", resource);
    audit_trim_partial_character(name);
    struct request_audit_event *d = find_or_add(rq, audit, action, name);
    if (d == NULL || d->full) {
        return;
    }
    size_t n = strlen(d->detail);
    d->full = n + 1 + strlen(detail) + sizeof MORE > sizeof d->detail;
    snprintf(d->detail + n, sizeof d->detail - n, "%s%s",
             n == 0 || d->full ? "" : " ", d->full ? MORE : detail);
}

void audit_event_add(struct request *rq, struct request_audit *audit,
                     enum audit_action action, enum acl_resource type,
                     struct wire_str name, const char *format, ...)
{
    char resource[LIMIT_AUDIT_TEXT + 1], detail[LIMIT_AUDIT_TEXT + 1];
    va_list args;
    snprintf(resource, sizeof resource, "%s:%.*s",
             acl_word(acl_resources, (int)type), name.n < 0 ? 0 : (int)name.n,
             name.n < 0 ? "" : name.p);
    va_start(args, format);
    vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    audit_event_add_to(rq, audit, action, resource, detail);
}

static struct audit_texts texts_of(const struct request_audit *audit,
                                   const struct request_audit_event *d)
{
    return (struct audit_texts){.user = audit->step.call.by.user,
                                .address = audit->step.call.by.address,
                                .action = audit_action_names[d->action],
                                .resource = d->resource,
                                .detail = d->detail};
}

static void report_events(struct api_metadata_step *step, struct metadata *m)
{
    const struct request_audit *audit = (const struct request_audit *)step;
    int64_t now_ms = env_wall_ms(step->task.to->env);
    for (const struct request_audit_event *d = audit->list;
         d != NULL && m != NULL; d = d->next) {
        const struct metadata_audit_event event = {now_ms, texts_of(audit, d)};
        metadata_report_audit_event(m, &event);
    }
    api_metadata_done(&step->call);
}

/* Also logs the events, in case this broker stops before the metadata records
 * them. */
static void events_reported(struct api_metadata_step *step)
{
    const struct request_audit *audit = (const struct request_audit *)step;
    for (const struct request_audit_event *d = audit->list; d != NULL;
         d = d->next) {
        const struct audit_texts texts = texts_of(audit, d);
        if (connections_may_complain(step->rq->shard->clients->connections)) {
            audit_log_one("applied on this broker: ", &texts);
        }
    }
    request_respond(step->rq, audit->message, audit->response);
}

void audit_event_respond(struct request *rq, struct request_audit *audit,
                         const struct codec_message *message,
                         const void *response)
{
    if (audit->n == 0) {
        request_respond(rq, message, response);
        return;
    }
    /* The handler has finished, so do not notify it of a disconnect. */
    rq->abandoned = NULL;
    audit->message = message;
    audit->response = response;
    audit->step.then = report_events;
    audit->step.back = events_reported;
    api_metadata_begin(rq, &audit->step);
}

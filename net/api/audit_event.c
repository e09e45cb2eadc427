#include "net/api/audit_event.h"

#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "metadata/limits.h"
#include "net/wire/connection.h"
#include "net/front.h"

/* Partitions of some topics come back from their shards in any order. */
#define LOOK_BACK 32
/* Ends a detail that had no room for more. */
#define MORE " ..."

struct deed_done {
    struct deed_done *prev, *next;
    enum audit_deed action;
    bool full;
    char resource[LIMIT_AUDIT_TEXT + 1], detail[LIMIT_AUDIT_TEXT + 1];
};

/* NULL: there are as many as an audit keeps. */
static struct deed_done *deed_of(struct request *rq, struct deeds_done *deeds,
                                 enum audit_deed action, const char *resource)
{
    struct deed_done *d = deeds->list;
    for (int i = 0; i < deeds->n && i < LOOK_BACK; i++) {
        d = d->prev;
        if (d->action == action && strcmp(d->resource, resource) == 0) {
            return d;
        }
    }
    if (deeds->n == LIMIT_AUDIT_DEEDS) {
        return NULL;
    }
    d = api_alloc(rq, 1, sizeof *d);
    d->action = action;
    snprintf(d->resource, sizeof d->resource, "%s", resource);
    DL_APPEND(deeds->list, d);
    deeds->n++;
    return d;
}

void deeds_note(struct request *rq, struct deeds_done *deeds,
                enum audit_deed action, enum acl_resource type,
                struct wire_str name, const char *format, ...)
{
    char text[LIMIT_AUDIT_TEXT + 1];
    va_list args;
    snprintf(text, sizeof text, "%s:%.*s", acl_word(acl_resources, (int)type),
             name.n < 0 ? 0 : (int)name.n, name.n < 0 ? "" : name.p);
    audit_end_whole(text);
    struct deed_done *d = deed_of(rq, deeds, action, text);
    if (d == NULL || d->full) {
        return;
    }
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    size_t n = strlen(d->detail);
    d->full = n + 1 + strlen(text) + sizeof MORE > sizeof d->detail;
    snprintf(d->detail + n, sizeof d->detail - n, "%s%s",
             n == 0 || d->full ? "" : " ", d->full ? MORE : text);
}

static struct audit_texts texts_of(const struct deeds_done *deeds,
                                   const struct deed_done *d)
{
    return (struct audit_texts){.user = deeds->step.call.by.user,
                                .address = deeds->step.call.by.address,
                                .action = audit_deeds[d->action],
                                .resource = d->resource,
                                .detail = d->detail};
}

static void tell(struct api_metadata_step *step, struct metadata *m)
{
    const struct deeds_done *deeds = (const struct deeds_done *)step;
    int64_t now_ms = env_wall_ms(step->task.to->env);
    for (const struct deed_done *d = deeds->list; d != NULL && m != NULL;
         d = d->next) {
        const struct metadata_deed deed = {now_ms, texts_of(deeds, d)};
        metadata_tell_deed(m, &deed);
    }
    api_metadata_done(&step->call);
}

/* The log has them even if this broker ends before the metadata do. */
static void told(struct api_metadata_step *step)
{
    const struct deeds_done *deeds = (const struct deeds_done *)step;
    for (const struct deed_done *d = deeds->list; d != NULL; d = d->next) {
        const struct audit_texts texts = texts_of(deeds, d);
        if (connections_may_complain(step->rq->shard->clients->connections)) {
            audit_log_one("done here: ", &texts);
        }
    }
    request_respond(step->rq, deeds->message, deeds->response);
}

void deeds_respond(struct request *rq, struct deeds_done *deeds,
                   const struct codec_message *message, const void *response)
{
    if (deeds->n == 0) {
        request_respond(rq, message, response);
        return;
    }
    rq->abandoned = NULL; /* the handler has done its part */
    deeds->message = message;
    deeds->response = response;
    deeds->step.then = tell;
    deeds->step.back = told;
    api_metadata_begin(rq, &deeds->step);
}

/* Audit events for what a request changed without going through the controller
 * (metadata/security/audit.h). */
#ifndef NET_API_AUDIT_EVENT_H
#define NET_API_AUDIT_EVENT_H

#include "net/api/api.h"

/* The audit events of one request, valid as long as the request. A zeroed
 * struct is empty. */
struct request_audit {
    struct api_metadata_step step;
    struct request_audit_event *list;
    int n;
    const struct codec_message *message;
    const void *response;
};

/* Records an action on a resource. Details of the same action on the same
 * resource, such as one per partition, are joined. Runs on the request's shard.
 */
void audit_event_add(struct request *rq, struct request_audit *audit,
                     enum audit_action action, enum acl_resource type,
                     struct wire_str name, const char *format, ...)
    __attribute__((format(printf, 6, 7)));
/* The same for a resource that ACLs do not name, such as "role:billing". */
void audit_event_add_to(struct request *rq, struct request_audit *audit,
                        enum audit_action action, const char *resource,
                        const char *detail);
/* As request_respond, after shard 0 has queued the events. It does not wait for
 * the controller. `response` must live as long as the request. */
void audit_event_respond(struct request *rq, struct request_audit *audit,
                         const struct codec_message *message,
                         const void *response);

#endif

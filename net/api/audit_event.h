/* What a request has changed without the metadata, for `flotilla audit`
 * (metadata/security/audit.h). */
#ifndef NET_API_AUDIT_EVENT_H
#define NET_API_AUDIT_EVENT_H

#include "net/api/api.h"

/* All zero has none; it lives as long as its request. */
struct deeds_done {
    struct api_metadata_step step;
    struct deed_done *list;
    int n;
    const struct codec_message *message;
    const void *response;
};

/* Notes a deed on a resource. Words of one action on one resource, as for each
 * of its partitions, are joined to one detail. At home. */
void deeds_note(struct request *rq, struct deeds_done *deeds,
                enum audit_deed action, enum acl_resource type,
                struct wire_str name, const char *format, ...)
    __attribute__((format(printf, 6, 7)));
/* As request_respond, once shard 0 has taken them: the metadata's leader is not
 * waited for. `response` lives as long as the request. */
void deeds_respond(struct request *rq, struct deeds_done *deeds,
                   const struct codec_message *message, const void *response);

#endif

/* Writes the warnings of a risky change to the audit log, whichever client sent
 * it. The change is previewed before its handler runs, and the warnings of the
 * parts that took effect are reported with the response. */
#ifndef NET_API_PREVIEW_AUDIT_WARNINGS_H
#define NET_API_PREVIEW_AUDIT_WARNINGS_H

#include "net/wire/request.h"

/* Calls `handle`, at once or within about a second, also if the client leaves
 * before that. */
void audit_warnings_handle(struct request *rq,
                           void (*handle)(struct request *rq));

#endif

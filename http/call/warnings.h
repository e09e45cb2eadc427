/* Turns the risks of a REST call's change into headers of its response, such as
 *   Warning: 299 - "Records older than 1 hour will be deleted (...)." */
#ifndef HTTP_CALL_WARNINGS_H
#define HTTP_CALL_WARNINGS_H

#include "http/call/call.h"
#include "net/route/session.h"

/* Submits a preview of a Kafka request, unless that can have no risk. The
 * session delays its later requests until the preview is done. `preview` must
 * live as long as the session. */
void rest_submit_preview(struct rest_call *call, struct route_session *session,
                         struct route_call *preview, int16_t api_key,
                         const void *request);
/* Adds the header for one risk, if the call succeeds. */
void rest_warn(struct rest_call *call, struct wire_str message);

#endif

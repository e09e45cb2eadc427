/* Requests that change the cluster. A change whose response does not arrive may
 * still take effect, so it is never reported as not made. It is sent again
 * only if its connection broke and a repetition changes nothing. */
#ifndef TOOLS_CLIENT_CHANGE_CALL_H
#define TOOLS_CLIENT_CHANGE_CALL_H

#include <librdkafka/rdkafka.h>

#include "tools/client/wire_call.h"

/* Like wire_call, for a metadata change: requires a quorum, then sends the
 * request. False: the error was printed and *status is set. */
bool change_call(const struct wire_call *call, const void *request,
                 struct arena *arena, void *response, void **frame,
                 int *status);
/* Reports that a change timed out after it was sent. `subject` names what it
 * was for ("topic orders"), or is NULL. Returns EXIT_TIMED_OUT. */
int change_timed_out(const struct cli *cli, const char *subject);
/* client_fail for the result of a change, or change_timed_out for a timeout. */
int change_fail(const struct cli *cli, rd_kafka_resp_err_t err,
                const char *subject, const char *what, const char *detail);

#endif

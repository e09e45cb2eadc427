/* Error codes that clients do not handle in older versions of an API, and the
 * codes that they are sent instead. A client treats an unexpected code as
 * fatal, even if the cause is temporary. */
#ifndef NET_API_COMPATIBLE_ERROR_H
#define NET_API_COMPATIBLE_ERROR_H

#include "base/kafka_error.h"
#include "net/wire/request.h"

/* The code to put in the response to `rq` for `error`. */
int16_t api_compatible_error(const struct request *rq, enum kafka_error error);

#endif

/* One Kafka request at a time from the registry to the cluster, with a timeout,
 * on a session of its own. Shard 0 only. */
#ifndef REGISTRY_SERVICE_EXCHANGE_H
#define REGISTRY_SERVICE_EXCHANGE_H

#include "base/env/env.h"
#include "net/route/session.h"

struct registry;

/* The response's body is NULL after a failure or a timeout. */
typedef void (*exchange_done)(struct registry *r,
                              struct route_response *response);

struct exchange {
    struct registry *registry;
    exchange_done done;
    struct route_session *session; /* NULL: the next request opens one */
    struct route_call call;
    struct env_timer timer; /* the request's timeout, or the end of a pause */
};

void exchange_init(struct exchange *x, struct registry *r, exchange_done done);
/* Neither a request nor a pause is in progress. */
bool exchange_is_idle(const struct exchange *x);
void exchange_send(struct exchange *x, int16_t api_key, int16_t version,
                   const void *request, uint32_t timeout_ms);
#define TIMESTAMP_OF_END (-1)
#define TIMESTAMP_OF_START (-2)
/* Sends ListOffsets for the topic's only partition. */
void exchange_list_offset(struct exchange *x, const char *topic_name,
                          int64_t timestamp);
/* The offset in its response. If that is negative, `error` says why. */
int64_t exchange_listed_offset(const struct route_response *response,
                               int16_t *error);
void exchange_pause(struct exchange *x, uint32_t ms);
/* Reports why a request has failed, and pauses before its retry. */
void exchange_failed(struct exchange *x, const struct route_response *response,
                     int16_t error_code);
/* Ends the request or the pause without a callback. The request may still take
 * effect. */
void exchange_cancel(struct exchange *x);

#endif

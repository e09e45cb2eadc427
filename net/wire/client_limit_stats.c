#include "net/wire/client_limit_stats.h"

#include <stdlib.h>

#include "base/env/loop/stream_limit.h"
#include "broker/memory.h"
#include "config/listeners.h"
#include "metadata/image/config_effective.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/wire/admission.h"
#include "net/wire/proxied.h"

/* Kafka's keys use INT32_MAX for no limit. */
static int64_t dynamic_value(const struct broker_shard *s,
                             enum client_limit limit)
{
    int64_t value = config_broker_effective_int(
        s->image, broker_current_config(s->broker), broker_node(s->broker),
        client_limit_name(limit));
    return value == INT32_MAX || (limit == CLIENT_LIMIT_RATE && value < 1)
               ? -1
               : value;
}

static int64_t lowest_of_listeners(const struct broker_config *c)
{
    struct config_listeners l;
    char why[512]; /* the broker has started, so the listeners are valid */
    int64_t lowest = -1;
    if (config_listeners_read(c, &l, why, sizeof why) != ERR_OK) {
        return lowest;
    }
    for (int i = 0; i < l.n; i++) {
        const char *text = broker_config_of_listener_alone(c, l.listen[i].name,
                                                           "max.connections");
        int64_t value = text == NULL ? -1 : strtoll(text, NULL, 10);
        if (value >= 0 && (lowest < 0 || value < lowest)) {
            lowest = value;
        }
    }
    return lowest;
}

static int64_t value_of(const struct broker_shard *s, enum client_limit limit)
{
    const struct broker_config *c = broker_static_config(s->broker);
    struct stream_limit streams = stream_limit_get();
    switch (limit) {
        case CLIENT_LIMIT_MEMORY:
        case CLIENT_LIMIT_DESCRIPTORS:
            return streams.max != UINT64_MAX &&
                           streams.by_memory == (limit == CLIENT_LIMIT_MEMORY)
                       ? (int64_t)streams.max
                       : -1;
        case CLIENT_LIMIT_CONNECTIONS:
        case CLIENT_LIMIT_ADDRESS:
        case CLIENT_LIMIT_RATE:
            return dynamic_value(s, limit);
        case CLIENT_LIMIT_LISTENER:
            return lowest_of_listeners(c);
        case CLIENT_LIMIT_SHARD:
            return LIMIT_CONNECTIONS;
        case CLIENT_LIMIT_PROXY:
            return PROXIED_WAITING_MAX;
        case CLIENT_LIMIT_DECODED_SIZE:
            return (int64_t)memory_decoded_max(c);
        case CLIENT_LIMIT_HTTP:
        case CLIENT_LIMIT_REQUEST_SIZE:
        case CLIENT_LIMIT_REQUEST_MEMORY:
        case CLIENT_LIMIT_RESPONSE_MEMORY:
            return broker_config_int(c, client_limit_name(limit));
        case CLIENT_LIMIT_RATE_QUOTA: /* each address has its own */
        case CLIENT_LIMITS:
            break;
    }
    return -1;
}

void client_limit_stats_read(const struct broker_shard *first,
                             struct client_limit_stats *out)
{
    const struct client_rejections *r =
        admission_rejections(front_admission(first->broker));
    for (enum client_limit limit = 0; limit < CLIENT_LIMITS; limit++) {
        out->value[limit] = value_of(first, limit);
        out->rejections[limit] = client_rejections_count(r, limit);
    }
    out->known = true;
}

#include "net/wire/client_limits.h"

#include <stdio.h>
#include <string.h>

#include "base/env/loop/stream_limit.h"

#define RECENT_MS (5 * 60 * 1000)

const char *client_limit_name(enum client_limit limit)
{
    static const char *const names[CLIENT_LIMITS] = {
        [CLIENT_LIMIT_MEMORY] = "memory",
        [CLIENT_LIMIT_DESCRIPTORS] = "file-descriptors",
        [CLIENT_LIMIT_CONNECTIONS] = "max.connections",
        [CLIENT_LIMIT_LISTENER] = "listener.max.connections",
        [CLIENT_LIMIT_ADDRESS] = "max.connections.per.ip",
        [CLIENT_LIMIT_RATE] = "max.connection.creation.rate",
        [CLIENT_LIMIT_RATE_QUOTA] = "connection_creation_rate",
        [CLIENT_LIMIT_SHARD] = "shard-connections",
        [CLIENT_LIMIT_PROXY] = "proxy-headers",
        [CLIENT_LIMIT_HTTP] = "http.max.connections",
        [CLIENT_LIMIT_REQUEST_SIZE] = "socket.request.max.bytes",
        [CLIENT_LIMIT_DECODED_SIZE] = "request.decoded.max.bytes",
        [CLIENT_LIMIT_REQUEST_MEMORY] = "request.memory.bytes",
        [CLIENT_LIMIT_RESPONSE_MEMORY] = "response.memory.bytes",
    };
    return names[limit];
}

enum client_limit client_limit_of_reason(const char *why)
{
    enum client_limit limit = CLIENT_LIMIT_REQUEST_SIZE;
    while (limit < CLIENT_LIMITS &&
           strstr(why, client_limit_name(limit)) == NULL) {
        limit++;
    }
    return limit;
}

void client_rejections_add(struct client_rejections *r, enum client_limit limit,
                           uint64_t now_ms)
{
    atomic_store(&r->last_ms[limit], now_ms);
    atomic_fetch_add(&r->n[limit], 1);
}

/* Includes the connections that the environment has closed. */
static struct stream_rejections rejections_of(const struct client_rejections *r,
                                              enum client_limit limit)
{
    struct stream_rejections sum = {0};
    if (limit == CLIENT_LIMIT_MEMORY || limit == CLIENT_LIMIT_DESCRIPTORS) {
        sum = stream_limit_rejections(limit == CLIENT_LIMIT_MEMORY);
    }
    sum.n += atomic_load(&r->n[limit]);
    uint64_t last_ms = atomic_load(&r->last_ms[limit]);
    sum.last_ms = last_ms > sum.last_ms ? last_ms : sum.last_ms;
    return sum;
}

uint64_t client_rejections_count(const struct client_rejections *r,
                                 enum client_limit limit)
{
    return rejections_of(r, limit).n;
}

void client_rejections_recent(const struct client_rejections *r,
                              uint64_t now_ms, char *out, size_t size)
{
    out[0] = '\0';
    for (enum client_limit limit = 0; limit < CLIENT_LIMITS; limit++) {
        struct stream_rejections of = rejections_of(r, limit);
        size_t used = strlen(out);
        if (of.n > 0 && now_ms < of.last_ms + RECENT_MS) {
            snprintf(out + used, size - used, "%s%s", used > 0 ? ", " : "",
                     client_limit_name(limit));
        }
    }
}

/* The limits at which a broker rejects or closes a client's connection, and how
 * often each has done so. The counters are callable from any thread. */
#ifndef NET_WIRE_CLIENT_LIMITS_H
#define NET_WIRE_CLIENT_LIMITS_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum client_limit {
    CLIENT_LIMIT_MEMORY,
    CLIENT_LIMIT_DESCRIPTORS,
    CLIENT_LIMIT_CONNECTIONS,
    CLIENT_LIMIT_LISTENER,
    CLIENT_LIMIT_ADDRESS,
    CLIENT_LIMIT_RATE,
    CLIENT_LIMIT_RATE_QUOTA,
    CLIENT_LIMIT_SHARD,
    CLIENT_LIMIT_PROXY,
    CLIENT_LIMIT_HTTP,
    /* The remaining limits close established connections. */
    CLIENT_LIMIT_REQUEST_SIZE,
    CLIENT_LIMIT_DECODED_SIZE,
    CLIENT_LIMIT_REQUEST_MEMORY,
    CLIENT_LIMIT_RESPONSE_MEMORY,
    CLIENT_LIMITS /* also: no limit */
};
/* The label in the metrics: the configuration key, if the limit has one. */
const char *client_limit_name(enum client_limit limit);
/* The limit whose key is in `why`, the logged reason for closing an established
 * connection, or CLIENT_LIMITS. */
enum client_limit client_limit_of_reason(const char *why);

struct client_rejections { /* starts zeroed */
    _Atomic uint64_t n[CLIENT_LIMITS], last_ms[CLIENT_LIMITS];
};
void client_rejections_add(struct client_rejections *r, enum client_limit limit,
                           uint64_t now_ms);
uint64_t client_rejections_count(const struct client_rejections *r,
                                 enum client_limit limit);
/* Lists the limits that rejected a client in the last five minutes:
 * "memory, max.connections.per.ip", or "". */
void client_rejections_recent(const struct client_rejections *r,
                              uint64_t now_ms, char *out, size_t size);

#endif

/* Limits the number of client connections (max.connections, and
 * max.connections.per.ip with its overrides) and their creation rate.
 * Connections are admitted on shard 0, which accepts them all, and released on
 * any shard. */
#ifndef NET_WIRE_ADMISSION_H
#define NET_WIRE_ADMISSION_H

#include <stdint.h>

#include "base/types.h"

struct admission_limits {
    int64_t all, per_address;
    const char *overrides; /* per address: "10.0.0.7:100,::1:5" */
    /* The connection's listener, numbered from 1, and that listener's
     * connection limit. 0: no such limit. */
    int listener;
    int64_t per_listener;
};

/* A client address on one listener. */
struct admission_place;

struct admission *admission_new(void);
/* Call after all connections have been released. */
void admission_free(struct admission *a);
/* Returns NULL if the connection is rejected, which is logged periodically.
 * `host` has no port. */
struct admission_place *admission_enter(struct admission *a,
                                        const struct admission_limits *limits,
                                        const char *host, uint64_t now_ms);
void admission_leave(struct admission_place *place);
/* The number of client addresses in the table. */
unsigned admission_places(const struct admission *a);

/* A rate limiter for new connections. Zero it to start. */
struct admission_pace {
    uint64_t used_until_ns;
};
/* How long the next connection must wait. A burst of up to one second's worth
 * of connections does not wait. A `rate` below 1, or INT32_MAX, means no
 * limit. */
uint64_t admission_wait_ms(const struct admission_pace *pace, int64_t rate,
                           uint64_t now_ms);
/* Counts a connection that is admitted, now or after its wait. */
void admission_count(struct admission_pace *pace, int64_t rate,
                     uint64_t now_ms);
/* The limiter that all listeners share. */
struct admission_pace *admission_pace(struct admission *a);

#endif

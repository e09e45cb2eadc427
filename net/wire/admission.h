/* Limits the number of client connections (max.connections, and
 * max.connections.per.ip with its overrides) and their creation rate.
 * Connections are admitted on shard 0, which accepts them all, and released on
 * any shard.
 *
 * When the broker or a listener is full, a few more connections are admitted on
 * trial. The admin tool keeps such a connection, and any other client loses it
 * at its first request. */
#ifndef NET_WIRE_ADMISSION_H
#define NET_WIRE_ADMISSION_H

#include <stdbool.h>
#include <stdint.h>

#include "base/codec/wire.h"
#include "base/types.h"
#include "net/wire/client_limits.h"

struct admission_limits {
    int64_t all, per_address;
    const char *overrides; /* per address: "10.0.0.7:100,::1:5" */
    /* The connection's listener, numbered from 1, and that listener's
     * connection limit. 0: no such limit. */
    int listener;
    int64_t per_listener;
    bool may_be_admin; /* the listener serves the admin tool */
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
/* Whether the connection may send a request with this client id. Here and
 * below, `place` may be NULL. */
bool admission_allows(struct admission_place *place, struct wire_str client_id);
/* Whether a connection of this age has been on trial for too long. */
bool admission_is_overdue(const struct admission_place *place, uint64_t age_ms);
/* Counts that the connection is closed at `limit`, unless that is
 * CLIENT_LIMITS. */
void admission_count_close(const struct admission_place *place,
                           enum client_limit limit, uint64_t now_ms);
struct client_rejections *admission_rejections(struct admission *a);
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

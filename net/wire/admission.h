/* How many connections of clients this broker lets in: max.connections, and
 * max.connections.per.ip with its overrides; and how fast. Entered on shard 0,
 * where all connections come in; left on any. */
#ifndef NET_WIRE_ADMISSION_H
#define NET_WIRE_ADMISSION_H

#include <stdint.h>

#include "base/types.h"

struct admission_limits {
    int64_t all, per_address;
    const char *overrides; /* "10.0.0.7:100,::1:5": of these addresses */
    /* Number of the listener that it comes by, from 1 on, and that one's limit;
     * 0: it has none. */
    int listener;
    int64_t per_listener;
};

/* An address that connections come from, by one listener. */
struct admission_place;

struct admission *admission_new(void);
void admission_free(struct admission *a); /* all have left */
/* NULL: it is not let in, which the log says now and then. `host` without
 * port. */
struct admission_place *admission_enter(struct admission *a,
                                        const struct admission_limits *limits,
                                        const char *host, uint64_t now_ms);
void admission_leave(struct admission_place *place);
/* Addresses that are remembered. */
unsigned admission_places(const struct admission *a);

/* The turns of connections under a rate; all zero at first. */
struct admission_pace {
    uint64_t used_until_ns;
};
/* How long one more has to wait; a second's worth passes at once. `rate` below
 * 1, or INT32_MAX: no limit. */
uint64_t admission_wait_ms(const struct admission_pace *pace, int64_t rate,
                           uint64_t now_ms);
/* It is let in, now or after its wait. */
void admission_count(struct admission_pace *pace, int64_t rate,
                     uint64_t now_ms);
/* That of all listeners together. */
struct admission_pace *admission_pace(struct admission *a);

#endif

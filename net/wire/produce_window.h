/* How many bytes of Produce requests one connection may have in progress. A
 * pure state machine.
 *
 * The limit is what the connection's requests have lately completed in
 * PRODUCE_WINDOW_MS. The rest stays in the client's buffers, so a queue in the
 * broker is short in time, however slow the disks are. One request is always
 * allowed. */
#ifndef NET_WIRE_PRODUCE_WINDOW_H
#define NET_WIRE_PRODUCE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PRODUCE_WINDOW_MS 1000
/* The initial and smallest limit: many small requests, or one large batch. */
#define PRODUCE_WINDOW_BYTES_MIN ((uint64_t)1 << 20)
/* A client is light while the bytes that it has sent, halved every second, are
 * below this. */
#define PRODUCE_LIGHT_BYTES ((uint64_t)128 << 10)

/* All zero is a new window. */
struct produce_window {
    uint64_t bytes, limit;
    unsigned n_heavy; /* requests in progress that are not light */
    uint64_t recent_bytes, recent_second;
};

/* One request in progress. */
struct produce_ticket {
    uint64_t size, begun_ms;
    uint64_t window_bytes; /* when it began, including itself */
    /* It may pass other clients' batches. That cannot reorder its own client's,
     * because all earlier ones in progress are light too. */
    bool is_light;
};

bool produce_window_admits(const struct produce_window *w, size_t size);
struct produce_ticket produce_window_begin(struct produce_window *w,
                                           size_t size, uint64_t now_ms);
void produce_window_end(struct produce_window *w,
                        const struct produce_ticket *ticket, uint64_t now_ms);

#endif

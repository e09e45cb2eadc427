/* A client connection without a socket, for requests that another broker has
 * forwarded or that this process makes itself. It orders requests and counts
 * their memory like any other connection.
 *
 * The connection has no backpressure, so its owner must bound what it submits.
 *
 * Thread: its shard's. Callbacks come at the end of an event loop iteration,
 * and must not call the functions below. */
#ifndef NET_WIRE_INNER_H
#define NET_WIRE_INNER_H

#include "net/wire/connection.h"

struct connection;

struct inner_ops {
    /* Called once per request, in order. The frame begins with its size, or is
     * empty if the request has no response. The frame is valid only during the
     * callback. */
    void (*response)(void *arg, const struct wire_writer *frame,
                     uint32_t throttle_ms);
    /* Called when the connection has ended. `why` is a static string if the
     * oldest pending request was the cause, and otherwise NULL. */
    void (*ended)(void *arg, const char *why);
};

/* Opens a connection with a copy of the client's identity, view and flags.
 * Returns NULL if the shard is stopping or has too many connections. */
struct connection *inner_open(struct connections *all,
                              const struct request_client *client,
                              const struct inner_ops *ops, void *arg);
/* Submits a request without its size prefix, and takes ownership of `frame`,
 * which must come from mem_alloc. request.h describes `target`. */
void inner_submit(struct connection *c, uint8_t *frame, size_t size,
                  node_id target);
/* Makes the pending Fetch requests respond without further waiting. */
void inner_hurry(struct connection *c);
/* Closes the connection and abandons its requests. No callback follows. */
void inner_close(struct connection *c);
/* Closes the shard's connections whose long polls hold the most memory. The
 * same happens when request memory runs short. */
void inner_evict_waiting(struct connections *all);

#endif

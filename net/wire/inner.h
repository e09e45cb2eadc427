/* A client connection without a socket, for requests that another broker has
 * forwarded or that this process makes itself. It orders requests and counts
 * their memory like any other connection.
 *
 * It cannot stop reading, so its owner must bound what it submits.
 *
 * Thread: its shard's. Callbacks come at the end of an event loop iteration,
 * and must not call the functions below. */
#ifndef NET_WIRE_INNER_H
#define NET_WIRE_INNER_H

#include "net/wire/connection.h"

struct connection;

struct inner_ops {
    /* Once per request, in order. The frame begins with its size, or is empty
     * if the request has no response. It is valid until this returns. */
    void (*response)(void *arg, const struct wire_writer *frame,
                     uint32_t throttle_ms);
    /* The connection is gone. `why` is static, and NULL unless the first
     * unanswered request caused that. */
    void (*ended)(void *arg, const char *why);
};

/* Copies the client's identity, view and flags. NULL: the shard is stopping or
 * has too many connections. */
struct connection *inner_open(struct connections *all,
                              const struct request_client *client,
                              const struct inner_ops *ops, void *arg);
/* Takes a frame from mem_alloc, without its size. `target`: see request.h. */
void inner_submit(struct connection *c, uint8_t *frame, size_t size,
                  node_id target);
/* The Fetch requests submitted so far respond without waiting any longer. */
void inner_hurry(struct connection *c);
/* Abandons its requests. No callback follows. */
void inner_close(struct connection *c);
/* An owner is short of memory: closes the connections of the shard that hold
 * the most in long polls, as a shortage of request memory does. */
void inner_evict_waiting(struct connections *all);

#endif

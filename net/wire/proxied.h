/* Reads the PROXY header of connections from a trusted load balancer, before
 * TLS and before the limits per address apply. It reads no byte beyond the
 * header.
 *
 * Thread: the listener's. */
#ifndef NET_WIRE_PROXIED_H
#define NET_WIRE_PROXIED_H

#include "net/wire/client_limits.h"
#include "net/wire/connection.h"

/* The most connections of a listener that have not sent their header yet. */
#define PROXIED_WAITING_MAX 4096

struct proxied_streams {
    struct env *env;
    struct client_rejections *rejections;
    struct connections *connections; /* used to log rejections */
    /* Called after the PROXY header is read. The stream is not started yet, and
     * has the real client's address as its peer. */
    env_accept_cb accept;
    void *arg;
    /* private */
    struct proxied *list;
    unsigned n;
};

void proxied_accept(struct proxied_streams *all, struct env_stream *stream);
/* Closes the streams that are waiting. `all` may be freed afterwards. */
void proxied_close(struct proxied_streams *all);

#endif

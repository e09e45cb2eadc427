/* Which event loop serves each client socket of the process, so that another
 * thread can disconnect the clients of a loop that is stuck. Callable from any
 * thread. */
#ifndef BASE_ENV_LOOP_CLIENT_SOCKETS_H
#define BASE_ENV_LOOP_CLIENT_SOCKETS_H

#include <stdbool.h>

struct env;

/* Remove a descriptor before closing it, because its number is used again. */
void client_sockets_add(int fd, const struct env *loop, bool listens);
void client_sockets_remove(int fd);
/* Shuts down the loop's connections, and rejects those that wait at its
 * listeners. The loop still closes its own descriptors. */
void client_sockets_disconnect(const struct env *loop);

#endif

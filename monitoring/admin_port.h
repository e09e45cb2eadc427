/* A broker's admin port: read-only HTTP endpoints for operators, probes and
 * monitoring. It has its own env and thread, so it never delays clients, and
 * responds even when the shards cannot. */
#ifndef MONITORING_ADMIN_PORT_H
#define MONITORING_ADMIN_PORT_H

#include "base/env/env.h"

struct admin_port;
struct broker;

struct admin_port_options {
    struct env *env; /* the admin port's env, not running yet */
    struct broker *broker;
    unsigned n_shards;
    struct env *const *shards; /* the envs of the broker's shards */
    const char *address;       /* "host:port"; "": no TCP listener */
    const char *socket;        /* path of a Unix socket for local processes */
    const char *version, *commit;
};

/* The name of the Unix socket in a broker's data directory. */
#define ADMIN_SOCKET "admin.socket"

/* Starts listening. If the port is in use, only logs a warning. */
struct admin_port *admin_port_new(const struct admin_port_options *options);
/* Marks startup as complete, after which /livez checks the event loops.
 * Thread-safe. */
void admin_port_serving(struct admin_port *admin);
/* Call after the admin port's env and the broker's envs have stopped. */
void admin_port_free(struct admin_port *admin);

#endif

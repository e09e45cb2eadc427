/* A broker's admin port: read-only HTTP endpoints for operators, probes and
 * monitoring. It has its own env and thread, so it never delays clients, and
 * responds even when the shards cannot. */
#ifndef ADMIN_ADMIN_H
#define ADMIN_ADMIN_H

#include "base/env/env.h"

struct admin;
struct broker;

struct admin_options {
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
struct admin *admin_new(const struct admin_options *options);
/* Marks startup as complete, after which /livez checks the event loops.
 * Thread-safe. */
void admin_serving(struct admin *admin);
/* Call after the admin port's env and the broker's envs have stopped. */
void admin_free(struct admin *admin);

#endif

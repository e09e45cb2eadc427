/* The admin port of a broker: what operators, probes and monitoring ask over
 * HTTP. It only reads. It has an env, and so a thread, of its own: what it does
 * there keeps no client waiting, and it answers also while the shards cannot.
 */
#ifndef ADMIN_ADMIN_H
#define ADMIN_ADMIN_H

#include "base/env/env.h"

struct admin;
struct broker;

struct admin_options {
    struct env *env; /* its own, not running yet */
    struct broker *broker;
    unsigned n_shards;
    struct env *const *shards;    /* the broker's */
    const char *address;          /* "host:port"; "": nobody is let in there */
    const char *socket;           /* a path, for processes of this machine */
    const char *version, *commit; /* of this release, for people */
};

/* What that socket is called in a broker's data directory. */
#define ADMIN_SOCKET "admin.socket"

/* Listens. A port that is taken is warned of and changes nothing else. */
struct admin *admin_new(const struct admin_options *options);
/* The broker serves: from now on its loops have to turn. From any thread. */
void admin_serving(struct admin *admin);
/* When neither its env nor the broker's run any more. */
void admin_free(struct admin *admin);

#endif

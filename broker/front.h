/* The interface to the layer that serves clients (net/front.h). The broker
 * opens, closes and frees that layer with its shards, and knows nothing else
 * about it. */
#ifndef BROKER_FRONT_H
#define BROKER_FRONT_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"
#include "base/types.h"

struct buffer;
struct env;
struct histogram;
struct broker;
struct broker_config;
struct broker_shard;
struct listener;
struct tls_slot;

struct broker_front {
    /* Creates the state that all shards share. Runs on shard 0, before any
     * shard opens. */
    void *(*new_shared)(const struct broker_config *config);
    void (*free_shared)(void *shared);
    /* Loads the client layer's files before serving starts. Blocks. On failure,
     * returns ERR_INVALID with a message in `why`. */
    enum err (*prepare)(void *shared, struct env *env, char *why,
                        size_t why_size);
    /* Appends metadata records for a new cluster's initial users to `records`.
     * Blocks, and reports errors as `prepare` does. */
    enum err (*bootstrap_users)(const struct broker_config *config,
                                struct env *env, struct buffer *records,
                                char *why, size_t why_size);
    /* The TLS context for peer connections, or NULL for plaintext. Valid from
     * `prepare` until `shared` is freed. */
    struct tls_slot *(*peers_show)(void *shared);
    /* Calls back once, perhaps immediately, when the listeners may open: the
     * credentials for checking logins are loaded, or the first attempt to load
     * them has failed or is slow. */
    void (*await_credentials)(void *shared, void (*loaded)(void *arg),
                              void *arg);
    /* Whether a listener cannot check logins yet, and why. */
    bool (*lacks_credentials)(void *shared, char *why, size_t why_size);
    /* Called when the broker's dynamic configuration may have changed. */
    void (*settings_changed)(struct broker_shard *first);
    /* Called after the configuration was reloaded (SIGHUP). */
    void (*reconfigured)(void *shared);
    /* Creates s->clients, on the shard's thread. */
    void (*shard_open)(struct broker_shard *s);
    void (*shard_free)(struct broker_shard *s);
    /* Called when the shard's metadata image or a partition's Raft role has
     * changed. */
    void (*shard_changed)(struct broker_shard *s);
    /* Stops accepting requests, and finishes those in flight for at most `ms`.
     * Then calls `closed` once, asynchronously. */
    void (*shard_close)(struct broker_shard *s, uint32_t ms,
                        void (*closed)(void *arg), void *arg);
    /* Called on shard 0 when all shards have stopped cleanly. It may block and
     * read any shard's state. May be NULL. */
    void (*stopped)(struct broker *b);
    /* Opens a client listener. ERR_BUSY: the port is in use. */
    enum err (*listen)(struct broker_shard *first, const char *address,
                       const char *name, struct listener **out);
    void (*unlisten)(struct listener *listener);
    /* Called when all client listeners are open. Returns false, with a message
     * in `why`, to fail the startup. May be NULL. */
    bool (*listening)(struct broker_shard *first, char *why, size_t why_size);
    /* This shard's cumulative Produce latencies, or NULL if they are not
     * measured. Runs on the shard's thread. */
    const struct histogram *(*produced)(const struct broker_shard *s);
};

#endif

/* The composition root: one broker made of its shards. `tools/` runs it over
 * env_uv, the simulator over its own env; both start here. */
#ifndef BROKER_BROKER_H
#define BROKER_BROKER_H

#include "broker/front.h"
#include "config/keys.h"
#include "metadata/metadata.h"

struct broker;
struct object_store;

#define BROKER_SHARDS_MAX 64

/* Lowers limits, so that the simulator's small workloads reach the code for
 * large ones. A zeroed struct changes nothing. */
struct broker_small_limits {
    /* Replaces log.cleaner.dedupe.buffer.size, and has no minimum. */
    uint32_t compaction_bytes;
    bool no_small_transactions; /* as in transactions_options */
};

struct broker_options {
    unsigned n_shards;
    struct env
        *envs[BROKER_SHARDS_MAX];       /* one per shard, running or about to */
    const struct broker_config *config; /* lives as long as the broker */
    const struct broker_front *front;   /* what serves its clients */
    /* What it says it supports; NULL: what this release does. A simulator runs
     * what stands for older releases. */
    const struct levels *levels;
    struct broker_small_limits small_limits;
    uint32_t strangers_max; /* resources_strangers; 0: descriptors abound */
    /* The store of tiered topics, or NULL. It must outlive the broker. */
    struct object_store *store;
    /* Called on shard 0. */
    void (*ready)(void *arg, struct broker *broker); /* accepts requests */
    /* Cannot run: one sentence for the user. Nothing runs on afterwards; the
     * process should end with a non-zero status. */
    void (*failed)(void *arg, const char *sentence);
    void (*stopped)(void *arg); /* after broker_stop */
    /* What can be changed while it runs may have another value now, for
     * broker_setting. NULL: nobody asks. */
    void (*configured)(void *arg, struct broker *broker);
    void *arg;
};

/* Begins to start on shard 0's thread (call it there, or before its loop
 * runs). Everything else is told by the callbacks. */
struct broker *broker_start(const struct broker_options *options);
/* Hands leaderships over, flushes and stops, on shard 0's thread. A second
 * call hurries. */
void broker_stop(struct broker *broker);
void broker_free(struct broker *broker); /* after stopped */

/* Gives it another configuration of its own, whose owner it becomes: a copy of
 * the one before, with what can be changed while it runs (broker_config_take).
 * On shard 0's thread. */
void broker_reconfigure(struct broker *broker, struct broker_config *config);
/* The value that counts of a key that can be changed while it runs: what the
 * cluster's metadata says comes before its own configuration. On shard 0's
 * thread, valid until it is changed. */
const char *broker_setting(const struct broker *broker, const char *key);

/* All of its shards are there and may be asked. On shard 0's thread. */
bool broker_is_open(const struct broker *broker);
/* What a waiting start waits for, for people ("waits for seed b2:9093"). */
const char *broker_waiting_for(const struct broker *broker);
/* Why it cannot be listened on an address, and what then helps. */
const char *broker_listen_why(enum err e);
/* "host:port" clients can use, once ready. */
const char *broker_address(const struct broker *broker);

#endif

/* What the files of the registry's simulation share. */
#ifndef TESTS_SIM_REGISTRY_IMPL_H
#define TESTS_SIM_REGISTRY_IMPL_H

#include "broker/shard/shard.h"
#include "registry/service/service.h"
#include "tests/sim/sim_env.h"

#define BROKERS 5
#define SHARDS 2
#define CLIENTS 8
#define SCHEMAS_MAX 4096
#define BURST_MS 400 /* from one burst of requests to the next */

struct site {
    struct trial *trial;
    struct sim_node *node;
    int id;
    struct broker *broker;
    bool ready, stopping;
};

/* What the clients know of one schema. Its text holds its index. */
struct schema {
    enum { UNKNOWN, LIVE, DELETING, SOFT_DELETED, GONE } fate;
    int32_t id, version;
    unsigned era;      /* in which it was registered */
    uint64_t since_ns; /* of its fate */
};

struct client {
    struct trial *trial;
    struct site *site; /* NULL: idle */
    unsigned shard, starts, era;
    uint64_t sent_ns, next_ns;
    int schema; /* -1: a read */
    char subject[16], body[128];
    struct registry_write write;
    struct registry_call call;
    struct arena arena; /* in the broker's memory */
};

struct trial {
    struct sim *sim;
    struct site sites[BROKERS];
    struct client clients[CLIENTS];
    int tombstone_ms;
    /* Odd while committed records may be lost. */
    unsigned era;
    struct schema schemas[SCHEMAS_MAX];
    int n_schemas;
    struct sighting { /* of an id, in an acknowledgement or a state */
        int32_t id;
        int schema;
    } seen[2 * SCHEMAS_MAX];
    int n_seen;
    unsigned registered[BROKERS], deleted, reads, faults;
};

#define EXPECT(t, condition, ...) \
    ((condition) ? (void)0 : sim_fail((t)->sim, __VA_ARGS__))

static inline int draw(struct trial *t, int n)
{
    return (int)(prng_next(sim_prng(t->sim)) % (uint64_t)n);
}

/* cluster.c */
void cluster_boot(struct trial *t);
void cluster_fault(struct trial *t);
void cluster_heal(struct trial *t);
void cluster_lose_majority(struct trial *t);
struct site *cluster_site_without_replica(struct trial *t);
void cluster_stop(struct trial *t);

/* clients.c */
/* Runs the simulator, and keeps the clients busy. */
void clients_run(struct trial *t, uint64_t ms);
/* Like clients_run, until the condition holds. */
void clients_run_until(struct trial *t, bool (*holds)(struct trial *t),
                       const char *what);
/* Returns while the registration is in flight. */
void clients_begin_registration(struct trial *t, struct site *site);
/* A broker sends a delete, and receives nothing until the version is deleted
 * permanently and compaction has removed the first delete's record. */
void clients_lose_delete_response(struct trial *t);
void clients_check_brokers_agree(struct trial *t);

#endif

/* What the files of this folder share. */
#ifndef TESTS_SIM_YEAR_IMPL_H
#define TESTS_SIM_YEAR_IMPL_H

#include "base/assert.h"
#include "broker/broker.h"
#include "tests/sim/client/connection.h"

/* The length of a day in the simulator. */
#define DAY_MS 4000
#define SHARDS 2
/* Two brokers run all year, one restarts, and one is replaced. */
enum { LONG_RUNNING = 2, RESTARTING = 2, REPLACED = 3, BROKERS = 4 };

struct site {
    struct year *year;
    struct sim_node *node;
    node_id id;
    struct broker *broker;
    bool ready;
    struct sim_connection kafka, http;
};

struct year {
    struct sim *sim;
    struct sim_node *client;
    struct arena arena;
    struct site sites[BROKERS];
    int next_site;
    int scale;
    int n_names; /* numbers the names of all short-lived things */
    char client_id[32];
};

#define EXPECT(y, condition, ...) \
    ((condition) ? (void)0 : sim_fail((y)->sim, __VA_ARGS__))

/* cluster.c */
void cluster_start(struct year *y);
/* Tries one broker after another, until the error is not a retriable one. The
 * response is valid until the next call. */
const void *cluster_call(struct year *y, struct call call);
const struct image *cluster_image(const struct year *y);
/* Advances the simulation between two polls. Fails the test if the wait for
 * `what`, which began at `since_ns`, has timed out. */
void cluster_wait(struct year *y, uint64_t since_ns, const char *what);
/* Returns the bytes that the broker has read, besides its WAL. */
int64_t cluster_restart_broker(struct year *y);
/* Adds a broker with a new id, and removes the one that was added last. */
void cluster_add_broker(struct year *y);
void cluster_remove_broker(struct year *y);

/* churn.c */
/* Also fills the tables that keep a fixed number of the newest entries. */
void churn_prepare(struct year *y);
void churn_day(struct year *y, int day);

/* usage.c */
enum resource {
    RESOURCE_MEMORY,
    RESOURCE_LOG_BUFFER,
    RESOURCE_DESCRIPTORS,
    RESOURCE_FILES,
    RESOURCE_DISK,
    RESOURCE_WAL,
    RESOURCE_METADATA_SNAPSHOT,
    RESOURCE_PARTITION_SNAPSHOTS,
    RESOURCE_CHECKPOINTS,
    RESOURCE_START,
    RESOURCE_COUNT
};
struct usage {
    int64_t of[RESOURCE_COUNT];
};
/* The sum over the long-running brokers, without the audit log. RESOURCE_START
 * is left at 0. */
struct usage usage_measure(const struct year *y);
/* Restarts a broker, and returns the bytes that it reads besides its WAL and
 * the audit log. */
int64_t usage_of_restart(struct year *y);

#endif

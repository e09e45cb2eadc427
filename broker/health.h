/* Health checks for operators and orchestrators: whether this broker serves
 * clients, and whether a rolling restart may proceed to the next broker. */
#ifndef BROKER_HEALTH_H
#define BROKER_HEALTH_H

#include <stdbool.h>

#include "partition/storage/erasure/erasure_status.h"

struct broker;

enum health_check_id {
    HEALTH_STARTED,     /* the broker accepts clients */
    HEALTH_REGISTERED,  /* the controller receives this broker's heartbeats */
    HEALTH_IN_SYNC,     /* all local replicas have been in sync since startup,
                         * at least once */
    HEALTH_CREDENTIALS, /* every listener can check logins */
    HEALTH_IN_SERVICE,  /* not taken out of service (peers/fitness.h) */
    HEALTH_STORE,       /* can read tiered records (tier/store_gate.h) */
    HEALTH_CHECKS
};
struct health {
    /* Local replicas that no other replica could repair. */
    int corrupt_replicas;
    bool has_diverged_files; /* disk/diverged.h */
    struct health_check {
        const char *name;
        bool ok;
        char why[400]; /* reason for the failure; "" if ok */
    } checks[HEALTH_CHECKS];
};
/* Runs all checks. Call it on the thread of shard 0. */
void broker_health(struct broker *broker, struct health *out);
/* Whether a broker that fails this check is not ready (/readyz). */
static inline bool health_decides_readiness(enum health_check_id id)
{
    return id != HEALTH_REGISTERED;
}

struct erasure_health {
    struct erasure_status status; /* of all shards */
    uint64_t deadline_ms;         /* 0: erasure is off */
};
/* Callable from any thread. */
struct erasure_health broker_erasure_health(const struct broker *broker);

/* Updates HEALTH_IN_SYNC. The broker calls this a few times a second. */
void health_update_in_sync(struct broker *broker);
/* Updates HEALTH_STORE, and returns whether the broker is known to have no
 * access to the tiered records. The broker calls this just as often. */
bool health_lacks_store(struct broker *broker);

#endif

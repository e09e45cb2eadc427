/* How this broker does, for people and for what restarts brokers: whether it
 * serves, and whether the next one may be restarted. */
#ifndef BROKER_HEALTH_H
#define BROKER_HEALTH_H

#include <stdbool.h>

struct broker;

enum health_check_id {
    HEALTH_STARTED,     /* clients are let in */
    HEALTH_REGISTERED,  /* the cluster's controller hears it */
    HEALTH_IN_SYNC,     /* all replicas here were in sync at some moment since
                         * the start: stays so, whoever fails later */
    HEALTH_CREDENTIALS, /* every listener can check logins */
    HEALTH_IN_SERVICE,  /* clients are not sent away (peers/fitness.h) */
    HEALTH_CHECKS
};
struct health {
    int corrupt_replicas; /* that no other replica could repair */
    struct health_check {
        const char *name;
        bool ok;
        char why[400]; /* not; "" when it is */
    } checks[HEALTH_CHECKS];
};
/* On the thread of shard 0. */
void broker_health(struct broker *broker, struct health *out);
/* Whether a broker that fails this check is not ready (/readyz). */
static inline bool health_decides_readiness(enum health_check_id id)
{
    return id != HEALTH_REGISTERED;
}

/* The broker's own, a few times a second: is it HEALTH_IN_SYNC by now? */
void health_look(struct broker *broker);

#endif

/* The next steps that `cluster health` prints: for each reason why the cluster
 * is not healthy, what to do and which command to run. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_STEPS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_STEPS_H

#include <jansson.h>

#include "broker/cluster_health.h"
#include "tools/commands/cluster/health_warnings.h"

/* Problems of a broker that enum problem_kind lacks, because the command finds
 * them by connecting to the broker. */
enum probe_finding {
    FINDING_NO_RESPONSE,
    FINDING_LARGE_PACKETS,
    FINDING_MISDIRECTED,
    FINDING_OFFLINE_DIRECTORY,
    FINDING_NOT_READY,
    FINDINGS
};

/* Both functions append to the array `steps`, unless it has the step already.
 */
void health_steps_add_finding(json_t *steps, enum probe_finding finding,
                              node_id broker);
struct missing_brokers { /* arrays of ids */
    json_t *empty;       /* they run with an empty data directory */
    json_t *silent;      /* the others that are down or do not respond */
};
/* Adds the steps for the problems of `h`. Without a controller, they replace
 * all other steps, because nothing else can be repaired first. */
void health_steps_add_problems(json_t *steps, const struct cluster_health *h,
                               const struct health_check *check,
                               const struct missing_brokers *missing);

#endif

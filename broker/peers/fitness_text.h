/* Describes a broker's fitness to lead, for health checks, commands and the
 * console. */
#ifndef BROKER_PEERS_FITNESS_TEXT_H
#define BROKER_PEERS_FITNESS_TEXT_H

#include <stddef.h>

#include "broker/peers/fitness.h"

#define FITNESS_TEXT_SIZE 200

/* Whether the broker has a fault right now, which makes the cluster unhealthy.
 * A broker that is unstable, is recovering or has a wrong clock works, and is
 * only waiting to lead again. */
static inline bool fitness_is_faulty(struct fitness f)
{
    return f.cause > FITNESS_UNSTABLE && !f.recovering;
}

/* Writes the fault's cause and effect as a clause that calls the broker
 * "it". */
void fitness_describe(struct fitness f, char *out, size_t size);

#endif

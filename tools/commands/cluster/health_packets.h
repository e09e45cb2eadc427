/* The `cluster health` check for a network that drops only large packets
 * between this client and a broker. */
#ifndef TOOLS_COMMANDS_CLUSTER_HEALTH_PACKETS_H
#define TOOLS_COMMANDS_CLUSTER_HEALTH_PACKETS_H

#include <stdbool.h>

struct cli;

/* Whether the broker responds to a small request, but not to one whose request
 * and response each need several packets. */
bool large_packets_are_lost(const struct cli *cli, const char *address,
                            int timeout_ms);

#endif

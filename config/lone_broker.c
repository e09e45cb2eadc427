#include "config/lone_broker.h"

#include <stddef.h>

#define CONSEQUENCE                                                           \
    "this broker forms a cluster of its own. Other brokers with the same "    \
    "settings are separate clusters, and records are split between them. To " \
    "run one cluster, set `seeds` on every broker to the peer addresses of "  \
    "all brokers, and start them with empty data directories. "

const char *lone_broker_warning(bool has_zookeeper, bool broker_only)
{
    if (has_zookeeper) {
        return "zookeeper.connect is set and `seeds` is not. Flotilla does not "
               "use ZooKeeper, so " CONSEQUENCE
               "For a single broker, remove zookeeper.connect.";
    }
    if (broker_only) {
        return "process.roles=broker is set, but neither `seeds` nor "
               "controller.quorum.voters is, so " CONSEQUENCE
               "For a single broker, remove process.roles.";
    }
    return NULL;
}

/* Kafka settings that imply other brokers without naming them. A broker with
 * such settings and no seeds forms a cluster of its own. */
#ifndef CONFIG_LONE_BROKER_H
#define CONFIG_LONE_BROKER_H

#include <stdbool.h>

/* The warning for a broker without seeds, or NULL if its settings imply no
 * other brokers. `broker_only`: process.roles is exactly "broker". */
const char *lone_broker_warning(bool has_zookeeper, bool broker_only);

#endif

/* The bounds of the configuration, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef CONFIG_LIMITS_H
#define CONFIG_LIMITS_H

/* The maximum size of server.properties. Kafka's sample file, with all its
 * comments, is 6 KB. */
#define LIMIT_CONFIG_FILE 1048576
/* The maximum number of seed brokers, which become the metadata voters at the
 * first start. More voters would slow every metadata change. */
#define LIMIT_SEEDS 7

#endif

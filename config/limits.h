/* The bounds of the configuration, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef CONFIG_LIMITS_H
#define CONFIG_LIMITS_H

/* Bytes of a server.properties: Kafka's own, with all its comments, has 6 KB.
 */
#define LIMIT_CONFIG_FILE 1048576
/* Seeds at the first start, which become the metadata voters. With more, a
 * metadata change would wait for four or more brokers. */
#define LIMIT_SEEDS 7

#endif

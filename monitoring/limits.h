/* The bounds of the admin port, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef MONITORING_LIMITS_H
#define MONITORING_LIMITS_H

/* The maximum size of a request's headers: enough for a browser with
 * cookies. */
#define LIMIT_HTTP_HEAD ((size_t)8 << 10)
/* The most connections to the admin port; enough for a few monitoring systems
 * and people. At the limit, a new connection replaces the longest-idle
 * connection. */
#define LIMIT_HTTP_CONNECTIONS 64
/* The maximum number of committed offsets and group-topic pairs in a broker's
 * lag metrics. At these limits a scrape takes about 10 MB. A metric counts the
 * omitted entries. */
#define LIMIT_LAG_OFFSETS 100000
#define LIMIT_LAG_ROWS 10000
/* The most share-partitions that a scrape queries at once. This leaves half of
 * LIMIT_SHARE_CALLS to clients. LIMIT_LAG_OFFSETS and LIMIT_LAG_ROWS also apply
 * to share-partitions. */
#define LIMIT_QUEUE_CALLS 64
/* The most topics that get their own metrics. Further topics are reported as
 * one sum. */
#define LIMIT_TOPIC_ROWS 1000
/* The maximum number of partitions on the kafka_exporter page.
 * At this limit the page is 20 MB of text. */
#define LIMIT_EXPORTED_PARTITIONS 20000
/* An event loop that has not run for this long is stuck, because no single step
 * of a shard takes even a second. */
#define LIMIT_LOOP_STUCK_MS 20000

#endif

/* The bounds of the admin port, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef ADMIN_LIMITS_H
#define ADMIN_LIMITS_H

/* Bytes of the head of an HTTP request: what browsers with cookies send. */
#define LIMIT_HTTP_HEAD ((size_t)8 << 10)
/* Connections to the admin port: a few monitoring systems and people. When all
 * are in use, the one that was idle longest is closed for the next. */
#define LIMIT_HTTP_CONNECTIONS 64
/* Committed offsets, and groups and their topics, of which a broker tells the
 * lag: some 10 MB while they are gathered. A metric says how many are left out.
 */
#define LIMIT_LAG_OFFSETS 100000
#define LIMIT_LAG_ROWS 10000
/* Share-partitions have the same two limits. A scrape queries so many of them
 * at once, which leaves half of LIMIT_SHARE_CALLS to clients. */
#define LIMIT_QUEUE_CALLS 64
/* Topics that have metrics of their own; others are told together. */
#define LIMIT_TOPIC_ROWS 1000
/* Partitions led here that are told one by one to who asks for that: 20 MB of
 * text. */
#define LIMIT_LED_PARTITIONS 20000
/* A loop that has not turned for so long will not turn again: nothing that a
 * shard does at once takes a second. */
#define LIMIT_LOOP_STUCK_MS 20000

#endif

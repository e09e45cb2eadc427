/* The bounds of the HTTP server and the REST API, each with its reason. */
#ifndef HTTP_LIMITS_H
#define HTTP_LIMITS_H

#include <stddef.h>
#include <stdint.h>

/* An idle connection is closed after this time. Scrapes come at least every
 * minute, and load balancers reuse a connection for about as long. */
#define LIMIT_HTTP_IDLE_MS 120000
/* Within this time a client must send a whole request head, or transfer
 * LIMIT_HTTP_PROGRESS bytes of a request body or a response. */
#define LIMIT_HTTP_SLOW_MS 20000
#define LIMIT_HTTP_PROGRESS ((size_t)64 << 10)
/* The most header fields in a request. Each lookup scans all fields. */
#define LIMIT_HTTP_FIELDS 100
/* The longest chunk-size line or trailer line in a chunked body. */
#define LIMIT_HTTP_LINE ((size_t)1024)

/* The largest request head of the REST API: enough for a token, cookies and the
 * longest cursor. */
#define LIMIT_REST_HEAD ((size_t)32 << 10)
/* The largest request body that a route may process on the event loop. */
#define LIMIT_REST_BODY ((size_t)512 << 10)
/* Data larger than this is parsed or formatted on a worker thread. */
#define LIMIT_REST_INLINE ((size_t)64 << 10)
/* The limit for each of two per-shard totals. If buffered request bodies exceed
 * it, large requests wait. If unsent records exceed it, reads pause.
 * A small request.memory.bytes lowers the limit (broker/memory.h). */
#define LIMIT_REST_MEMORY ((size_t)64 << 20)
/* How long Kafka requests are retried: several elections, and less than the
 * timeouts of common proxies. */
#define LIMIT_REST_TIMEOUT_MS 15000
/* The retry time when a response may omit an unavailable partition: about one
 * election. */
#define LIMIT_REST_PARTIAL_MS 2000
/* How long a request waits for a topic that is being created concurrently. */
#define LIMIT_REST_STALE_MS 300
/* The most configuration keys in one request. A topic has about 40 keys. */
#define LIMIT_REST_CONFIGS 256
/* The longest wait of a long poll, below the timeouts of common proxies. */
#define LIMIT_REST_WAIT_MS 30000

/* Each record of a produce request counts as at least this many body bytes, to
 * cover the memory for the record's struct and result. */
#define LIMIT_REST_RECORD_COST 128
/* The most bytes that a read with `last=N` fetches while counting back N
 * records from the end. */
#define LIMIT_REST_LOOKBACK ((size_t)32 << 20)
/* The most records in a page or in one step of a stream, and the most headers
 * in one record. */
#define LIMIT_REST_RECORDS 10000
#define LIMIT_REST_RECORD_HEADERS 100000
/* The target size of a page of records. The record that crosses this size is
 * the page's last. */
#define LIMIT_REST_PAGE ((size_t)1 << 20)
/* The JSON of one decoded key or value, and the size at which a page of decoded
 * records ends. */
#define LIMIT_REST_DECODED ((size_t)4 << 20)
/* The most partitions in a cursor, which keeps the cursor within 16 KiB. */
#define LIMIT_REST_PARTITIONS 1024
/* The longest key in a cursor of /latest, for the same reason. */
#define LIMIT_REST_CURSOR_KEY ((size_t)12000)
/* The maximum number of idle idempotent producers per shard, and of
 * per-partition sequence numbers (about 100 bytes each) that they store in
 * total. */
#define LIMIT_REST_PRODUCERS 1024
#define LIMIT_REST_SEQUENCES 200000

/* The most verified passwords that a shard caches. */
#define LIMIT_REST_PASSWORDS 1024
/* The lifetime of a session cookie: one working day. */
#define LIMIT_REST_SESSION_MS ((int64_t)8 * 3600 * 1000)
/* The largest token that may be stored in a cookie. Browsers drop cookies of
 * more than 4096 bytes. */
#define LIMIT_REST_COOKIE 4000
/* The time that a person has to log in at the identity provider, and the logins
 * in progress in one browser. Proxies often limit the cookies to 8 KiB. */
#define LIMIT_REST_LOGIN_MS 600000
#define LIMIT_REST_LOGINS 4

/* The most array elements in an admin request. The three bytes "{}," can become
 * a 100-byte struct, and the request is encoded on the event loop. */
#define LIMIT_ADMIN_ELEMENTS 20000
/* How long an admin request is retried: one election. After that, the console
 * shows the parts that succeeded. */
#define LIMIT_ADMIN_RETRY_MS 1500
/* The most schema registry lookups in flight on a shard, and the maximum size
 * of a registry's response. */
#define LIMIT_SCHEMA_LOOKUPS 16
#define LIMIT_SCHEMA_RESPONSE ((size_t)1 << 20)
/* The versions that a request to the built-in registry visits in one event loop
 * iteration. */
#define LIMIT_REGISTRY_SCAN 500
/* Warning headers about a change. Proxies often limit a head to 4 KiB. */
#define LIMIT_REST_WARNINGS 8

#endif

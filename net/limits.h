/* The bounds of client connections and requests, each with its reason. Every
 * queue and buffer has a named bound. */
#ifndef NET_LIMITS_H
#define NET_LIMITS_H

/* The most partitions in one share session, and in all share sessions of a
 * shard. Each partition takes 20 bytes. */
#define LIMIT_SHARE_SESSION_PARTITIONS 10000
#define LIMIT_SHARE_SHARD_PARTITIONS 1000000
/* The most acknowledgement types in one request: a few milliseconds of work. */
#define LIMIT_SHARE_ACK_TYPES 500000

/* A connection that exceeds connection_creation_rate is closed after a delay,
 * so that its client does not reconnect at once. LIMIT_LATE_CLOSES bounds the
 * delayed connections; any more are closed immediately. Connections that wait
 * for max.connection.creation.rate count too, and wait at most LIMIT_LATE_MS,
 * by when their clients have timed out. */
#define LIMIT_LATE_CLOSES 1000
#define LIMIT_LATE_MS 10000
/* The delay of a SASL failure response, which slows password guessing. It is
 * Kafka's connection.failed.authentication.delay.ms. */
#define LIMIT_REFUSAL_MS 100
/* The time allowed from connecting to the end of authentication. A busy client
 * needs about a second. */
#define LIMIT_LOGIN_MS 30000
/* The maximum request size before authentication. It is the default of Kafka's
 * sasl.server.max.receive.size, and fits a token with thousands of groups. */
#define LIMIT_SASL_REQUEST ((size_t)512 << 10)
/* The size of the read buffer that a shard's client connections share. At 10
 * Gbit/s it fills in 50 us. */
#define LIMIT_READ_PIECE ((size_t)64 << 10)
/* The initial buffer for a partly received request. It grows fourfold as bytes
 * arrive, so clients that announce much and send little hold little memory: 160
 * MiB for 10,000 such clients. */
#define LIMIT_FRAME_FIRST ((size_t)16 << 10)
/* The initial buffer and the read size when memory is scarce. A heartbeat, a
 * fetch or a small produce request fits. */
#define LIMIT_FRAME_SCARCE ((size_t)4 << 10)
/* While other requests wait for response.memory.bytes, the client that holds
 * that memory must read its response in this time: half of the clients' request
 * timeout. */
#define LIMIT_LARGE_RESPONSE_READ_MS 15000
/* A connection is closed when a request has waited this long for response
 * memory. The client has timed out by then. */
#define LIMIT_RESPONSE_PAUSE_MS 60000
/* Bytes that waiting JoinGroup and SyncGroup requests may always hold, however
 * low the limit on request memory is. */
#define LIMIT_PARKED_LEAST ((size_t)2 << 20)
/* The most requests of one connection that are processed at a time. Clients
 * keep 5 to 100 in flight. */
#define LIMIT_REQUESTS_IN_FLIGHT 128
/* Unsent response bytes above which a connection's next request is not started.
 * A single response may be larger. */
#define LIMIT_CONNECTION_OUTPUT ((size_t)1 << 20)
/* While other requests wait for memory, a connection is closed if its request
 * or response advances by less than LIMIT_FRAME_PROGRESS bytes in
 * LIMIT_FRAME_STALL_MS. That is 256 kbit/s, which any client can sustain. */
#define LIMIT_FRAME_PROGRESS ((size_t)64 << 10)
#define LIMIT_FRAME_STALL_MS 2000
/* A client is known to read its responses once its socket has accepted this
 * many bytes, because the kernel's buffers hold less. */
#define LIMIT_TAKER_BYTES ((uint64_t)4 << 20)
/* The most offsets of one request that a coordinator commits or deletes per
 * event loop iteration, in about 5 ms. */
#define LIMIT_TURN_OFFSETS 2000
/* The bytes that count as one step of an iteration's work budget
 * (base/env/loop/work_budget.h). */
#define LIMIT_REQUEST_STEP_BYTES 64
#define LIMIT_RECORDS_STEP_BYTES 8192
#define LIMIT_RESPONSE_STEP_BYTES 512
/* A request up to this size, with a short response, never waits for that
 * budget, and any request may take so many steps before it does. */
#define LIMIT_TINY_REQUEST 256
#define LIMIT_TINY_STEPS 16
/* The most connections per shard; any more are closed at once. A connection
 * costs about 1 KiB in this layer, and 1 KiB in the event loop. */
#define LIMIT_CONNECTIONS 100000
/* While a broker lacks descriptors or memory for new connections, it closes the
 * connections that were idle for this long. Their clients reconnect when they
 * need to. */
#define LIMIT_CONNECTION_IDLE_MS 10000
/* The most client errors logged per second and shard. Further errors are only
 * counted. */
#define LIMIT_CLIENT_LOG_LINES 5
/* The most clients whose rates a broker tracks for quotas, at about 400 bytes
 * each with the usual windows. Beyond the limit, the longest-idle clients are
 * forgotten. */
#define LIMIT_QUOTA_CLIENTS 20000

/* The most bytes of one client's forwarded requests that may await another
 * broker's response. A single request may be larger. */
#define LIMIT_ROUTE_WINDOW ((size_t)8 << 20)
/* How long a forwarded request is retried while the target broker is busy. This
 * equals the clients' default request timeout. */
#define LIMIT_ROUTE_BUSY_MS 30000
/* How long a Produce with acks=0 is still forwarded after its client has
 * disconnected. */
#define LIMIT_ROUTE_LINGER_MS 2000
/* A broker forgets a forwarded client that has been idle for this long. */
#define LIMIT_ROUTE_IDLE_MS 30000
/* The most record bytes that one Fetch collects from several brokers. Copying
 * this much takes a few milliseconds. */
#define LIMIT_ROUTE_FETCH ((size_t)8 << 20)
/* The most partitions of one connection that may wait for the retry of a failed
 * batch. Beyond the limit, the connection is closed. */
#define LIMIT_ROUTE_BLOCKED 50000
/* Limits of a cluster link's sync (net/links), in order: calls in flight,
 * notices in the status, clamped offsets in the status, and bytes of group
 * offsets (about 400,000 offsets). */
#define LIMIT_LINK_CALLS 32
#define LIMIT_LINK_NOTICES 200
#define LIMIT_LINK_CLAMPED 10000
#define LIMIT_LINK_GROUP_BYTES ((size_t)32 << 20)
/* The most DescribeLinks requests that a broker processes at a time. */
#define LIMIT_LINK_DESCRIPTIONS 16

#endif

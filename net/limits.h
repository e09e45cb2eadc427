/* The bounds of client connections and requests, each with its reason. Every
 * queue and buffer has a named bound. */
#ifndef NET_LIMITS_H
#define NET_LIMITS_H

/* Partitions in one share session, and in all of a shard's (20 bytes each). */
#define LIMIT_SHARE_SESSION_PARTITIONS 10000
#define LIMIT_SHARE_SHARD_PARTITIONS 1000000
/* Acknowledgement types in one request: a few milliseconds of work. */
#define LIMIT_SHARE_ACK_TYPES 500000

/* Connections beyond connection_creation_rate that are kept waiting, so that
 * who opened them does not come again at once; more are closed as they come.
 * Those that wait for max.connection.creation.rate count as well, and wait so
 * long at most: their clients give up by then. */
#define LIMIT_LATE_CLOSES 1000
#define LIMIT_LATE_MS 10000
/* How long who is refused by SASL waits for that: Kafka's
 * connection.failed.authentication.delay.ms. Nobody tries many passwords. */
#define LIMIT_REFUSAL_MS 100
/* Time from a connection to the end of its login, whatever it says meanwhile: a
 * busy client takes a second. */
#define LIMIT_LOGIN_MS 30000
/* Bytes of a request of who is not let in yet: Kafka's
 * sasl.server.max.receive.size is as large; a token of Kerberos has a tenth. */
#define LIMIT_SASL_REQUEST ((size_t)64 << 10)
/* Bytes read from a client at once; one piece of memory for all connections of
 * a shard. What 10 Gbit/s brings in 50 us. */
#define LIMIT_READ_PIECE ((size_t)64 << 10)
/* First memory for a request of which only the beginning has arrived; it grows
 * fourfold as bytes come, so that clients that announce much and send little
 * hold little: ten thousand of them 160 MiB. */
#define LIMIT_FRAME_FIRST ((size_t)16 << 10)
/* The same, and what is read at once, when memory is scarce: a heartbeat, a
 * fetch and a small produce request fit. */
#define LIMIT_FRAME_SCARCE ((size_t)4 << 10)
/* While other requests wait for response.memory.bytes, the client that holds it
 * must read its response in this time: half of the clients' request timeout. */
#define LIMIT_LARGE_RESPONSE_READ_MS 15000
/* A request that has waited so long for memory for its response loses its
 * connection. Clients have timed out by then. */
#define LIMIT_RESPONSE_PAUSE_MS 60000
/* What JoinGroup and SyncGroup may hold while they wait, however little memory
 * there is for requests. */
#define LIMIT_PARKED_LEAST ((size_t)2 << 20)
/* Requests of one connection that are worked on at a time; clients keep 5 to
 * 100 in flight. */
#define LIMIT_REQUESTS_IN_FLIGHT 128
/* Bytes of answers that a connection has not taken yet, beyond which no
 * further request of it is begun. One answer may be longer. */
#define LIMIT_CONNECTION_OUTPUT ((size_t)1 << 20)
/* While others wait for memory, a request of which less than so much came for
 * so long, or an answer of which less than so much was taken, loses its
 * connection: 256 kbit/s is what every client can do. */
#define LIMIT_FRAME_PROGRESS ((size_t)64 << 10)
#define LIMIT_FRAME_STALL_MS 2000
/* A connection that has taken so much of its answers reads them: it is more
 * than the kernel's buffers hold for one that does not. */
#define LIMIT_TAKER_BYTES ((uint64_t)4 << 20)
/* Offsets of one request that a coordinator commits or deletes in one turn,
 * some 5 ms. */
#define LIMIT_TURN_OFFSETS 2000
/* Bytes answered in one turn of the loop, beyond which requests that may be
 * answered with much wait for the next: some 10 ms of work. */
#define LIMIT_TURN_ANSWERS ((size_t)1 << 20)
/* Connections of one shard; beyond it new ones are closed at once. Each costs
 * about 1 KiB here and as much in the loop. */
#define LIMIT_CONNECTIONS 100000
/* While a broker has no descriptors or memory for more connections, those that
 * were silent for so long give way; clients that want them again come back. */
#define LIMIT_CONNECTION_IDLE_MS 10000
/* Log lines about clients' mistakes, a second and shard; others are counted. */
#define LIMIT_CLIENT_LOG_LINES 5
/* Clients with quotas whose rates a broker knows, some 400 bytes each at the
 * usual windows; beyond it the longest silent ones are forgotten. */
#define LIMIT_QUOTA_CLIENTS 20000

/* Bytes of one client's requests that a broker has forwarded to another without
 * a response yet. One request may be larger. */
#define LIMIT_ROUTE_WINDOW ((size_t)8 << 20)
/* How long a forwarded request is offered again to a broker that is busy:
 * clients' default request timeout. */
#define LIMIT_ROUTE_BUSY_MS 30000
/* How long a Produce with acks=0 is still forwarded after its client has
 * disconnected. */
#define LIMIT_ROUTE_LINGER_MS 2000
/* A broker forgets a forwarded client that has been idle for so long. */
#define LIMIT_ROUTE_IDLE_MS 30000
/* Bytes of records that one Fetch collects from several brokers: copying them
 * takes a few milliseconds. */
#define LIMIT_ROUTE_FETCH ((size_t)8 << 20)
/* Partitions of one connection whose failed batch has not been retried yet;
 * beyond it the connection is closed. */
#define LIMIT_ROUTE_BLOCKED 50000
/* The sync of a cluster link (net/links): calls in flight; notices and clamped
 * offsets in its status; bytes of groups and offsets, about 400,000 offsets. */
#define LIMIT_LINK_CALLS 32
#define LIMIT_LINK_NOTICES 200
#define LIMIT_LINK_CLAMPED 10000
#define LIMIT_LINK_GROUP_BYTES ((size_t)32 << 20)
/* DescribeLinks requests that a broker works on at a time. */
#define LIMIT_LINK_DESCRIPTIONS 16

#endif

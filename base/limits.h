/* The bounds of the base layer, and bounds that unrelated layers share, each
 * with its reason. Every queue and buffer has a named bound. */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

/* Bytes of a log line; what is longer is cut. A line is for people. */
#define LIMIT_LOG_LINE 1024
/* Bytes of log lines that wait to be written; what comes while nobody reads is
 * lost: a thousand lines tell what happened first. */
#define LIMIT_LOG_QUEUE ((size_t)256 << 10)
/* Bytes of a path in a data directory, with the terminating NUL: PATH_MAX. */
#define LIMIT_PATH 4096
/* Directories of one broker: the disks of a large machine. */
#define LIMIT_DATA_DIRS 32
/* Bytes of "host:port" of a listener or peer: a DNS name has at most 253. */
#define LIMIT_ADDRESS 280
/* Part of a disk that no record of a client is written to, and its bounds: it
 * is for settling, checkpoints, elections, trimming and deleting. */
#define LIMIT_DISK_PART 32
#define LIMIT_DISK_MARGIN_MIN ((uint64_t)4 << 20)
#define LIMIT_DISK_MARGIN_MAX ((uint64_t)1 << 30)
/* Part of a disk that the write-ahead logs of all shards may take, beyond the
 * two files that each has. */
#define LIMIT_DISK_LOGS_PART 4
/* Until a load needs more, one file of every WAL together takes this part. */
#define LIMIT_DISK_IDLE_LOGS_PART 32
/* As large a part as LIMIT_DISK_PART is held by a file, against others who fill
 * the disk. */
#define LIMIT_DISK_KEPT_MAX ((uint64_t)64 << 20)
/* A quarter, within these bounds, is left over while large entries are written
 * to their segments ahead of settling. */
#define LIMIT_DISK_AMPLE_MIN ((uint64_t)64 << 20)
#define LIMIT_DISK_AMPLE_MAX ((uint64_t)1 << 30)
/* Connections the kernel holds before they are accepted: clients of a broker
 * that just restarted come all at once. */
#define LIMIT_LISTEN_BACKLOG 1024
/* A turn of a shard's loop that worked for so long, or that took so long in
 * all, is logged, in one line a second at most: everybody else waited for it,
 * and peers take a broker that is silent for 600 ms for dead. */
#define LIMIT_TURN_WORK_MS 15
#define LIMIT_TURN_MS 100
/* Threads that wait for name servers (half of them at most for names that were
 * slow), and names whose last address is kept: as many as there can be peers. A
 * lookup that takes longer than LIMIT_LOOKUP_MS is slow, and the last address
 * is used. This must leave time to connect within a peer's dial timeout. */
#define LIMIT_LOOKUP_THREADS 32
#define LIMIT_LOOKUP_NAMES 512
#define LIMIT_LOOKUP_MS 200
/* Time from a connection to the end of its handshake: a slow client on a slow
 * network takes a second. The time spent waiting for the broker does not
 * count. */
#define LIMIT_HANDSHAKE_MS 10000
/* Handshake steps of a shard in one event loop iteration, and signatures in one
 * job of its worker. A signature takes a millisecond or several. */
#define LIMIT_TURN_HANDSHAKES 4
/* Once a ClientHello has waited this long, the newest is answered first.
 * Clients allow 10 to 30 s for a connection, including its login. */
#define LIMIT_HELLO_FRESH_MS 2000
/* Encrypted bytes of a connection that wait to be sent, and that came and wait
 * to be read: some records, so that a write costs little for each. */
#define LIMIT_TLS_PIECE ((size_t)64 << 10)
/* The same between brokers: few connections, which carry most of the bytes. */
#define LIMIT_TLS_PEER_PIECE ((size_t)256 << 10)
/* Time for the first message of a handshake between brokers. It is short, so
 * that silent connections cannot keep brokers out. */
#define LIMIT_PEER_HANDSHAKE_MS 1500
/* Bytes of one entry's payload, and so the most that max.message.bytes may be.
 * Users of Kafka set 10 to 20 MB; what is larger keeps everybody else waiting.
 * Two of them fit into one log file, and a flush with one is read back into one
 * buffer. */
#define LIMIT_ENTRY_BYTES ((uint32_t)32 << 20)

#endif

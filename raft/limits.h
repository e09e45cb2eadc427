/* The bounds of Raft groups, the WAL and the peer transport, each with its
 * reason. Every queue and buffer has a named bound. */
#ifndef RAFT_LIMITS_H
#define RAFT_LIMITS_H

/* A disk other than the WAL's has failed if it completes nothing for this
 * long. */
#define LIMIT_DISK_HANGS_MS 30000
/* The size of a log buffer chunk, and so of an ordinary WAL flush. Larger
 * writes are no faster, and delay the next record. */
#define LIMIT_LOG_CHUNK_BYTES ((uint32_t)1 << 20)
/* Bytes of queued flushes that one round of the WAL bypass covers. Every record
 * in a round waits for the whole round. */
#define LIMIT_WAL_ROUND_BYTES ((uint32_t)8 << 20)
/* Free log buffer chunks kept for reuse. Any excess is freed gradually. */
#define LIMIT_LOG_CHUNKS_FREE 4
/* Bytes that the log buffer keeps as a cache for peers and tail fetches. Beyond
 * it, the buffer holds only entries that are not flushed to segments. */
#define LIMIT_LOG_BUFFER_LOW ((uint64_t)16 << 20)
/* The size of the first WAL file, which is zero-filled before the broker
 * serves. */
#define LIMIT_WAL_FIRST_FILE_BYTES ((uint64_t)4 << 20)
/* The smallest WAL file that a small disk or many shards can cause. */
#define LIMIT_WAL_SMALL_FILE_BYTES ((uint64_t)1 << 20)
/* Minimum interval between a shard's separate commit announcements to
 * followers. Under load, appends carry the commit index anyway, and each
 * message costs a system call on the leader and a wake-up on the follower. */
#define LIMIT_RAFT_TELL_MS 5
/* After the WAL has been idle this long, it writes a further flush to show
 * recovery that the previous flush was complete. */
#define LIMIT_WAL_ATTEST_MS 100
/* The maximum size of a checkpoint file: about 300 bytes for each of 100,000
 * Raft groups, plus their state machines' data. */
#define LIMIT_CHECKPOINT_BYTES ((size_t)256 << 20)
/* Messages that are copied into a peer's send queue share blocks of this size.
 * A block holds a few hundred small messages, typical for one event loop
 * iteration. */
#define LIMIT_PEER_BLOCK 16384
/* The initial and the maximum receive buffer of a peer connection. It doubles
 * while reads fill it. A larger frame gets a buffer of its own size. */
#define LIMIT_PEER_BUFFER_FIRST 16384
#define LIMIT_PEER_BUFFER (256 << 10)
/* The most peers that a broker can know, including seeds. Larger clusters are
 * not planned. */
#define LIMIT_PEERS 512
/* Incoming peer connections: two lanes from a few shards of each of LIMIT_PEERS
 * peers, plus unidentified connections. */
#define LIMIT_PEER_INCOMING 4096
/* Unidentified connections from one address. An address may also use half of
 * LIMIT_PEER_HANDSHAKES. So one machine cannot lock out the others, yet a whole
 * cluster can run on a single machine. */
#define LIMIT_PEER_STRANGERS 1024
/* TLS handshakes in progress with brokers or alleged brokers. Enough for all
 * peers to reconnect after a restart; they take a few MiB. */
#define LIMIT_PEER_HANDSHAKES 512
/* Pending requests per connection. Any more get ERR_BUSY at once. */
#define LIMIT_RPC_PENDING 1024
/* The bytes of state transfers that a shard has in memory: of the small
 * transfers that wait for their flush round, of the ranges that it has
 * requested, and of the ranges that it reads for other brokers. */
#define LIMIT_CATCHUP_TRANSFER_BYTES (8u << 20)
#define LIMIT_CATCHUP_FETCH_BYTES (16u << 20)
#define LIMIT_CATCHUP_READ_BYTES (24u << 20)
/* One request's share of an event loop iteration: steps of work (one partition
 * each, a few microseconds) and response structs encoded. That takes 1 to 3 ms,
 * so 100,000 partitions need 100 iterations. */
#define LIMIT_TURN_STEPS 1000
#define LIMIT_TURN_STRUCTS 8000
/* The maximum entry size while the cluster's feature level is below LEVEL_LARGE
 * (base/feature_level.h). */
#define LIMIT_ENTRY_BYTES_BEFORE ((uint32_t)8 << 20)
/* Entries and payload bytes in one append message; a single entry may be
 * larger. This is what a peer buffers while it writes, and the unit of flow
 * control. */
#define LIMIT_RAFT_APPEND_ENTRIES 256
#define LIMIT_RAFT_APPEND_BYTES ((uint64_t)1 << 20)
/* The most unacknowledged data that a leader sends to one follower, per Raft
 * group. This covers a LAN's bandwidth-delay product. */
#define LIMIT_RAFT_WINDOW_BYTES ((uint64_t)4 << 20)
#define LIMIT_RAFT_WINDOW_ENTRIES 2048
/* Entries of one Raft group in memory; libraft's arrays never shrink. Appends
 * wait when this many are not flushed to segments. */
#define LIMIT_RAFT_ENTRIES 8192
/* The most uncommitted payload per Raft group. It is small because a follower
 * must be able to accept this much, however many other groups it follows. */
#define LIMIT_RAFT_UNCOMMITTED_BYTES ((uint64_t)1 << 20)
/* On a high-latency link, the limit on uncommitted bytes and a follower's
 * window grow with the round-trip time: enough for 250 MiB/s up to 64 ms. The
 * maximum is a quarter of the default peer.queue.bytes. */
#define LIMIT_LONG_LINK_BYTES_PER_MS ((uint64_t)256 << 10)
#define LIMIT_LONG_LINK_BYTES ((uint64_t)16 << 20)
/* The number and bytes of messages that the guards (raft/core/guard.h) may
 * delay per Raft group: a full window from every peer. Further messages are
 * dropped. */
#define LIMIT_RAFT_HELD 256
#define LIMIT_RAFT_HELD_BYTES ((size_t)4 << 20)
/* The most outgoing messages that a Raft group queues until its term and vote
 * are durable. Further messages are dropped. */
#define LIMIT_RAFT_GATED 64
/* Messages kept for Raft groups that are about to be created here: their
 * number, the size of one (a vote request is small), and their lifetime. */
#define LIMIT_RAFT_EARLY 4096
#define LIMIT_RAFT_EARLY_BYTES 256
#define LIMIT_RAFT_EARLY_MS 1000
/* Concurrent transfers to preferred leaders per shard, and so per tick. Each
 * blocks appends for the few milliseconds of an election. Elections in one
 * event loop iteration share their fsyncs. */
#define LIMIT_RAFT_HANDOVERS 32

#endif

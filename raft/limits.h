/* The bounds of Raft groups, the WAL and the peer transport, each with its
 * reason. Every queue and buffer has a named bound. */
#ifndef RAFT_LIMITS_H
#define RAFT_LIMITS_H

/* One of them, but the first, where nothing ends for so long has failed. */
#define LIMIT_DISK_HANGS_MS 30000
/* Bytes of one chunk of the log buffer, hence of an ordinary flush: larger
 * writes are no faster, and a group's next record waits for this one. */
#define LIMIT_LOG_CHUNK_BYTES ((uint32_t)1 << 20)
/* Bytes of queued flushes that one round of the WAL bypass covers. Every record
 * in a round waits for all of it. */
#define LIMIT_WAL_ROUND_BYTES ((uint32_t)8 << 20)
/* Free chunks kept for the next use; more go back to the system slowly. */
#define LIMIT_LOG_CHUNKS_FREE 4
/* Bytes of the log buffer that stay filled, as the cache for peers and fetches
 * at the tail; beyond it only what is not settled lies there. */
#define LIMIT_LOG_BUFFER_LOW ((uint64_t)16 << 20)
/* Bytes of the first log file, filled with zeros before the broker serves. */
#define LIMIT_WAL_FIRST_FILE_BYTES ((uint64_t)4 << 20)
/* A shard's leaders tell followers of commits by messages of their own at most
 * this often; under load appends tell them anyway, and each such message costs
 * a system call here and a wake-up there. */
#define LIMIT_RAFT_TELL_MS 5
/* The log falls idle: its last flush is attested this many ms later. */
#define LIMIT_WAL_ATTEST_MS 100
/* A checkpoint file: about 300 bytes for each of 100,000 groups, and blobs. */
#define LIMIT_CHECKPOINT_BYTES ((size_t)256 << 20)
/* Bytes of one block of copied bytes queued for a peer: some hundred small
 * messages, the usual turn. */
#define LIMIT_PEER_BLOCK 16384
/* Receive buffer of a peer connection: at first, and what it grows to by
 * doubling while reads fill it. A frame that is larger gets its size. */
#define LIMIT_PEER_BUFFER_FIRST 16384
#define LIMIT_PEER_BUFFER (256 << 10)
/* Peers a broker knows, seeds included: larger clusters are not planned. */
#define LIMIT_PEERS 512
/* Incoming peer connections: of so many peers, two lanes each, from a few
 * shards, and strangers. */
#define LIMIT_PEER_INCOMING 4096
/* Of these, from one address and without having said who they are; and of the
 * handshakes below half: one machine does not keep the brokers of others out,
 * and all brokers of a cluster may be on one. */
#define LIMIT_PEER_STRANGERS 1024
/* Handshakes of TLS under way with brokers, and with whoever says to be one: so
 * much as all brokers begin when one is back, and some MiB of memory. */
#define LIMIT_PEER_HANDSHAKES 512
/* Requests of one connection that wait for their answer: beyond it they are
 * answered ERR_BUSY at once. */
#define LIMIT_RPC_PENDING 1024
/* Groups of a shard that receive at a time: many small ones are quickly done,
 * and settled in one round. */
#define LIMIT_CATCHUP_TRANSFERS 64
/* Ranges of 1 MiB that a shard has under way for them, and that it reads at a
 * time for others: memory. */
#define LIMIT_CATCHUP_FETCHES 16
#define LIMIT_CATCHUP_READS 32
/* Received by a shard: leaves the disks and the network of a busy cluster room
 * for what is being written. A higher limit of moves takes its place. */
#define LIMIT_CATCHUP_BYTES_PER_S ((uint64_t)128 << 20)
/* One request's share of a turn of the loop: steps of work (a partition found
 * and asked, some microseconds) and structs of its answer written. 1 to 3 ms:
 * others wait no longer, and a hundred thousand partitions take a hundred
 * turns.
 */
#define LIMIT_TURN_STEPS 1000
#define LIMIT_TURN_STRUCTS 8000
/* The same until the cluster has LEVEL_LARGE (base/feature_level.h). */
#define LIMIT_ENTRY_BYTES_BEFORE ((uint32_t)8 << 20)
/* Entries and bytes of payload in one append message (one entry may be larger
 * than the latter): what a peer must keep while it writes, and the grain of
 * flow control. */
#define LIMIT_RAFT_APPEND_ENTRIES 256
#define LIMIT_RAFT_APPEND_BYTES ((uint64_t)1 << 20)
/* Sent to one follower of one group and not acknowledged: covers bandwidth
 * times delay of a local network; a slow follower gets no more. */
#define LIMIT_RAFT_WINDOW_BYTES ((uint64_t)4 << 20)
#define LIMIT_RAFT_WINDOW_ENTRIES 2048
/* Entries of one group in memory: libraft's arrays never shrink. Appending
 * waits for settling when that many are not settled. */
#define LIMIT_RAFT_ENTRIES 8192
/* Payload of one group that its leader has not committed: a follower must be
 * able to take it whatever else it follows. */
#define LIMIT_RAFT_UNCOMMITTED_BYTES ((uint64_t)1 << 20)
/* On a long link, this bound and a follower's window grow with the round trip:
 * enough for 250 MiB/s up to 64 ms. A quarter of the default peer.queue.bytes.
 */
#define LIMIT_LONG_LINK_BYTES_PER_MS ((uint64_t)256 << 10)
#define LIMIT_LONG_LINK_BYTES ((uint64_t)16 << 20)
/* Messages of a group held back by a guard, and their bytes: enough for every
 * peer to have a window on the way; beyond it they are dropped. */
#define LIMIT_RAFT_HELD 256
#define LIMIT_RAFT_HELD_BYTES ((size_t)4 << 20)
/* Messages of a group that wait for its term and vote to be durable. */
#define LIMIT_RAFT_GATED 64
/* Messages kept for groups that are about to be made here: their number, bytes
 * of one (a vote's request is small) and how long. */
#define LIMIT_RAFT_EARLY 4096
#define LIMIT_RAFT_EARLY_BYTES 256
#define LIMIT_RAFT_EARLY_MS 1000
/* Leaderships on the way back to preferred replicas at a time, per shard, and
 * so in each tick: each refuses appends for as long as an election takes, some
 * milliseconds, and the elections of a turn share their syncs. */
#define LIMIT_RAFT_HANDOVERS 32

#endif

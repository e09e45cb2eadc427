/* Every bound of the program, each with its reason. A room adds its own under
 * a heading; a queue or buffer without a line here is a mistake. */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

/* ---- base ---------------------------------------------------------------- */
/* Bytes of a log line; what is longer is cut. A line is for people. */
#define LIMIT_LOG_LINE 1024
/* Bytes of log lines that wait to be written; what comes while nobody reads is
 * lost: a thousand lines tell what happened first. */
#define LIMIT_LOG_QUEUE ((size_t)256 << 10)
/* Bytes of a path in a data directory, with the terminating NUL: PATH_MAX. */
#define LIMIT_PATH 4096
/* Least time between two looks through all partitions, whatever is configured:
 * each costs about a millisecond for ten thousand of them. */
#define LIMIT_CHECK_MS_MIN 100
/* Directories of one broker: the disks of a large machine. */
#define LIMIT_DATA_DIRS 32
/* One of them, but the first, where nothing ends for so long has failed. */
#define LIMIT_DISK_HANGS_MS 30000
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
 * name not answered in this time has its last address: an answer takes some ms,
 * a dead name server many seconds. */
#define LIMIT_LOOKUP_THREADS 32
#define LIMIT_LOOKUP_NAMES 512
#define LIMIT_LOOKUP_MS 1000

/* Bytes of a file with certificates or keys; a list of all authorities that a
 * system believes has a fifth of it. */
#define LIMIT_TLS_STORE ((size_t)1 << 20)
/* Time from a connection to the end of its handshake: a slow client on a slow
 * network takes a second. */
#define LIMIT_HANDSHAKE_MS 10000
/* Connections beyond connection_creation_rate that are kept waiting, so that
 * who opened them does not come again at once; more are closed as they come.
 * Those that wait for max.connection.creation.rate count as well, and wait so
 * long at most: their clients give up by then. */
#define LIMIT_LATE_CLOSES 1000
#define LIMIT_LATE_MS 10000
/* Handshakes that a shard gets on with in one turn of its loop. Each takes a
 * signature, a millisecond or several; thousands that come at once (a broker
 * was restarted) must not keep the loop from its peers. */
#define LIMIT_TURN_HANDSHAKES 4
/* How long who is refused by SASL waits for that: Kafka's
 * connection.failed.authentication.delay.ms. Nobody tries many passwords. */
#define LIMIT_REFUSAL_MS 100
/* Time from a connection to the end of its login, whatever it says meanwhile: a
 * busy client takes a second. */
#define LIMIT_LOGIN_MS 30000
/* Bytes of a request of who is not let in yet: Kafka's
 * sasl.server.max.receive.size is as large; a token of Kerberos has a tenth. */
#define LIMIT_SASL_REQUEST ((size_t)64 << 10)
/* Users that a cluster begins with, and bytes of their file: each password
 * takes some milliseconds of the start. */
#define LIMIT_FIRST_USERS 16
#define LIMIT_FIRST_USERS_FILE ((size_t)64 << 10)
/* Keys that may sign tokens, in one set, and bytes of it: providers publish
 * some, of which each takes a kilobyte or, with its certificates, ten. */
#define LIMIT_JWS_KEYS 256
#define LIMIT_JWS_SET ((size_t)1 << 20)
/* Time for one document from another server, with its handshake: it takes a
 * second at most, or that server has trouble. After a failure, or when a token
 * names a key that nobody knows, it is asked again so much later. */
#define LIMIT_HTTPS_MS 10000
#define LIMIT_HTTPS_AGAIN_MS 10000
/* Encrypted bytes of a connection that wait to be sent, and that came and wait
 * to be read: some records, so that a write costs little for each. */
#define LIMIT_TLS_PIECE ((size_t)64 << 10)
/* The same between brokers: few connections, which carry most of the bytes. */
#define LIMIT_TLS_PEER_PIECE ((size_t)256 << 10)

/* ---- partition ----------------------------------------------------------- */
/* Plain bytes that the records of one batch may decompress to where a broker
 * must have all of them in memory, and that one record may have: 64 times the
 * default size of a batch. */
#define LIMIT_BATCH_PLAIN ((size_t)64 << 20)
/* Plain bytes that a produced batch may decompress to while it is checked,
 * piece by piece: beyond 100 MB librdkafka reads it no more. A worker has a
 * second's work with it at most. */
#define LIMIT_BATCH_CHECKED ((size_t)256 << 20)
/* Changes of leader epoch that a partition remembers; they travel in its
 * checkpoint (20 bytes each). Of what is older clients get an answer that keeps
 * them where they are. */
#define LIMIT_EPOCHS 128
/* Plain bytes that a shard unpacks for checks in one millisecond's turns of its
 * loop: with the slowest codec 2 ms of work. What is more goes to workers. */
#define LIMIT_CHECK_TURN_BYTES ((size_t)512 << 10)
/* Batches that a shard has packed into their topics' codecs and that wait for
 * room in the log, in bytes; beyond it clients are told to send again. */
#define LIMIT_PACKED_BYTES ((size_t)64 << 20)
/* Bytes of a partition's list of closed segments, 64 a segment: one million
 * segments are more than a file system likes in one directory. */
#define LIMIT_MANIFEST_BYTES ((size_t)64 << 20)
/* Bytes of a snapshot of producer state: 300,000 producers of 5 batches. */
#define LIMIT_PRODUCERS_BYTES ((size_t)64 << 20)
/* Producers remembered by a partition; beyond it the leader has the longest
 * silent ones forgotten. 0.5 KiB each. */
#define LIMIT_PRODUCERS 100000
/* Produce requests that wait for room in the log, of one partition; more are
 * answered REQUEST_TIMED_OUT, which clients try again. Their bytes are bounded
 * by the memory of requests. */
#define LIMIT_PRODUCE_WAITING 256
/* So long a produce request waits at most for the transaction before to end, if
 * its own time-out is no shorter: as long as clients wait for an answer. */
#define LIMIT_PRODUCE_HELD_MS 30000
/* Where LIMIT_PRODUCE_WAITING of them wait, a producer that has done so for as
 * long makes room: its coordinator does not answer, those of others may. */
#define LIMIT_PRODUCE_HELD_ALONE_MS 1000
/* For so long after a produce request was turned away, those of the same client
 * that were under way behind it are too: as long as clients take to find a new
 * leader and to send again. */
#define LIMIT_PRODUCE_GAP_MS 5000
/* For so long a broker that went down is listed to who asks for leaders. */
#define LIMIT_FAILOVER_MS 2000
/* Records that the answer to one Produce names as refused, 100 bytes each:
 * as many as a client puts into a batch at its defaults. */
#define LIMIT_RECORD_ERRORS 10000
/* Batches in one answer to a fetch of one partition from memory: pieces of a
 * gathered write. */
#define LIMIT_FETCH_PIECES 512
/* Bytes that one fetch of one partition reads from a file at once; the next
 * one goes on. Larger reads are no faster. */
#define LIMIT_FETCH_READ ((int32_t)4 << 20)
/* Reads from this size on go past the page cache, if they are the first ones
 * there; smaller ones gain by what the kernel reads ahead. */
#define LIMIT_FETCH_READ_CACHED ((size_t)256 << 10)
/* A reader that comes back within this time for what comes next has it read
 * ahead; so long it is kept. */
#define LIMIT_FETCH_AHEAD_MS 1000
/* And when the memory of reads is used up: consumers that do not take
 * their answers slow the others down but do not stop them. */
#define LIMIT_FETCH_READ_SHORT ((size_t)64 << 10)
/* Memory of the map of keys of a compaction, one a shard at a time: 1.4 million
 * keys; a log with more of them takes several runs. */
#define LIMIT_COMPACTION_MAP ((size_t)32 << 20)
/* Bytes of a segment of __consumer_offsets, whatever its segment.bytes says:
 * the one being written is not compacted, and a new coordinator reads all of
 * it. */
#define LIMIT_OFFSETS_SEGMENT ((int32_t)8 << 20)
/* Segments that one compacted one takes the place of: so much is there twice
 * until it does. */
#define LIMIT_COMPACTION_SEGMENTS 64
/* Side slots that a restart reads again to know the producers: 3.4 MB. */
#define LIMIT_PRODUCER_SLOTS 32768

/* ---- metadata ------------------------------------------------------------ */
/* Bytes of a server.properties: Kafka's own, with all its comments, has 6 KB.
 */
#define LIMIT_CONFIG_FILE 1048576

/* ---- metadata ------------------------------------------------------------ */
/* Partitions of one topic: its record stays far below what the log takes in
 * one entry (Kafka's own advice ends at about 4000 a broker). */
#define LIMIT_TOPIC_PARTITIONS 10000
/* Configuration overrides of one topic: there are fewer keys than that. */
#define LIMIT_TOPIC_CONFIGS 256
/* Groups and clients that something is set for: each broker holds a few
 * hundred bytes of each, and clients of one kind share what is set for the
 * default one. */
#define LIMIT_CONFIG_RESOURCES 20000
/* ACLs of a cluster: some hundred bytes of each in every shard of a broker. */
#define LIMIT_ACLS 50000
/* Administrative changes that the metadata remember, and their bytes in each
 * shard of a broker: weeks of what people do; the log has all. */
#define LIMIT_AUDIT_EVENTS 5000
#define LIMIT_AUDIT_BYTES ((size_t)1 << 20)
/* The share of deeds (metadata/security/audit.h), which programs do all day. */
#define LIMIT_AUDIT_DEEDS 2000
#define LIMIT_AUDIT_DEEDS_BYTES (LIMIT_AUDIT_BYTES / 2)
/* Bytes of a text of one: what is longer is cut. */
#define LIMIT_AUDIT_TEXT 512
/* Delegation tokens of a cluster, their bytes in every shard of a broker, and
 * who may renew one. One that has expired is told of for an hour, as in Kafka.
 */
#define LIMIT_TOKENS 10000
#define LIMIT_TOKENS_BYTES ((size_t)16 << 20)
#define LIMIT_TOKEN_RENEWERS 100
#define LIMIT_TOKEN_KEPT_MS 3600000
/* Topics, partitions or resources named by one admin request. */
#define LIMIT_METADATA_ITEMS 10000
/* Features that the metadata hold (metadata/image/features.h). */
#define LIMIT_FEATURES 64
/* Of a change of more of them, so many are decided on and applied at once: some
 * milliseconds' work. */
#define LIMIT_METADATA_PART 200
/* Answers of changes remembered so that a change repeated after a lost answer
 * is not done twice: number, bytes of one, bytes of all. A client repeats
 * within seconds, and not many admin requests fall into that time. */
#define LIMIT_METADATA_REQUESTS 512
#define LIMIT_METADATA_ANSWER (256u << 10)
#define LIMIT_METADATA_ANSWERS (4u << 20)
/* Bytes of one entry of the metadata log: what a request may decide at once. */
#define LIMIT_METADATA_ENTRY (4u << 20)
/* Bytes of a snapshot of the metadata: some million partitions. */
#define LIMIT_METADATA_SNAPSHOT (1u << 30)
/* Changes waiting at the metadata leader, and calls waiting at a broker. */
#define LIMIT_METADATA_CALLS 1024
/* Leadership reports in one heartbeat, and in one entry. */
#define LIMIT_LEADER_REPORTS 4096
/* Brokers that joined a cluster after it had formed, those that were removed
 * since too; and members of the metadata's group at a time, with those that
 * formed it. */
#define LIMIT_JOINED 1000
#define LIMIT_BROKERS 60
/* Partitions that leave drained brokers at a time. */
#define LIMIT_DRAIN_MOVES 16
/* A broker that they are on their way to may be away so long, as for a restart,
 * before others get them. */
#define LIMIT_DRAIN_AWAY_MS 120000
/* Seeds that a first start may name: voters of the metadata group. With more
 * of them a change of the metadata waits for four brokers and more. */
#define LIMIT_SEEDS 7

/* ---- coordinator --------------------------------------------------------- */
/* Members of one consumer group, and ids given out to those that may come.
 * What a rebalance says about all of them must fit into one batch, compressed
 * if it must be: at Kafka's default of 1 MiB some 100 bytes for each. */
#define LIMIT_GROUP_MEMBERS 10000
/* Protocols that one of them may offer; clients have one to four. */
#define LIMIT_GROUP_PROTOCOLS 32
/* Heartbeats a second of consumer groups' members in one shard, up to which
 * they are told to beat more often than the configuration says. */
#define LIMIT_BEATS_PER_SECOND 500
/* Steps that a new expression of a group's member may take over the names of
 * all topics, some nanoseconds each: the shard does nothing else meanwhile. */
#define LIMIT_PATTERN_WORK 10000000
/* Aborted transactions that a compaction knows, 24 bytes each. */
#define LIMIT_COMPACTION_ABORTED (1u << 20)
/* Partitions of one transaction, and how long a request of its producer waits
 * for the one before to end. */
#define LIMIT_TRANSACTION_PARTITIONS 100000
#define LIMIT_TRANSACTION_WAIT_MS 5000
/* Bytes of offsets that wait for the end of their transactions: of one, some
 * 100,000 offsets, and of all in one partition of __consumer_offsets. */
#define LIMIT_TRANSACTION_OFFSETS ((size_t)16 << 20)
#define LIMIT_PENDING_OFFSETS ((size_t)64 << 20)
/* Requests of one partition that wait for room in the log. */
#define LIMIT_REPLICATED_WAITING 256
/* Bytes of records in one batch, of those that need not stay together: far
 * below what the log takes. */
#define LIMIT_REPLICATED_BATCH ((size_t)256 << 10)

/* ---- raft: write-ahead log ----------------------------------------------- */
/* Bytes of one chunk of the log buffer, hence of an ordinary flush: larger
 * writes are no faster, and a group's next record waits for this one. */
#define LIMIT_LOG_CHUNK_BYTES ((uint32_t)1 << 20)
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
#define LIMIT_WAL_ATTEST_MS 4
/* A checkpoint file: about 300 bytes for each of 100,000 groups, and blobs. */
#define LIMIT_CHECKPOINT_BYTES ((size_t)256 << 20)
/* ---- raft: transport ----------------------------------------------------- */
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
/* Time for each of them: who dials waits a second at most, and whoever says
 * nothing is not to keep brokers out. */
#define LIMIT_PEER_HANDSHAKE_MS 1500
/* Requests of one connection that wait for their answer: beyond it they are
 * answered ERR_BUSY at once. */
#define LIMIT_RPC_PENDING 1024

/* Partitions with replicas that are not in sync, as one broker tells the others
 * by name: all that usually lag for long. When more do, as just after a broker
 * came back, its word is vague: some 120 KB at most. */
#define LIMIT_STANDING_LAGS 4096
/* Partitions whose ends are asked for in one request: 280 KB. */
#define LIMIT_ENDS 10000

/* ---- raft: catch-up ------------------------------------------------------ */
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

/* ---- net ----------------------------------------------------------------- */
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
/* Structs decoded from one request, beside its frame: a hundred thousand
 * topics in a Metadata request take 4 MiB. */
#define LIMIT_REQUEST_DECODED ((size_t)64 << 20)
/* The same with what is gathered for its answer, where a few bytes may ask for
 * much, and again and again: the settings of ten thousand topics take half. */
#define LIMIT_REQUEST_GATHERED ((size_t)256 << 20)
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
/* One request's share of a turn of the loop: steps of work (a partition found
 * and asked, some microseconds) and structs of its answer written. 1 to 3 ms:
 * others wait no longer, and a hundred thousand partitions take a hundred
 * turns.
 */
#define LIMIT_TURN_STEPS 1000
#define LIMIT_TURN_STRUCTS 8000
/* Offsets of one request that a coordinator commits or deletes in one turn,
 * some 5 ms. */
#define LIMIT_TURN_OFFSETS 2000
/* The key of each offset has the name of its group, of up to 32 KiB: bytes of
 * the keys that one request may make of it. */
#define LIMIT_OFFSET_KEYS ((int64_t)64 << 20)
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
/* Partitions in all fetch sessions of one shard, some 200 bytes each: a hundred
 * consumers of ten thousand partitions. Beyond it consumers get no session and
 * name their partitions each time. */
#define LIMIT_FETCH_SESSION_PARTITIONS ((size_t)1000000)

/* ---- broker -------------------------------------------------------------- */
/* A partition that could not be opened for want of descriptors or memory is
 * tried again after this. */
#define LIMIT_OPEN_AGAIN_MS 500

/* ---- admin --------------------------------------------------------------- */
/* Bytes of the head of an HTTP request: what browsers with cookies send. */
#define LIMIT_HTTP_HEAD ((size_t)8 << 10)
/* Connections to the admin port: a few monitoring systems and people. When all
 * are in use, the one that was idle longest is closed for the next. */
#define LIMIT_HTTP_CONNECTIONS 64
/* A connection that asks for nothing is closed after this: scrapes come every
 * minute at least. */
#define LIMIT_HTTP_IDLE_MS 120000
/* And one that does not finish its request, or takes less than
 * LIMIT_FRAME_PROGRESS of its answer, in this time. */
#define LIMIT_HTTP_SLOW_MS 20000
/* Committed offsets, and groups and their topics, of which a broker tells the
 * lag: some 10 MB while they are gathered. A metric says how many are left out.
 */
#define LIMIT_LAG_OFFSETS 100000
#define LIMIT_LAG_ROWS 10000
/* Topics that have metrics of their own; others are told together. */
#define LIMIT_TOPIC_ROWS 1000
/* Partitions led here that are told one by one to who asks for that: 20 MB of
 * text. */
#define LIMIT_LED_PARTITIONS 20000
/* A loop that has not turned for so long will not turn again: nothing that a
 * shard does at once takes a second. */
#define LIMIT_LOOP_STUCK_MS 20000

/* ---- raft ---------------------------------------------------------------- */
/* Bytes of one entry's payload, and so the most that max.message.bytes may be.
 * Users of Kafka set 10 to 20 MB; what is larger keeps everybody else waiting.
 * Two of them fit into one log file, and a flush with one is read back into one
 * buffer. */
#define LIMIT_ENTRY_BYTES ((uint32_t)32 << 20)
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

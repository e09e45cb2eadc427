/* The bounds of partitions, each with its reason. Every queue and buffer has a
 * named bound. */
#ifndef PARTITION_LIMITS_H
#define PARTITION_LIMITS_H

/* The maximum decompressed size of one record, and of a batch that must be held
 * in memory as a whole. This is 64 times the default batch size limit. */
#define LIMIT_BATCH_PLAIN ((size_t)64 << 20)
/* The maximum decompressed size of a produced batch. Validating a batch this
 * large takes a worker up to a second. The limit is generous: librdkafka reads
 * no more than 100 MB. */
#define LIMIT_BATCH_CHECKED ((size_t)256 << 20)
/* Leader epoch changes kept in a partition's checkpoint, 20 bytes each. For
 * older epochs, clients get a response that leaves their position unchanged. */
#define LIMIT_EPOCHS 128
/* Bytes that a shard decompresses for validation per millisecond: 2 ms of work
 * with the slowest codec. Workers handle the excess. */
#define LIMIT_CHECK_TURN_BYTES ((size_t)512 << 10)
/* Bytes of recompressed batches per shard that wait for space in the log.
 * Beyond this, further batches wait before they are recompressed. The batches
 * that are on a worker, at most LIMIT_PACKING per lane, may exceed the limit.
 */
#define LIMIT_PACKED_BYTES ((size_t)64 << 20)
#define LIMIT_PACKING 4
/* The decompressed size up to which a batch is a short job for a worker.
 * Clients with default settings stay below it. gzip and high compression levels
 * are so slow that they have the second limit. */
#define LIMIT_SHORT_JOB_BYTES ((size_t)1 << 20)
#define LIMIT_SHORT_JOB_SLOW_BYTES ((size_t)32 << 10)
/* The maximum size of a partition's list of closed segments. At 64 bytes per
 * segment it allows a million segments, already too many for one directory. */
#define LIMIT_MANIFEST_BYTES ((size_t)64 << 20)
/* The maximum size of a producer state snapshot: enough for 300,000 producers,
 * each with its last 5 batches. */
#define LIMIT_PRODUCERS_BYTES ((size_t)64 << 20)
/* Producers tracked per partition, 0.5 KiB each. Beyond this, the leader
 * expires those that have been idle longest. */
#define LIMIT_PRODUCERS 100000
/* Longest wait of a produce request for the previous transaction to end, unless
 * its own timeout is shorter. Matches the clients' request timeout. */
#define LIMIT_PRODUCE_HELD_MS 30000
/* After a produce request is rejected, the client's requests pipelined behind
 * it are rejected for this long: enough to find the new leader and resend. */
#define LIMIT_PRODUCE_GAP_MS 5000
/* Rejected records listed in one Produce response, 100 bytes each. This covers
 * a full batch at a client's default settings. */
#define LIMIT_RECORD_ERRORS 10000
/* Records of a batch with conditions: twice librdkafka's default limit. */
#define LIMIT_CONDITION_RECORDS 20000
/* Each of the two maps of a key history, enough for 148,000 keys. Growing a
 * larger one would stall the event loop. */
#define LIMIT_CONDITION_MAP_BYTES ((size_t)4 << 20)
/* Log that is read to check a condition, while the partition's writes wait. */
#define LIMIT_CONDITION_SCAN_BYTES ((size_t)64 << 20)
/* Offsets that are read back after a key history was freed to save memory. */
#define LIMIT_CONDITION_SHORT_SCAN 10000
/* Batches per partition in a fetch response. The clients' default of 1 MiB
 * holds fewer, even of the smallest batches. */
#define LIMIT_FETCH_BATCHES 16384
/* The most bytes that one fetch reads from a partition's file. Larger reads are
 * no faster. */
#define LIMIT_FETCH_READ ((int32_t)4 << 20)
/* Only fetches of at least this size are read ahead. */
#define LIMIT_FETCH_AHEAD_BYTES ((size_t)256 << 10)
/* A consumer that fetches the next range within this time triggers readahead.
 * The data read ahead is kept equally long. */
#define LIMIT_FETCH_AHEAD_MS 1000
/* Read size when the memory for reads is exhausted. Consumers that do not read
 * their responses can slow others down, but cannot block them. */
#define LIMIT_FETCH_READ_SHORT ((size_t)64 << 10)
/* A read that has waited this long for the object store gets a retriable error.
 * The request to the store continues. */
#define LIMIT_TIER_WAIT_MS 5000
/* A disk has stalled if a read makes no progress for this long. The limit is
 * longer on a disk that has just completed a slow read, up to the clients'
 * request timeout. */
#define LIMIT_READ_STALL_MS 3000
#define LIMIT_READ_STALL_MAX_MS 30000
/* A lower log.cleaner.dedupe.buffer.size counts as this. */
#define LIMIT_COMPACTION_MEMORY_MIN ((int64_t)1 << 20)
/* How often one compaction may fill its key map before it copies the segments.
 * This bounds the time for which other partitions of the shard wait. */
#define LIMIT_COMPACTION_PASSES 16
/* A segment with nothing to remove is copied only to merge it with a neighbor,
 * and only if it is smaller than this and than half of segment.bytes. */
#define LIMIT_COMPACTION_SMALL_SEGMENT ((uint64_t)16 << 20)
/* Segments merged into one compacted segment. This bounds the data that is on
 * disk twice during compaction. */
#define LIMIT_COMPACTION_SEGMENTS 64
/* A flush writes a new producer snapshot once the segment index has grown by
 * this many slots (3.4 MB). That bounds the replay at startup. */
#define LIMIT_PRODUCER_SLOTS 32768
/* The most aborted transactions that one compaction tracks, 24 bytes each. If
 * there are more, the compaction leaves all transactional batches unchanged. */
#define LIMIT_COMPACTION_ABORTED (1u << 20)

/* Copy requests queued for one mirror. The callers own the requests' memory,
 * and limit it. */
#define LIMIT_MIRROR_COPIES 64
/* Bytes that a shard's mirrors check and append in one event loop iteration:
 * about 2 ms of work. */
#define LIMIT_MIRROR_TURN_BYTES ((size_t)4 << 20)
/* While compaction waits for a state transfer, the log may grow by this many
 * times its size. A transfer at 1.5 times the producers' rate ends by then. */
#define LIMIT_TRANSFER_GROWTH 2
/* How long retention and a refetch wait for a peer that is copying segments. */
#define LIMIT_SEND_DELAY_MS 60000
/* How long a job that has resumed keeps others from a replica's files. */
#define LIMIT_FILES_PLACE_MS 5000
/* Offsets that one filler (an empty batch that covers a gap in a mirror) may
 * span. Clients compute offset deltas in 32 bits. */
#define LIMIT_FILLER_OFFSETS ((int64_t)1 << 30)
/* The largest gap in a source's offsets that a mirror accepts: 32,768 filler
 * batches, or ten years of 100,000 records a second. */
#define LIMIT_MIRROR_GAP ((int64_t)1 << 45)

/* Uploads to the object store that one shard runs at a time. */
#define LIMIT_TIER_UPLOADS 8
/* Together they hold at most this many full-size objects in memory. */
#define LIMIT_TIER_UPLOAD_OBJECTS 2
/* Reads that make up one object. Each is one buffer of a vectored write. */
#define LIMIT_TIER_PIECES 512

/* Share groups with state in one partition. The same number of deleted groups
 * is remembered, to fence late initializations. */
#define LIMIT_SHARE_GROUPS 256
/* The maximum length of a share group's id, which is repeated in each of the
 * group's log entries. */
#define LIMIT_SHARE_GROUP_ID 1024
/* A share-partition with this many unfinished offset ranges stops delivering
 * new records. Redelivery can still split ranges, so at twice this number only
 * the oldest records are delivered. */
#define LIMIT_SHARE_LARGE_RANGES 2000000
/* When all share groups of a partition together have this many ranges, each
 * group is confined to its oldest records. Before that, groups that have
 * LIMIT_SHARE_RANGES ranges get no new records (share/share_budget.c). A range
 * takes at most 26 bytes of LIMIT_SNAPSHOT_BYTES. */
#define LIMIT_SHARE_LARGE_PARTITION_RANGES 8000000
/* The limits on ranges per share-partition and per partition while the feature
 * level is below LEVEL_RECOVERY. */
#define LIMIT_SHARE_RANGES 10000
#define LIMIT_SHARE_PARTITION_RANGES 200000
/* Offset ranges in one acknowledgement or one control entry (26 bytes each).
 * Acquisitions also pause when this many changes wait to be proposed. */
#define LIMIT_SHARE_CHANGES 20000
/* The most offset ranges that one acquisition or one redrive may change. */
#define LIMIT_SHARE_STEP_RANGES 1000
/* The unfinished records whose keys the leader tracks for one share-partition
 * with share.ordering=key. Later records wait. */
#define LIMIT_SHARE_ORDERED_RECORDS 100000
/* Extra records that an acquisition may take to reach the end of a batch. */
#define LIMIT_SHARE_ROUNDING 10000
/* The maximum size of a snapshot of producer state and share group state. */
#define LIMIT_SNAPSHOT_BYTES (LIMIT_PRODUCERS_BYTES + ((size_t)256 << 20))

#endif

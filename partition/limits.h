/* The bounds of partitions, each with its reason. Every queue and buffer has a
 * named bound. */
#ifndef PARTITION_LIMITS_H
#define PARTITION_LIMITS_H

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
/* Segments that one compacted one takes the place of: so much is there twice
 * until it does. */
#define LIMIT_COMPACTION_SEGMENTS 64
/* Side slots that a restart reads again to know the producers: 3.4 MB. */
#define LIMIT_PRODUCER_SLOTS 32768
/* Aborted transactions that a compaction knows, 24 bytes each. */
#define LIMIT_COMPACTION_ABORTED (1u << 20)

/* Copies queued for one mirror. Their callers own and bound the memory. */
#define LIMIT_MIRROR_COPIES 64
/* Bytes that a shard's mirrors check and append in one event loop iteration:
 * about 2 ms of work. */
#define LIMIT_MIRROR_TURN_BYTES ((size_t)4 << 20)
/* While compaction waits for a state transfer, the log may grow by this many
 * times its size. A transfer at 1.5 times the producers' rate ends by then. */
#define LIMIT_TRANSFER_GROWTH 2
/* Offsets that one filler batch spans; clients compute with them in 32 bits. */
#define LIMIT_FILLER_OFFSETS ((int64_t)1 << 30)
/* Offsets in one gap of a source: 32,768 fillers, or ten years of 100,000
 * records a second. */
#define LIMIT_MIRROR_GAP ((int64_t)1 << 45)

/* Share groups with state in one partition. As many deleted groups are
 * remembered, to fence late initializations. */
#define LIMIT_SHARE_GROUPS 256
/* Bytes of a share group's id, which is part of each control entry. */
#define LIMIT_SHARE_GROUP_ID 1024
/* Unfinished ranges of one share-partition, 40 bytes each, at which it stops
 * delivering new records. Redelivery can still split ranges, so at twice this
 * number it is confined to the oldest records. */
#define LIMIT_SHARE_RANGES 10000
/* Ranges of all groups of a partition at which all are confined that way. */
#define LIMIT_SHARE_PARTITION_RANGES 200000
/* Ranges in one acknowledgement, in one control entry (26 bytes each), and
 * waiting to be proposed before acquisitions pause. */
#define LIMIT_SHARE_CHANGES 20000
/* Ranges that one acquisition or one redrive changes. */
#define LIMIT_SHARE_STEP_RANGES 1000
/* Records by which an acquisition is rounded up to the end of a batch. */
#define LIMIT_SHARE_ROUNDING 10000
/* Bytes of a snapshot of producer state and delivery state. */
#define LIMIT_SNAPSHOT_BYTES (LIMIT_PRODUCERS_BYTES + ((size_t)256 << 20))

#endif

/* One replica of one partition: the event log on top of a Raft group. All
 * calls on the partition's shard's thread. Kafka's error codes are the answers.
 *
 * Offsets: log_start <= last_stable <= high_watermark <= end. Consumers see
 * below the high watermark only (the offset after the last committed batch),
 * those that want committed transactions alone below the last stable offset:
 * where the oldest open one began. */
#ifndef PARTITION_PARTITION_H
#define PARTITION_PARTITION_H

#include <stdatomic.h>

#include "base/kafka_error.h"
#include "partition/record/batch.h"
#include "partition/tier/tier_config.h"
#include "partition/txn/producer_state.h"
#include "raft/group.h"

/* A member of one of a partition's lists; private. */
struct partition_link {
    struct partition_link *next, *prev;
};

enum partition_timestamp_type { TIMESTAMP_CREATE = 0, TIMESTAMP_APPEND = 1 };

/* What the metadata asks of a mirror (mirror/mirror.h). */
enum mirror_goal { MIRROR_GOAL_NONE, MIRROR_GOAL_COPY, MIRROR_GOAL_END };
struct mirror_config {
    enum mirror_goal goal;
    uint64_t version;           /* of the metadata */
    struct producer_ids forget; /* when the mirror ends */
};

/* Effective topic configuration as the partition needs it. */
struct partition_config {
    bool cleanup_delete, cleanup_compact;
    int64_t retention_ms;    /* -1: no limit */
    int64_t retention_bytes; /* -1: no limit */
    int32_t segment_bytes;
    int64_t segment_ms;
    int64_t segment_jitter_ms; /* segments end up to so much earlier */
    int32_t max_message_bytes; /* of one batch with its 12 header bytes */
    bool packs; /* batches are stored in this codec; else as they come */
    enum batch_codec codec;
    int codec_level;
    enum partition_timestamp_type timestamp_type;
    int64_t timestamp_before_max_ms, timestamp_after_max_ms;
    int32_t min_insync_replicas;
    enum append_conditions conditions;
    int64_t producer_id_expiration_ms;
    /* compaction, where cleanup_compact */
    bool compaction_off;       /* this broker does not compact */
    uint64_t compaction_bytes; /* memory for all compactions of the broker */
    double min_cleanable_dirty_ratio;
    int64_t delete_retention_ms;
    bool keeps_markers; /* of transactions, as long as tombstones */
    int64_t min_compaction_lag_ms, max_compaction_lag_ms;
    bool throttled;          /* its new replicas are (move_limits.h) */
    bool takes_dead_letters; /* of share groups */
    bool deleted;            /* its topic is kept only for an undelete */
    struct mirror_config mirror;
    struct tier_config tier;
};

/* What the partitions of one shard share: directory, bounded cache of open
 * files, read buffers. */
struct partition_shard;
/* What replays have recently added to the page cache (read/page_cache.h). */
struct replay_budget {
    _Atomic uint64_t replayed;    /* bytes */
    _Atomic uint64_t refilled_ms; /* when `replayed` was last lowered */
};
struct compaction_memory; /* compaction/compaction_memory.h */
struct partition_shard_options {
    struct env *env;
    atomic_int *corrupt_replicas; /* counts those of all shards; may be NULL */
    struct raft_host *host;
    const char *dir;            /* partitions' directories lie here */
    uint32_t open_files_max;    /* bound of the file cache */
    uint64_t read_bytes_max;    /* memory of file reads, until released */
    uint64_t scrub_interval_ms; /* between two scrubs of one replica */
    uint64_t lent_bytes_max;    /* of the log buffer, lent to fetches; beyond it
                                 * they get copies. 0: as read_bytes_max */
    struct compaction_memory
        *compaction_memory; /* of all shards; may be NULL */
    /* Compaction and retention wait until this is true. Before, the broker's
     * time and the topic's settings may be outdated. NULL: no waiting. */
    const bool *has_started;
    /* The read cache (read/page_cache.h). */
    bool direct_writes;
    uint64_t cache_replay_bytes;
    struct replay_budget *replay_budget; /* of all shards; NULL: its own */
    /* Recycled segments (storage/recycle.h); 0 ms turns them off. */
    uint64_t recycle_ms, recycle_bytes_min;
    uint64_t erase_ms; /* see storage/erasure/erasure.h; 0: nothing is erased */
    struct published_erasure *erasure_status; /* or NULL */
    /* raft_host_erasure_due_ms, or 0 once the host is freed. May be NULL. */
    uint64_t (*wal_erasure_due_ms)(void *arg);
    void *erasure_arg;
    struct disk_space *space; /* of `dir`; NULL: unlimited */
    struct io_scheduler *io;  /* of `dir`; NULL: nothing is scrubbed */
    /* Longest time between two looks for segments to delete or to compact, and
     * for producers to forget; 0: as usual, which is never exceeded. */
    uint32_t retention_check_ms;
    /* How long records stay that had expired before they arrived, unless
     * retention.ms is shorter. */
    uint32_t retention_min_ms;
    /* Why a partition takes no records of clients, though it can: a sentence.
     * NULL: it does. Itself NULL: all do, always. */
    const char *(*refuses)(void *arg, const struct partition_id *id, int acks);
    void *refuses_arg;
    /* Needed once a share group is used (share/share_op.h). */
    const struct share_host *share;
    void *share_arg;
    struct tier_options tier;
};
struct partition_shard *partition_shard_new(
    const struct partition_shard_options *options);
/* Fetches wait, or get less than there is, because of memory that answers hold
 * which nobody takes. Callable from any thread. */
bool partition_shard_is_short(const struct partition_shard *shard);
/* Calls `cb`, once, when there is no partition (any more), at once if there is
 * none: what workers are at lives longer than its ops->closed. */
void partition_shard_when_empty(struct partition_shard *shard,
                                void (*cb)(void *arg), void *arg);
/* When it is empty, and after every fetch's release. */
void partition_shard_free(struct partition_shard *shard);

struct partition;
struct partition_begin;

/* Told to the owner. */
struct partition_ops {
    /* Leader, term or readiness changed (to be reported to the metadata). */
    void (*role_changed)(void *arg, struct partition *partition,
                         const struct group_role *role);
    /* A batch is in this replica's log, in order; one that was there before and
     * is not committed may be gone then: its offset comes again. Coordinators
     * keep their state by it. May be NULL. `batch` is valid during the call. */
    void (*appended)(void *arg, struct partition *partition,
                     kafka_offset base_offset, const uint8_t *batch,
                     uint32_t size);
    /* The batch at this offset is committed, in order. What was settled before
     * a start or came by a transfer is told by neither: it is to be read. May
     * be NULL. */
    void (*applied)(void *arg, struct partition *partition,
                    kafka_offset base_offset);
    /* NULL: every transaction may begin here at once. */
    void (*begins)(void *arg, struct partition *partition,
                   struct partition_begin *begin);
    /* The last word: the partition was deleted or the broker stops. Its memory
     * is gone when this returns. */
    void (*closed)(void *arg, struct partition *partition);
    /* It catches up before others: a coordinator's log. */
    bool urgent;
};

/* How far a replica may go in rebuilding corrupt files by itself. */
enum salvage_mode {
    SALVAGE_EXACT,   /* only to what they provably were */
    SALVAGE_RECORDS, /* keeps all records and the state of share groups */
    SALVAGE_UNCLEAN, /* keeps all records; for an unclean leader election */
    SALVAGE_DROP     /* gives up what is corrupt or missing */
};

/* The numbers are sent to the command line. */
enum replica_condition {
    REPLICA_USABLE = 0,
    REPLICA_VERIFYING = 1,
    REPLICA_CORRUPT = 2, /* has data that no other replica could supply */
    REPLICA_UNUSABLE = 3 /* cannot start from its files */
};
#define REPLICA_UNUSABLE_TEXT "corrupt or missing files"

/* `text` describes the corruption, or is empty. */
enum replica_condition partition_condition(struct partition *p, char *text,
                                           size_t size);
bool partition_is_unusable(const struct partition *p);
/* Whether a worker is rebuilding or setting aside its unusable files. */
bool partition_is_rebuilding(const struct partition *p);
/* Starts to rebuild unusable files, or else to verify all segments. Corrupt
 * data is requested from the other replicas before `mode` applies. */
void partition_salvage(struct partition *p, enum salvage_mode mode);
/* Makes this replica the only voter (group_force_recover). Call until it leads.
 */
void partition_force_recover(struct partition *p, raft_term_t term);

/* Where a replica's files are. */
struct partition_place {
    const char *dir;           /* its own directory lies there */
    struct raft_disk *disk;    /* NULL: the log's */
    enum salvage_mode salvage; /* for files that cannot be loaded */
    bool is_new;               /* its own directory is known not to exist */
};
/* Has the checkpoint something of this replica that lies in files? */
bool partition_has_files(const struct partition_shard *shard,
                         const struct partition_id *id);

/* opening.h opens a replica. */
void partition_configure(struct partition *p,
                         const struct partition_config *config);
/* The topic was deleted: closes the group, then removes the files. Where the
 * host is being closed nothing happens: group and files are there at the next
 * start, and go then. */
void partition_delete(struct partition *p);

struct group *partition_group(struct partition *p);
/* Its own directory. */
const char *partition_dir(const struct partition *p);
struct group_role partition_role(const struct partition *p);
kafka_offset partition_log_start(const struct partition *p);
kafka_offset partition_high_watermark(const struct partition *p);
kafka_offset partition_last_stable(const struct partition *p);
kafka_offset partition_end(const struct partition *p);
int64_t partition_size_bytes(const struct partition *p);
/* What it has received so far of another replica's state, which takes the place
 * of its own when it has all; 0: it receives none. */
int64_t partition_received_bytes(const struct partition *p);
/* How often compaction, or a repair, has changed what is read of it. */
uint32_t partition_rewritten(const struct partition *p);
/* This replica starts no compaction run for so long. */
void partition_delay_compaction(struct partition *p, uint32_t ms);
/* The largest batch that its topic's settings let in now. */
uint32_t partition_batch_bytes_max(const struct partition *p);
/* Calls `each` for every producer whose batches are committed. */
void partition_each_producer(const struct partition *p,
                             void (*each)(void *arg,
                                          const struct producer_view *view),
                             void *arg);

/* ---- produce --------------------------------------------------------------*/
/* One record batch (magic 2) as it came on the wire; not changed. The answer
 * comes by `cb`, never inside the call: acks 1 when durable here, acks -1 when
 * committed, acks 0 as acks 1 (nobody waits). Duplicates of an idempotent
 * producer get the original's offsets, once it is committed. When room is
 * short the request waits in a bounded queue. */
struct partition_produce {
    const uint8_t *batch; /* must live until the call returns, or cb when
                           * `keeps` was set by the call */
    uint32_t size;
    int16_t acks;
    int16_t api_version;
    bool own; /* no client's, but the cluster's own state */
    /* Its client sends little, so it may pass the batches that wait for space
     * in the log. That client's earlier batches must be light too. */
    bool is_light;
    /* Of a transaction's batch, whose coordinator has to know of it */
    const char *transactional_id; /* not terminated; lives as `batch` */
    uint32_t transactional_id_size;
    /* The cluster's own, and of a transaction whose producer has the same epoch
     * in the next one: when its coordinator was asked (env_now_ms); else 0. If
     * the transaction has ended since, CONCURRENT_TRANSACTIONS. */
    uint64_t asked_ms;
    /* Unless NULL, the batch is appended only if it gets this offset, and else
     * fails with OFFSET_OUT_OF_RANGE. Must live until cb. */
    const int64_t *expected_offset;
    /* The topic's partition count, which conditions on keys need. With 0, the
     * batch is the broker's own work, and condition headers do not apply. */
    int32_t n_partitions;
    /* Unless NULL, becomes true when the client disconnects. A batch that waits
     * for space in the log is then dropped. Must live until cb. */
    const atomic_bool *gone;
    void (*cb)(struct partition_produce *req);
    void *arg;
    /* out */
    bool keeps;
    enum kafka_error error;
    const char *message;          /* static, or NULL */
    struct batch_verdict verdict; /* of it, bad_records; to be mem_free'd */
    kafka_offset base_offset;     /* -1 on error */
    int64_t log_append_time_ms;   /* -1 with CreateTime */
    kafka_offset log_start;
    /* private */
    struct partition_link link;
    log_index index;
    uint64_t came_ms;
    uint64_t held_ms;     /* since when it waits for its transaction; 0: not */
    struct env_work work; /* its check */
    struct batch_limits limits;
    bool packs;
    enum batch_codec codec;
    int codec_level;
    /* links in validation.waiting; pack_prev is NULL outside */
    struct partition_produce *pack_prev, *pack_next;
    struct validation_lane *lane; /* it runs in this lane; may be NULL */
    bool probing, validated;
    bool checked, on_worker, given_up, held;
    bool slow;            /* it was reported as a slow request */
    struct buffer packed; /* takes the place of `batch` if there is something */
    const struct partition_end *ends; /* it is this marker; or NULL */
    struct partition *partition;
    struct produce_doubt *doubt;
    /* A failed condition, which is reported once `index` is committed. */
    struct conflict {
        const char *message; /* NULL: there is none */
        int32_t record;
    } conflict;
};
void partition_produce(struct partition *p, struct partition_produce *req);
/* Whether the batch is in the log, so that it may commit even if cancelled. */
bool partition_produce_is_appended(const struct partition_produce *req);
/* The client gave up (time-out, connection gone). True: cb will not come; the
 * batch may still commit. False: a worker reads the batch; cb comes when it is
 * done, within a second or so. */
MUST_USE bool partition_produce_cancel(struct partition_produce *req);

/* ---- transactions --------------------------------------------------------*/
/* A transaction reaches this partition with a batch that waits here. Told to
 * the owner, who asks the transaction's coordinator whether that may be, and
 * calls partition_began, not inside the call. */
struct partition_begin {
    int64_t producer_id;
    int16_t producer_epoch;
    int16_t api_version;          /* of Produce */
    const char *transactional_id; /* valid until partition_began */
    uint32_t transactional_id_size;
    void *owner; /* the owner's */
    /* private */
    struct partition *partition;
};
void partition_began(struct partition_begin *begin, enum kafka_error error);

/* Writes the marker that ends a producer's transaction here. Answered like
 * acks -1 when it is committed, also when that was so already; else
 * TRANSACTION_COORDINATOR_FENCED and INVALID_PRODUCER_EPOCH as in
 * producer_state.h, and what partition_produce answers. */
struct partition_end {
    int64_t producer_id;
    int16_t producer_epoch;
    struct control_batch control;
    bool bumps; /* the producer has a new epoch after each transaction */
    void (*cb)(struct partition_end *req);
    void *arg;
    enum kafka_error error; /* out */
    /* private */
    struct partition_produce produce;
    struct batch_builder builder;
};
void partition_end_transaction(struct partition *p, struct partition_end *req);

/* ---- fetch ----------------------------------------------------------------*/
/* Its records do not count: those of this producer from `first` on, up to its
 * next marker. */
struct aborted_transaction {
    int64_t producer_id;
    kafka_offset first, marker;
};
/* Reads whole batches from `offset` on, below the high watermark (isolation
 * 1: below the last stable offset). If `at_least_one`, the first batch is
 * given even when larger than max_bytes. */
enum roll_marker_handling { /* see record/roll_marker.h */
                            ROLL_MARKERS_RETURNED,
                            /* They are left out. If no batch follows one, an
                             * empty batch advances the consumer's position. */
                            ROLL_MARKERS_SKIPPED,
                            ROLL_MARKERS_OMITTED, /* the same without an empty
                                                     batch */
};
struct partition_fetch {
    kafka_offset offset;
    int32_t max_bytes;
    bool at_least_one;
    int8_t isolation;
    int32_t current_leader_epoch; /* -1: not checked */
    int32_t last_fetched_epoch;   /* -1: not checked */
    bool from_follower_ok;        /* rack-aware read from a follower */
    bool skips_cold;              /* does not wait for the object store */
    enum roll_marker_handling roll_markers;
    void (*cb)(struct partition_fetch *req); /* only when the call gave false */
    void *arg;
    /* out */
    enum kafka_error error;
    kafka_offset high_watermark, last_stable, log_start;
    int32_t diverging_epoch; /* -1: none */
    kafka_offset diverging_end;
    bool cold;   /* the batches are in the object store, and were not read */
    bool tiered; /* they were read from there, which returns only one chunk */
    bool only_markers; /* are left; the result is at most an empty batch */
    struct iovec *iov; /* the batches, in order */
    int n_iov;
    int32_t bytes;
    int64_t n_offsets; /* from `offset` to the end of the last batch */
    /* isolation 1: aborted transactions that may have batches among these, by
     * where they began */
    struct aborted_transaction *aborted;
    int32_t n_aborted;
    /* private: pins of chunks and read buffers */
    struct fetch_pins *pins;
    kafka_offset read_from; /* after the roll markers that were left out */
    struct partition *partition;
    struct group_read barrier;
};
/* True: answered at once. False: file reads are under way, or a leader has to
 * be confirmed; cb comes later. */
bool partition_fetch(struct partition *p, struct partition_fetch *req);
/* Gives back what iov refers to; after the response was written. */
void partition_fetch_release(struct partition_fetch *req);
/* Bytes of batches between `offset` and the limit of the isolation level, at
 * most `max`; cheap, for min_bytes. */
int64_t partition_available(const struct partition *p, kafka_offset offset,
                            int8_t isolation, int64_t max);
/* Whether repeating a cold fetch would give the same result. If so, its batches
 * are requested, and the waiters are woken when that makes progress. */
bool partition_is_still_cold(struct partition *p,
                             const struct partition_fetch *req);
/* A waiting fetch: `wake` is called once (then it must be added again) when
 * the high watermark moves, the role changes or the partition is closed. */
struct partition_waiter {
    void (*wake)(struct partition_waiter *waiter);
    void *arg;
    /* private; all zero before the first use */
    struct partition_link link;
};
void partition_wait(struct partition *p, struct partition_waiter *waiter);
void partition_unwait(struct partition_waiter *waiter); /* twice is fine */
/* Wakes all waiters at the end of this event loop iteration. */
void partition_wake_waiters(struct partition *p);

/* ---- offsets --------------------------------------------------------------*/
/* ListOffsets for one partition; timestamps -1 latest (linearizable: a read
 * barrier comes first), -2 earliest, -3 maximum timestamp, -4 earliest local,
 * -5 last tiered, -6 earliest pending upload, >= 0 first record at or after. */
struct partition_list_offset {
    int64_t timestamp;
    int8_t isolation;
    int32_t current_leader_epoch;
    int16_t api_version;
    void (*cb)(struct partition_list_offset *req); /* never inside the call */
    void *arg;
    /* out */
    enum kafka_error error;
    int64_t found_timestamp;
    kafka_offset offset; /* -1: none */
    int32_t leader_epoch;
    /* private */
    struct partition_link link;
    struct group_read barrier;
    struct env_work work;
    struct partition *partition;
    struct offset_search *search;
};
void partition_list_offset(struct partition *p,
                           struct partition_list_offset *req);

/* Finds the batch timestamp of the first record at or after `offset`. It is
 * -1 if there is no such record below the high watermark, or if it cannot be
 * read. Returns true if the result is ready; otherwise `cb` is called later. */
struct partition_timestamp {
    kafka_offset offset;
    void (*cb)(struct partition_timestamp *req);
    void *arg;
    int skip_markers;     /* skips up to this many transaction markers */
    int64_t timestamp_ms; /* out */
    kafka_offset from;    /* out: where the search ended */
    /* private */
    struct partition *partition;
    bool is_marker;
    struct segment_view *view;
    enum err status;
    struct env_work work;
};
MUST_USE bool partition_timestamp_at(struct partition *p,
                                     struct partition_timestamp *req);
/* The same of the last record above the high watermark; -1: there is none. */
int64_t partition_uncommitted_timestamp(const struct partition *p);

/* End offset of `epoch`: the largest epoch <= it and the start of the next; for
 * the current epoch the log end. Of one before the oldest known: itself and
 * where that begins. (-1, -1) for -1 and for one that is yet to come. */
enum kafka_error partition_offset_for_epoch(const struct partition *p,
                                            int32_t current_leader_epoch,
                                            int32_t epoch, int32_t *found_epoch,
                                            kafka_offset *end);

/* Moves the log start (DeleteRecords); -1: to the high watermark. cb when
 * committed, with the new log start. An offset beyond the high watermark is
 * refused only once a majority has confirmed the leader: one that was cut off
 * does not know what others have acknowledged since. */
struct partition_delete_records {
    kafka_offset before;
    void (*cb)(struct partition_delete_records *req);
    void *arg;
    enum kafka_error error;
    kafka_offset low_watermark;
    /* The later start that was proposed, and may come even after an error; -1:
     * no record is deleted. */
    kafka_offset proposed;
    /* private */
    struct partition *partition;
    struct partition_link link;
    struct group_read barrier;
    log_index index;
};
void partition_delete_records(struct partition *p,
                              struct partition_delete_records *req);

/* Topic and number of a replica by the name of its directory; false: it is
 * none's. */
bool partition_dir_read(const char *name, struct uuid *topic,
                        replica_id *replica);
/* Does a replica of this shard have that directory, also one whose files are
 * being removed? */
bool partition_shard_has_dir(const struct partition_shard *shard,
                             const char *name);

#endif

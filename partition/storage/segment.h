/* The settled log of one partition in files: `.log` segments of batches only,
 * each with its side file (side.h), in a directory of the partition's own.
 *
 *   NNNNNNNNNNNNNNNNNNNN.log       batches, byte for byte as on the wire
 *   NNNNNNNNNNNNNNNNNNNN.side      slots, see side.h
 *   NNNNNNNNNNNNNNNNNNNN.G.log     the same of a segment made by compaction
 *   NNNNNNNNNNNNNNNNNNNN.G.side    (or received), with its generation G > 0
 *   NNNNNNNNNNNNNNNNNNNN.producers snapshot of producer state at log index N
 *   NNNNNNNNNNNNNNNNNNNN.spare     a deleted .log that waits to be reused
 *   segments                       the closed segments: which generations
 *                                  count, and what they hold
 *
 * Segments are only appended to, and closed ones replaced as a whole by
 * compaction (compact.h). What counts is what the checkpoint names
 * (struct log_state): bytes beyond are left over from a settling that did not
 * come to its end and are written again, at the same place, from the log.
 * Functions here block and run on workers, with input that nobody changes. */
#ifndef PARTITION_STORAGE_SEGMENT_H
#define PARTITION_STORAGE_SEGMENT_H

#include "base/buffer.h"
#include "partition/mirror/mirror_log.h"
#include "partition/storage/block_writer.h"
#include "partition/storage/file_cache.h"
#include "partition/storage/side.h"

/* The settled log up to one index, as a checkpoint names it. */
struct log_state {
    log_index index;   /* settled; 1 for a new group */
    kafka_offset next; /* offset after the last batch */
    uint64_t bytes;    /* of all batches ever, also deleted ones */
    uint64_t chain;    /* side_chain at index */
    /* the active segment; slots 0: there is none yet */
    kafka_offset base;
    uint64_t position;       /* bytes of the .log */
    uint64_t slots;          /* of the side file, with its head */
    int64_t running_max;     /* greatest timestamp in it, -1 none */
    int64_t first_timestamp; /* maximum timestamp of its first batch; when that
                              * was settled if it has none */
    int64_t written_ms;      /* wall clock, as its file has it; known where
                              * running_max is -1. In no checkpoint */
    /* In no checkpoint either: */
    int64_t first_stored_ms; /* its first batch was stored by then; 0: not
                              * known */
    uint64_t aborted_slot; /* newest one that tells of an aborted transaction */
    kafka_offset stable;   /* what began before had ended at `index` */
    bool tail_area;        /* which of its copies of the tail is true */
    /* newest snapshot of producer state: holds all up to slot `snapshot_slot`
     * of the active segment; index 0: no file, there was no producer then */
    log_index snapshot_index;
    uint64_t snapshot_slot, snapshot_bytes;
    struct mirror_log mirror;
};

/* When the active segment's first batch was made. A producer's timestamp may be
 * in the future, so this is no later than the time when it was stored. */
static inline int64_t log_state_first_ms(const struct log_state *s)
{
    return s->first_stored_ms > 0 && s->first_stored_ms < s->first_timestamp
               ? s->first_stored_ms
               : s->first_timestamp;
}

/* A segment that is no longer written. */
struct segment {
    kafka_offset base; /* its name */
    kafka_offset end;  /* behind its last batch: where the next one begins */
    uint64_t bytes;    /* of the .log */
    uint64_t slots;
    int64_t max_timestamp; /* -1: none */
    int64_t first_ms;      /* when its first batch was made; 0: not known, an
                            * older release closed it, or another replica */
    int64_t written_ms;    /* of its last write; see segments_file_time */
    uint32_t generation;   /* part of its files' names; the active one: 0 */
    uint64_t compaction;   /* id of what made it; 0: as it was settled */
    int64_t horizon; /* earliest time its tombstones may go; 0: it has none
                      * that wait */
};

/* When its newest record was made: what has no time is as old as the file. -1:
 * not known. */
static inline int64_t segment_time(const struct segment *s)
{
    return s->max_timestamp >= 0 ? s->max_timestamp
           : s->written_ms > 0   ? s->written_ms
                                 : -1;
}

/* The files of one segment: "DIR/NNNNNNNNNNNNNNNNNNNN[.GENERATION].SUFFIX". */
void segment_file(char *path, const char *dir, const struct segment *segment,
                  const char *suffix);
/* Takes such a name (or one of segment_path) apart; false: it is another's. */
#define SEGMENT_SUFFIX_MAX 16
#define SEGMENT_SPARE "spare"
bool segment_name_parse(const char *name, int64_t *number, uint32_t *generation,
                        char suffix[SEGMENT_SUFFIX_MAX]);
/* Writes "DIR/NNNNNNNNNNNNNNNNNNNN.SUFFIX"; `path` has LIMIT_PATH bytes. */
void segment_path(char *path, const char *dir, int64_t number,
                  const char *suffix);

/* ---- settling ------------------------------------------------------------ */
struct settle_entry {
    log_index index;
    raft_term_t term;
    enum entry_type type;
    bool roll; /* a new segment begins with this one */
    uint32_t size, crc;
    const uint8_t *payload;
    struct log_chunk *chunk;   /* pinned by the job; may be NULL */
    kafka_offset aborted_from; /* as in struct side_entry */
};

/* Fills in what the header of a valid batch says. */
void segment_describe_batch(const struct settle_entry *e,
                            struct side_entry *out);

/* One job: entries are written behind `from`; `to` is what then is true. */
struct settle {
    struct env *env;
    const char *dir;
    struct partition_id group;
    bool make_dir;  /* the directory is not there yet */
    int64_t now_ms; /* wall clock */
    struct log_state from, to;
    kafka_offset stable; /* of `to` */
    bool tells_stable;   /* heads of segments say it; older releases do not */
    struct settle_entry *entries;
    size_t n_entries;
    /* All that is settled, and so many entries, lie below the log's start or in
     * front of its first batch: what follows begins a new segment, the only one
     * then. Nothing follows: there are no files. */
    bool anew;
    size_t n_gone;
    /* snapshot of producer state at the last entry; empty: none is due */
    struct buffer snapshot;
    bool snapshot_due; /* also when empty: no producer is known */
    /* closed segments, those closed by this job are added */
    struct segment *closed;
    size_t n_closed, n_closed_before;
    kafka_offset compacted; /* for the list, as is frames_good */
    bool frames_good;
    struct file_use log, side; /* of from.base, taken along */
    bool cached;               /* the log is written through the page cache */
    struct env_file *new_log, *new_side; /* of to.base, when it rolled */
    struct prewritten prewritten;        /* of from.base */
    /* A spare file for the next segment (recycle.h), and whether it was used.
     */
    kafka_offset spare;
    bool has_spare, recycled;
    bool log_dirty;   /* the .log of to.base needs an fsync */
    bool may_cut;     /* after a shortage, of the log all behind */
    uint64_t needed;  /* this position: `from` has it, or a bypass does */
    bool created;     /* files were made: the directory must be synced */
    uint8_t *scratch; /* SETTLE_SCRATCH bytes aligned to blocks */
};

/* Writes the job's entries; the active segment's files are not yet synced (the
 * host does it), those of segments that were closed are, and so are manifest
 * and snapshot. A shortage: what was written is given back, and it may be tried
 * again as it was. */
MUST_USE enum err settle_write(struct settle *s);

/* ---- reading ------------------------------------------------------------- */
/* One segment up to where it is settled. */
struct segment_view {
    struct env *env;
    const char *dir;
    /* The owner that segment_view_open checks; NULL: no check. */
    const struct partition_id *group;
    struct segment segment;    /* for the active one: as far as settled */
    struct file_use log, side; /* opened here when they are not */
    bool past_cache;           /* log is opened for direct I/O */
    uint32_t era;              /* private to partition.c; 0: not taken */
    /* The segment list was not loaded, so this may be the wrong segment. */
    bool premature;
};
/* Are these e->size bytes the batch that the entry names, unharmed? */
bool segment_batch_is(const uint8_t *batch, const struct side_entry *e);
/* ERR_CORRUPT: a file is missing, or the index is foreign. */
MUST_USE enum err segment_view_open(struct segment_view *v, bool need_log);
/* Whether the open index has an intact header, `head`, of another partition,
 * segment or compaction. Batches are verified against the index, so the .log
 * file needs no such check. */
bool segment_is_foreign(const struct segment_view *v,
                        const struct partition_id *group,
                        struct side_head *head);

/* The entry that slot `*slot` belongs to; moves *slot to its first slot. */
MUST_USE enum err segment_read_entry(struct segment_view *v, uint64_t *slot,
                                     struct side_entry *out);
/* The batch that holds `offset`, or the first one behind it. ERR_NOT_FOUND:
 * all batches of the segment are before. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err segment_find_offset(struct segment_view *v,
                                      kafka_offset offset, uint64_t *slot,
                                      struct side_entry *out);
/* Whether a forced recovery has dropped records between `offset` and the next
 * batch. Offsets that only compaction has removed do not count. */
MUST_USE enum err segment_find_dropped(struct segment_view *v,
                                       kafka_offset offset, bool *dropped);
/* The first batch at slot `from` or later whose maximum timestamp is at least
 * `timestamp`. ERR_NOT_FOUND. */
MUST_USE enum err segment_find_timestamp(struct segment_view *v, uint64_t from,
                                         int64_t timestamp, uint64_t *slot,
                                         struct side_entry *out);
/* The entry with this index. What is behind the last whole entry is taken for
 * nothing. ERR_NOT_FOUND. */
MUST_USE enum err segment_find_index(struct segment_view *v, log_index index,
                                     uint64_t *slot, struct side_entry *out);
MUST_USE enum err segment_read_head(struct segment_view *v,
                                    struct side_head *out);
/* Walks over entries: sets *slot to the next entry's; ERR_NOT_FOUND at the
 * end. `cache` holds slots read ahead; all zero at first. */
struct side_cursor {
    uint64_t next;
    uint64_t from, count; /* slots in `slots` */
    uint8_t *slots;       /* side_cursor_free */
};
MUST_USE enum err side_cursor_next(struct segment_view *v,
                                   struct side_cursor *c,
                                   struct side_entry *out);
/* Verifies the payload of the entry that the cursor has just returned, which
 * is not a batch. */
MUST_USE enum err side_cursor_verify_payload(struct segment_view *v,
                                             const struct side_cursor *c,
                                             const struct side_entry *e);
void side_cursor_free(struct side_cursor *c);

/* Reads whole batches from the entry at `slot` on, at most `max_bytes` (but
 * one at least if `at_least_one`), each checked against its CRC and its side
 * entry. *data is mem_alloc'ed (NULL when nothing fits). A damaged batch ends
 * the read; ERR_CORRUPT when it is the first, `bad` is then its offset. */
MUST_USE enum err segment_read(struct segment_view *v, uint64_t slot,
                               size_t max_bytes, bool at_least_one,
                               uint8_t **data, size_t *size, kafka_offset *bad);
/* Holds a fetch of the clients' default size, aligned for direct I/O. */
#define SEGMENT_BUFFER_BYTES (((size_t)1 << 20) + 2 * (size_t)ENV_BLOCK_SIZE)
/* The same for a consumer: batches that the page cache does not have are read
 * with direct I/O, unless `fills_cache` is set. */
struct segment_fetch {
    size_t max_bytes;
    bool at_least_one, fills_cache;
    /* SEGMENT_BUFFER_BYTES, or NULL. A read that uses it sets this to NULL. */
    uint8_t *buffer;
    /* The result. `data` points into `memory`, which the caller frees. */
    uint8_t *memory, *data;
    bool reusable; /* `memory` has SEGMENT_BUFFER_BYTES */
    size_t size;
    kafka_offset bad;
    uint64_t device_bytes; /* read from the device */
    bool direct;           /* the read bypassed the page cache */
};
MUST_USE enum err segment_fetch(struct segment_view *v, uint64_t slot,
                                struct segment_fetch *read);
/* Checks the batches from *slot on that end within so many bytes of the log;
 * *slot is behind them then. */
MUST_USE enum err segment_verify(struct segment_view *v, uint64_t bytes,
                                 uint64_t *slot);
/* The payload of an entry that is no batch, at `slot`. mem_free(*data). */
MUST_USE enum err segment_read_payload(struct segment_view *v, uint64_t slot,
                                       const struct side_entry *e,
                                       uint8_t **data);

/* Whether the .producers file at `path` is intact. */
MUST_USE enum err snapshot_file_verify(struct env *env, const char *path);

/* Closes what segment_view_open opened, of a view without cache. */
void segment_view_close(struct segment_view *v);

/* ---- the list of closed segments (manifest.c) ---------------------------- */
/* Replaces the file `segments`; durable on return. Up to `compacted` there is
 * one record of each key at most; `frames_good`: no compaction left lz4 frames
 * that not every client reads. */
MUST_USE enum err manifest_write(struct env *env, const char *dir,
                                 const struct segment *segments, size_t n,
                                 kafka_offset compacted, bool frames_good);
/* The same without `frames_good`, unless the file has this list already. */
MUST_USE enum err manifest_update(struct env *env, const char *dir,
                                  const struct segment *segments, size_t n,
                                  kafka_offset compacted);
/* The closed segments from `start` up to `active`, from the file, or if that is
 * missing, damaged, foreign or does not fit, from the side files themselves
 * (`compacted` is 0 then, and the frames are to be looked at). mem_free(*out).
 */
MUST_USE enum err manifest_load(struct env *env, const char *dir,
                                kafka_offset start, kafka_offset active,
                                struct segment **out, size_t *n,
                                kafka_offset *compacted, bool *frames_good);
/* What the file says and nothing else: for inspection. ERR_CORRUPT. */
MUST_USE enum err manifest_read(struct env *env, const char *dir,
                                struct segment **out, size_t *n);

#endif

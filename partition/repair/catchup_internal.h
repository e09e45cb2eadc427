/* The state of a transfer, private to catchup.c (sending), catchup_plan.c,
 * catchup_receive.c and catchup_finish.c. catchup.c specifies the manifest
 * and the file numbers. */
#ifndef PARTITION_REPAIR_CATCHUP_INTERNAL_H
#define PARTITION_REPAIR_CATCHUP_INTERNAL_H

#include "partition/partition_impl.h"
#include "raft/recovery/catchup.h"

#define MANIFEST_VERSION 2
#define MANIFEST_HEAD 8
#define MANIFEST_COUNT 12
#define MANIFEST_SEGMENT 56

enum transfer_file {
    TRANSFER_LOG = 0,
    TRANSFER_SIDE = 1,
    TRANSFER_SNAPSHOT = 2,
    TRANSFER_ENTRY = 3, /* a single log entry, which repair.c requests */
};

/* One file of the transfer. Its bytes [from, size) are requested in order. */
struct transfer_part {
    uint64_t number;
    uint64_t from, size;
    uint64_t asked; /* requested up to here */
    uint64_t done;  /* written up to here, without a hole */
    /* Log files only: batches are verified up to this byte position and this
     * segment index slot. */
    uint64_t checked, checked_slot;
    uint8_t *held; /* its bytes, if the transfer is `in_memory` */
    bool synced;   /* all its bytes are written and fsynced */
};

/* The most ranges that are tracked as written out of order. Only a few requests
 * are in flight at a time. */
#define LATE_MAX 16

struct partition_transfer {
    struct log_state state; /* the log's state after the transfer */
    kafka_offset log_start;
    struct tier_list tier;
    struct epochs epochs;
    /* The leader's segments, with the generations of their local file names. */
    struct segment *segments;
    size_t n_segments;
    kafka_offset compacted;
    /* The generation (part of the file name) that a received segment gets if
     * its files could otherwise overwrite local files. */
    uint32_t generation;
    size_t joint;      /* index of the first received segment */
    bool replaces_all; /* no local segment is kept */
    struct here {
        uint64_t bytes, slots;
    } * here; /* per segment: the prefix that is already stored locally */
    struct transfer_part *parts;
    size_t n_parts, at; /* at: the part being requested */
    struct catchup_range late[LATE_MAX];
    size_t n_late;
    /* The transfer is small, so the flush round writes it, as it does a flush.
     */
    bool in_memory;
    bool checking; /* a write in flight is also verifying batches */
    /* Base offset of the segment that failed verification, or that does not
     * join the local log; -1 if none. */
    kafka_offset damaged;
    /* Set by transfer_finish: */
    struct partition *partition;
    struct segment *closed; /* the closed segments after the transfer */
    size_t n_closed;
    struct partition *loaded; /* a copy with the new state (load/load.h) */
    bool cut;                 /* the last local segment must be truncated */
    /* Open until the round has fsynced them: the active segment's index and
     * log, and the snapshot. */
    struct env_file *files[3];
    int n_files;
    bool postponed; /* a round has failed for lack of descriptors or space */
};

/* catchup.c */
const char *transfer_suffix(enum transfer_file kind);
uint64_t transfer_file_number(int64_t number, enum transfer_file kind);
/* The position of the segment that begins at `base`; the segment count if there
 * is none. */
size_t transfer_segment_named(const struct partition *p, int64_t base);

/* catchup_plan.c */
enum err transfer_begin(void *sm, log_index index, raft_term_t term,
                        const uint8_t *manifest, size_t size);
void transfer_free(struct partition_transfer *t);
/* Starts to delete the files that a cancelled transfer has created. */
void transfer_discard(const struct partition_transfer *t);
bool transfer_is_deleting(const void *sm);
/* The segment that a part belongs to; NULL for the snapshot. */
const struct segment *transfer_part_segment(const struct partition_transfer *t,
                                            const struct transfer_part *part);
/* Finds a part by file number. NULL if the transfer does not need the file. */
struct transfer_part *transfer_part_numbered(const struct partition_transfer *t,
                                             uint64_t number);

/* catchup_receive.c */
bool transfer_next(void *sm, struct catchup_range *out);
void transfer_progress(const void *sm, uint64_t *left, uint64_t *all);
uint64_t transfer_entry_bytes(const void *sm);
uint64_t transfer_frees(const void *sm);
uint64_t transfer_replaces(const void *sm);
enum err transfer_write_begin(void *sm, struct catchup_job *job);
void transfer_write_end(void *sm, struct catchup_job *job);
/* On a worker: writes the parts that are held in memory. Only those of closed
 * segments are fsynced. */
enum err transfer_write_held(struct partition_transfer *t);
/* On a worker: opens a file of the transfer, by its number. Creates it, and the
 * replica's directory, if they are missing. */
enum err transfer_open(const struct partition_transfer *t, uint64_t number,
                       struct env_file **out);
/* Returns a segment view for a worker. The view opens its own files, because
 * the file cache belongs to the shard's thread. */
struct segment_view transfer_view(const struct partition_transfer *t,
                                  const struct segment *s);
/* Fsyncs the file. Any failure is ERR_IO and must not be retried: the kernel
 * may have dropped the written pages, and reports that only once. */
enum err transfer_sync(struct env_file *file);

/* catchup_finish.c */
void transfer_finish(void *sm, struct settle_job *job);
void transfer_postponed(void *sm);
void transfer_close_files(struct partition_transfer *t);
bool transfer_corruption(const void *sm, uint64_t *file);
void transfer_end(void *sm, bool switched);

#endif

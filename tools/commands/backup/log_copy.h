/* Decides what a backup stores of one partition, and when it must copy the
 * partition again from its start. README.md has the reasons.
 *
 * Invariants:
 * - The files below `saved.stable_offset` hold the committed batches of that
 *   range, and serve every later snapshot.
 * - The files from there on, the tail, belong to one snapshot. They end at that
 *   snapshot's end offset, the cut.
 * - If the leader sends its tier list, the copy begins where that list ends.
 *
 * Pure: the caller fetches, writes and reads the clock. */
#ifndef TOOLS_COMMANDS_BACKUP_LOG_COPY_H
#define TOOLS_COMMANDS_BACKUP_LOG_COPY_H

#include "schema/backup_offsets.h"
#include "schema/fetch.h"
#include "tools/commands/backup/manifest.h"
#include "partition/record/txn_filter.h"

enum copy_phase {
    PHASE_DONE,
    PHASE_STABLE, /* below the last stable offset; fetch read_committed */
    /* Scans from the last stable offset to the snapshot's end, to find aborted
     * transactions. */
    PHASE_SCAN_TAIL,
    PHASE_COPY_TAIL /* the scanned range again, to store it */
};

struct log_copy {
    struct backup_manifest_partition saved; /* owns its list of files */
    /* The current cleanup policy. Any topic may have been compacted in the
     * past. */
    bool compacted;
    int64_t tombstone_ms; /* the topic's delete.retention.ms */
    enum copy_phase phase;
    /* What the leader last reported. The generation changes with each election
     * and each compaction. */
    int64_t stable_target, end_target, generation;
    bool is_cut;
    bool gap_after_cut;
    /* private */
    bool inherited;   /* not yet compared with the cluster's log */
    bool appendable;  /* the last file may be extended */
    int64_t began_ms; /* when this run began a full copy, or 0 */
    /* When an offset gap was last accepted because no tombstone could have
     * expired yet, or 0. */
    int64_t early_gap_ms;
    int64_t scan_offset;
    struct txn_filter tail;
    /* The encoded tier list, from `log_start` up to `saved.start_offset`. */
    struct buffer tier;
    int64_t log_start;
};

/* Continues from an earlier manifest. */
void log_copy_inherit(struct log_copy *c,
                      const struct backup_manifest_partition *earlier);
void log_copy_free(struct log_copy *c);
/* Sets the offset up to which to copy: the snapshot's end if `is_cut`, or else
 * the last stable offset. */
void log_copy_aim(struct log_copy *c,
                  const struct backup_offsets_response_partition *now,
                  bool is_cut, int64_t now_ms);
/* The partition for a manifest. It points into `c`. */
struct backup_manifest_partition log_copy_describe(const struct log_copy *c);
/* The offset to fetch next. */
int64_t log_copy_position(const struct log_copy *c);
/* Offsets still to be stored. */
int64_t log_copy_remaining(const struct log_copy *c);

enum write_result {
    WRITE_DONE,
    WRITE_FAILED,
    WRITE_FILE_CLOSED,  /* this file can no longer be extended */
    WRITE_CANNOT_APPEND /* the file is unchanged */
};
/* Where the batches of a fetch go. */
struct copy_sink {
    int64_t next_file;
    struct buffer batches;
    int64_t offsets, records, bytes; /* totals, for progress */
    /* Writes `batches` at this position of this file. */
    enum write_result (*write)(void *arg, int64_t file, int64_t position);
    void *arg;
    bool cannot_append; /* if set, each fetch gets a new file */
};
enum take_result {
    TAKE_ADVANCED,
    TAKE_NOTHING,
    TAKE_CORRUPT,
    TAKE_WRITE_FAILED
};
/* Takes the result of a fetch at log_copy_position. `saved` advances only when
 * the write has succeeded. */
enum take_result log_copy_take(struct log_copy *c,
                               const struct fetch_response_partition *fetched,
                               struct copy_sink *sink, int64_t now_ms);
/* Call after a copy that set `gap_after_cut`, with the leader's current
 * generation. Returns whether the copy is still valid. */
bool log_copy_confirm(struct log_copy *c, int64_t generation);

#endif

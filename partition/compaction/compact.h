/* Compaction of closed segments: of each key the newest record stays. This is
 * the half that works on files, on workers, with input nobody changes;
 * compaction.c plans and switches.
 *
 * As Kafka's cleaner, and each replica by itself: first the keys of what is not
 * compacted yet are put into a map, then all segments up to there are copied
 * without the records that the map knows a newer one of.
 *
 * If the map fills up, the offsets of the records that it supersedes are
 * collected in a set, and the map is used again for the following keys. So more
 * keys cost more reads, but the segments are still copied only once.
 *
 * Offsets, batches' headers and
 * sequences stay; a batch without records goes, unless it is the last one of a
 * living producer. What is gone leaves gaps in the side file (side.h), so
 * index, offset and chain at a segment's end are what they were.
 *
 * Tombstones: a batch in which one is left gets a time written into it
 * (KIP-534) when all older records of its keys are gone; after that time the
 * next run takes the tombstone out too. What is newer than the map's end is not
 * touched.
 *
 * Transactions have ended wherever it is compacted (compaction.c sees to it).
 * What was aborted goes; what was committed becomes as if it had been written
 * without a transaction, and markers, which then say nothing more, go as well;
 * one that ends the run stays until the next, for readers to commit behind it.
 * With `keeps_markers` a marker first gets a time, as a tombstone does: a
 * mirror that has copied the transaction's records still needs it.
 * Where there is no room to know which were aborted (`decided`) all that
 * belongs to transactions stays as it is, and takes nothing out.
 *
 * Earlier releases wrote lz4 frames whose blocks need those before them, which
 * Kafka's own client does not read. Segments with such frames are copied once
 * more, with nothing taken out (frames_only).
 *
 * Files are written under a new generation and are durable, the side file's
 * head last, before anything names them. */
#ifndef PARTITION_COMPACTION_COMPACT_H
#define PARTITION_COMPACTION_COMPACT_H

#include "base/env/env_clock.h"
#include "partition/txn/aborted.h"
#include "partition/compaction/offset_map.h"
#include "partition/compaction/offset_set.h"
#include "partition/storage/segment.h"

struct compact_producer {
    int64_t id;
    kafka_offset last_offset;
};

struct compact_output; /* the segment being written */

struct compact {
    /* given */
    struct env *env;
    const char *dir;
    struct partition_id group;
    uint64_t id;                         /* of this run, for side_head; not 0 */
    int64_t now_ms, delete_retention_ms; /* for new delete horizons */
    struct expiry_time expiry; /* decides whether a horizon has passed */
    bool keeps_markers;
    /* The run ends at the end of the log, whose last record then stays. Without
     * it, some consumers could never reach the end offset. */
    bool keeps_last;
    kafka_offset from; /* the map's start; earlier keys are dealt with */
    kafka_offset to;   /* the map's end: moved back when it is full */
    kafka_offset end;  /* of the run's last segment */
    struct compact_producer *producers; /* by id */
    size_t n_producers;
    struct offset_map *map;
    /* Records that earlier contents of the map have superseded; NULL until the
     * map has been full. */
    struct offset_set *superseded;
    size_t superseded_bytes; /* its memory */
    bool decided; /* `aborted` is known: by producer, then where they began */
    struct aborted_list aborted;
    /* Copies what a peer has (refetch.c): nothing is taken out, of its entries
     * those up to `last` are taken, where the chain is `chain` and the next
     * offset `to`. The output has this head, which is left to the caller to
     * write. */
    bool verbatim;
    struct side_head head;
    log_index last;
    uint64_t chain;
    bool frames_only; /* nothing is taken out, and there is no map */
    /* Above 0: only the records below this offset are taken out, and there is
     * no map (storage/erasure/erasure.h). */
    kafka_offset log_start;
    /* the segment being read */
    struct segment_view view;
    uint64_t slot;      /* where to go on; 0: at its beginning */
    bool full;          /* the scan ended before its end */
    bool has_leftovers; /* an unfinished output could not be deleted */
    struct compact_output *out;
    uint64_t bytes_read;
    uint64_t other_slots; /* seen by compact_find_change in this segment */
};

/* One step reads about this much, then other work has its turn. */
#define COMPACT_STEP_BYTES ((uint64_t)4 << 20)

/* Puts the keys of the segment's next batches into the map. *done: at its end,
 * or nothing more fits. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err compact_scan(struct compact *c, bool *done);
/* Adds the segment's next records that the map supersedes to `superseded`.
 * *done: at its end, or at `to`. *fits is false if the set is full.
 * ERR_CORRUPT, ERR_IO. */
MUST_USE enum err compact_collect(struct compact *c, bool *fits, bool *done);
/* Empties the map, so that the scan continues where the map was full. Every
 * segment below `to` must have passed compact_collect. */
void compact_next_pass(struct compact *c);
/* Looks for a batch that compact_copy would change, without writing. Entries
 * that are no batches count only if they take much space. *done: there is a
 * change (*found), or none up to the end. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err compact_find_change(struct compact *c, bool *found,
                                      bool *done);
/* Looks for lz4 frames with linked blocks among the segment's next batches.
 * *done: there is one (*found), or none up to the end. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err compact_find_linked(struct compact *c, bool *found,
                                      bool *done);
/* The same for a record below `log_start`. */
MUST_USE enum err compact_find_deleted(struct compact *c, bool *found,
                                       bool *done);
/* Adds to *bytes what compact_copy would write for the segment's next batches,
 * or slightly more. Writes nothing. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err compact_measure(struct compact *c, uint64_t *bytes,
                                  bool *done);
/* Copies the next batches of the segment to the output, which is made at the
 * first call, with this base and generation. */
MUST_USE enum err compact_copy(struct compact *c, kafka_offset base,
                               uint32_t generation, bool *done);
/* The output is complete: durable on return. */
MUST_USE enum err compact_finish(struct compact *c);
/* The head of what would follow the output. */
struct side_head compact_next_head(const struct compact *c);
/* What the output holds so far. */
struct segment compact_result(const struct compact *c);
/* The size of the output's files; 0 if there is no output. */
uint64_t compact_written(const struct compact *c);
/* Did it become something else than its segments were? */
bool compact_changed(const struct compact *c);
/* Closes the output; `keep`: its files stay. */
void compact_output_end(struct compact *c, bool keep);
/* Producers and map; the output must have ended. */
void compact_free(struct compact *c);

#endif

/* Rebuilds the corrupt parts of a segment index from the segment's batches,
 * without other replicas. The new index is written beside the old one, and
 * replaces it when it is durable and joins its neighbors. It has as many slots
 * and ends with the same Raft index and checksum chain, so the checkpoint and
 * the segment list stay valid.
 *
 * Entries that are not batches exist only in the index; placeholders take their
 * slots. A dropped batch becomes a gap, and its bytes stay in the .log file.
 * Blocks. No flush, compaction or transfer may write the files meanwhile. */
#ifndef PARTITION_REPAIR_INDEX_REBUILD_H
#define PARTITION_REPAIR_INDEX_REBUILD_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

struct index_rebuild {
    struct env *env;
    const char *dir, *name;
    struct partition_id group;
    /* The active segment is last. For a segment with 0 slots, the rebuild fills
     * in the sizes and the maximum timestamp. */
    struct segment *segments;
    size_t n_segments;
    struct log_state state; /* its aborted_slot is updated */
    enum salvage_mode mode; /* above SALVAGE_EXACT: needs LEVEL_RECOVERY */
    /* Also reads the batches that have an intact slot: recreates corrupt
     * transaction markers, and with SALVAGE_DROP drops other corrupt batches.
     */
    bool checks_batches;
    bool state_in_memory; /* control entries are not needed any more */
};

/* Rebuilds the index of segment `i`, if it needs that. ERR_CORRUPT: `mode` does
 * not allow what that takes, or the files contradict each other; the index is
 * unchanged then. */
MUST_USE enum err index_rebuild(struct index_rebuild *job, size_t i);

#endif

/* Rebuilds the corrupt parts of a segment index from the segment's batches,
 * without other replicas. The new index is written beside the old one, and
 * takes effect once it is durable and consistent with the adjacent segments.
 * The new index has the same number of slots and ends with the same Raft index
 * and checksum chain, so the checkpoint and the segment list stay valid.
 *
 * Entries that are not batches exist only in the index; placeholders take their
 * slots. A dropped batch becomes a gap, and its bytes stay in the .log file.
 * Does blocking I/O. Nothing else may write the files meanwhile. */
#ifndef PARTITION_REPAIR_INDEX_REBUILD_H
#define PARTITION_REPAIR_INDEX_REBUILD_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

struct index_rebuild {
    struct env *env;
    struct disk_space *space;
    const char *dir, *name;
    struct partition_id group;
    /* The active segment is last. For a segment with 0 slots, the rebuild fills
     * in the sizes and the maximum timestamp. */
    struct segment *segments;
    size_t n_segments;
    struct log_state state; /* the rebuild updates state.aborted_slot */
    enum salvage_mode mode; /* Modes above SALVAGE_EXACT need LEVEL_RECOVERY. */
    /* Also reads the batches that have an intact slot: recreates corrupt
     * transaction markers, and with SALVAGE_DROP drops other corrupt batches.
     */
    bool checks_batches;
    /* The replica's state is already loaded, so losing control entries does no
     * harm. */
    bool state_in_memory;
    /* Result: the files of the segments from `i` up to this one, exclusive, may
     * have been replaced. */
    size_t changed_end;
    /* Result: the size of a new index for which the disk has no space. */
    uint64_t lacking_bytes;
};

/* Rebuilds the index of segment `i` if necessary. Returns ERR_CORRUPT, and
 * leaves the index unchanged, if `mode` forbids the necessary repair or the
 * files contradict each other. Foreign files are first moved out of the way
 * (foreign_segment.h). Returns ERR_NOSPACE if the new index does not fit. */
MUST_USE enum err index_rebuild(struct index_rebuild *job, size_t i);

#endif

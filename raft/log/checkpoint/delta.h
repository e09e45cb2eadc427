/* A checkpoint as its differences from an earlier, full one: its base. Applying
 * the delta gives the checkpoint's exact bytes, which its own checksum then
 * confirms. All functions are pure.
 *
 * File, little-endian:
 *    0  u32  magic "FLCD"     4  u16  version, 1     6  u16  zero
 *    8  u64  seq of the base
 *   16  40B  the header of the checkpoint (checkpoint.h)
 *   56  u32  the checkpoint's CRC-32C
 *   60  for each group that differs from the base's at the same position, in
 *       order: u32 position, and the group as in a checkpoint
 *  end  u32  CRC-32C of everything before */
#ifndef RAFT_LOG_CHECKPOINT_DELTA_H
#define RAFT_LOG_CHECKPOINT_DELTA_H

#include "raft/log/checkpoint/checkpoint.h"

struct checkpoint_bytes {
    const uint8_t *data;
    size_t size;
};

/* Whether the feature level allows a delta between these valid checkpoints. */
bool checkpoint_delta_is_allowed(struct checkpoint_bytes base,
                                 struct checkpoint_bytes checkpoint);
/* Both checkpoints must be valid. The caller frees the result. */
struct buffer checkpoint_delta_make(struct checkpoint_bytes base,
                                    struct checkpoint_bytes checkpoint);
/* Verifies a delta's checksum, and reads its sequence number. */
MUST_USE enum err checkpoint_delta_verify(struct checkpoint_bytes delta,
                                          uint64_t *seq);
/* `base` must be valid. ERR_CORRUPT if the delta is not, or has another base.
 */
MUST_USE enum err checkpoint_delta_apply(struct checkpoint_bytes base,
                                         struct checkpoint_bytes delta,
                                         struct checkpoint *out);

#endif

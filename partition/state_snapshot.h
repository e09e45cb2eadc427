/* The contents of a .producers file: the state that a replica cannot rebuild
 * once retention or compaction has removed entries. Pure.
 *
 * Without share groups it is a snapshot of producer state (versions 1 and 2,
 * txn/producer_state.c). With them it is, big-endian: u16 version 3, u32 size
 * of the producer snapshot, that snapshot, the delivery state
 * (share/share_table.h), and the u32 CRC-32C of all that precedes. */
#ifndef PARTITION_STATE_SNAPSHOT_H
#define PARTITION_STATE_SNAPSHOT_H

#include "partition/share/share_table.h"
#include "partition/txn/producer_state.h"

/* Writes the snapshot to an empty buffer, which stays empty if there is no
 * state. */
void state_snapshot_save(const struct producers *producers,
                         const struct share_table *shares, struct buffer *out);
/* Loads a snapshot into empty states, which may be partly filled after
 * ERR_CORRUPT. */
MUST_USE enum err state_snapshot_load(struct producers *producers,
                                      struct share_table *shares,
                                      const uint8_t *data, size_t size,
                                      uint64_t now_ms);
/* Checks whether state_snapshot_load would accept these bytes. */
MUST_USE enum err state_snapshot_verify(const uint8_t *data, size_t size);

/* Whether the corrupt snapshot originally equaled the rebuilt snapshot `made`,
 * judging by their contents or their checksums. */
bool state_snapshot_matches(const struct buffer *made,
                            const struct buffer *corrupt);
bool state_snapshot_may_have_shares(const struct buffer *corrupt);

#endif

/* Large entries that lie apart: their payload is written once, to the file in
 * which their state machine will settle it, and the log has only their frames
 * and where that is. Internal to the log.
 *
 * The payload is durable there before the flush with its frame is written; so a
 * valid flush proves that, and what is found to be different was overwritten or
 * damaged later. Whoever needs such an entry again (another file, another
 * number of shards) logs it whole: in memory it looks like any other. */
#ifndef RAFT_LOG_WAL_BYPASS_H
#define RAFT_LOG_WAL_BYPASS_H

#include "raft/log/wal_replay.h"

#define WAL_APART_STEP ((size_t)1 << 20)
void wal_apart_free(struct wal_apart *apart);

/* Notes an entry that was just appended to the open flush, if it is large. */
void wal_parts_note(struct wal *wal, const struct wal_frame *frame,
                    const uint8_t *at);
/* Before the flush is written for the first time: asks the owner. */
void wal_parts_ask(struct wal *wal, struct wal_flush *flush);
/* They will be logged whole; the owner is told. */
void wal_parts_give_up(struct wal *wal, struct wal_flush *flush);
void wal_parts_free(struct wal_parts *parts);

/* On the log's thread: writes what lies apart, durably, and makes the image of
 * the flush without that. An error: the flush must go whole. */
MUST_USE enum err wal_apart_write(struct wal *wal,
                                  const struct wal_flush *flush);

/* replay_frame, or replay_faulty, of a frame that is good itself. */
MUST_USE enum err wal_apart_replay(struct replay *replay, struct wal_file *file,
                                   const struct wal_frame *frame,
                                   const uint8_t *bytes, uint64_t position);

#endif

/* Leader epoch (Raft term) -> first offset of that epoch, of one partition.
 * Ascending in epoch and offset; follows the appended log, so truncation rolls
 * it back. Pure. */
#ifndef PARTITION_EPOCH_H
#define PARTITION_EPOCH_H

#include "base/types.h"

struct epoch_start {
    int32_t epoch;
    log_index index;     /* of the first entry with this term */
    kafka_offset offset; /* next offset at that entry */
};

/* All zero is an empty table. */
struct epochs {
    struct epoch_start *starts;
    uint32_t count, capacity;
};

void epochs_free(struct epochs *es);
/* An entry of `epoch` was appended at `index` while the next offset is
 * `offset`; remembered when it is the first of its epoch. Beyond LIMIT_EPOCHS
 * one without records is forgotten, else the oldest: nobody has read a record
 * of the former, and who asks for an epoch before the oldest is told that it
 * ends where the oldest begins, which denies no record that is here. */
void epochs_append(struct epochs *es, int32_t epoch, log_index index,
                   kafka_offset offset);
/* epochs_append for each epoch of `from`. */
void epochs_append_all(struct epochs *es, const struct epochs *from);
/* No epoch starts after the log's last index or its end offset. */
void epochs_check_invariants(const struct epochs *es, log_index last,
                             kafka_offset end);
void epochs_truncate(struct epochs *es, log_index first);
/* Forgets the epochs that begin at the log's end, so lower ones may follow. */
void epochs_drop_empty_tail(struct epochs *es, kafka_offset end);
/* -1 if there is none. */
int32_t epochs_newest(const struct epochs *es);
/* The log starts at `offset` now: epochs that ended before it are forgotten. */
void epochs_trim(struct epochs *es, kafka_offset offset);
/* The largest epoch <= `epoch` and where it ends: the next one's start, or
 * `end` for the newest. An epoch before the oldest known is itself, and ends
 * where that begins: clients take "unknown" for records that were lost, and go
 * where auto.offset.reset sends them. What is told ends in [start, end], the
 * log's. False: newer than all here, or -1. */
bool epochs_end(const struct epochs *es, int32_t epoch, kafka_offset start,
                kafka_offset end, int32_t *found, kafka_offset *found_end);
/* Epoch of the record at `offset`; -1 when it is not known. */
int32_t epochs_at(const struct epochs *es, kafka_offset offset);

#endif

/* Ranges of tiered offsets without records, which a restore or compaction has
 * left. A fetch continues past them, because librdkafka reports an error after
 * ten responses that hold only empty batches. A partition remembers the latest
 * gaps, so that a fetch can cross one that is larger than the cache. */
#ifndef PARTITION_TIER_READ_TIER_GAPS_H
#define PARTITION_TIER_READ_TIER_GAPS_H

#include "partition/partition.h"

/* A verified chunk has shown that [from, end) has no records. */
void tier_gap_note(struct partition *p, kafka_offset from, kafka_offset end);
/* The end of the known gap that contains `offset`, or else `offset`. */
kafka_offset tier_gap_end(const struct partition *p, kafka_offset offset);
void tier_gaps_clear(struct partition *p);

#endif

/* The tier's part of a partition and of its shard. */
#ifndef PARTITION_TIER_TIER_REPLICA_H
#define PARTITION_TIER_TIER_REPLICA_H

#include "partition/tier/tier.h"

struct partition_tier {
    struct tier_list list;      /* as of the last applied entry */
    kafka_offset gap_end;       /* see tier_note_local_gap */
    struct tier_leader *leader; /* NULL unless it leads a tiered partition */
    uint32_t rewinds;           /* applied since the replica was opened */
    kafka_offset rewound_end;   /* the tiered end after the last one */
};

struct shard_tier {
    struct partition_link waiting; /* leaders that wait to upload, in order */
    uint32_t uploads;
    uint64_t upload_bytes; /* the memory that those uploads may use */
};

static inline kafka_offset tier_earlier(kafka_offset a, kafka_offset b)
{
    return a.v < b.v ? a : b;
}

static inline kafka_offset tier_later(kafka_offset a, kafka_offset b)
{
    return a.v > b.v ? a : b;
}

/* A read has found that a forced recovery dropped the local records in
 * [from, end). Those that are in the store are read from there instead. */
void tier_note_local_gap(struct partition *p, kafka_offset from,
                         kafka_offset end);
/* Whether files with these offsets may hold the last copy of records: local
 * retention has passed them, but their object is lost. */
bool tier_is_last_copy(const struct partition *p, kafka_offset base,
                       kafka_offset end);
/* The end of this replica's last compacted segment, or 0. */
kafka_offset tier_compacted_end(const struct partition *p);
/* Fetches below this offset use the store. It is the local start, or the end of
 * a later gap. */
kafka_offset tier_intact_start(const struct partition *p);

#endif

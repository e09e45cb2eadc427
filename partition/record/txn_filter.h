/* Separates a partition's committed batches from aborted and open ones. Pass
 * batches in offset order. A zeroed filter excludes nothing. Does no I/O. */
#ifndef PARTITION_RECORD_TXN_FILTER_H
#define PARTITION_RECORD_TXN_FILTER_H

#include "base/buffer.h"
#include "partition/record/batch.h"

struct txn_filter {
    struct buffer excluded; /* producer ids and first offsets */
    size_t next;            /* the first entry of `excluded` not yet reached */
    bool sorted;
    struct open_producer *skipping, *scanning; /* uthash */
};

/* Excludes the producer's batches from this offset up to its next marker. */
void txn_filter_exclude(struct txn_filter *f, int64_t producer_id,
                        int64_t first_offset);
/* A first pass over a range, which excludes the transactions aborted in it. */
void txn_filter_scan(struct txn_filter *f, const struct batch_header *h,
                     const uint8_t *batch);
/* Whether the batch has committed records. After the first call, no more
 * exclusions may be added. */
bool txn_filter_keeps(struct txn_filter *f, const struct batch_header *h);
/* The same below the last stable offset, where a batch without the
 * transactional flag is always committed. */
bool txn_filter_keeps_stable(struct txn_filter *f,
                             const struct batch_header *h);
void txn_filter_clear(struct txn_filter *f);

#endif

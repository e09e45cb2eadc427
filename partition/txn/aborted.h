/* A partition's aborted transactions, which Fetch returns to read_committed
 * consumers. They are in memory while their markers are in the log buffer.
 * Older ones are in the segment indexes, chained backwards from each index's
 * last slot (side.h). Runs on the shard's thread; a worker searches the
 * files. */
#ifndef PARTITION_TXN_ABORTED_H
#define PARTITION_TXN_ABORTED_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

/* Aborted transactions, ordered by marker offset. A zeroed list is empty. */
struct aborted_list {
    struct aborted_transaction *items;
    uint32_t from, count, capacity; /* items [from, from + count) */
};

static inline bool aborted_is_empty(const struct aborted_list *list)
{
    return list->count == 0;
}

/* Asserts that the markers ascend and are below `high_watermark`. */
void aborted_check_invariants(const struct aborted_list *list,
                              kafka_offset high_watermark);
void aborted_add(struct aborted_list *list,
                 const struct aborted_transaction *transaction);
/* Returns the transaction that this marker aborted, or NULL if it aborted
 * none. */
const struct aborted_transaction *aborted_at(const struct aborted_list *list,
                                             kafka_offset marker);
/* Forgets the transactions whose marker is before `offset`. */
void aborted_forget(struct aborted_list *list, kafka_offset offset);
void aborted_free(struct aborted_list *list);
/* Adds to `out` the transactions that may have batches in [from, upto): they
 * began before `upto`, and were aborted at or after `from`. */
void aborted_find(const struct aborted_list *list, kafka_offset from,
                  kafka_offset upto, struct aborted_list *out);
/* Sorts by first offset, as clients expect. */
void aborted_sort(struct aborted_list *list);

/* Like aborted_find, but searches the segment indexes first, and then
 * memory. */
struct aborted_search {
    struct partition *partition;
    kafka_offset from, upto;
    /* Transactions that have no batch or marker in the range may be omitted. */
    bool may_omit_unused;
    void (*cb)(struct aborted_search *search); /* Never called synchronously. */
    void *arg;
    /* out */
    struct aborted_list found;
    enum err status;
    /* private */
    kafka_offset looked; /* markers below this offset were searched */
    bool over;
    struct segment_view view;
    struct env_work work;
};
/* Starts the search. Returns true if it finished at once, without reading a
 * file. */
MUST_USE bool aborted_search(struct aborted_search *search);

#endif

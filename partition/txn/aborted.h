/* Aborted transactions of one partition, as Fetch tells them to consumers of
 * read_committed: their markers are in memory as long as the log buffer has
 * them, and behind that in the side files, where those of one segment are a
 * chain from its last slot back (side.h). Runs on the shard's thread; a
 * worker searches the files. */
#ifndef PARTITION_TXN_ABORTED_H
#define PARTITION_TXN_ABORTED_H

#include "partition/partition.h"
#include "partition/storage/segment.h"

/* In order of their markers. All zero is empty. */
struct aborted_list {
    struct aborted_transaction *items;
    uint32_t from, count, capacity; /* items [from, from + count) */
};

static inline bool aborted_is_empty(const struct aborted_list *list)
{
    return list->count == 0;
}

/* Every marker is below `high_watermark`, and they are in order. */
void aborted_check_invariants(const struct aborted_list *list,
                              kafka_offset high_watermark);
void aborted_add(struct aborted_list *list,
                 const struct aborted_transaction *transaction);
/* The one with this marker; NULL: it aborted nothing. */
const struct aborted_transaction *aborted_at(const struct aborted_list *list,
                                             kafka_offset marker);
/* Forgets those with a marker before `offset`. */
void aborted_forget(struct aborted_list *list, kafka_offset offset);
void aborted_free(struct aborted_list *list);
/* Adds to `out` those that may have batches in [from, upto): they began before
 * its end and were aborted at or behind its beginning. */
void aborted_find(const struct aborted_list *list, kafka_offset from,
                  kafka_offset upto, struct aborted_list *out);
/* By where they began, as clients want them. */
void aborted_sort(struct aborted_list *list);

/* Looks for the same in the files, then in memory. */
struct aborted_search {
    struct partition *partition;
    kafka_offset from, upto;
    void (*cb)(struct aborted_search *search); /* not inside the call */
    void *arg;
    /* out */
    struct aborted_list found;
    enum err status;
    /* private */
    kafka_offset looked; /* markers before this offset were looked at */
    bool over;
    struct segment_view view;
    struct env_work work;
};
/* True: it is over at once, no file had to be looked at. */
MUST_USE bool aborted_search(struct aborted_search *search);

#endif

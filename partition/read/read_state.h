/* The states of a read from a segment or the tier, and the only functions that
 * change them. Each transition asserts the states that it may start from. Pure:
 * partition/fetch.c observes the events and does the work.
 *
 *   NEW -> [QUEUED ->] RUNNING [-> SEARCHING]     for a fetch
 *   NEW -> AHEAD [-> READY] -> RUNNING            before its fetch arrives
 *
 * A read is freed when its fetch completes, or when no fetch has wanted it. */
#ifndef PARTITION_READ_READ_STATE_H
#define PARTITION_READ_READ_STATE_H

enum read_state {
    READ_NEW,
    /* It waits for memory, in the shard's list `reads`. */
    READ_QUEUED,
    /* The source reads batches for a fetch. */
    READ_RUNNING,
    /* The fetch has the batches, and a worker finds the aborted transactions.
     */
    READ_SEARCHING,
    /* The source reads batches that no fetch has asked for yet. */
    READ_AHEAD,
    /* Those batches wait for a fetch, in the shard's list `aheads`. */
    READ_READY,
    /* The fetch has failed because the disk hangs. The read is freed as soon as
     * no worker uses it. */
    READ_ABANDONED
};

void read_state_queued(enum read_state *state);
/* Memory is reserved. */
void read_state_started(enum read_state *state);
/* The batches are transactional, and the search needs a segment index. */
void read_state_search_started(enum read_state *state);
void read_state_ahead_started(enum read_state *state);
void read_state_ahead_finished(enum read_state *state);
/* A fetch asks for the batches that are read ahead. */
void read_state_claimed(enum read_state *state);
void read_state_abandoned(enum read_state *state);

#endif

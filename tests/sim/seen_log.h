/* Every entry that any replica of a Raft group ever had. By log matching, an
 * index and term determine all earlier entries, so a log's last entry
 * identifies the whole log. */
#ifndef TESTS_SIM_SEEN_LOG_H
#define TESTS_SIM_SEEN_LOG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/types.h"

struct seen_log {
    struct seen_entry_in_log **at; /* for each index, one entry per term */
    uint64_t size;
};

enum seen { SEEN_NEW, SEEN_BEFORE, SEEN_OTHERWISE };

/* `before` is the term of the previous entry, or 0 if unknown. Returns
 * SEEN_OTHERWISE if the entry violates log matching. */
enum seen seen_log_add(struct seen_log *log, uint64_t index, uint64_t term,
                       uint64_t before, uint64_t print);

/* A replica's log on disk, identified by its last entry. */
struct seen_disk {
    replica_id id;
    uint64_t last, last_term;
};

/* Whether this exact entry was on the replica's disk. A later replica on the
 * same broker has another id, and none of the lost entries. */
bool seen_log_was_on(const struct seen_log *log, const struct seen_disk *disk,
                     replica_id id, uint64_t index, uint64_t term);

void seen_log_free(struct seen_log *log);

#endif

/* The last offset of each key that was written in [floor, end), in bounded
 * memory. It decides whether a key is unchanged since an offset. Pure.
 *
 * New records go to `recent`. When that is full it replaces `older`, which
 * raises the floor. Until then, `older` takes what is read from the log to
 * lower the floor. Keys are 64-bit hashes with a secret. */
#ifndef PARTITION_CONDITIONS_KEY_HISTORY_H
#define PARTITION_CONDITIONS_KEY_HISTORY_H

#include "base/err.h"
#include "partition/compaction/offset_map.h"

struct key_history {
    struct offset_map *recent, *older; /* `older` may be NULL */
    size_t map_bytes;                  /* the limit of each */
    int64_t floor, recent_from, end;
    /* Compaction has removed no offset in [gaps_end, end). Below, it may have
     * removed a key together with the tombstone that changed it. */
    int64_t gaps_end;
    bool is_full; /* keys were dropped, so the floor cannot be lowered */
};

enum key_state { KEY_IS_UNCHANGED, KEY_IS_CHANGED, KEY_IS_UNKNOWN };

void key_history_init(struct key_history *h, int64_t end, size_t map_bytes);
void key_history_free(struct key_history *h);
size_t key_history_bytes(const struct key_history *h);
/* Adds the record at offset `end`. `key` is 0 if it has none. */
void key_history_append(struct key_history *h, uint64_t key);
/* Whether the key has a record at offset `since` or later. */
enum key_state key_history_since(const struct key_history *h, uint64_t key,
                                 int64_t since);

/* Adds a record from below the floor. Returns false if there is no space. Once
 * all records from an offset on are added, call key_history_lower_floor.
 * Otherwise call key_history_forget_older. */
MUST_USE bool key_history_add_older(struct key_history *h, uint64_t key,
                                    int64_t offset);
void key_history_lower_floor(struct key_history *h, int64_t floor,
                             int64_t gaps_end);
void key_history_forget_older(struct key_history *h);

#endif

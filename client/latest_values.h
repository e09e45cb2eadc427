/* The latest record of each key, in bounded memory, for `consume --latest` and
 * the REST API. Pure; the caller fetches.
 *
 * A pass reads the partitions from their start, and yields the smallest keys
 * from a cursor on that fit the budget. The next pass begins at the first key
 * that did not fit. Partitions have no common order, so a key that is in
 * several has a result for each.
 *
 * Invariant: after latest_values_trim, the records take at most the budget plus
 * one record. A trim is due at twice the budget. */
#ifndef CLIENT_LATEST_VALUES_H
#define CLIENT_LATEST_VALUES_H

#include "base/codec/wire.h"
#include "partition/record/batch.h"

struct latest_key {
    struct wire_bytes bytes;
    int32_t partition;
};

struct latest_value {
    struct latest_key key;
    int64_t offset;
    struct batch_record record; /* points into `data` */
    uint8_t data[];
};

/* To begin a pass, set the first three fields and zero the others. The keys
 * must live as long as the pass. */
struct latest_values {
    size_t budget;
    struct wire_bytes only; /* the only key wanted; n == -1: all keys */
    struct latest_key from; /* zero: from the first key */

    /* After a trim: sorted by key and partition, without deleted keys. */
    struct latest_value **items;
    size_t n, bytes;
    struct latest_value *cut; /* has the next pass's `from`; NULL: all fit */
    /* private */
    size_t capacity, trimmed_bytes;
    bool saw_binary_key, saw_other_key;
};

/* Add each partition's records in offset order. Those without a key are
 * ignored. */
void latest_values_add(struct latest_values *v, int32_t partition,
                       int64_t offset, const struct batch_record *record);
bool latest_values_need_trim(const struct latest_values *v);
/* Call when it is due, and at the end of the pass. */
void latest_values_trim(struct latest_values *v);
/* After the pass: whether every key began with a zero byte, as keys with a
 * schema do. A key that was given as text is then a mistake, and not absent. */
bool latest_values_saw_only_binary_keys(const struct latest_values *v);
void latest_values_free(struct latest_values *v);

/* A pass over one partition. It is complete when `position` reaches `end`. */
struct latest_scan {
    int32_t partition;
    int64_t position;
    int64_t end;       /* initially from ListOffsets, which is linearizable */
    int64_t n_records; /* the caller counts those of each fetch here */
};
/* Call after each fetch, with the readable end that its response reported.
 * Offsets without a record may have been compacted in favor of a record beyond
 * `end`, so they extend the scan. Other fetches do not, which lets the scan end
 * while producers are faster than the reader. */
void latest_scan_advance(struct latest_scan *scan, int64_t position,
                         int64_t readable_end);

#endif

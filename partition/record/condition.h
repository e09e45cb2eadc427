/* The record headers that make an append conditional, and what validation
 * collects of each record on a topic with append.conditions. Pure. */
#ifndef PARTITION_RECORD_CONDITION_H
#define PARTITION_RECORD_CONDITION_H

#include "partition/record/batch.h"

/* The partition ends at this offset. */
#define CONDITION_IF_END "flotilla-if-end"
/* No record with this key has this offset or a later one. */
#define CONDITION_IF_UNCHANGED "flotilla-if-unchanged"
/* Begins the message of every conflict. Clients may match it. */
#define CONDITION_FAILED "Condition failed"

struct record_condition {
    uint64_t key;                 /* its hash; 0 if the record has no key */
    int64_t if_end, if_unchanged; /* -1: no such header */
};

static inline bool condition_is_set(const struct record_condition *c)
{
    return c->if_end >= 0 || c->if_unchanged >= 0;
}

bool condition_is_header(const struct record_header *header);
/* Returns NULL, or why the record is invalid. */
const char *condition_read(const struct batch_record *record,
                           const struct batch_header *batch,
                           const struct condition_rules *rules,
                           struct record_condition *out);
/* The hash for record_condition.key. */
uint64_t condition_key(const uint64_t secret[2],
                       const struct batch_record *record);

#endif

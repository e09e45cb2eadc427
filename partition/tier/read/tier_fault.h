/* Remembers the first missing or corrupt object that a partition's reads have
 * met (tier_read_fault), and reads it again until it is intact or has expired.
 */
#ifndef PARTITION_TIER_READ_TIER_FAULT_H
#define PARTITION_TIER_READ_TIER_FAULT_H

#include "partition/partition.h"

/* The offsets [base, end) are unreadable because the object `key` is in this
 * `condition`, such as "missing". `key` is NULL if it is not known. */
void tier_fault_note(struct partition *p, kafka_offset base, kafka_offset end,
                     const char *key, const char *condition);
void tier_fault_clear(struct partition *p);

#endif

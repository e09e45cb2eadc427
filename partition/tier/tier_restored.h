/* The two filters that a restore applies to batches. The command applies them
 * to the objects that it downloads, and a broker to the attached objects that
 * it reads, so both restores give the same records. Pure. */
#ifndef PARTITION_TIER_TIER_RESTORED_H
#define PARTITION_TIER_TIER_RESTORED_H

#include "partition/tier/tier_object.h"

/* Removes the markers, the aborted batches and the empty batches from an
 * object's verified batches of the offsets [base, end). Returns the new size.
 */
MUST_USE size_t restored_keep_committed(const struct tier_footer *footer,
                                        kafka_offset base, kafka_offset end,
                                        uint8_t *batches, size_t size);
/* Clears the batches' producer ids, transactional flags and leader epochs,
 * which mean nothing in another cluster. Returns the number of records. */
int64_t restored_make_plain(uint8_t *batches, size_t size);

#endif

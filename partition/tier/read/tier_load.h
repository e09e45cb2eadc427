/* Loads one block: a ranged GET, verified on a worker, with a few retries. */
#ifndef PARTITION_TIER_READ_TIER_LOAD_H
#define PARTITION_TIER_READ_TIER_LOAD_H

#include "partition/tier/read/tier_cache.h"

/* Calls tier_block_loaded later, with ERR_OK, ERR_CORRUPT or ERR_UNREACHABLE.
 */
void tier_load_start(struct tier_block *b);
/* Makes the load of a closed partition end soon. */
void tier_load_cancel(struct tier_block *b);

#endif

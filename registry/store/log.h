/* Applies the record batches of a schemas topic to a state. Pure, but slow:
 * never call it on an event loop. */
#ifndef REGISTRY_STORE_LOG_H
#define REGISTRY_STORE_LOG_H

#include "registry/store/state.h"

struct registry_log {
    struct registry_state *state;
    int64_t next;       /* the first offset that the state has not seen */
    int32_t last_epoch; /* of the batch before `next` */
    bool gap; /* compaction has removed records that the state has not seen */
};

/* Ignores the records before `next`, and an incomplete batch at the end. */
void registry_log_apply(struct registry_log *log, const uint8_t *batches,
                        size_t size);

#endif

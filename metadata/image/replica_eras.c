#include "metadata/image/replica_eras.h"

#include "metadata/image/image_impl.h"

/* An era has 2^ERA_BITS ids, which is more than a cluster ever issues. */
#define ERA_BITS 40

bool replica_was_given(replica_id next, replica_id id)
{
    return id != 0 && id < next && id >> ERA_BITS == next >> ERA_BITS;
}

replica_id replica_next_era(replica_id next)
{
    return ((next >> ERA_BITS) + 1) << ERA_BITS;
}

static size_t slot_of(replica_id id)
{
    return (id >> ERA_BITS) % REPLICA_ERAS_KEPT;
}

void replica_eras_end(struct replica_eras *eras, replica_id next)
{
    eras->ends[slot_of(next)] = next;
}

bool image_gave_in_earlier_era(const struct image *image, replica_id id)
{
    return replica_was_given(image->eras.ends[slot_of(id)], id);
}

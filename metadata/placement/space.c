#include "metadata/placement/space.h"

#include "base/assert.h"

const char DISK_HIGH_KEY[] = "disk.high.percent";

#define LOW_MARK_POINTS 10
/* Disks that differ by less than this are equally full. */
#define EQUAL_POINTS 1
/* A replica below this part of the writable space hardly adds to a disk. */
#define SMALL_PART 100

double space_used_percent(const struct placement_disk *disk, int64_t bytes)
{
    return disk->total == 0 ? 0
                            : 100 * (double)(disk->total - disk->free + bytes) /
                                  (double)disk->total;
}

bool space_is_above(const struct placement_disk *disk, enum space_mark mark,
                    int64_t bytes)
{
    int percent =
        disk->high_percent - (mark == SPACE_LOW_MARK ? LOW_MARK_POINTS : 0);
    return disk->total > 0 && space_used_percent(disk, bytes) > percent;
}

static bool accepts(const struct placement_disk *disk, int64_t bytes)
{
    ASSERT(bytes >= 0);
    return disk->total == 0 || bytes < disk->writable;
}

enum space space_for(const struct placement_disk *disk, int64_t bytes)
{
    return !accepts(disk, bytes)                           ? SPACE_NONE
           : !space_is_above(disk, SPACE_HIGH_MARK, bytes) ? SPACE_ENOUGH
           : bytes <= disk->writable / SMALL_PART          ? SPACE_SCARCE
                                                           : SPACE_NONE;
}

bool space_allows_move(const struct placement_disk *from,
                       const struct placement_disk *to, enum space_mark mark,
                       int64_t bytes)
{
    if (!accepts(to, bytes) || !space_is_above(to, mark, bytes)) {
        return accepts(to, bytes);
    }
    /* Planning ends because no disk passes its high mark, and the disks above
     * theirs get data only from each other. */
    bool both_high = space_is_above(from, SPACE_HIGH_MARK, 0) &&
                     space_is_above(to, SPACE_HIGH_MARK, 0);
    return space_is_above(from, mark, 0) &&
           space_used_percent(to, bytes) <=
               space_used_percent(from, 0) + EQUAL_POINTS &&
           (!space_is_above(to, SPACE_HIGH_MARK, bytes) ||
            (both_high && space_for(to, bytes) == SPACE_SCARCE));
}

void space_take(struct placement_disk *disk, int64_t bytes)
{
    disk->free -= bytes;
    disk->writable -= bytes;
}

/* The space becomes writable only when the move has ended. */
void space_release(struct placement_disk *disk, int64_t bytes)
{
    disk->free += bytes;
}

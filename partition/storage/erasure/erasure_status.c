#include "partition/storage/erasure/erasure_status.h"

#include "base/assert.h"

/* The layout of a published status. */
#define WAIT_MASK 0x7fU
#define NEEDS_LEVEL 0x80U
#define AGE_SHIFT 8

void erasure_status_add(struct erasure_status *sum, struct erasure_status part)
{
    if (part.age_ms > sum->age_ms) {
        sum->age_ms = part.age_ms;
        sum->wait = part.wait;
    }
    sum->needs_level |= part.needs_level;
}

void erasure_status_publish(struct published_erasure *to,
                            struct erasure_status status)
{
    atomic_store(&to->packed, status.age_ms << AGE_SHIFT |
                                  (status.needs_level ? NEEDS_LEVEL : 0) |
                                  status.wait);
}

struct erasure_status erasure_status_read(const struct published_erasure *from)
{
    uint64_t packed = atomic_load(&from->packed);
    return (struct erasure_status){
        .age_ms = packed >> AGE_SHIFT,
        .wait = (enum erasure_wait)(packed & WAIT_MASK),
        .needs_level = (packed & NEEDS_LEVEL) != 0};
}

const char *erasure_wait_text(enum erasure_wait wait)
{
    static const char *const texts[N_ERASURE_WAITS] = {
        [ERASURE_WAITS_FOR_TURN] = "the broker is still rewriting segments",
        [ERASURE_WAITS_FOR_LEVEL] =
            "an idle segment cannot be closed until the upgrade is finalized",
        [ERASURE_WAITS_FOR_ROLL] =
            "a partition cannot commit or flush, so its active segment is not "
            "closed",
        [ERASURE_WAITS_FOR_SPACE] =
            "the disk has no space for the copy of a segment",
        [ERASURE_WAITS_FOR_PEER] =
            "a partition's segments are being copied between replicas",
        [ERASURE_WAITS_FOR_TRANSACTION] =
            "an open transaction holds back compaction",
        [ERASURE_WAITS_FOR_REPAIR] = "a replica is corrupt",
        [ERASURE_WAITS_FOR_REMOVAL] =
            "the files of a deleted replica cannot be removed",
        [ERASURE_WAITS_FOR_WAL] =
            "the WAL is not overwritten, because a replica is corrupt or the "
            "disk is full or slow",
    };
    ASSERT(wait < N_ERASURE_WAITS);
    return texts[wait];
}

/* Which replicas fit on a broker's disks. Pure.
 *
 * A disk has a high mark, disk.high.percent, and a low mark ten points below.
 * Replicas move off a disk above the high mark until it is below the low mark.
 * Balancing fills a disk only to the low mark, so it never undoes that. A
 * broker that reports no sizes has space for everything. */
#ifndef METADATA_PLACEMENT_SPACE_H
#define METADATA_PLACEMENT_SPACE_H

#include <stdbool.h>
#include <stdint.h>

extern const char DISK_HIGH_KEY[];

/* All data directories of one broker. */
struct placement_disk {
    int64_t total; /* 0: unknown */
    int64_t free;
    int64_t writable; /* the largest replica that the broker would accept */
    int high_percent;
};

enum space {
    SPACE_ENOUGH,
    SPACE_SCARCE, /* above the high mark, but the replica hardly adds to that */
    SPACE_NONE
};
/* The space for a replica that needs a broker. */
enum space space_for(const struct placement_disk *disk, int64_t bytes);

enum space_mark { SPACE_LOW_MARK, SPACE_HIGH_MARK };
/* Whether the disk would be above the mark with `bytes` more. */
bool space_is_above(const struct placement_disk *disk, enum space_mark mark,
                    int64_t bytes);
/* Whether a replica that could also stay may move. The destination must stay
 * below the mark, or else get no fuller than the source: brokers that are
 * equally full, as when they share a disk, can still be balanced. */
bool space_allows_move(const struct placement_disk *from,
                       const struct placement_disk *to, enum space_mark mark,
                       int64_t bytes);
/* The used share in percent, with `bytes` more. 0 if unknown. */
double space_used_percent(const struct placement_disk *disk, int64_t bytes);
/* These count a planned move at its two ends. */
void space_take(struct placement_disk *disk, int64_t bytes);
void space_release(struct placement_disk *disk, int64_t bytes);

#endif

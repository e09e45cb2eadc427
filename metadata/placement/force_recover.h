/* Forced recovery of a partition that has permanently lost its majority. */
#ifndef METADATA_PLACEMENT_FORCE_RECOVER_H
#define METADATA_PLACEMENT_FORCE_RECOVER_H

#include "metadata/image/image.h"
#include "metadata/metadata.h"

struct decide;

/* Lists the replicas whose disks have not been declared lost, including those
 * of a reassignment in progress. Returns their number. */
#define SURVIVORS_MAX (3 * GROUP_REPLICAS_MAX)
int image_survivors(const struct image *image, const struct partition_id *id,
                    struct group_replica out[SURVIVORS_MAX]);

/* Whether any replica of the partition, or of its reassignment, is lost. */
bool image_has_any_lost(const struct image *image,
                        const struct partition_id *id);
/* Whether a majority of `voters` still have their disks; UNKNOWN if n is 0. */
enum majority image_majority(const struct image *image,
                             const struct group_replica *voters, int n);
/* Decodes a value from another broker. Invalid values become UNKNOWN. */
enum majority majority_read(int number);

/* Makes one surviving replica the only voter, and adds new replicas to it. If
 * several survive, all must have reported their log ends, and `move` lists the
 * best first: the longest log of the latest term, which contains every entry
 * that any survivor knows to be committed. */
void decide_recover(struct decide *d, const struct image_topic *topic,
                    const struct metadata_move *move,
                    struct metadata_topic_result *result);

#endif

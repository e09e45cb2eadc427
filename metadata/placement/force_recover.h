/* Forced recovery of a partition that has permanently lost its majority. */
#ifndef METADATA_PLACEMENT_FORCE_RECOVER_H
#define METADATA_PLACEMENT_FORCE_RECOVER_H

#include "metadata/image/image.h"
#include "metadata/metadata.h"

struct decide;

/* Replicas that may have something of the partition: those on disks that nobody
 * has declared lost, also of a move that is under way. How many. */
#define SURVIVORS_MAX (3 * GROUP_REPLICAS_MAX)
int image_survivors(const struct image *image, const struct partition_id *id,
                    struct group_replica out[SURVIVORS_MAX]);

/* One of the partition's replicas, or of those of its move, is lost. */
bool image_has_any_lost(const struct image *image,
                        const struct partition_id *id);
/* Of these voters; UNKNOWN: there are none. */
enum majority image_majority(const struct image *image,
                             const struct group_replica *voters, int n);
/* Of a number that another broker has sent. */
enum majority majority_read(int number);

/* DescribeQuorum answers of a partition's own group where its topic is named
 * with this before it, which no topic's name has: leader_epoch is the term of
 * the last entry in the log of the broker asked, the one voter is itself, and
 * its last_caught_up_timestamp when the last record that it has
 * was written. The one observer has the replica's enum replica_condition as its
 * id, and its stored bytes as its end; the error message describes corruption.
 * Its last_fetch_timestamp is shard_stranded_end. */
#define RECOVER_ASKS '/'
/* With no name behind it, the one voter is the broker itself, and its
 * last_fetch_timestamp is that broker's wall clock. The high watermark is the
 * number of its replicas with unrepaired corruption. */
#define DESCRIBE_SELF_TOPIC "/"
/* ElectLeaders with this type plus an enum salvage_mode elects no leader: the
 * broker verifies and salvages its own replicas (broker/shard/shard_salvage.h).
 */
#define ELECT_SALVAGE 100

/* One replica goes on alone, and new ones join it. Where several are left it is
 * the one that `move` names first: the log that ends in the latest term, and is
 * the longest of those, has all that any of the others knows to be committed.
 * So each of them must have told how far its own reaches. */
void decide_recover(struct decide *d, const struct image_topic *topic,
                    const struct metadata_move *move,
                    struct metadata_topic_result *result);

#endif

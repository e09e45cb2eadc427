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

/* A DescribeQuorum request with this prefix before the topic name describes the
 * broker's own replica of that partition. The response reuses these fields:
 * - leader_epoch: the term of the last log entry
 * - error_message: a description of any corruption
 * - the only voter: this broker; last_caught_up_timestamp is the timestamp
 *   of its last record
 * - the only observer: replica_id is an enum replica_condition, log_end_offset
 *   the stored bytes, and last_fetch_timestamp is shard_stranded_end() */
#define RECOVER_ASKS '/'
/* A DescribeQuorum request for this topic name describes the broker itself. The
 * only voter's last_fetch_timestamp is the broker's wall clock, and the high
 * watermark is the number of its replicas with unrepaired corruption. */
#define DESCRIBE_SELF_TOPIC "/"
/* ElectLeaders with this type plus an enum salvage_mode elects no leader: the
 * broker verifies and salvages its own replicas (broker/shard/shard_salvage.h).
 */
#define ELECT_SALVAGE 100

/* Makes one surviving replica the only voter, and adds new replicas to it. If
 * several survive, all must have reported their log ends, and `move` lists the
 * best first: the longest log of the latest term, which contains every entry
 * that any survivor knows to be committed. */
void decide_recover(struct decide *d, const struct image_topic *topic,
                    const struct metadata_move *move,
                    struct metadata_topic_result *result);

#endif

/* The decisions of a link's sync: what to do about a topic, a setting, a group
 * offset, a promotion and a failback, given what both clusters have reported.
 *
 * Thread: pure. */
#ifndef NET_LINKS_PLAN_H
#define NET_LINKS_PLAN_H

#include "metadata/image/image.h"
#include "schema/describe_mirrors.h"

/* A partition as its leader reports it. */
typedef struct describe_mirrors_response_partition partition_report;
extern const partition_report unknown_partition;

/* The next state of a mirror. `source_id` is NULL if the source has no topic of
 * its name, and zero if the source has no topic ids. */
struct image_mirror plan_mirror(struct image_mirror mirror,
                                const struct uuid *source_id);

/* Whether a topic setting is never copied. Each cluster has its own
 * replication, placement and tiering settings. */
bool plan_config_is_local(const char *name);
/* Returns the value to set on the mirror topic, or NULL to leave the key
 * unset. */
const char *plan_config(const char *name, const char *source_value,
                        bool source_overrides, const char *local_default);

struct group_position {
    int64_t offset;
    int32_t epoch;
};
/* Clamps an offset committed on the source to the range of the mirror's log. */
struct group_position plan_clamp(struct group_position source,
                                 const partition_report *mirror);

enum offset_plan { OFFSET_IN_SYNC, OFFSET_COMMIT, OFFSET_KEEP_LOCAL };
/* Decides whether to commit the offset `wanted` for a group. `local` is the
 * group's offset in this cluster, and `synced` is the offset that the link last
 * wrote or confirmed. Each is -1 if there is none. */
enum offset_plan plan_offset(int64_t wanted, int64_t local, int64_t synced);

/* Whether some operation on some resource matches both the Deny ACL and the
 * Allow ACL. Ignores their principals and hosts. */
bool plan_denial_limits(const struct acl *denial, const struct acl *grant);

/* Why a partition cannot be promoted yet, or NULL. `mirror` is NULL if the
 * local leader did not respond, and `source_end` is -1 if the source's leader
 * did not. */
const char *plan_promotion(const partition_report *mirror, int64_t source_end);

/* How to fail back a partition or a topic. The order matters: a topic gets the
 * highest value among its partitions. */
enum failback_plan {
    FAILBACK_IN_PLACE, /* the logs are equal up to the failover point */
    FAILBACK_REPLACE,  /* the logs differ: rename the local topic */
    FAILBACK_WAIT,     /* a leader did not respond, or the source is a mirror */
    FAILBACK_UNRELATED /* the source's topic is no copy of the local one */
};
enum failback_plan plan_failback(const partition_report *local,
                                 const partition_report *source);

#endif

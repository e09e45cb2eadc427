/* Sums the lag of partitions by group and by topic, and keeps only the groups
 * with the most lag. Its memory does not depend on the number of groups. Pure.
 */
#ifndef NET_API_GROUPS_LAG_RANKING_H
#define NET_API_GROUPS_LAG_RANKING_H

#include "broker/lag.h"
#include "schema/list_group_lags.h"

/* The most groups that a ranking keeps, and their total size. */
#define LIMIT_RANKED_GROUPS 10000
#define LIMIT_RANKED_BYTES ((size_t)2 << 20)

struct lag_ranking;
/* With `readers_only`, a group without partitions does not match. */
struct lag_ranking *lag_ranking_new(int32_t max_groups, bool readers_only);
void lag_ranking_free(struct lag_ranking *r);

/* Begins a group, whose partitions follow. */
void lag_ranking_add_group(struct lag_ranking *r, struct wire_str id,
                           uint32_t n_members);
struct partition_lag {
    struct lag lag;
    int64_t age_ms;  /* of the oldest unread record; -1: unknown */
    int64_t waiting; /* delayed records of a share group */
};
void lag_ranking_add_partition(struct lag_ranking *r, struct wire_str topic,
                               const struct partition_lag *p);
/* Forgets the current group, because some of its partitions are missing. */
void lag_ranking_drop_group(struct lag_ranking *r);

/* The approximate bytes that the ranking holds, and that its result takes. */
size_t lag_ranking_size(const struct lag_ranking *r);
/* Ends the last group. Fills in all but `complete`, with copies in `arena`. */
void lag_ranking_result(struct lag_ranking *r, bool include_topics,
                        struct arena *arena,
                        struct list_group_lags_response *out);

#endif

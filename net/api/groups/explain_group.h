/* Helpers for ExplainGroup responses, shared with their readers. Pure. */
#ifndef NET_API_GROUPS_EXPLAIN_GROUP_H
#define NET_API_GROUPS_EXPLAIN_GROUP_H

#include "broker/lag.h"
#include "schema/explain_group.h"

struct group_lag {
    int64_t records; /* a lower bound if any partition is unknown */
    int n_unknown;
};
/* Computes the lag, state and reason of the rows that have none, as those of
 * an earlier release, sorts the rows and returns their total. */
struct group_lag explain_group_complete(struct explain_group_response *r,
                                        int64_t stuck_ms, struct arena *text);
/* Searches the sorted rows. Never NULL: a missing row has only unknowns. */
const struct explain_group_response_offset *explain_group_find(
    const struct explain_group_response *r, struct wire_str topic,
    int32_t partition);

#endif

/* Helpers for ExplainGroup responses, shared with their readers. Pure. */
#ifndef NET_API_GROUPS_EXPLAIN_GROUP_H
#define NET_API_GROUPS_EXPLAIN_GROUP_H

#include "broker/lag.h"
#include "schema/explain_group.h"

struct group_lag {
    int64_t records; /* a lower bound if any partition is unknown */
    int n_unknown;
};
/* Fills in the lag, state and reason of rows that lack them, as in an earlier
 * release's response. Sorts the rows, and returns the total lag. */
struct group_lag explain_group_complete(struct explain_group_response *r,
                                        int64_t stuck_ms, struct arena *text);
/* Searches the sorted rows. For a missing partition, returns a row of unknown
 * values, never NULL. */
const struct explain_group_response_offset *explain_group_find(
    const struct explain_group_response *r, struct wire_str topic,
    int32_t partition);

#endif

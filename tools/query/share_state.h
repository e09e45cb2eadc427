/* The delivery statistics of a share group, from DescribeShareState. Blocking.
 */
#ifndef TOOLS_QUERY_SHARE_STATE_H
#define TOOLS_QUERY_SHARE_STATE_H

#include "schema/describe_share_state.h"
#include "tools/cli/output.h"

/* Returns a row for each partition of the given topics that exist. All numbers
 * are null if the leader does not respond, and all but `end` are null until the
 * start offset is set. On failure, prints an error, sets *status and returns
 * NULL. */
json_t *share_state_rows(const struct cli *cli,
                         const struct describe_share_state_request *in,
                         int *status);
/* The number of finished offsets after the start offset, or 0 if unknown. */
int64_t share_state_finished_ahead(
    const struct describe_share_state_response_partition *p);
/* A row's limits, with a bit for each enum share_limit. */
int64_t share_state_limits(const json_t *row);

#endif

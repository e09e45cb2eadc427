/* The delivery statistics of a share group, from DescribeShareState. Blocking.
 */
#ifndef TOOLS_QUERY_SHARE_STATE_H
#define TOOLS_QUERY_SHARE_STATE_H

#include "base/codec/wire.h"
#include "tools/cli/output.h"

/* A row for each partition of those topics that exist. Unknown numbers are
 * null: all if the leader does not respond, and all but `end` until the start
 * offset is set. NULL: *status is set, and the error was printed. */
json_t *share_state_rows(const struct cli *cli, const char *group,
                         struct wire_str *topics, int n_topics, int *status);
/* The finished offsets after the start offset; 0 if that is unknown. */
struct describe_share_state_response_partition;
int64_t share_state_finished_ahead(
    const struct describe_share_state_response_partition *p);
/* A row's limits, with a bit for each enum share_limit. */
int64_t share_state_limits(const json_t *row);

#endif

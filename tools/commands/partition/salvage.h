/* The steps of `partition force-recover` that deal with corrupt files, before
 * and after the election. A row is the JSON object for one partition
 * (surviving_replicas.h). */
#ifndef TOOLS_COMMANDS_PARTITION_SALVAGE_H
#define TOOLS_COMMANDS_PARTITION_SALVAGE_H

#include "tools/commands/partition/surviving_replicas.h"

/* Asks the unusable replicas of leaderless partitions to rebuild their files.
 * Returns the rows that still need an election. The other rows get their
 * outcome in the "state" field. */
json_t *salvage_unusable(const struct cli *cli, json_t *rows);
/* Asks each partition's leader to verify its segments. With --drop-corrupt and
 * without --dry-run, the leader also drops the data that no replica has intact.
 * Each row's "dropped" field describes that data. The row's "state" becomes
 * "corrupt" if corruption remains, or "verifying" if the leader has not
 * finished. */
void salvage_verify(const struct cli *cli, json_t *rows);
bool salvage_state_is(const json_t *row, const char *state);

#endif

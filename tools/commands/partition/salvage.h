/* The steps of `partition force-recover` that deal with corrupt files, before
 * and after the election. Rows are those of surviving_replicas.h. */
#ifndef TOOLS_COMMANDS_PARTITION_SALVAGE_H
#define TOOLS_COMMANDS_PARTITION_SALVAGE_H

#include "tools/commands/partition/surviving_replicas.h"

/* Makes the unusable replicas of leaderless partitions rebuild their files.
 * Returns the rows that still need an election, and sets "state" in the
 * others. */
json_t *salvage_unusable(const struct cli *cli, json_t *rows);
/* Has each partition's leader verify its segments, and with --drop-corrupt drop
 * the data that no replica has intact. Sets "dropped", and the states "corrupt"
 * and "verifying". With --dry-run it only verifies. */
void salvage_verify(const struct cli *cli, json_t *rows);
bool salvage_state_is(const json_t *row, const char *state);

#endif

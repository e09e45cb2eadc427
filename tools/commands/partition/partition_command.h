/* `flotilla partition`: moves replicas and leadership. */
#ifndef TOOLS_COMMANDS_PARTITION_PARTITION_COMMAND_H
#define TOOLS_COMMANDS_PARTITION_PARTITION_COMMAND_H

#include <jansson.h>

#include "tools/cli/cli.h"

extern const struct cli_option partition_move_options[];
extern const char partition_move_more[];
int partition_move_run(struct cli *cli);

extern const struct cli_option partition_transfer_options[];
extern const char partition_transfer_more[];
int partition_transfer_run(struct cli *cli);

int partition_moves_run(struct cli *cli);

/* Rows (topic, partition, from, to, state) of the reassignments in progress. On
 * failure, prints an error, sets *status and returns NULL. */
json_t *partition_moving(const struct cli *cli, int *status);
/* Cancels the rows' reassignments and updates their "state". Returns the exit
 * status. */
int partition_move_cancel(const struct cli *cli, json_t *rows);
/* As partition_move_cancel, but starts each row's reassignment to its "to". */
int partition_move_begin(const struct cli *cli, json_t *rows);
/* Rows (topic, partition, from, whole) of the partitions in the arguments. On
 * failure, prints an error, sets *status and returns NULL. */
json_t *partition_named(const struct cli *cli, int *status);
/* As partition_named, for all topics, including the internal ones. */
json_t *partition_all(const struct cli *cli, int *status);

#endif

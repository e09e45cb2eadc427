/* The progress of partition reassignments, as the brokers report it. */
#ifndef TOOLS_COMMANDS_PARTITION_MOVE_STATE_H
#define TOOLS_COMMANDS_PARTITION_MOVE_STATE_H

#include <jansson.h>

#include "schema/metadata.h"
#include "tools/cli/cli.h"

#define MOVE_PAUSED "paused until `flotilla plan resume`"

struct nodes;

/* Adds to each row (topic, partition, from, to): "left", the bytes that its new
 * replicas lack (null: unknown); "copied", the bytes that they have; and
 * "waits", what blocks the move (null if a single poll shows no cause). */
void move_state_add(const struct cli *cli, json_t *rows);
/* As move_state_add, for a caller that has already called nodes_query_moves. */
void move_state_fill(const struct cli *cli, const struct nodes *nodes,
                     json_t *rows);
/* The sum of "left" over the rows. move_state_print_sum prints the sum as the
 * last line of a dry run, with the duration at the current rate limit. */
int64_t move_state_sum(const json_t *rows);
void move_state_print_sum(const struct cli *cli, const json_t *rows);
/* Adds "bytes" and "directory" to rows (topic, partition, node). They are null
 * if the broker does not report them. */
void move_state_add_files(const struct cli *cli, const struct nodes *nodes,
                          json_t *rows);
/* A suffix for the progress line while moves are paused, or else "". */
const char *move_state_pause(const struct cli *cli);
/* Whether a row's "from" or "to" names the broker. */
bool move_state_has(const json_t *list, json_int_t node);

/* As client_metadata, but without replicas that a reassignment is still adding,
 * so that their partitions do not look under-replicated. */
const struct metadata_response *move_state_metadata(const struct cli *cli,
                                                    int *status);

#endif

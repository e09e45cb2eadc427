/* How far partitions that move are, as their brokers tell it. */
#ifndef TOOLS_COMMANDS_PARTITION_MOVE_STATE_H
#define TOOLS_COMMANDS_PARTITION_MOVE_STATE_H

#include <jansson.h>
#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

#define MOVE_PAUSED "paused until `flotilla plan resume`"

struct nodes;

/* Adds to each row (topic, partition, from, to) how many bytes its new replicas
 * lack, "left" (null: nobody says), how many they have, "copied", and what it
 * waits for, "waits" (null: nothing that one look shows). */
void move_state_add(const struct cli *cli, json_t *rows);
/* The same for who has nodes_ask_moves already. */
void move_state_fill(const struct cli *cli, const struct nodes *nodes,
                     json_t *rows);
/* Of "left" in such rows; and the same as the last line of a dry run, with
 * the time that it takes at the present limit. */
int64_t move_state_sum(const json_t *rows);
void move_state_print_sum(const struct cli *cli, const json_t *rows);
/* Adds "bytes" and "directory" to rows (topic, partition, node); null: that
 * broker does not say. */
void move_state_add_files(const struct cli *cli, const struct nodes *nodes,
                          json_t *rows);
/* The end of a line of progress while moves are paused, else "". */
const char *move_state_pause(const struct cli *cli);
/* Whether a row's "from" or "to" names the broker. */
bool move_state_has(const json_t *list, json_int_t node);

/* client_metadata without those replicas that only begin to be: while they
 * learn, nothing is missing. */
const struct rd_kafka_metadata *move_state_metadata(const struct cli *cli,
                                                    rd_kafka_t *rk,
                                                    int *status);

#endif

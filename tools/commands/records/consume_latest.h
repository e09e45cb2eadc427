/* `consume --latest`: prints the current value of each key. It fetches without
 * librdkafka, which does not say how far a response has read the partition. */
#ifndef TOOLS_COMMANDS_RECORDS_CONSUME_LATEST_H
#define TOOLS_COMMANDS_RECORDS_CONSUME_LATEST_H

#include "tools/commands/records/record_print.h"

/* Ends the process with EXIT_USAGE for options that conflict with --latest. */
void consume_latest_check(const struct cli *cli);
/* Prints at most `count` records (-1: all), and returns an exit status. */
int consume_latest(const struct cli *cli, const struct record_style *style,
                   int64_t count);

#endif

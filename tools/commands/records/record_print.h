/* A record as `consume` prints it: by a format, or as a line of JSON. */
#ifndef TOOLS_COMMANDS_RECORDS_RECORD_PRINT_H
#define TOOLS_COMMANDS_RECORDS_RECORD_PRINT_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

/* Ends the process with EXIT_USAGE when the format has what there is not. */
void record_print_check(const struct cli *cli, const char *format);
/* `format` NULL: JSON. */
void record_print(FILE *to, const char *format, const rd_kafka_message_t *m);

#endif

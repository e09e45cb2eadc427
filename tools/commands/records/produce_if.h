/* `produce --if-end` and `--if-unchanged`: one record with a condition. */
#ifndef TOOLS_COMMANDS_RECORDS_PRODUCE_IF_H
#define TOOLS_COMMANDS_RECORDS_PRODUCE_IF_H

#include "tools/commands/records/direct_producer.h"

struct produce_if {
    const struct cli *cli;
    const char *option; /* NULL: there is no condition */
    const char *header;
    int64_t offset;
    bool has_record;
    struct rest_record record;
    struct arena arena; /* the owner frees it */
};

/* These functions end the process with EXIT_USAGE for invalid options, and if
 * the input is not exactly one record. */
struct produce_if produce_if_read(const struct cli *cli);
/* Keeps the record until the input has ended. */
void produce_if_hold(struct produce_if *c, const struct line_record *r,
                     int64_t timestamp);
/* Writes it if the topic enforces conditions, and returns an exit status. */
int produce_if_send(struct produce_if *c, struct direct_producer *producer);

#endif

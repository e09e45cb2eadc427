/* `consume --key`: selects the records whose key equals the given key. */
#ifndef TOOLS_COMMANDS_RECORDS_KEY_FILTER_H
#define TOOLS_COMMANDS_RECORDS_KEY_FILTER_H

#include <librdkafka/rdkafka.h>

#include "tools/cli/cli.h"

struct key_filter {
    void *key; /* NULL: every record matches */
    size_t size;
};

/* Ends the process with EXIT_USAGE if --key is invalid. */
struct key_filter key_filter_read(const struct cli *cli);
bool key_filter_matches(const struct key_filter *filter,
                        const rd_kafka_message_t *m);
void key_filter_free(struct key_filter *filter);

#endif

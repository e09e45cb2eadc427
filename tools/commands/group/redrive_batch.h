/* Performs the steps of client/redrive.h for the command line, and sums
 * their results. Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_BATCH_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_BATCH_H

#include "client/redrive.h"
#include "tools/client/client.h"
#include "tools/commands/link/log_reader.h"

struct redrive_batch {
    const struct cli *cli;
    struct redrive letters;
    /* The fields below accumulate over all batches. */
    json_t *rows; /* an object with a row for each source partition */
    int64_t n_gone;
    /* Records that count as gone because they do not match their dead
     * letters. */
    int64_t n_other_topic;
    struct log_reader reader; /* opened on demand; the caller closes it */
};
/* Adds a dead letter, unless it belongs to another group. The batch must not be
 * full. */
void redrive_batch_add(struct redrive_batch *b, const rd_kafka_message_t *m);
/* Sends and empties the batch. Prints any error, and returns the exit
 * status. */
int redrive_batch_send(struct redrive_batch *b);

#endif

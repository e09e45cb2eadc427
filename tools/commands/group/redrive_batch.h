/* Collects the records that a group's dead letters refer to, and makes them
 * available again with RedriveShareGroup. The command's first argument names
 * the group. Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_BATCH_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_BATCH_H

#include "base/types.h"
#include "partition/limits.h"
#include "tools/client/client.h"
#include "tools/commands/link/log_reader.h"

#define REDRIVE_BATCH_MAX LIMIT_SHARE_STEP_RANGES

/* The strongest evidence in a dead letter that identifies its source record. */
struct redrive_evidence {
    enum {
        EVIDENCE_CHECKSUM, /* a checksum of the timestamp, key and value */
        EVIDENCE_COPY,     /* a checksum of the copied key and value */
        /* The dead letter's timestamp. The source record must be older. */
        EVIDENCE_TIME,
    } kind;
    int64_t value;
};

struct redrive_batch {
    const struct cli *cli;
    struct redrive_record {
        char topic[256];
        struct uuid topic_id; /* zero if the dead letter has no topic id */
        struct redrive_evidence evidence;
        int64_t partition, offset;
    } records[REDRIVE_BATCH_MAX];
    int n;
    /* The fields below accumulate over all batches. */
    json_t *rows; /* an object with a row for each source partition */
    int64_t n_malformed, n_gone;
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

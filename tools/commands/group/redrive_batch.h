/* Collects the records that a group's dead letters name, and reopens them with
 * RedriveShareGroup. The group is the first argument. Blocking. */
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
        EVIDENCE_CHECKSUM, /* of the timestamp, key and value */
        EVIDENCE_COPY,     /* a checksum of the copied key and value */
        EVIDENCE_TIME,     /* of the letter, which is newer than its record */
    } kind;
    int64_t value;
};

struct redrive_batch {
    const struct cli *cli;
    struct redrive_record {
        char topic[256];
        struct uuid topic_id; /* zero: the letter has none */
        struct redrive_evidence evidence;
        int64_t partition, offset;
    } records[REDRIVE_BATCH_MAX];
    int n;
    /* Over all batches. */
    json_t *rows; /* an object with a row for each source partition */
    int64_t n_malformed, n_gone;
    int64_t n_other_topic;    /* gone, because the record does not match */
    struct log_reader reader; /* opened on demand; the caller closes it */
};
/* The batch must not be full. Letters of other groups are ignored. */
void redrive_batch_add(struct redrive_batch *b, const rd_kafka_message_t *m);
/* Empties the batch. Returns an exit status, whose error was printed. */
int redrive_batch_send(struct redrive_batch *b);

#endif

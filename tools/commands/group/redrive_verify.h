/* Decides whether a dead letter names the record that is now at its offset,
 * when the topic's id cannot: a restored or mirrored topic has a new id, as a
 * recreated one has, and letters of earlier releases have none. Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_VERIFY_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_VERIFY_H

#include "tools/commands/group/redrive_batch.h"

/* `checksum` is the letter's header, or -1. */
struct redrive_evidence redrive_evidence_of(const rd_kafka_message_t *letter,
                                            int64_t checksum);
/* Removes the letters of other records, and updates *n. The letters are of one
 * partition and topic id, sorted by offset. Returns an exit status, whose error
 * was printed. */
int redrive_verify(struct redrive_batch *b, struct redrive_record *records,
                   int *n);

#endif

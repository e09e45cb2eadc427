/* Decides whether a dead letter refers to the record that is now at its offset.
 * The topic id cannot always decide that: a restored or mirrored topic has a
 * new id, just like a recreated topic, and dead letters of earlier releases
 * have no id. Blocking. */
#ifndef TOOLS_COMMANDS_GROUP_REDRIVE_VERIFY_H
#define TOOLS_COMMANDS_GROUP_REDRIVE_VERIFY_H

#include "tools/commands/group/redrive_batch.h"

/* `checksum` is the value of the dead letter's checksum header, or -1. */
struct redrive_evidence redrive_evidence_of(const rd_kafka_message_t *letter,
                                            int64_t checksum);
/* Removes the dead letters that do not match the records at their offsets, and
 * updates *n. The letters must share one partition and topic id, and be sorted
 * by offset. Prints any error, and returns the exit status. */
int redrive_verify(struct redrive_batch *b, struct redrive_record *records,
                   int *n);

#endif

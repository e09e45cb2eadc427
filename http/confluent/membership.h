/* Makes a loaded consumer instance act as a Kafka consumer. A subscribed
 * instance is a member of a KIP-848 group. It sends heartbeats only while it
 * serves a request, and rejoins if its session has expired in between. These
 * functions change the instance but do not save it. Runs on the call's shard.
 *
 * Invariants: auto-commit covers only the records of earlier polls, and
 * precedes the release of their partitions. */
#ifndef HTTP_CONFLUENT_MEMBERSHIP_H
#define HTTP_CONFLUENT_MEMBERSHIP_H

#include "http/confluent/instance_store.h"

enum consumer_update {
    /* Auto-commits, takes the group's assignment and finds start offsets. */
    UPDATE_FOR_POLL,
    UPDATE_FOR_SEEK,
    /* Only converts the positions REST_LATEST and REST_EARLIEST to real
     * offsets. */
    UPDATE_AFTER_SEEK,
    /* Renews the membership, and keeps the assignment. */
    UPDATE_FOR_COMMIT,
    /* Tries to auto-commit, because all partitions are about to be released. */
    UPDATE_FOR_RELEASE,
};
void consumer_update(struct rest_call *call, enum consumer_update purpose,
                     rest_step done);
/* Leaves the consumer group. Errors are ignored, because the session would
 * expire anyway. */
void consumer_leave(struct rest_call *call, rest_step done);

#endif

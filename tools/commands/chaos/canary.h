/* Writes numbered records throughout a run, and then checks that each is stored
 * once and in order. Failures go to the timeline. */
#ifndef TOOLS_COMMANDS_CHAOS_CANARY_H
#define TOOLS_COMMANDS_CHAOS_CANARY_H

#include <stdatomic.h>

#include "base/types.h"
#include "tools/client/client.h"
#include "tools/commands/chaos/fault_schedule.h"
#include "tools/commands/chaos/timeline.h"

#define CANARY_TOPIC "_chaos_canary"
#define CANARY_PARTITIONS CHAOS_BROKERS

struct canary {
    const struct cli *cli;
    struct timeline *timeline;
    /* Whether the application has deleted the topic, as the cleanup of a test
     * suite may. The canary then stops, and reports no failure. */
    const atomic_bool *deleted;
    rd_kafka_t *producer, *consumer;
    rd_kafka_topic_t *consumed_topic;
    bool writing;
    int64_t next_write_ms;
    int64_t n_written;      /* to each partition */
    int64_t n_acknowledged; /* in all partitions */
    int64_t n_read[CANARY_PARTITIONS];
    bool at_end[CANARY_PARTITIONS];
};

/* Makes one attempt, and returns whether the topic exists. */
bool canary_create_topic(const struct canary *c);
/* Makes one attempt, and returns whether it has set *id. */
bool canary_fetch_id(const struct canary *c, struct uuid *id);
bool canary_start_writing(struct canary *c);
/* Writes the records that are due, and collects acknowledgments. */
void canary_poll(struct canary *c);
void canary_stop_writing(struct canary *c);
bool canary_is_acknowledged(const struct canary *c);
bool canary_start_reading(struct canary *c);
/* Checks the records that have arrived. Returns true after the last one. */
bool canary_read(struct canary *c);
void canary_close(struct canary *c);

#endif

/* Detects topics that are created, deleted, recreated or given more partitions
 * while they are consumed. librdkafka reports such changes only to consumer
 * groups, and late. */
#ifndef TOOLS_COMMANDS_RECORDS_TOPIC_WATCH_H
#define TOOLS_COMMANDS_RECORDS_TOPIC_WATCH_H

#include "tools/cli/cli.h"
#include "tools/query/topic_match.h"

struct topic_watch;

/* `anew`: the topic was recreated. An `n_partitions` of 0 means that it was
 * deleted since the last poll. */
typedef void (*topic_seen)(void *arg, const char *topic, int32_t n_partitions,
                           bool anew);

struct topic_watch *topic_watch_new(const struct cli *cli,
                                    const struct topic_match *match);
void topic_watch_free(struct topic_watch *watch);
/* Call this often. Every few seconds it queries a broker, for at most a second,
 * and calls `seen` for each matching topic. */
void topic_watch_look(struct topic_watch *watch, topic_seen seen, void *arg);
/* Makes the next poll due now, unless the last one was very recent. */
void topic_watch_hurry(struct topic_watch *watch);
/* Polls immediately. */
void topic_watch_look_now(struct topic_watch *watch, topic_seen seen,
                          void *arg);

#endif

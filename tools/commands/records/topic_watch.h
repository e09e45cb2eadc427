/* What becomes of topics while they are read: they get partitions, they are
 * made, deleted, or made anew. The client library tells only groups, and late.
 */
#ifndef TOOLS_COMMANDS_RECORDS_TOPIC_WATCH_H
#define TOOLS_COMMANDS_RECORDS_TOPIC_WATCH_H

#include "tools/cli/cli.h"
#include "tools/query/topic_match.h"

struct topic_watch;

/* `anew`: another topic had this name at an earlier look. No partitions: it was
 * there at the last look, and is deleted. */
typedef void (*topic_seen)(void *arg, const char *topic, int32_t n_partitions,
                           bool anew);

struct topic_watch *topic_watch_new(const struct cli *cli,
                                    const struct topic_match *match);
void topic_watch_free(struct topic_watch *watch);
/* To be called all the time: every few seconds it asks a broker, for a second
 * at most, and tells of each topic that is meant. */
void topic_watch_look(struct topic_watch *watch, topic_seen seen, void *arg);
/* There is a reason to look: the next one is due now, unless the last was a
 * moment ago. */
void topic_watch_hurry(struct topic_watch *watch);
/* Looks whether that is due or not. */
void topic_watch_look_now(struct topic_watch *watch, topic_seen seen,
                          void *arg);

#endif

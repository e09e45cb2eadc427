/* flotilla tier status|verify. */
#ifndef TOOLS_COMMANDS_TIER_TIER_INSPECT_H
#define TOOLS_COMMANDS_TIER_TIER_INSPECT_H

#include "tools/query/tier.h"

extern const char tier_status_more[];
extern const char tier_verify_more[];
int tier_status_run(struct cli *cli);
int tier_verify_run(struct cli *cli);

typedef struct describe_tier_response_tiered_topic tiered_topic;

/* The tiered topics that the arguments name, or all of them. */
struct tier_selection {
    struct tier_overview overview;
    const tiered_topic **topics;
    int n_topics;
    /* Unless topics are named: a sentence about the tiered topics that the user
     * may not describe, or NULL if there are none. */
    const char *hidden;
};
/* Calls `run` with the selection, or prints an error. Returns the exit status.
 */
int tier_with_selection(const struct cli *cli,
                        int (*run)(const struct cli *cli,
                                   struct tier_selection *selection));
/* NULL if the broker does not list the topic. */
const tiered_topic *tier_find_topic(const struct tier_broker *broker,
                                    struct wire_str name);

#endif

/* Visits the partitions of many share groups. Blocking. It takes at most a
 * quarter of what is left of --wait. */
#ifndef TOOLS_QUERY_SHARE_SURVEY_H
#define TOOLS_QUERY_SHARE_SURVEY_H

#include <jansson.h>

#include "schema/describe_share_state.h"
#include "tools/cli/cli.h"

struct share_survey {
    /* An object whose keys are the selected topics. */
    const json_t *topics;
    void (*visit)(void *arg, const char *group, const char *topic,
                  const struct describe_share_state_response_partition *p);
    void *arg;
};

/* The names that `visit` gets are in `arena`. Returns the name of an error if
 * some partitions were missed, or else NULL. */
const char *share_survey_run(const struct cli *cli,
                             const struct share_survey *survey,
                             struct arena *arena);

#endif

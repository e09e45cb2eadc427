/* Limits on the timeouts and other numeric settings of one group.
 * They come from the controller's own configuration. */
#ifndef METADATA_CONTROLLER_GROUP_TIMEOUTS_H
#define METADATA_CONTROLLER_GROUP_TIMEOUTS_H

#include "metadata/controller/decide.h"

/* Checks a change to a group's configuration, whose values are already known
 * to be numbers. ERR_INVALID: `result` says why. */
MUST_USE enum err group_timeouts_check(const struct decide *d,
                                       const struct metadata_config_change *c,
                                       struct metadata_topic_result *result);

#endif

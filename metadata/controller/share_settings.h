/* Validates the text settings of a share group, so that a mistake is reported
 * when it is made and not when a record fails. Pure. */
#ifndef METADATA_CONTROLLER_SHARE_SETTINGS_H
#define METADATA_CONTROLLER_SHARE_SETTINGS_H

#include "metadata/controller/decide.h"

MUST_USE enum err share_settings_check(const struct decide *d,
                                       const struct metadata_config_change *c,
                                       struct metadata_topic_result *result);

#endif

/* group.consumer.assignors: the default assignor of KIP-848 consumer groups. */
#ifndef CONFIG_ASSIGNORS_H
#define CONFIG_ASSIGNORS_H

#include "config/keys.h"

/* True if the first supported entry is the range assignor. Otherwise the
 * default is the uniform assignor. */
bool config_assignor_is_range(const struct broker_config *c);
/* Warns about each unsupported entry of group.consumer.assignors. `problems`
 * may be NULL. */
void config_assignors_warn(const struct broker_config *c,
                           const struct config_problem_fn *problems);

#endif

/* Validates a complete broker configuration. */
#ifndef BROKER_CONFIG_VALIDATE_H
#define BROKER_CONFIG_VALIDATE_H

#include "config/keys.h"

/* Checks the rules between keys and the security settings. Returns ERR_INVALID
 * with a sentence in `why`. `problems`, which may be NULL, receives warnings
 * and every error instead of only the first. */
MUST_USE enum err broker_config_validate(
    const struct broker_config *c, const struct config_problem_fn *problems,
    char *why, size_t why_size);

#endif

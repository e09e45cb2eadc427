#include "broker/config_validate.h"

#include "auth/settings/security.h"

enum err broker_config_validate(const struct broker_config *c,
                                const struct config_problem_fn *problems,
                                char *why, size_t why_size)
{
    return broker_config_check_rules(c, config_security_check, problems, why,
                                     why_size);
}

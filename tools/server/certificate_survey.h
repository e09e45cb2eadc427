/* Finds when the certificates and CAs that a running broker relies on expire:
 * those of its listeners, and those of its connections to identity providers,
 * the object store, an external schema registry and the sources of links. */
#ifndef TOOLS_SERVER_CERTIFICATE_SURVEY_H
#define TOOLS_SERVER_CERTIFICATE_SURVEY_H

#include "base/env/env.h"
#include "broker/self_check.h"
#include "config/keys.h"

struct certificate_survey;
/* Takes what the open broker uses now. Call it on shard 0. `config` names the
 * stores in use, and must outlive the result. */
struct certificate_survey *certificate_survey_new(
    struct broker *broker, const struct broker_config *config);
/* Returns the expiry times and warnings, together with `restart_problem`, which
 * the warnings do not repeat. Blocks, so call it on a worker. */
struct self_check *certificate_survey_run(struct certificate_survey *survey,
                                          struct env *env, int64_t now_ms,
                                          const char *restart_problem);
void certificate_survey_free(struct certificate_survey *survey);

#endif

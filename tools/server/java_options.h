/* JVM options in the environment (KAFKA_OPTS) that configure a Kafka broker. */
#ifndef TOOLS_SERVER_JAVA_OPTIONS_H
#define TOOLS_SERVER_JAVA_OPTIONS_H

#include "config/keys.h"

/* Applies the file of -Djava.security.auth.login.config, if one is named. A
 * file or entry that cannot be used is only a warning, because earlier releases
 * ignored the file. Blocks. */
void java_options_apply(struct broker_config *c,
                        const struct config_problem_fn *problems);

#endif

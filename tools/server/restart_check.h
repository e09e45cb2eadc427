/* Predicts whether a running broker could start again and rejoin its cluster,
 * by loading the configuration and the files that a start would load. Unlike
 * `server --check`, it opens no ports. */
#ifndef TOOLS_SERVER_RESTART_CHECK_H
#define TOOLS_SERVER_RESTART_CHECK_H

#include "base/env/env.h"
#include "config/keys.h"
#include "tools/cli/cli.h"

struct restart_check {
    /* NULL if the configuration cannot be read again. `running` is used then.
     */
    const struct cli *cli;
    const struct broker_config *running; /* as at the broker's start */
    /* `running` with the stores of the dynamic configuration, or NULL. */
    const struct broker_config *dynamic;
    bool has_peers;
    int64_t now_ms; /* the machine's clock */
    /* Keep this between checks. Brokers may trust each other without trusting
     * themselves, so a broker's own truststore stands for the others' only once
     * it has accepted the broker's certificate. */
    bool trusts_itself;
    char problem[1024]; /* the result; "" if a restart would succeed */
};
/* Blocks, so call it on a worker. It logs and writes nothing. */
void restart_check_run(struct restart_check *check, struct env *env);

#endif

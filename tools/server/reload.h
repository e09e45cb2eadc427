/* SIGHUP: the configuration is read again, while the broker runs. */
#ifndef TOOLS_SERVER_RELOAD_H
#define TOOLS_SERVER_RELOAD_H

#include "broker/broker.h"
#include "tools/cli/cli.h"

/* Takes ownership of `asked`, the configuration at startup (config_loaded). */
struct reload *reload_new(const struct cli *cli, struct env *env,
                          struct broker *broker, struct broker_config *asked);
/* Rereads the file, the environment and -D. Applies dynamic settings, and logs
 * those that need a restart. If any setting is invalid, nothing changes. Call
 * it on shard 0. */
void reload_begin(struct reload *r);
/* Called at shutdown. No reload is applied afterwards. */
void reload_stop(struct reload *r);
/* Call after freeing the env that was passed to reload_new. */
void reload_free(struct reload *r);

#endif

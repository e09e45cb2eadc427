/* SIGHUP: the configuration is read again, while the broker runs. */
#ifndef TOOLS_SERVER_RELOAD_H
#define TOOLS_SERVER_RELOAD_H

#include "broker/broker.h"
#include "tools/cli/cli.h"

/* `asked` is what the broker was started with (config_loaded) and becomes its
 * own. */
struct reload *reload_new(const struct cli *cli, struct env *env,
                          struct broker *broker, struct broker_config *asked);
/* Reads file, environment and -D again. What can be changed now is, what needs
 * a restart is told; if anything in them is refused, nothing changes. On shard
 * 0's thread. */
void reload_begin(struct reload *r);
/* The broker stops: nothing changes any more. */
void reload_stop(struct reload *r);
/* After its env was freed. */
void reload_free(struct reload *r);

#endif

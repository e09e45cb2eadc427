/* Reading and changing configuration: `config get|set`, `topic alter`. */
#ifndef TOOLS_COMMANDS_CONFIG_CONFIG_VERBS_H
#define TOOLS_COMMANDS_CONFIG_CONFIG_VERBS_H

#include "config/keys.h"
#include "tools/cli/cli.h"

extern const struct cli_option config_get_options[];
extern const struct cli_option config_set_options[];
extern const struct cli_option topic_alter_options[];
extern const char config_get_more[];
extern const char config_set_more[];
/* Where a value comes from, for people, by Kafka's number of it; static. */
const char *config_source_name(int source);
/* Says it when the key, `n` bytes, is taken for the sake of Kafka's tools only.
 */
void config_tell_idle(const struct cli *cli, enum config_scope scope,
                      const char *key, size_t n);
int config_get_run(struct cli *cli);
int config_set_run(struct cli *cli);
int topic_alter_run(struct cli *cli);

#endif

/* flotilla link: cluster links. Every subcommand is sent to the destination
 * cluster; only `verify` and `promote` also connect to the source. */
#ifndef TOOLS_COMMANDS_LINK_LINK_COMMAND_H
#define TOOLS_COMMANDS_LINK_LINK_COMMAND_H

#include <jansson.h>

#include "tools/cli/cli.h"

/* link_setup.c */
extern const struct cli_option link_create_options[], link_update_options[];
extern const char link_create_more[], link_update_more[];
int link_create_run(struct cli *cli);
int link_update_run(struct cli *cli);

/* link_status.c */
extern const struct cli_option link_status_options[];
extern const char link_status_more[];
int link_list_run(struct cli *cli);
int link_status_run(struct cli *cli);

/* link_actions.c */
extern const struct cli_option link_pause_options[], link_rebuild_options[];
extern const char link_pause_more[], link_rebuild_more[], link_delete_more[];
int link_pause_run(struct cli *cli);
int link_resume_run(struct cli *cli);
int link_rebuild_run(struct cli *cli);
int link_delete_run(struct cli *cli);

/* link_cutover.c */
extern const struct cli_option link_failover_options[], link_promote_options[];
extern const char link_promote_more[], link_failover_more[];
int link_promote_run(struct cli *cli);
int link_failover_run(struct cli *cli);

/* link_verify.c */
extern const struct cli_option link_verify_options[];
extern const char link_verify_more[];
int link_verify_run(struct cli *cli);
/* Compares the latest value of each key in `topics`, which are rows of `link`.
 * Prints the differences, or why the comparison failed. Returns true only if a
 * difference was found. */
bool link_keys_differ(const struct cli *cli, const json_t *link,
                      const json_t *topics);

#endif

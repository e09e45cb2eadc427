/* `group reset-offsets`, `group delete-offsets` and `group delete`. */
#ifndef TOOLS_COMMANDS_GROUP_GROUP_CHANGE_H
#define TOOLS_COMMANDS_GROUP_GROUP_CHANGE_H

#include "tools/cli/cli.h"

extern const struct cli_option group_reset_offsets_options[];
extern const char group_reset_offsets_more[];
extern const struct cli_option group_delete_offsets_options[];
extern const char group_delete_offsets_more[];
int group_delete_offsets_run(struct cli *cli);
int group_reset_offsets_run(struct cli *cli);
int group_delete_run(struct cli *cli);

#endif

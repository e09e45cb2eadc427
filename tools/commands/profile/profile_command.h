/* `flotilla profile create|use|list|show|delete`
 * (tools/client/profile/profile.h). */
#ifndef TOOLS_COMMANDS_PROFILE_PROFILE_COMMAND_H
#define TOOLS_COMMANDS_PROFILE_PROFILE_COMMAND_H

#include "tools/cli/cli.h"

extern const struct cli_option profile_create_options[], profile_use_options[],
    profile_read_options[], profile_delete_options[];
extern const char profile_create_more[], profile_use_more[];
int profile_create_run(struct cli *cli);
int profile_use_run(struct cli *cli);
int profile_list_run(struct cli *cli);
int profile_show_run(struct cli *cli);
int profile_delete_run(struct cli *cli);

#endif

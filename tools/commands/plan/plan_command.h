/* `flotilla plan`: the pending replica moves. */
#ifndef TOOLS_COMMANDS_PLAN_PLAN_COMMAND_H
#define TOOLS_COMMANDS_PLAN_PLAN_COMMAND_H

#include "tools/cli/cli.h"

extern const char plan_list_more[], plan_cancel_more[], plan_pause_more[],
    plan_limit_more[];
int plan_list_run(struct cli *cli);
int plan_show_run(struct cli *cli);
int plan_cancel_run(struct cli *cli);
int plan_pause_run(struct cli *cli);
int plan_resume_run(struct cli *cli);
int plan_limit_run(struct cli *cli);

#endif

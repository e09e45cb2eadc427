/* `topic undelete`, `topic list --deleted` and `topic delete --now`. Changes
 * name the topic by id, so a retry never affects another topic of the same
 * name. Blocking. */
#ifndef TOOLS_COMMANDS_TOPIC_TOPIC_DELETED_H
#define TOOLS_COMMANDS_TOPIC_TOPIC_DELETED_H

#include "tools/cli/cli.h"

extern const struct cli_option topic_undelete_options[];
extern const char topic_undelete_more[], topic_delete_more[];
int topic_undelete_run(struct cli *cli);
int topic_list_deleted(const struct cli *cli);
/* Purges the topics that the arguments name. */
int topic_purge(const struct cli *cli);

#endif

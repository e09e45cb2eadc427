/* Reads, sets and deletes the start offsets of a share group. Blocking. If a
 * whole request fails, the functions print the error and return the exit
 * status. Errors of single partitions go into their `err`. */
#ifndef TOOLS_COMMANDS_GROUP_SHARE_OFFSETS_H
#define TOOLS_COMMANDS_GROUP_SHARE_OFFSETS_H

#include "tools/cli/offset_list.h"
#include "tools/client/client.h"

/* Returns the group's partitions, sorted; an unknown offset is -1. On failure,
 * sets *status and returns NULL. */
struct offset_list *share_offsets_partial(const struct cli *cli,
                                          const char *group, int *status);
/* As share_offsets_partial, but fails unless every leader responds within
 * --wait. */
struct offset_list *share_offsets_list(const struct cli *cli, const char *group,
                                       int *status);
/* Both functions sort the list. A deletion applies to whole topics. */
int share_offsets_alter(const struct cli *cli, const char *group,
                        struct offset_list *list);
int share_offsets_delete(const struct cli *cli, const char *group,
                         struct offset_list *list);

#endif

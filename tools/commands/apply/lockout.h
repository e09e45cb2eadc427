/* Finds steps after which the command's own user could not apply a file again.
 */
#ifndef TOOLS_COMMANDS_APPLY_LOCKOUT_H
#define TOOLS_COMMANDS_APPLY_LOCKOUT_H

#include "tools/cli/cli.h"
#include "tools/commands/apply/diff.h"

/* Marks a certain lockout as a step's error, and a possible one as its risk.
 * It is also an error if a resource would be open to everyone between two
 * steps. Returns an exit status, which is a failure only if the check could not
 * be made. */
int lockout_check(const struct cli *cli, struct diff *d);

#endif

/* `flotilla audit` shows the audit log of cluster changes. */
#ifndef TOOLS_COMMANDS_SECURITY_AUDIT_H
#define TOOLS_COMMANDS_SECURITY_AUDIT_H

#include "tools/cli/cli.h"

extern const struct cli_option audit_options[];
extern const char audit_more[];
int audit_run(struct cli *cli);

#endif

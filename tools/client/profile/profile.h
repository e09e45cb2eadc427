/* Connection profiles: named client properties files of the user, and the rule
 * that selects one for a command. */
#ifndef TOOLS_CLIENT_PROFILE_PROFILE_H
#define TOOLS_CLIENT_PROFILE_PROFILE_H

#include "base/limits.h"
#include "tools/cli/cli.h"

#define PROFILE_NONE "none" /* selects no profile */
#define PROFILE_VARIABLE "FLOTILLA_PROFILE"
#define PROFILE_SUFFIX ".properties"
#define PROFILE_CURRENT_FILE "current" /* has the current profile's name */
#define PROFILE_NAME_MAX 64

/* The path of NAME plus `suffix` in the directory of the profiles. False if
 * neither XDG_CONFIG_HOME nor HOME is set. */
bool profile_path(const char *name, const char *suffix, char out[LIMIT_PATH]);
bool profile_name_is_valid(const char *name);
/* The path of an existing profile. Otherwise ends the process with an error. */
void profile_require(const struct cli *cli, const char *name,
                     char path[LIMIT_PATH]);
/* The profile that `profile use` has chosen, or NULL. */
const char *profile_current(void);
/* The profile of a command that names no cluster, or NULL. */
const char *profile_default(void);

/* Adds the settings of the selected profile and of --command-config. */
void profile_configure(struct cli *cli);
/* A line that names the command's cluster, for a prompt. */
void profile_name_cluster(const struct cli *cli, char *text, size_t size);
/* After a failure to connect, says which profile was used or left out. */
void profile_explain(const struct cli *cli);

#endif

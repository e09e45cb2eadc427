/* `flotilla user create|list|delete`: SCRAM users. */
#ifndef TOOLS_COMMANDS_SECURITY_USER_COMMAND_H
#define TOOLS_COMMANDS_SECURITY_USER_COMMAND_H

#include "auth/scram.h"
#include "schema/alter_user_scram_credentials.h"
#include "tools/cli/cli.h"

extern const char user_create_more[];
extern const char user_delete_more[];
int user_create_run(struct cli *cli);
int user_list_run(struct cli *cli);
int user_delete_run(struct cli *cli);

#define USER_PASSWORD_MAX 1024
/* Prompts once for an existing password, or reads it from standard input. */
bool user_read_login(const char *user, char out[USER_PASSWORD_MAX]);

/* Hashes the password with a new salt. The result points into the arena. */
struct alter_user_scram_credentials_request_upsertion user_upsertion(
    const char *user, enum scram_mechanism m, const char *password,
    struct arena *a);
/* Whether the cluster is known to have no SCRAM user with this name. Prints
 * nothing, and waits only briefly. */
bool user_is_absent(const struct cli *cli, const char *name);

#endif

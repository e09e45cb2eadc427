/* `flotilla schema`: the subcommands that use a registry's API. */
#ifndef TOOLS_COMMANDS_SCHEMA_SCHEMA_COMMAND_H
#define TOOLS_COMMANDS_SCHEMA_SCHEMA_COMMAND_H

#include "tools/cli/cli.h"

/* schema_read.c */
extern const struct cli_option schema_list_options[], schema_show_options[];
extern const char schema_list_more[], schema_show_more[];
int schema_list_run(struct cli *cli);
int schema_show_run(struct cli *cli);

/* schema_register.c */
extern const struct cli_option schema_register_options[],
    schema_check_options[];
extern const char schema_register_more[], schema_check_more[];
int schema_register_run(struct cli *cli);
int schema_check_run(struct cli *cli);

/* schema_audit.c */
extern const struct cli_option schema_audit_options[];
extern const char schema_audit_more[];
int schema_audit_run(struct cli *cli);

/* schema_delete.c */
extern const struct cli_option schema_delete_options[];
extern const char schema_delete_more[];
int schema_delete_run(struct cli *cli);

/* schema_settings.c */
extern const struct cli_option schema_compatibility_options[],
    schema_mode_options[];
extern const char schema_compatibility_more[], schema_mode_more[];
int schema_compatibility_run(struct cli *cli);
int schema_mode_run(struct cli *cli);

/* schema_import.c */
extern const struct cli_option schema_import_options[];
extern const char schema_import_more[];
int schema_import_run(struct cli *cli);

#endif

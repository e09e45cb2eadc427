/* Checks a draft with the registry's own code, but inside the command. A
 * registry cannot check a schema whose references it does not have yet, or
 * under a level that is not set yet, and a dry run must change neither.
 *
 * A function that returns an exit status prints its errors. */
#ifndef TOOLS_COMMANDS_SCHEMA_LOCAL_CHECK_H
#define TOOLS_COMMANDS_SCHEMA_LOCAL_CHECK_H

#include "tools/commands/schema/draft.h"

/* Sets draft->parsed. An invalid schema gives EXIT_USAGE. */
int local_parse(struct schema_session *s, struct schema_draft *draft);
/* Like local_parse, but does not report an invalid draft. */
bool local_is_valid(struct schema_session *s, struct schema_draft *draft);
/* Sets the state to DRAFT_COMPATIBLE or DRAFT_INCOMPATIBLE. */
int local_check(struct schema_session *s, struct schema_draft *draft);

#endif

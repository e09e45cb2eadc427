/* Files with keys of a broker that others on its machine can read. */
#ifndef TOOLS_SERVER_KEY_FILES_H
#define TOOLS_SERVER_KEY_FILES_H

#include "config/keys.h"

/* Whether the text of a server.properties has passwords or keys itself. */
bool key_files_in_text(const char *text, size_t size);
/* Their names, with commas, in `out`; how many. `own` is the configuration's
 * file if it is one of them, else NULL. */
int key_files_open(const struct broker_config *c, const char *own, char *out,
                   size_t size);

#endif

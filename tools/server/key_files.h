/* Finds files with a broker's secrets that other users of the machine can
 * read. */
#ifndef TOOLS_SERVER_KEY_FILES_H
#define TOOLS_SERVER_KEY_FILES_H

#include "config/keys.h"

/* Whether the text of a server.properties contains literal passwords or
 * keys. */
bool key_files_in_text(const char *text, size_t size);
/* Writes the comma-separated names of the exposed files to `out`, and returns
 * their number. `own` is the configuration file if it contains secrets, or else
 * NULL. */
int key_files_open(const struct broker_config *c, const char *own, char *out,
                   size_t size);

#endif

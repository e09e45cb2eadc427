/* Composes and stores the files of connection profiles. */
#ifndef TOOLS_COMMANDS_PROFILE_PROFILE_FILE_H
#define TOOLS_COMMANDS_PROFILE_PROFILE_FILE_H

#include "base/buffer.h"
#include "tools/cli/cli.h"

/* Appends a line of a properties file. A relative path becomes absolute, so
 * that the profile works in any directory. */
void profile_file_add(struct buffer *text, const char *key, const char *value);
/* Writes a file atomically and durably, for the user alone, and creates its
 * directory. On failure, returns false with errno set: EEXIST if the file
 * exists and `replace` is false. */
bool profile_file_write(const char *path, const struct buffer *text,
                        bool replace);

#endif

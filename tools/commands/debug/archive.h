/* Writes a .tar.gz, file by file. */
#ifndef TOOLS_COMMANDS_DEBUG_ARCHIVE_H
#define TOOLS_COMMANDS_DEBUG_ARCHIVE_H

#include <stdbool.h>
#include <stddef.h>

struct archive;

/* Readable by its owner alone. NULL: errno says why. */
struct archive *archive_new(const char *path);
/* `name` has less than 100 characters. */
void archive_add(struct archive *a, const char *name, const void *data,
                 size_t size);
/* Ends and frees it; false: it could not be written, errno says why. */
bool archive_end(struct archive *a);

#endif

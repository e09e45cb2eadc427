/* Writes a .tar.gz, file by file. */
#ifndef TOOLS_COMMANDS_DEBUG_ARCHIVE_H
#define TOOLS_COMMANDS_DEBUG_ARCHIVE_H

#include <stdbool.h>
#include <stddef.h>

struct archive;

/* Creates a file that only its owner can read. Returns NULL with errno on
 * failure. */
struct archive *archive_new(const char *path);
/* `name` has less than 100 characters. */
void archive_add(struct archive *a, const char *name, const void *data,
                 size_t size);
/* Finishes and frees the archive. Returns false with errno if any write
 * failed. */
bool archive_end(struct archive *a);

#endif

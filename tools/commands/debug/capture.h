/* Runs another program and captures its output, with a deadline. */
#ifndef TOOLS_COMMANDS_DEBUG_CAPTURE_H
#define TOOLS_COMMANDS_DEBUG_CAPTURE_H

#include <stdint.h>

#include "base/buffer.h"

#define CAPTURE_NONE (-1) /* the program could not be run; see errno */
#define CAPTURE_LATE (-2) /* the program timed out or died of a signal */

/* Runs `path`, searched in PATH, with the NULL-terminated `argv`, until
 * cli_now_ms() reaches `until_ms`. Appends its standard output and standard
 * error to the buffers. Returns its exit status or one of the codes above. */
int capture(const char *path, char *const argv[], int64_t until_ms,
            struct buffer *out, struct buffer *err);

#endif

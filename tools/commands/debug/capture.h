/* Another program's output, as long as it does not take too long. */
#ifndef TOOLS_COMMANDS_DEBUG_CAPTURE_H
#define TOOLS_COMMANDS_DEBUG_CAPTURE_H

#include <stdint.h>

#include "base/buffer.h"

#define CAPTURE_NONE (-1) /* it could not be run: errno says why */
#define CAPTURE_LATE (-2) /* it was ended, being late; or ended by a signal */

/* Runs the program `path` (found as a shell would) with `argv`, which NULL
 * ends, until cli_now_ms() is `until_ms`. Appends what it writes to standard
 * output and standard error; gives its exit status, or one of the above. */
int capture(const char *path, char *const argv[], int64_t until_ms,
            struct buffer *out, struct buffer *err);

#endif

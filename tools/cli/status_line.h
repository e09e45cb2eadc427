/* One line on stderr with the progress of an operation that the cluster runs.
 * On a terminal the line is redrawn; otherwise it is printed occasionally when
 * it has changed. With -o json, one object is printed per second. */
#ifndef TOOLS_CLI_STATUS_LINE_H
#define TOOLS_CLI_STATUS_LINE_H

#include <jansson.h>

#include "tools/cli/cli.h"

struct status_line {
    bool json, terminal;
    int64_t shown_ms; /* 0: nothing was written yet */
    char shown[512], last[512];
};

void status_line_begin(struct status_line *line, const struct cli *cli);
/* Takes ownership of `object`, which is the JSON form of `text`. */
void status_line_show(struct status_line *line, const char *text,
                      json_t *object);
/* Unless the operation is `done`, its last status stays visible. */
void status_line_end(struct status_line *line, bool done);
/* Formats a size, such as "1.5 GiB". */
void status_line_size(int64_t bytes, char *out, size_t size);
/* Estimates ", about 2:10 remaining" from `done` of `total` since `begun_ms`.
 * Writes "" while nothing is done. */
void status_line_left(int done, int total, int64_t begun_ms, char *out,
                      size_t size);

#endif

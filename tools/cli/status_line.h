/* One line on stderr that says how something stands that the cluster does by
 * itself: drawn anew on a terminal, else written now and then when it has
 * changed; with -o json an object a second. */
#ifndef TOOLS_CLI_STATUS_LINE_H
#define TOOLS_CLI_STATUS_LINE_H

#include <jansson.h>

#include "tools/cli/cli.h"

struct watch_line {
    bool json, terminal;
    int64_t shown_ms; /* 0: nothing was written yet */
    char shown[512], last[512];
};

void watch_line_begin(struct watch_line *line, const struct cli *cli);
/* `object` is the same for programs, and owned from here on. */
void watch_line_show(struct watch_line *line, const char *text, json_t *object);
/* Of what is not `done` the last line stays. */
void watch_line_end(struct watch_line *line, bool done);
/* "1.5 GiB" */
void watch_line_size(int64_t bytes, char *out, size_t size);
/* ", about 2:10 to go", after `done` of `total` since `begun_ms`; "" while
 * nothing is done. */
void watch_line_left(int done, int total, int64_t begun_ms, char *out,
                     size_t size);

#endif

/* What only several looks at partitions that are to move show: how fast that
 * goes, and which of them stand still. */
#ifndef TOOLS_COMMANDS_PARTITION_MOVE_WATCH_H
#define TOOLS_COMMANDS_PARTITION_MOVE_WATCH_H

#include "tools/query/nodes.h"

/* Begins as {0}. */
struct move_watch {
    json_t *seen; /* by partition: the most that was copied, and when */
    struct move_mark {
        int64_t ms, left;
    } older, newer;     /* the rate is that since the older one */
    int64_t left, rate; /* bytes, and a second; 0: not known */
    bool paused;
};

/* As move_state_fill. Who has not got on for some seconds, and no cause is to
 * be seen, gets "waits" as well, and "held" if that is only for the limit or
 * its turn. */
void move_watch_poll(struct move_watch *w, const struct cli *cli,
                     const struct nodes *nodes, json_t *rows);
/* Why the row does not get on or cannot go anywhere; NULL: it does. */
const char *move_watch_why(const json_t *row);
/* Appends the rate, the time left and what waits to a line of progress. */
void move_watch_append_progress(const struct move_watch *w, const json_t *rows,
                                char *text, size_t size);
/* The same as "rate", "seconds" and "paused" of `object`, which is given back.
 */
json_t *move_watch_json(const struct move_watch *w, json_t *object);
void move_watch_free(struct move_watch *w);

#endif

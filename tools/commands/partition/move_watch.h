/* Tracks reassignments over several polls, to find the copy rate and stalled
 * moves. */
#ifndef TOOLS_COMMANDS_PARTITION_MOVE_WATCH_H
#define TOOLS_COMMANDS_PARTITION_MOVE_WATCH_H

#include "tools/query/nodes.h"

/* Zero-initialize before use. */
struct move_watch {
    json_t *seen; /* by partition: the most that was copied, and when */
    struct move_mark {
        int64_t ms, left;
    } older, newer;     /* the rate is measured since `older` */
    int64_t left, rate; /* bytes, and bytes per second; 0: unknown */
    bool paused;
};

/* As move_state_fill, and also sets "waits" in a row that has stalled for a few
 * seconds without a visible cause. Sets "held" if the move is only throttled or
 * queued. */
void move_watch_poll(struct move_watch *w, const struct cli *cli,
                     const struct nodes *nodes, json_t *rows);
/* Why the row is stalled or has no destination, or else NULL. */
const char *move_watch_why(const json_t *row);
/* Appends the rate, the remaining time and any stalled moves to a progress
 * line. */
void move_watch_append_progress(const struct move_watch *w, const json_t *rows,
                                char *text, size_t size);
/* Sets "rate", "seconds" and "paused" in `object`, and returns it. */
json_t *move_watch_json(const struct move_watch *w, json_t *object);
void move_watch_free(struct move_watch *w);

#endif

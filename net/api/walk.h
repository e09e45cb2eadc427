/* Splits long work on one request into pieces, so that no request blocks the
 * event loop for more than one piece. Later requests on the connection wait for
 * the last piece, or they could overtake it on the same partitions. */
#ifndef NET_API_WALK_H
#define NET_API_WALK_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

/* The step has arranged for the walk to be resumed, and is repeated then. */
#define API_WALK_PAUSED (-1)

struct api_walk {
    struct request *rq;
    /* Does the next step, and returns its cost in units of a few microseconds,
     * 0 if no work was left, or API_WALK_PAUSED. */
    int (*step)(struct api_walk *walk);
    /* After the last step. */
    void (*done)(struct api_walk *walk);
    /* Set for the first step, and whenever the event loop has run since the
     * last one. The step must then read the metadata again. */
    bool fresh;
    struct env_timer timer; /* private */
};

/* Sets the rest; `walk` lives as long as the request. May call `done` at once.
 */
void api_walk_begin(struct api_walk *walk, struct request *rq,
                    int (*step)(struct api_walk *walk),
                    void (*done)(struct api_walk *walk));
/* For a step to return: pauses the walk for `ms`. */
int api_walk_pause(struct api_walk *walk, uint64_t ms);
/* request_may_gather for a step. False: it must return API_WALK_PAUSED. */
bool api_walk_may_gather(struct api_walk *walk, size_t more);

#endif

/* Splits long work on one request into pieces, so that no request blocks the
 * event loop for more than one piece. Later requests on the connection wait for
 * the last piece, or they could overtake it on the same partitions. */
#ifndef NET_API_WALK_H
#define NET_API_WALK_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

/* A step returns this value after arranging for the walk to be resumed. The
 * same step then runs again. */
#define API_WALK_PAUSED (-1)

struct api_walk {
    struct request *rq;
    /* Does the next step, and returns its cost in units of a few microseconds,
     * 0 if no work was left, or API_WALK_PAUSED. */
    int (*step)(struct api_walk *walk);
    /* Called after the last step. */
    void (*done)(struct api_walk *walk);
    /* Set for the first step, and whenever the event loop has run since the
     * last one. The step must then read the metadata again. */
    bool fresh;
    struct env_timer timer; /* private */
    int n_parts;            /* private */
    uint64_t n_steps;       /* private: of all pieces; a pause counts as one */
};

/* Initializes and starts `walk`, which must live as long as the request. May
 * call `done` at once. */
void api_walk_begin(struct api_walk *walk, struct request *rq,
                    int (*step)(struct api_walk *walk),
                    void (*done)(struct api_walk *walk));
/* For a request whose walk is over, and whose `n_parts` partitions have now all
 * replied. Many requests can wait for the same commit, so those with long
 * responses take turns: `finish` runs at once, or in a later iteration. */
void api_walk_finish(struct api_walk *walk, int n_parts,
                     void (*finish)(struct api_walk *walk));
/* Pauses the walk for `ms`. The step must return this function's result. */
int api_walk_pause(struct api_walk *walk, uint64_t ms);
/* Whether the response may grow by `more` bytes now (request_may_gather). If
 * not, the step must return API_WALK_PAUSED. */
bool api_walk_may_gather(struct api_walk *walk, size_t more);

#endif

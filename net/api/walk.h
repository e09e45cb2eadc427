/* Long work on one request in pieces, between which the loop does other work:
 * nobody waits longer than for a piece, whatever somebody asks for. Requests
 * behind it on the same connection are not begun before its last piece, or what
 * they say of the same partitions could pass it. */
#ifndef NET_API_WALK_H
#define NET_API_WALK_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

/* The step has arranged for the walk to be resumed, and is repeated then. */
#define API_WALK_PAUSED (-1)

struct api_walk {
    struct request *rq;
    /* Does the next step. How much work it was, 1 for a few microseconds; 0:
     * there was none left; or API_WALK_PAUSED. */
    int (*step)(struct api_walk *walk);
    /* After the last step. */
    void (*done)(struct api_walk *walk);
    /* The loop turned since the last step: what was read of the metadata has to
     * be read again. True for the first one too. */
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

/* What the handlers for share groups and streams groups have in common: they
 * carry a roster_request to its coordinator. Runs on the request's shard. */
#ifndef NET_API_ROSTERS_ROSTER_API_H
#define NET_API_ROSTERS_ROSTER_API_H

#include "coordinator/roster/roster_request.h"
#include "metadata/image/features.h"
#include "net/route/group_api.h"

/* Initializes `req` for a step whose `rq`, `start` and `back` are set. Returns
 * false, with the error in `req`, if `feature` is disabled or `op` is
 * denied. */
bool roster_api_prepare(struct group_step *step, struct roster_request *req,
                        const char *feature, enum access op,
                        struct wire_str group);
/* Sends a request that may write. After an error, `back` is called at once. */
void roster_api_write(struct group_step *step, struct roster_request *req);
/* The coordinator's error message, or else a generic message for the error
 * code, or null. */
struct wire_str roster_api_message(const struct roster_request *req);

/* Reads several groups, one after the other. */
struct roster_reader {
    struct group_step step; /* the caller sets `rq`, `start` and `back` */
    struct roster_request *request;
    const char *feature;
    const struct wire_str *groups;
    int n_groups;
    const struct codec_message *message;
    const void *response;
    int at;                 /* index of the current group */
    struct env_timer timer; /* private */
};
void roster_reader_begin(struct roster_reader *reader);
/* Reads the next group, or responds after the last. Call from `back`, which
 * also runs after errors. */
void roster_reader_next(struct roster_reader *reader);

#endif

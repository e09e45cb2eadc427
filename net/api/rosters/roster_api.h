/* What the handlers for share groups and streams groups have in common: they
 * carry a roster_request to its coordinator. Runs on the request's shard. */
#ifndef NET_API_ROSTERS_ROSTER_API_H
#define NET_API_ROSTERS_ROSTER_API_H

#include "coordinator/roster/roster_request.h"
#include "metadata/image/features.h"
#include "net/route/group_reads.h"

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
struct wire_str roster_api_generic_message(enum kafka_error error);

/* Like group_api_locate, for a read of a group that needs `feature`. */
enum kafka_error roster_api_locate(struct request *rq, const char *feature,
                                   struct wire_str group, int32_t *index,
                                   struct broker_shard **owner);
/* For group_reads_ops.read: the request that reads the current group. Its `arg`
 * is `reads`. */
struct roster_request roster_api_read(struct group_reads *reads,
                                      struct wire_str group,
                                      void (*cb)(struct roster_request *req));

#endif

/* Reports the feature levels that this broker supports, once per registration
 * and controller. The report is a separate RPC because older controllers would
 * reject a longer registration. Runs on shard 0.
 *
 * Body: u8 format (1), i32 node, uuid directory, u64 epoch of the registration,
 * u16 oldest and u16 newest level, u64 uptime in milliseconds. */
#ifndef METADATA_MEMBER_LEVEL_REPORT_H
#define METADATA_MEMBER_LEVEL_REPORT_H

#include "metadata/metadata.h"

struct metadata;

struct level_report {
    enum { LEVEL_REPORT_DUE, LEVEL_REPORT_IN_FLIGHT, LEVEL_REPORT_DONE } state;
    struct rpc_call rpc;
};

/* Sends the report if it is due. */
void level_report_send(struct metadata *m);
/* Cancels a report in flight, and makes a new one due. */
void level_report_reset(struct metadata *m);
void level_report_check(const struct metadata *m);
/* The controller's handler of RPC_BROKER_LEVELS. */
void level_report_serve(void *arg, struct rpc_request *request, node_id from,
                        const uint8_t *body, size_t size);
/* The level at which a new cluster starts. */
unsigned levels_at_formation(const struct metadata *m);

#endif

/* What the controller knows of each broker from its heartbeats: when it was
 * last heard, what it has applied, and which feature levels it supports.
 * Fences a broker whose session expires, and unfences it on its next
 * heartbeat.
 *
 * None of this is stored. A session starts when it is first looked up, so a
 * new controller gives every broker a full session. Runs on shard 0. A `void
 * *arg` is the struct metadata. */
#ifndef METADATA_CONTROLLER_SESSIONS_H
#define METADATA_CONTROLLER_SESSIONS_H

#include "metadata/controller/feature_update.h"
#include "metadata/metadata.h"

struct metadata;

struct sessions {
    struct session *list;
    int n;
    uint64_t ticked_ms;
};

void sessions_start(struct metadata *m);
void sessions_clear(struct sessions *s);
/* Fences the brokers whose session has expired. */
void sessions_tick(struct metadata *m);
/* The handler of RPC_BROKER_HEARTBEAT. */
void sessions_serve_heartbeat(void *arg, struct rpc_request *request,
                              node_id from, const uint8_t *body, size_t size);

/* The time since the broker's last heartbeat. */
uint64_t sessions_silent_ms(struct metadata *m, node_id node);
/* Whether the broker is unfenced and connected. */
bool sessions_broker_usable(void *arg, const struct image_broker *broker);
/* Whether the broker is usable, and not out of service (metadata_ops). */
bool sessions_broker_serves(void *arg, const struct image_broker *broker);
/* Whether the broker has sent no heartbeat for a third of a session. */
bool sessions_broker_silent(void *arg, const struct image_broker *broker);
/* The broker's number of shards, or 0 if it has not connected. */
unsigned sessions_broker_shards(void *arg, const struct image_broker *broker);
bool sessions_all_usable(struct metadata *m);
/* The highest index that every serving broker has applied. */
log_index sessions_applied_by_all(struct metadata *m);

void sessions_note_levels(struct metadata *m, const struct image_broker *broker,
                          struct levels levels, uint64_t running_ms);
/* Returns the feature levels that the broker has reported; a levels_told_fn. */
enum levels_told sessions_levels(void *arg, const struct image_broker *broker,
                                 struct levels *out);
uint64_t sessions_uptime_ms(struct metadata *m,
                            const struct image_broker *broker);

#endif

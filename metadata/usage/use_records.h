/* Writes the bounds of metadata/image/topic_uses.h. Nothing is retried here:
 * a broker repeats its request until its image has the bound. Runs on shard 0,
 * and does nothing except on the controller. */
#ifndef METADATA_USAGE_USE_RECORDS_H
#define METADATA_USAGE_USE_RECORDS_H

#include "raft/peer/transport.h"

struct metadata;

/* Serves RPC_TOPIC_USES, whose body is the ids of the topics in use. */
void use_records_serve(void *arg, struct rpc_request *request, node_id from,
                       const uint8_t *body, size_t size);
/* Records the bounds that no client causes: those of new topics, and of topics
 * that brokers write. Reads all topics. */
void use_records_maintain(struct metadata *m);

#endif

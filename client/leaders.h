/* Finds partition leaders in a Metadata response, for links and commands. The
 * client keeps the brokers' addresses from the same response. Pure. */
#ifndef CLIENT_LEADERS_H
#define CLIENT_LEADERS_H

#include "client/client.h"
#include "schema/metadata.h"

/* NULL if `topic` is NULL or does not list the partition. */
const struct metadata_response_partition *kafka_partition(
    const struct metadata_response_topic *topic, int64_t index);
/* KAFKA_ANY_BROKER if `p` is NULL, or its leader is not a broker of `m`. */
node_id kafka_leader(const struct metadata_response *m,
                     const struct metadata_response_partition *p);

#endif

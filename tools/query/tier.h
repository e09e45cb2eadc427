/* The state of tiered storage, combined from all brokers. Blocking. */
#ifndef TOOLS_QUERY_TIER_H
#define TOOLS_QUERY_TIER_H

#include "schema/describe_tier.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

struct tier_overview {
    /* The brokers that responded, except Kafka and earlier releases. */
    struct tier_broker {
        int32_t node;
        const struct describe_tier_response *tier;
    } * brokers;
    int n_brokers;
    int16_t error;    /* of the last broker that is not in `brokers` */
    json_t *warnings; /* sentences */
    struct arena arena;
};

void tier_overview_query(const struct cli *cli,
                         const struct metadata_response *cluster,
                         int timeout_ms, struct tier_overview *out);
void tier_overview_free(struct tier_overview *overview);

#endif

/* Which broker owns the requests of each API, from `route` in its schema. An
 * API without a rule is served by the broker that received it. Constant. */
#ifndef NET_ROUTE_RULES_H
#define NET_ROUTE_RULES_H

#include <stdint.h>

enum route_owner {
    OWNER_LEADER,
    OWNER_GROUP_COORDINATOR,
    OWNER_TRANSACTION_COORDINATOR,
    OWNER_EVERY_BROKER,
};

struct route_rule {
    int16_t api_key;
    int16_t since; /* the first API version that the rule applies to */
    enum route_owner owner;
    /* The depth (tree.h) at which the request is split, such as 2 for
     * partitions within topics. 0: the request is not split. */
    int depth;
};

/* Returns NULL if this version of the API has no rule. */
const struct route_rule *route_rule_find(int16_t api_key, int16_t version);

#endif

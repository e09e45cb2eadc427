#include "partition/tier/tier_replica.h"

#include "partition/partition_impl.h"

const struct tier_list *partition_tier_list(const struct partition *p)
{
    return &p->tier.list;
}

kafka_offset partition_local_start(const struct partition *p)
{
    return tier_list_local_start(&p->tier.list, p->log_start);
}

kafka_offset partition_tiered_end(const struct partition *p)
{
    return tier_list_end(&p->tier.list, p->log_start);
}

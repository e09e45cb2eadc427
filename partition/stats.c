#include "partition/stats.h"

#include "partition/partition_impl.h"

struct partition_traffic partition_traffic(const struct partition *p)
{
    return p->traffic;
}

uint64_t partition_open_transaction_ms(const struct partition *p)
{
    return producers_open_for_ms(p->producers, env_now_ms(p->env));
}

void partition_shard_numbers(const struct partition_shard *shard,
                             struct partition_numbers *sum)
{
    sum->read_bytes += shard->read_bytes;
    sum->read_bytes_max += 2 * shard->options.read_bytes_max;
}

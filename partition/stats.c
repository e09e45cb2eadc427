#include "partition/stats.h"

#include "partition/partition_impl.h"

struct partition_traffic partition_traffic(const struct partition *p)
{
    return p->traffic;
}

struct partition_activity partition_activity(const struct partition *p)
{
    return p->activity;
}

uint64_t partition_open_transaction_ms(const struct partition *p)
{
    return producers_open_for_ms(p->producers, env_now_ms(p->env));
}

bool partition_awaits_repair(const struct partition *p)
{
    if (corruption_is_known(&p->corruption) || partition_is_unusable(p)) {
        return true;
    }
    return p->repair.corrupt &&
           (p->repair.wanted || repair_is_running(&p->repair) ||
            refetch_is_running(&p->refetch));
}

void partition_shard_add_stats(const struct partition_shard *shard,
                               struct partition_shard_stats *sum)
{
    sum->corruptions_found += shard->scrub.n_found;
    sum->corruptions_repaired += shard->scrub.n_repaired;
    sum->recycled_segments += shard->recycled_segments;
    sum->append_conflicts += shard->conditions.conflicts;
    sum->cached_bytes += shard->cache.cached_bytes;
    sum->device_bytes += shard->cache.device_bytes;
    for (int i = 0; i < N_WAIT_CAUSES; i++) {
        sum->slow_requests[i] += shard->slow.counts[i];
    }
    sum->read_bytes += fetch_read_bytes(&shard->fetch);
    sum->read_bytes_max += 2 * shard->options.read_bytes_max;
}

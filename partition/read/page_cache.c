#include "partition/read/page_cache.h"

#include "base/assert.h"
#include "partition/partition_impl.h"
#include "raft/host/wal_pacing.h"

/* A consumer is expected back for this long after its fetch. */
#define READER_MS 300000
/* A used-up replay budget is restored over this many seconds. */
#define REFILL_SECONDS 300
/* Smaller fetches always use the cache. With direct I/O, each would cost a
 * device operation for only a few records. */
#define DIRECT_BYTES_MIN ((size_t)32 << 10)

/* On a busy device, commits write to the segments. Linux throttles buffered
 * writes there while anything reads, even the scrub, and so would delay every
 * commit. The cache is then worth that only for a consumer that lags. */
static bool expects_readers(const struct partition *p)
{
    uint64_t now_ms = env_now_ms(p->env);
    if (p->group != NULL && group_bandwidth_is_scarce(p->group)) {
        return now_ms < p->cache.lagging_until_ms;
    }
    return partition_role(p).is_leader || now_ms < p->cache.read_until_ms;
}

void page_cache_choose_writes(struct partition *p)
{
    ASSERT(!files_in_use(&p->files, FILES_APPEND));
    /* A flush that compares blocks with the disk must not read the cache. */
    bool compares = prewritten_unverified_end(bypass_prewritten(&p->bypass)) >
                    flush_state(&p->flush)->position;
    p->cache.writes =
        !p->shard->options.direct_writes && !compares && expects_readers(p);
}

void page_cache_note_consumer(struct partition *p)
{
    p->cache.read_until_ms = env_now_ms(p->env) + READER_MS;
}

static struct replay_budget *budget_of(struct partition_shard *shard)
{
    return shard->options.replay_budget != NULL ? shard->options.replay_budget
                                                : &shard->cache.own_budget;
}

static bool has_budget(struct partition_shard *shard)
{
    struct replay_budget *b = budget_of(shard);
    uint64_t budget = shard->options.cache_replay_bytes;
    uint64_t now_ms = env_now_ms(shard->options.env);
    uint64_t last_ms = atomic_load(&b->refilled_ms);
    uint64_t seconds = now_ms > last_ms ? (now_ms - last_ms) / 1000 : 0;
    /* Only the shard that advances the time refills for those seconds. */
    if (seconds > 0 &&
        atomic_compare_exchange_strong(&b->refilled_ms, &last_ms,
                                       last_ms + seconds * 1000)) {
        uint64_t refill = seconds < REFILL_SECONDS
                              ? budget / REFILL_SECONDS * seconds
                              : UINT64_MAX;
        uint64_t used = atomic_load(&b->replayed);
        while (!atomic_compare_exchange_weak(
            &b->replayed, &used, used > refill ? used - refill : 0)) {
        }
    }
    return atomic_load(&b->replayed) < budget;
}

static bool is_second_read(const struct partition *p, kafka_offset offset)
{
    return offset.v >= p->cache.direct_from.v &&
           offset.v < p->cache.direct_to.v;
}

bool page_cache_admits(struct partition *p, kafka_offset offset,
                       size_t max_bytes)
{
    return has_budget(p->shard) || max_bytes < DIRECT_BYTES_MIN ||
           is_second_read(p, offset);
}

void page_cache_note_read(struct partition *p, kafka_offset from,
                          kafka_offset to, const struct segment_fetch *read)
{
    struct shard_cache *c = &p->shard->cache;
    p->cache.lagging_until_ms = env_now_ms(p->env) + READER_MS;
    p->cache.missed = read->device_bytes > 0;
    c->device_bytes += read->device_bytes;
    if (read->size > read->device_bytes) {
        c->cached_bytes += read->size - read->device_bytes;
    }
    if (read->direct) {
        if (from.v != p->cache.direct_to.v) {
            p->cache.direct_from = from;
        }
        p->cache.direct_to = to;
    } else if (has_budget(p->shard)) {
        atomic_fetch_add(&budget_of(p->shard)->replayed, read->device_bytes);
    }
}

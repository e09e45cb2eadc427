#include "partition/tier/tier_retention.h"

#include "base/env/disk_space.h"
#include "base/env/env_clock.h"
#include "partition/partition_impl.h"

uint64_t tier_pending_bytes(const struct partition *p)
{
    const struct tier_list *list = partition_tier_list(p);
    if (partition_tiered_end(p).v == p->log.high_watermark.v) {
        return 0;
    }
    uint64_t local = (uint64_t)partition_size_bytes(p) -
                     (p->log.end_bytes - p->log.applied_bytes);
    uint64_t after_list = p->log.applied_bytes - list->log_bytes;
    return list->count > 0 && after_list < local ? after_list : local;
}

static void add_estimate(const struct tier_entry *e, kafka_offset log_start,
                         struct tier_status *status)
{
    double expired = tier_entry_is_page(e) ? (double)(log_start.v - e->base.v) /
                                                 (double)(e->end.v - e->base.v)
                                           : 0;
    status->remote_bytes += e->bytes - (uint64_t)(expired * (double)e->bytes);
    status->remote_objects +=
        tier_entry_objects(e) - (uint64_t)(expired * e->page_entries);
}

void tier_measure(const struct partition *p, const struct tier_path *oldest,
                  struct tier_status *status)
{
    const struct tier_entry *entries = partition_tier_list(p)->entries, *first;
    uint32_t count = partition_tier_list(p)->count;
    while ((first = tier_entries_find(entries, count, p->log.start)) != NULL) {
        for (const struct tier_entry *e = first + 1; e < entries + count; e++) {
            status->remote_bytes += e->bytes;
            status->remote_objects += tier_entry_objects(e);
        }
        const struct tier_page *page = tier_path_page(oldest, first);
        if (page == NULL) {
            add_estimate(first, p->log.start, status);
            return;
        }
        entries = page->entries;
        count = page->count;
    }
}

/* `newer` is the size of the log after the entry. Each offset counts once, in
 * the store if it is there. */
static bool has_expired(const struct partition *p, const struct tier_entry *e,
                        uint64_t newer)
{
    const struct partition_config *c = &p->config;
    return e->end.v <= p->log.start.v ||
           (c->retention_bytes >= 0 && newer >= (uint64_t)c->retention_bytes) ||
           (c->retention_ms >= 0 &&
            expiry_age_ms(env_expiry_time(p->env), e->retention_time_ms) >
                c->retention_ms);
}

kafka_offset tier_total_retention(const struct partition *p,
                                  const struct tier_path *oldest)
{
    const struct tier_entry *e = partition_tier_list(p)->entries;
    uint32_t left = partition_tier_list(p)->count;
    kafka_offset start = p->log.start;
    uint64_t size = tier_pending_bytes(p); /* of the log from `e` on */
    for (uint32_t i = 0; i < left; i++) {
        size += e[i].bytes;
    }
    while (left > 0) {
        const struct tier_page *page = tier_path_page(oldest, e);
        if (has_expired(p, e, size - e->bytes)) {
            start = e->end.v > start.v ? e->end : start;
            size -= e->bytes;
            e++;
            left--;
        } else if (page != NULL) {
            e = page->entries;
            left = page->count;
        } else {
            return start;
        }
    }
    if (start.v < partition_tiered_end(p).v) {
        return start; /* the end of a page; the next check continues there */
    }
    /* Uploads that lag must not keep the rest of the log from expiring. */
    kafka_offset local = retention_start(p);
    return local.v > start.v ? local : start;
}

void tier_each_retention_time(
    const struct partition *p, const struct tier_path *oldest,
    void (*cb)(void *arg, int64_t time_ms, kafka_offset end), void *arg)
{
    const struct tier_entry *entries = partition_tier_list(p)->entries, *first;
    uint32_t count = partition_tier_list(p)->count;
    while ((first = tier_entries_find(entries, count, p->log.start)) != NULL) {
        for (const struct tier_entry *e = first + 1; e < entries + count; e++) {
            cb(arg, e->retention_time_ms, e->end);
        }
        const struct tier_page *page = tier_path_page(oldest, first);
        if (page == NULL) {
            /* A page's time includes its expired entries. */
            if (!tier_entry_is_page(first) || first->base.v >= p->log.start.v) {
                cb(arg, first->retention_time_ms, first->end);
            }
            return;
        }
        entries = page->entries;
        count = page->count;
    }
}

bool tier_needs_space(struct partition *p)
{
    const struct partition_shard_options *o = &p->shard->options;
    return disk_space_is_tight(partition_disk_space(p)) ||
           (o->tier.peer_needs_space != NULL &&
            o->tier.peer_needs_space(o->tier.arg, p));
}

bool tier_frees_space(struct partition *p)
{
    return p->life == PARTITION_OPEN && partition_tier_list(p)->count > 0 &&
           tier_needs_space(p);
}

kafka_offset tier_local_retention(struct partition *p)
{
    const struct tier_config *c = &p->config.tier;
    if (tier_needs_space(p)) {
        return p->log.high_watermark;
    }
    kafka_offset least = tier_intact_start(p);
    kafka_offset start = retention_local_start(p);
    return c->frozen || start.v < least.v ? least : start;
}

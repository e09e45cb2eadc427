/* consumer_byte_rate for a front end that fetches whole batches and returns
 * pages of their records. Its fetches count no bytes, but are still throttled
 * while the client is over the quota. Implemented in throttle.c. */
#ifndef NET_QUOTA_PAGE_QUOTA_H
#define NET_QUOTA_PAGE_QUOTA_H

#include "broker/shard/shard.h"
#include "net/quota/quota.h"
#include "net/usage/usage.h"

struct page_quota {
    struct broker_shard *shard;
    struct usage_client client;
    void (*done)(void *arg, uint32_t throttle_ms);
    void *arg;
    /* private */
    struct quota_use use;
    struct shard_task task;
};

/* Finds the client's quota, and returns the page's maximum size: `most` bytes,
 * or the quota's burst if that is smaller. */
size_t throttle_page_max(struct page_quota *q, size_t most);
/* Counts the page. Calls `done` now or later; `q` must live until then. */
void throttle_page(struct page_quota *q, size_t bytes);

#endif

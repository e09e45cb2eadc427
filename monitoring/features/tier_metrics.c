#include "monitoring/features/tier_metrics.h"

#include "broker/tier/store_monitor.h"
#include "broker/tier/tier_report.h"
#include "monitoring/page.h"

static const char *const operations[] = {[OBJECT_PUT] = "put",
                                         [OBJECT_GET] = "get",
                                         [OBJECT_LIST] = "list",
                                         [OBJECT_DELETE] = "delete"};

struct tier_sums tier_sums_of(const struct broker_shard *s,
                              const struct partition_id *id)
{
    struct tier_report r;
    tier_report_replica(s, id, &r);
    return (struct tier_sums){
        .replicas = 1,
        .faulted = r.state == TIER_STATE_FAULTED,
        .unreadable = r.state == TIER_STATE_UNREADABLE,
        .remote_bytes = r.is_leader ? r.status.remote_bytes : 0,
        .pending_bytes = r.is_leader ? r.status.pending_bytes : 0,
        .overdue_ms = r.overdue_ms};
}

void tier_sums_add(struct tier_sums *to, struct tier_sums more)
{
    to->replicas += more.replicas;
    to->faulted += more.faulted;
    to->unreadable += more.unreadable;
    to->remote_bytes += more.remote_bytes;
    to->pending_bytes += more.pending_bytes;
    if (more.overdue_ms > to->overdue_ms) {
        to->overdue_ms = more.overdue_ms;
    }
}

struct tier_stats tier_stats_of(const struct broker_shard *s)
{
    struct store_health h = store_monitor_health(s->broker);
    return (struct tier_stats){
        .store = h.store,
        .store_works = h.store != NULL && h.failure == NULL,
        .shared_generations = tier_shared_generations(s->image)};
}

/* The first row from `row` on that has a tiered replica, or NULL. */
static const struct topic_row *tiered(const struct topic_row *row)
{
    while (row != NULL && row->tier.replicas == 0) {
        row = row->hh.next;
    }
    return row;
}

void tier_metric_remote(struct page *p, const struct broker_stats *n)
{
    for (const struct topic_row *t = tiered(n->topics.rows); t != NULL;
         t = tiered(t->hh.next)) {
        page_count(p, t->tier.remote_bytes, t->name);
    }
}

void tier_metric_pending(struct page *p, const struct broker_stats *n)
{
    for (const struct topic_row *t = tiered(n->topics.rows); t != NULL;
         t = tiered(t->hh.next)) {
        page_count(p, t->tier.pending_bytes, t->name);
    }
}

void tier_metric_overdue(struct page *p, const struct broker_stats *n)
{
    for (const struct topic_row *t = tiered(n->topics.rows); t != NULL;
         t = tiered(t->hh.next)) {
        page_number(p, (double)t->tier.overdue_ms / 1e3, t->name);
    }
}

void tier_metric_faulted(struct page *p, const struct broker_stats *n)
{
    for (const struct topic_row *t = tiered(n->topics.rows); t != NULL;
         t = tiered(t->hh.next)) {
        page_count(p, t->tier.faulted, t->name);
    }
}

void tier_metric_unreadable(struct page *p, const struct broker_stats *n)
{
    for (const struct topic_row *t = tiered(n->topics.rows); t != NULL;
         t = tiered(t->hh.next)) {
        page_count(p, t->tier.unreadable, t->name);
    }
}

void tier_metric_store_up(struct page *p, const struct broker_stats *n)
{
    if (n->tier.store != NULL || tiered(n->topics.rows) != NULL) {
        page_count(p, n->tier.store_works);
    }
}

void tier_metric_shared(struct page *p, const struct broker_stats *n)
{
    if (n->tier.store != NULL) {
        page_count(p, (uint64_t)n->tier.shared_generations);
    }
}

void tier_metric_requests(struct page *p, const struct broker_stats *n)
{
    for (int op = 0; n->tier.store != NULL && op <= OBJECT_DELETE; op++) {
        page_count(p, n->tier.store->counts[op].requests, operations[op]);
    }
}

void tier_metric_failures(struct page *p, const struct broker_stats *n)
{
    for (int op = 0; n->tier.store != NULL && op <= OBJECT_DELETE; op++) {
        page_count(p, n->tier.store->counts[op].failures, operations[op]);
    }
}

void tier_metric_bytes(struct page *p, const struct broker_stats *n)
{
    for (int op = OBJECT_PUT; n->tier.store != NULL && op <= OBJECT_GET; op++) {
        page_count(p, n->tier.store->counts[op].bytes, operations[op]);
    }
}

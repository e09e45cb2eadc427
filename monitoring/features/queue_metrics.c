#include "monitoring/features/queue_metrics.h"

/* Writes a sample if enough partitions reported: all for a counter, otherwise
 * at least one. `detail` is the optional third label. */
static void put(struct page *p, const struct queue_row *row, int64_t value,
                const char *detail)
{
    int32_t needed = p->metric->type == METRIC_COUNTER ? row->n_partitions : 1;
    if (row->n_reported >= needed) {
        page_count(p, value > 0 ? (uint64_t)value : 0, row->group, row->topic,
                   detail);
    }
}

static const struct queue_row *first(const struct broker_stats *n)
{
    return n->lags.queues.rows;
}

void queue_metric_backlog(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        put(p, r, r->sum.lag, NULL);
    }
}

void queue_metric_age(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        int64_t oldest = r->sum.oldest_timestamp;
        put(p, r, oldest < 0 ? 0 : (n->lags.now_ms - oldest) / 1000, NULL);
    }
}

void queue_metric_states(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        const struct share_stats *s = &r->sum;
        put(p, r,
            s->lag - s->in_flight - s->waiting - s->archiving - s->blocked,
            "available");
        put(p, r, s->in_flight, "in_flight");
        put(p, r, s->waiting, "waiting");
        put(p, r, s->archiving, "archiving");
        put(p, r, s->blocked, "blocked");
    }
}

void queue_metric_outcomes(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        put(p, r, r->sum.accepted, "accepted");
        put(p, r, r->sum.dead_letters, "dead_letter");
        put(p, r, r->sum.discarded, "discarded");
        put(p, r, r->sum.expired, "expired");
    }
}

void queue_metric_redeliveries(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        put(p, r, r->sum.redeliveries, NULL);
    }
}

void queue_metric_invalid_times(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        put(p, r, r->sum.invalid_times, NULL);
    }
}

void queue_metric_limits(struct page *p, const struct broker_stats *n)
{
    for (const struct queue_row *r = first(n); r != NULL; r = r->next) {
        for (enum share_limit i = 0; i < SHARE_LIMITS; i++) {
            put(p, r, share_limit_in(r->sum.limits, i),
                share_limit_text(i).name);
        }
    }
}

void queue_metric_left_out(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->lags.queues.left_out);
}

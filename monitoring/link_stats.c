#include "monitoring/link_stats.h"

#include <stdio.h>
#include <string.h>

#include "link/fetch/status.h"
#include "monitoring/limits.h"
#include "monitoring/page.h"
#include "net/links/sync.h"

/* Topics or partitions visited per call, which takes under a millisecond. */
#define STEPS_AT_ONCE 500

void link_stats_begin(struct link_stats *stats, struct broker_shard *s)
{
    const struct image_link *links;
    int n = image_links(s->image, &links);
    for (int i = 0; i < n && i < LIMIT_LINKS; i++) {
        struct link_row *row = &stats->links[stats->n_links++];
        snprintf(row->name, sizeof row->name, "%s", links[i].name);
        if (s->clients == NULL ||
            !link_sync_age(s, &links[i].id, &row->sync_age_ms)) {
            row->sync_age_ms = -1;
        }
    }
}

/* Returns the row of the link that mirrors `topic`. NULL if the topic is not a
 * mirror, or the link was created after this scrape began. */
static struct link_row *link_of(struct link_stats *stats,
                                const struct image *image,
                                const struct image_topic *topic)
{
    const struct image_link *link =
        mirror_follows_link(topic->mirror.state)
            ? image_link_by_id(image, &topic->mirror.link)
            : NULL;
    for (int i = 0; link != NULL && i < stats->n_links; i++) {
        if (strcmp(stats->links[i].name, link->name) == 0) {
            return &stats->links[i];
        }
    }
    return NULL;
}

static struct mirror_row *mirror_of(struct link_stats *stats,
                                    struct link_row *link, const char *topic)
{
    struct mirror_row *row = NULL;
    HASH_FIND_STR(link->mirrors, topic, row);
    if (row == NULL && stats->n_mirrors >= LIMIT_TOPIC_ROWS) {
        topic = TOPICS_OTHERS;
        HASH_FIND_STR(link->mirrors, topic, row);
    }
    if (row == NULL) {
        row = mem_zalloc(sizeof *row);
        snprintf(row->topic, sizeof row->topic, "%s", topic);
        row->lag_ms = -1;
        HASH_ADD_STR(link->mirrors, topic, row);
        stats->n_mirrors++;
    }
    return row;
}

static enum mirror_health health_of(const struct image_topic *topic,
                                    enum fetcher_state state)
{
    if (state == FETCHER_FAULTED || mirror_is_faulted(&topic->mirror)) {
        return MIRROR_HEALTH_FAULTED;
    }
    return state == FETCHER_MIRRORING ? MIRROR_HEALTH_MIRRORING
           : state == FETCHER_PAUSED  ? MIRROR_HEALTH_PAUSED
                                      : MIRROR_HEALTH_UNAVAILABLE;
}

static void add_partition(struct link_stats *stats, struct link_row *link,
                          const struct image_topic *topic,
                          const struct fetcher_status *status)
{
    struct mirror_row *row = mirror_of(stats, link, topic->name);
    link->partitions[health_of(topic, status->state)]++;
    row->skipped_offsets += (uint64_t)status->skipped_offsets;
    row->lag_unknown |= status->lag_records < 0;
    row->lag_records +=
        status->lag_records > 0 ? (uint64_t)status->lag_records : 0;
    if (status->lag_ms > row->lag_ms) {
        row->lag_ms = status->lag_ms;
    }
}

bool link_stats_add(struct link_stats *stats, const struct broker_shard *s,
                    struct topics_place *at)
{
    for (int left = STEPS_AT_ONCE; left > 0; left--) {
        const struct image_topic *topic = topics_place_topic(s, at);
        if (topic == NULL || stats->n_links == 0 || s->links == NULL) {
            return true;
        }
        struct link_row *link = link_of(stats, s->image, topic);
        int32_t n = link != NULL ? topic->n_partitions : 0;
        for (; at->partition < n && left > 0; left--) {
            struct fetcher_status status;
            const struct partition_id id = {.topic = topic->id,
                                            .partition = at->partition++};
            if (fetcher_status(s, &id, &status)) {
                add_partition(stats, link, topic, &status);
            }
        }
        at->ended = at->partition >= n;
    }
    return false;
}

void link_stats_free(struct link_stats *stats)
{
    for (int i = 0; i < stats->n_links; i++) {
        struct mirror_row *row = stats->links[i].mirrors;
        HASH_CLEAR(hh, stats->links[i].mirrors);
        while (row != NULL) {
            struct mirror_row *next = row->hh.next;
            mem_free(row);
            row = next;
        }
    }
}

/* ---- metrics ------------------------------------------------------------- */
/* Writes one sample per mirror topic, and skips negative values. */
static void put_mirrors(struct page *p, const struct link_stats *stats,
                        double (*value)(const struct mirror_row *row))
{
    for (int i = 0; i < stats->n_links; i++) {
        const struct link_row *link = &stats->links[i];
        for (const struct mirror_row *r = link->mirrors; r != NULL;
             r = r->hh.next) {
            if (value(r) >= 0) {
                page_number(p, value(r), link->name, r->topic);
            }
        }
    }
}

static double lag_records(const struct mirror_row *row)
{
    return row->lag_unknown && row->lag_records == 0 ? -1
                                                     : (double)row->lag_records;
}

static double lag_seconds(const struct mirror_row *row)
{
    return (double)row->lag_ms / 1000;
}

static double skipped_offsets(const struct mirror_row *row)
{
    return (double)row->skipped_offsets;
}

void link_metric_lag_records(struct page *p, const struct broker_stats *n)
{
    put_mirrors(p, &n->links, lag_records);
}

void link_metric_lag_seconds(struct page *p, const struct broker_stats *n)
{
    put_mirrors(p, &n->links, lag_seconds);
}

void link_metric_skipped(struct page *p, const struct broker_stats *n)
{
    put_mirrors(p, &n->links, skipped_offsets);
}

void link_metric_partitions(struct page *p, const struct broker_stats *n)
{
    static const char *const states[MIRROR_HEALTH_COUNT] = {
        "mirroring", "paused", "unavailable", "faulted"};
    for (int i = 0; i < n->links.n_links; i++) {
        const struct link_row *link = &n->links.links[i];
        for (int state = 0; state < MIRROR_HEALTH_COUNT; state++) {
            page_count(p, link->partitions[state], link->name, states[state]);
        }
    }
}

void link_metric_sync_age(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < n->links.n_links; i++) {
        const struct link_row *link = &n->links.links[i];
        if (link->sync_age_ms >= 0) {
            page_number(p, (double)link->sync_age_ms / 1000, link->name);
        }
    }
}

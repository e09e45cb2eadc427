/* Metrics under kafka_exporter's names. kafka_exporter queries a whole cluster.
 * Here each broker reports what it leads and coordinates, so the brokers
 * together report everything once. */
#include <stdio.h>

#include "admin/metrics.h"
#include "admin/page.h"

/* Formats a number as a label, valid until the next call. */
static const char *text_of(int32_t number)
{
    static _Thread_local char text[16];
    snprintf(text, sizeof text, "%d", (int)number);
    return text;
}

static void brokers(struct page *p, const struct broker_stats *n)
{
    if (n->is_controller) {
        page_count(p, n->brokers_up);
    }
}

/* ---- partitions led here ------------------------------------------------- */
/* NOLINTBEGIN(bugprone-macro-parentheses): it declares a name */
#define EACH_LED(led, n)                                    \
    for (const struct led_partition *led = (n)->topics.led; \
         led < (n)->topics.led + (n)->topics.n_led; (led)++)
/* NOLINTEND(bugprone-macro-parentheses) */

static void partitions(struct page *p, const struct broker_stats *n)
{
    EACH_LED(led, n)
    {
        if (led->partition == 0) {
            page_count(p, (uint64_t)led->n_partitions, led->topic);
        }
    }
}

#define LED_METRIC(name, value)                                       \
    static void name(struct page *p, const struct broker_stats *n)    \
    {                                                                 \
        EACH_LED(led, n)                                              \
        {                                                             \
            page_count(p, (uint64_t)(value), text_of(led->partition), \
                       led->topic);                                   \
        }                                                             \
    }
LED_METRIC(newest, led->newest.v)
LED_METRIC(oldest, led->oldest.v)
LED_METRIC(in_sync, led->n_in_sync)
LED_METRIC(leader, n->node)
LED_METRIC(preferred, led->preferred)
LED_METRIC(replicas, led->n_replicas)
LED_METRIC(under_replicated, led->n_in_sync < led->n_needed)

/* ---- groups coordinated here --------------------------------------------- */
static void members(struct page *p, const struct broker_stats *n)
{
    for (size_t i = 0; i < n->lags.n_groups; i++) {
        page_count(p, n->lags.groups[i].n_members, n->lags.groups[i].name);
    }
}

static void committed(struct page *p, const struct broker_stats *n)
{
    for (size_t i = 0; i < n->lags.n; i++) {
        const struct lag_row *row = n->lags.partitions[i].row;
        const struct end *end = &n->lags.ends[i];
        if (end->offset.v >= 0) {
            page_count(p, (uint64_t)end->offset.v, row->group,
                       text_of(end->id.partition), row->topic);
        }
    }
}

static void lag(struct page *p, const struct broker_stats *n)
{
    for (size_t i = 0; i < n->lags.n; i++) {
        const struct lag_row *row = n->lags.partitions[i].row;
        const struct end *end = &n->lags.ends[i];
        int64_t records = n->lags.partitions[i].records;
        if (records >= 0 && end->offset.v >= 0) {
            page_count(p, (uint64_t)records, row->group,
                       text_of(end->id.partition), row->topic);
        }
    }
}

static void lag_sum(struct page *p, const struct broker_stats *n)
{
    for (const struct lag_row *row = n->lags.rows; row != NULL;
         row = row->hh.next) {
        if (row->known) {
            page_count(p, row->records, row->group, row->topic);
        }
    }
}

/* ---- the table ----------------------------------------------------------- */
#define GAUGE(name, help, collect, ...)                              \
    {                                                                \
        name, METRIC_GAUGE, {__VA_ARGS__}, NULL, NULL, help, collect \
    }

/* clang-format off */
const struct metric exporter_metrics[] = {
    GAUGE("kafka_brokers", "Brokers that are up.", brokers, 0),
    GAUGE("kafka_topic_partitions", "Partitions of a topic.", partitions,
          "topic"),
    GAUGE("kafka_topic_partition_current_offset",
          "Offset of the next record.", newest, "partition", "topic"),
    GAUGE("kafka_topic_partition_oldest_offset",
          "Offset of the oldest record.", oldest, "partition", "topic"),
    GAUGE("kafka_topic_partition_in_sync_replica",
          "Replicas that are in sync.", in_sync, "partition", "topic"),
    GAUGE("kafka_topic_partition_leader", "Id of the partition's leader.",
          leader, "partition", "topic"),
    GAUGE("kafka_topic_partition_leader_is_preferred",
          "1 if the preferred replica is the leader.", preferred, "partition",
          "topic"),
    GAUGE("kafka_topic_partition_replicas", "Number of replicas.", replicas,
          "partition", "topic"),
    GAUGE("kafka_topic_partition_under_replicated_partition",
          "1 if a replica is not in sync.", under_replicated, "partition",
          "topic"),
    GAUGE("kafka_consumergroup_members", "Members of a group.", members,
          "consumergroup"),
    GAUGE("kafka_consumergroup_current_offset", "Offset that a group committed.",
          committed, "consumergroup", "partition", "topic"),
    GAUGE("kafka_consumergroup_lag", "Records that a group has not read.", lag,
          "consumergroup", "partition", "topic"),
    GAUGE("kafka_consumergroup_lag_sum",
          "Lag of a group, summed over a topic's partitions.", lag_sum,
          "consumergroup", "topic"),
};
/* clang-format on */
const int n_exporter_metrics =
    (int)(sizeof exporter_metrics / sizeof exporter_metrics[0]);

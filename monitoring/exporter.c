/* Metrics under kafka_exporter's names. kafka_exporter queries a whole cluster.
 * Here each broker reports what it leads and coordinates, so the brokers
 * together report everything once, unless a request asks for the whole cluster.
 */
#include <stdio.h>

#include "monitoring/metrics.h"
#include "monitoring/page.h"

/* Formats a number as a label, valid until the next call. */
static const char *text_of(int32_t number)
{
    static _Thread_local char text[16];
    snprintf(text, sizeof text, "%d", (int)number);
    return text;
}

static void brokers(struct page *p, const struct broker_stats *n)
{
    if (n->exported.n_brokers > 0) {
        page_count(p, (uint64_t)n->exported.n_brokers);
    }
}

static void broker_info(struct page *p, const struct broker_stats *n)
{
    for (int i = 0; i < n->exported.n_brokers; i++) {
        const struct exported_broker *b = &n->exported.brokers[i];
        page_count(p, 1, b->address, text_of(b->node));
    }
}

/* Without a leader, a partition has no lag, and may hide groups. */
static void incomplete(struct page *p, const struct broker_stats *n)
{
    page_count(p, n->brokers == 0 || n->exported.incomplete ||
                      n->lags.left_out > 0 ||
                      n->cluster.health.leaderless.n > 0);
}

/* ---- partitions ---------------------------------------------------------- */
static void partitions(struct page *p, const struct broker_stats *n)
{
    const struct exported_partition *rows = (const void *)n->exported.rows.data;
    for (size_t i = 0; i < n->exported.n; i++) {
        if (rows[i].partition == 0) {
            page_count(p, (uint64_t)rows[i].n_partitions, rows[i].topic);
        }
    }
}

/* Defines a metric with a sample for each partition whose `value`, an
 * expression of `row` and `end`, is at least `least`. */
#define PARTITION_METRIC(name, value, least)                         \
    static void name(struct page *p, const struct broker_stats *n)   \
    {                                                                \
        const struct exported_partition *row =                       \
            (const void *)n->exported.rows.data;                     \
        const struct end *end = (const void *)n->exported.ends.data; \
        for (size_t i = 0; i < n->exported.n; i++, row++, end++) {   \
            put_partition(p, row, value, least);                     \
        }                                                            \
    }

static void put_partition(struct page *p, const struct exported_partition *row,
                          int64_t value, int64_t least)
{
    if (value >= 0) {
        page_count(p, (uint64_t)value, text_of(row->partition), row->topic);
    } else if (value >= least) {
        page_number(p, (double)value, text_of(row->partition), row->topic);
    }
}

PARTITION_METRIC(newest, end->high_watermark.v, 0)
PARTITION_METRIC(oldest, end->start, 0)
PARTITION_METRIC(in_sync, row->n_in_sync, 0)
PARTITION_METRIC(leader, row->leader, -1)
PARTITION_METRIC(preferred, row->preferred, 0)
PARTITION_METRIC(replicas, row->n_replicas, 0)
PARTITION_METRIC(under_replicated, row->under_replicated, 0)

static void sizes(struct page *p, const struct broker_stats *n)
{
    for (size_t i = 0; i < n->topics.n_sizes; i++) {
        const struct replica_size *r = &n->topics.sizes[i];
        page_count(p, r->bytes, text_of(r->partition), r->topic);
    }
}

/* ---- groups -------------------------------------------------------------- */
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

static void committed_sum(struct page *p, const struct broker_stats *n)
{
    for (const struct lag_row *row = n->lags.rows; row != NULL;
         row = row->hh.next) {
        if (row->committed_ms >= 0) {
            page_count(p, row->offset_sum, row->group, row->topic);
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
    GAUGE("kafka_broker_info", "1 for each broker that is up.", broker_info,
          "address", "id"),
    GAUGE("kafka_topic_partitions", "Partitions of a topic.", partitions,
          "topic"),
    GAUGE("kafka_topic_partition_current_offset",
          "Offset of the next record.", newest, "partition", "topic"),
    GAUGE("kafka_topic_partition_oldest_offset",
          "Offset of the oldest record.", oldest, "partition", "topic"),
    GAUGE("kafka_topic_partition_in_sync_replica",
          "Replicas that are in sync.", in_sync, "partition", "topic"),
    GAUGE("kafka_topic_partition_leader",
          "Id of the partition's leader, or -1 if it has none.",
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
    GAUGE("kafka_consumergroup_current_offset_sum",
          "Offsets that a group committed, summed over a topic's partitions.",
          committed_sum, "consumergroup", "topic"),
    GAUGE("kafka_consumergroup_lag", "Records that a group has not read.", lag,
          "consumergroup", "partition", "topic"),
    GAUGE("kafka_consumergroup_lag_sum",
          "Lag of a group, summed over a topic's partitions.", lag_sum,
          "consumergroup", "topic"),
    GAUGE("flotilla_partition_log_bytes",
          "Disk space used by a replica on this broker. Absent with ?cluster.",
          sizes, "partition", "topic"),
    GAUGE("flotilla_exporter_incomplete",
          "1 if this page may lack offsets or lag, because of a limit, a "
          "timeout or a partition without a leader.", incomplete, 0),
};
/* clang-format on */
const int n_exporter_metrics =
    (int)(sizeof exporter_metrics / sizeof exporter_metrics[0]);

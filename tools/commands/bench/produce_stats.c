#include "tools/commands/bench/produce_stats.h"

#include <sys/param.h>

#include "tools/client/client.h"

static int64_t bucket_of(int64_t us)
{
    int64_t shift = 0;
    while (us >> shift >= 2 * STATS_STEPS) {
        shift++;
    }
    return MIN(shift * STATS_STEPS + (us >> shift), STATS_BUCKETS - 1);
}

static int64_t lowest_us(int64_t bucket)
{
    int64_t shift = MAX(0, bucket / STATS_STEPS - 1);
    return (bucket - shift * STATS_STEPS) << shift;
}

static void gap(int64_t *last_ns, int64_t *longest_ns, int64_t now)
{
    if (*last_ns != 0 && now - *last_ns > *longest_ns) {
        *longest_ns = now - *last_ns;
    }
    *last_ns = now;
}

void produce_stats_add(struct produce_stats *s, int32_t partition,
                       int64_t records, int64_t due_ns, int64_t now_ns)
{
    s->acked += records;
    s->longest_ns = MAX(s->longest_ns, now_ns - due_ns);
    s->buckets[bucket_of((now_ns - due_ns) / 1000)] += records;
    gap(&s->last_ack_ns, &s->longest_gap_ns, now_ns);
    if (partition >= 0 && partition < STATS_PARTITIONS_MAX) {
        gap(&s->partition_ack_ns[partition], &s->partition_gap_ns, now_ns);
    }
}

double produce_stats_percentile(const struct produce_stats *s, double percent)
{
    int64_t rank = (int64_t)((double)s->acked * percent / 100.0);
    int64_t bucket = 0;
    while (rank >= s->buckets[bucket]) {
        rank -= s->buckets[bucket++];
    }
    return (double)lowest_us(bucket) / 1000.0;
}

void produce_stats_print(const struct produce_stats *s, const struct cli *cli,
                         size_t value_size, double seconds)
{
    int64_t n = s->acked;
    if (n == 0) {
        return;
    }
    double rate = (double)n / seconds;
    double mb = rate * (double)value_size / 1e6;
    double p50 = produce_stats_percentile(s, 50);
    double p95 = produce_stats_percentile(s, 95);
    double p99 = produce_stats_percentile(s, 99);
    double p999 = produce_stats_percentile(s, 99.9);
    double gap_ms = (double)s->longest_gap_ns / 1e6;
    double partition_gap_ms = (double)s->partition_gap_ns / 1e6;
    if (cli_output(cli) == OUTPUT_JSON) {
        printf(
            "{\"records\":%lld,\"failed\":%lld,\"seconds\":%.3f,"
            "\"records_per_second\":%.0f,\"mb_per_second\":%.2f,"
            "\"p50_ms\":%.3f,\"p95_ms\":%.3f,\"p99_ms\":%.3f,"
            "\"p99_9_ms\":%.3f,\"max_ms\":%.3f,\"longest_gap_ms\":%.3f,"
            "\"longest_partition_gap_ms\":%.3f}\n",
            (long long)n, (long long)s->failed, seconds, rate, mb, p50, p95,
            p99, p999, (double)s->longest_ns / 1e6, gap_ms, partition_gap_ms);
        return;
    }
    printf(
        "%lld records in %.2f s: %.0f records/s, %.1f MB/s\n"
        "latency ms: p50 %.2f, p95 %.2f, p99 %.2f, p99.9 %.2f; longest "
        "time between two acknowledgements %.1f, of any one partition %.1f\n",
        (long long)n, seconds, rate, mb, p50, p95, p99, p999, gap_ms,
        partition_gap_ms);
}

int produce_stats_stalled(const struct produce_stats *s, const struct cli *cli)
{
    char what[128];
    snprintf(what, sizeof what, "%lld records were acknowledged, but no more",
             (long long)s->acked);
    return client_no_answer(cli, what);
}
